"""Every setting of a node at its limits: nodes run with what they accept, and name the setting that they refuse.

The settings are those of the table, so a new one is tried from its first day on. The settings of topics are in
`tests/unit/broker/test_settings_at_their_limits.py`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

from barnabas.runtime.settings import definitions
from barnabas.runtime.settings.definitions import node_definitions
from barnabas.runtime.settings.settings import SettingsError
from tests.simulation.scripted.setting_life import live, mistakes, names_read
from tests.support.nodes.setting_limits import boundary_values
from tests.support.tiers import sample

PLACES = {
    "advertised.listeners",
    "broker.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "http.listener",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "node.id",
    "process.roles",
    "security.inter.broker.protocol",
}
"""Who and where a node is: the simulation says so itself."""
SMALL = (".num.partitions", ".replication.factor", "state.log.min.isr", "check.interval.ms", "cleanup.interval.ms")
"""Settings of which the simulation tries few values: it has one broker, and not the time for thousands of partitions or
of looks a second.
"""
SMALLEST_INTERVAL = 100
SMALLEST_RECORDS = 1000
"""Bytes: coordinators write batches of this size, and heed `message.max.bytes` too."""
LONGEST_DELAY = 100_000
"""Milliseconds for which the simulation waits for a group, or for a broker that did not reach the controller at once.
Both wait as long as they are told.
"""
FEW_CONNECTIONS = 2
"""With so few on one listener, nodes and clients keep each other out, as they were told."""
PRODUCERS_TIMEOUT = 60_000
"""Milliseconds that a transaction may take if its producer says nothing else."""
AT_ONCE = 32
"""Settings that are tried in one life. If it fails and none is named, each half of them gets a life of its own."""

Try = tuple[str, str]


def tries() -> Iterator[Try]:
    """Every setting that nodes heed, with each text for it that they accept. The others are refused by name."""
    for name in sorted(names_read() - PLACES):
        definition, seen = node_definitions()[re.sub(r"^listener\.name\.[^.]+\.", "", name)], set()
        for text in boundary_values(definition.type, definition.valid):
            if said := mistakes({name: text}):
                assert all(name in mistake for mistake in said), said
                continue
            try:
                value = str(definition.parse(text))
            except ValueError:
                yield name, text  # a listener's own value, which is looked at when the node starts
                continue
            if value not in seen and not is_left_out(name, value):
                seen.add(value)
                yield name, text


def is_left_out(name: str, value: str) -> bool:
    """Whether nodes work as they are told with this value, and a life with it would show nothing."""
    if name == "message.max.bytes":
        return int(value) < SMALLEST_RECORDS
    if name == "barnabas.log.min.free.bytes":
        return int(value) > 0  # no disk has so much, and nobody may write
    if name.startswith("listener.name.") and name.endswith(".max.connections"):
        return int(value) <= FEW_CONNECTIONS
    if name == "transaction.max.timeout.ms":
        return int(value) < PRODUCERS_TIMEOUT
    if name in ("controller.quorum.retry.backoff.ms", "group.initial.rebalance.delay.ms"):
        return int(value) > LONGEST_DELAY
    if name.endswith("interval.ms"):
        return name.endswith(SMALL) and int(value) < SMALLEST_INTERVAL
    return name.endswith(SMALL) and value != "1"


def apart(every: list[Try], size: int) -> Iterator[list[Try]]:
    """In groups of so many, none with two values of one setting."""
    while every:
        group: dict[str, str] = {}
        for name, text in every:
            if len(group) < size:
                group.setdefault(name, text)
        every = [each for each in every if group.get(each[0]) != each[1]]
        yield list(group.items())


def failure(settings: Mapping[str, str]) -> Exception | None:
    """Why nodes refuse these settings, or the error of a life with them."""
    if len(settings) > 1 and (said := mistakes(settings)):
        return SettingsError(said)
    try:
        live(settings)
    except Exception as error:  # noqa: BLE001 - whatever it is, it is to be told with the settings
        while isinstance(error, ExceptionGroup):
            error = error.exceptions[0]
        return error
    return None


def failures(settings: Mapping[str, str]) -> dict[Try, str]:
    """With which of these settings a life fails. A node may refuse some by name, and the others are tried without."""
    error = failure(settings)
    if error is None:
        return {}
    if isinstance(error, SettingsError) and (refused := {name for name in settings if is_named(name, str(error))}):
        return failures({name: text for name, text in settings.items() if name not in refused})
    if len(settings) > 1:
        half = len(settings) // 2
        every = list(settings.items())
        if of_halves := failures(dict(every[:half])) | failures(dict(every[half:])):
            return of_halves
    return dict.fromkeys(settings.items(), repr(error))


def is_named(name: str, message: str) -> bool:
    """Whether the message has this name, and not only a longer one that contains it."""
    return re.search(rf"(?<![\w.]){re.escape(name)}(?![\w.])", message) is not None


@pytest.fixture(autouse=True)
def _files_of_nodes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Some values name a file, which a node then writes where it was started."""
    monkeypatch.chdir(tmp_path)


@pytest.mark.costly
@pytest.mark.parametrize("part", sample(range(4), every=4, rest=pytest.mark.proof))
def test_nodes_run_with_what_they_accept(part: int) -> None:
    found = {}
    for group in apart(list(tries())[part::4], AT_ONCE):
        found |= failures(dict(group))
    assert not found


@pytest.mark.mutant
def test_a_value_that_no_log_can_work_with_does_not_go_unnoticed(monkeypatch: pytest.MonkeyPatch) -> None:
    """A deliberate bug: it is accepted, as it once was."""
    tried = ("log.roll.ms", "-1")
    assert failures(dict([tried])) == {}
    monkeypatch.setattr(definitions, "check_broker_value", lambda name, text: None)
    assert "Invalid value -1 for configuration segment.ms" in failures(dict([tried, ("num.io.threads", "1")]))[tried]
