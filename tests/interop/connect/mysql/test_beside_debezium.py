"""The same rows give Debezium's events. `--rewrite` records those anew."""

import pytest

from barnabas import testing
from barnabas.connect.api import Offsets
from tests.support.connect import java_worker as java
from tests.support.connect.debezium.events import assert_same, encoded, record, recorded
from tests.support.connect.debezium.in_a_driver import PARTITION, summary
from tests.support.connect.debezium.on_a_worker import RunningSource
from tests.support.connect.mysql.cases import CASES, ORDERS
from tests.support.connect.mysql.events import RECORDED, play, prepare, records_of, run, steady, worker_config
from tests.support.connect.mysql.in_a_driver import Watcher, drained


@pytest.fixture(scope="module")
def javas(tmp_path_factory):
    if (lacking := java.missing()) is not None:
        pytest.skip(lacking)
    folder, plugins = tmp_path_factory.mktemp("debezium"), ["debezium-mysql", "debezium-mariadb"]
    settings = {"offset.flush.interval.ms": "100"}
    with (
        testing.kafka() as kafka,
        java.java_worker(kafka.bootstrap, folder, plugins=plugins, settings=settings) as worker,
    ):
        yield worker.url, kafka.bootstrap


@pytest.fixture(scope="module")
def server_in_utc(running):
    """In another zone of MySQL, Debezium shifts the default of a timestamp."""
    with running("--default-time-zone=+00:00") as server:
        yield server


@pytest.mark.parametrize("name", CASES)
def test_the_events_are_those_that_debezium_gave(db, flavor, name):
    prepare(CASES[name], db)
    with Watcher(db, CASES[name].settings) as watcher:
        play(CASES[name], db, lambda _: watcher.drain())
    assert_same(steady(map(encoded, watcher.records), db.name), recorded(f"{flavor}_{name}", RECORDED))


@pytest.mark.proof
@pytest.mark.parametrize("name", CASES)
def test_debezium_gives_the_recorded_events(javas, server_in_utc, flavor, name, request):
    db = server_in_utc.new_database()
    events = steady(records_of(CASES[name], *javas, db, flavor), db.name)
    if request.config.getoption("rewrite"):
        record(f"{flavor}_{name}", events, RECORDED)
    assert_same(events, recorded(f"{flavor}_{name}", RECORDED))


@pytest.mark.proof
def test_we_go_on_from_debeziums_offset_and_repeat_at_most_its_last_transaction(javas, db, flavor):
    def stored():
        return next((each["offset"] for each in source.ask("GET", "/offsets")["offsets"]), {})

    run(db, ORDERS)
    source = RunningSource(*javas, db)
    source.ask("PUT", "/config", worker_config(db, flavor, javas[1], db.name))
    source.wait_until(source.records, "the snapshot is read")
    run(db, "INSERT INTO orders VALUES (3, 'egg')")
    source.wait_until(lambda: stored().get("row"), "the change's offset is stored")
    (offsets := Offsets()).set(PARTITION, stored())
    source.ask("DELETE", "")
    run(db, "INSERT INTO orders VALUES (4, 'ham')")
    assert summary((watcher := drained(db, offsets=offsets)).records) == [("c", 3), ("c", 4)]
    assert watcher.offset["gtids"].count(":") <= 1, "the GTIDs have a hole"
