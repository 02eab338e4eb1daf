"""Debezium and our change source: the same rows give the same events, and each goes on where the other stopped.

Debezium's events are kept in tests/support/connect/debezium/recorded, where quick tests hold ours against them. Here
Debezium shows that it still gives them; `--rewrite` records them anew.
"""

import json

import pytest

from barnabas import testing
from tests.support.connect import java_worker as java
from tests.support.connect.debezium.cases import CASES, ORDERS
from tests.support.connect.debezium.events import assert_same, record, recorded
from tests.support.connect.debezium.on_a_worker import RunningSource, events_of
from tests.support.connect.workers import worker_in_thread


@pytest.fixture(scope="module")
def bootstrap():
    if (lacking := java.missing()) is not None:
        pytest.skip(lacking)
    with testing.kafka() as running:
        yield running.bootstrap


@pytest.fixture(scope="module")
def javas(bootstrap, tmp_path_factory):
    with java.java_worker(bootstrap, tmp_path_factory.mktemp("debezium"), plugins=["debezium"]) as worker:
        yield worker.url


@pytest.fixture(scope="module")
def ours(bootstrap):
    with worker_in_thread(java.distributed_settings(bootstrap, "ours")) as rest:
        yield rest.url


@pytest.mark.costly
@pytest.mark.turns("name")
@pytest.mark.parametrize("name", CASES)
def test_debezium_gives_the_recorded_events(javas, bootstrap, postgres, name, request):
    events = events_of(CASES[name], javas, bootstrap, postgres)
    if request.config.getoption("rewrite"):
        record(name, events)
    assert_same(events, recorded(name))


@pytest.mark.costly
@pytest.mark.parametrize("name", ["plain_types", "operations", "transactions"])
def test_our_worker_writes_the_same(ours, bootstrap, postgres, name):
    assert_same(events_of(CASES[name], ours, bootstrap, postgres), recorded(name))


@pytest.mark.costly
def test_each_goes_on_from_the_offset_of_the_other(javas, ours, bootstrap, postgres):
    """Debezium stops after its snapshot, and later after a change whose commit it has not stored."""
    postgres.sql(ORDERS)
    offsets, settings, expected = None, {}, [1, 2]
    for url, changes in ((javas, 0), (ours, 1), (javas, 2), (ours, 1)):
        source = RunningSource(url, bootstrap, postgres)
        source.start(settings if url == ours else {}, offsets=offsets)
        source.wait_until_streaming()
        for _ in range(changes):
            expected.append(len(expected) + 1)
            postgres.sql("INSERT INTO orders VALUES (%s, 'tea', 1)", [expected[-1]])
        source.wait_until(lambda source=source: len(source.records()) >= len(expected), "all changes are read")
        source.stop()
        offsets = source.ask("GET", "/offsets")
        source.ask("DELETE", "")
        if url == javas:
            offset = offsets["offsets"][0]["offset"]
            is_ahead = source.slot("confirmed_flush_lsn - '0/0'") > offset.get("lsn_commit", offset["lsn"])
            settings = {"offset.mismatch.strategy": "trust_greater_lsn"} if is_ahead else {}  # as the manual says
            expected.append(len(expected) + 1)
            postgres.sql("INSERT INTO orders VALUES (%s, 'unseen', 1)", [expected[-1]])
    assert [json.loads(key)["payload"]["id"] for _, key, _, _ in source.records()] == expected
