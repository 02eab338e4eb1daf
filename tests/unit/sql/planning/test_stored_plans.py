"""Plans and state that an earlier release has stored still work. Never rewrite `plans-1.jsonl`: add another file."""

import json
from pathlib import Path

import pytest

from barnabas.sql.catalog import PLAN_VERSION, decode_change, plans
from barnabas.sql.errors import SqlError
from barnabas.sql.execution import build
from barnabas.streams import App
from tests.support.sql.session import Session

STORED = Path(__file__).with_name("plans-1.jsonl").read_bytes().splitlines()
STORES = ("q1-aggregate", "aggregate", "aggregate-values")


@pytest.fixture
def session():
    session = Session(dialect="ksqldb")
    for line in STORED:
        session.apply(decode_change(line))
    session.send("LANDS", "de", ("EUR",))
    session.send("PEOPLE", "ada", ("de",))
    session.send("ORDERS", 1, ("ada", ["tea", "jam"], 300, 1000), 1000)
    session.send("PAYMENTS", 1, ("card",), 1500)
    session.send("ORDERS", 2, ("ada", ["tea"], 500, 70_000), 70_000)
    return session


def test_they_have_every_kind_of_step(session):
    used = {type(step) for query in session.catalog.queries.values() for step in plans.all_steps(query.steps)}
    assert used == set(plans.Step.__args__)


def test_they_give_the_same_rows(session):
    assert session.records("ITEMS") == [
        (("tea",), (1000,), 1000),
        (("jam",), (1000,), 1000),
        (("tea",), (70_000,), 70_000),
    ]
    assert session.rows("PAID") == [("ada", "card", "de")]
    assert session.rows("MINUTES") == [("ada", 0, 60_000, 300)]
    assert session.rows("SPENT") == [("ada", 2, 500)]
    assert session.rows("CURRENCIES") == [("ada", "EUR")]
    assert session.rows("RESIDENTS") == [("de", 1)]


def test_they_keep_the_ways_of_ksqldb(session):
    session.send("ORDERS", 3, (None, ["tea"], 1, 71_000), 71_000)
    session.send("ORDERS", 4, None, 72_000)
    session.send("PEOPLE", "ada", None, 73_000)
    assert {query.dialect_name for query in session.catalog.queries.values()} == {"ksqldb"}
    assert session.rows("SPENT") == [("ada", 2, 500)]
    assert session.table("RESIDENTS") == [("de", 0)]


def test_they_keep_the_names_of_their_internal_topics(session):
    names = []
    for query in session.catalog.queries.values():
        build(query, app := App(query.id))
        topology = app.topology()
        names += [*topology.repartitions, *map(topology.changelog, topology.stores)]
    assert sorted(names) == [
        "CSAS_PAID_5-join-1-left-changelog",
        "CSAS_PAID_5-join-1-left-repartition",
        "CSAS_PAID_5-join-1-right-changelog",
        "CSAS_PAID_5-join-2-left-repartition",
        "CSAS_PAID_5-join-2-right-table-changelog",
        "CST_LANDS_3-table-changelog",
        "CTAS_CURRENCIES_8-join-1-changelog",
        "CTAS_CURRENCIES_8-join-1-left-table-changelog",
        "CTAS_CURRENCIES_8-join-1-responses-repartition",
        "CTAS_CURRENCIES_8-join-1-right-table-changelog",
        "CTAS_CURRENCIES_8-join-1-subscribers-changelog",
        "CTAS_CURRENCIES_8-join-1-subscriptions-repartition",
        "CTAS_CURRENCIES_8-table-changelog",
        "CTAS_MINUTES_6-aggregate-changelog",
        "CTAS_MINUTES_6-groups-repartition",
        "CTAS_RESIDENTS_9-aggregate-changelog",
        "CTAS_RESIDENTS_9-groups-repartition",
        "CTAS_RESIDENTS_9-rows-changelog",
        "CTAS_SPENT_7-aggregate-changelog",
        "CTAS_SPENT_7-groups-repartition",
    ]


def test_they_keep_the_bytes_of_their_state(session):
    def stored(query, store):
        return [entry[:2] for entry in session.drivers[query].store(store).committed_view().range()]

    assert stored("CTAS_SPENT_7", "aggregate") == [(b"\x91\xa3ada", b"\x92\x02\xcd\x01\xf4")]
    assert stored("CSAS_PAID_5", "join-2-right-table") == [(b"\x91\xa3ada", b"\x91\xa2de")]


def test_plans_with_subqueries_and_distinct_keep_their_rows_and_their_state():
    session = Session()
    for line in Path(__file__).with_name("plans-2.jsonl").read_bytes().splitlines():
        session.apply(decode_change(line))
    for name, item in ("Ada", "tea"), ("ADA", "tea"), ("ada", "jam"):
        session.send("ORDERS", 1, (name, item), 90_000_000)
    assert session.table("KINDS") == [("ada", 2, 1)]
    driver = session.drivers["CTAS_KINDS_1"]
    assert [[it[:2] for it in driver.store(name).committed_view().range()] for name in STORES] == [
        [(b"\x91\x83\xa4NAME\xa3ada\xa4ITEM\xa3%s\xa3DAY\x03" % it, b"%c" % n) for it, n in ((b"jam", 1), (b"tea", 2))],
        [(b"\x91\xa3ada", b"\x92\x02\x01")],
        [(b"\0\0\0\0\x92\xa3ada\xa3%s" % it, b"1") for it in (b"jam", b"tea")],
    ]


def test_the_plan_of_a_later_release_is_refused():
    change = json.loads(STORED[-1])
    change["query"] |= {"version": PLAN_VERSION + 1, "steps": [{"step": "Teleport"}]}
    with pytest.raises(SqlError, match="runs plans up to version 2"):
        decode_change(json.dumps(change).encode())
