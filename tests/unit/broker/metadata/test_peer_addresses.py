"""A broker says so, once, if it cannot reach another because their inter-broker listeners differ."""

from __future__ import annotations

from pathlib import Path

import pytest

from barnabas.broker.metadata import peer_addresses
from barnabas.broker.metadata.peer_addresses import PeerAddresses
from tests.support.nodes.broker_harness import BrokerHarness


def test_a_missing_listener_is_logged_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    logged = []

    class Log:
        def error(self, event, **fields):
            logged.append((fields["broker"], fields["listener"]))

    monkeypatch.setattr(peer_addresses, "log", Log())
    cache = BrokerHarness(tmp_path).cache
    assert PeerAddresses(cache, "PLAINTEXT").of(2).id == 2
    other = PeerAddresses(cache, "INTERNAL")
    assert [other.of(2), other.of(2), other.of(99)] == [None] * 3
    assert logged == [(2, "INTERNAL")]
