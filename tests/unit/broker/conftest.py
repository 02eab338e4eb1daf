"""A broker's replicas for the tests of handlers."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.nodes.broker_harness import BrokerHarness
from tests.support.quick_syncs import quick_syncs as quick_syncs


@pytest.fixture
def broker(tmp_path: Path) -> BrokerHarness:
    return BrokerHarness(tmp_path / "data")
