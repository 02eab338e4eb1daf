"""Wherever a stream stops, the next one gives exactly the remaining records."""

from itertools import groupby

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.connect.connectors.capture.codec import ColumnType
from barnabas.connect.connectors.capture.definitions import Column, Definition
from barnabas.connect.connectors.postgres.events.changes import Changes
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.connectors.postgres.pgoutput import Begin, Change, Commit, Keepalive, LogicalMessage, Truncate
from barnabas.connect.connectors.postgres.position import LastChange, Position, Progress
from barnabas.connect.connectors.postgres.settings import PostgresSettings

LOGIN = dict.fromkeys(("database.hostname", "database.user", "database.dbname", "topic.prefix"), "shop")
SETTINGS = PostgresSettings.parse(LOGIN | {"provide.transaction.metadata": "true", "skipped.operations": "none"})
TABLE = Envelopes(SETTINGS, "run").table(
    Definition("public", "t", (Column("id", ColumnType("int4"), in_identity=True),), ("id",))
)
STEPS = {
    "insert": lambda lsn, n: [Change(lsn, "INSERT", 1, None, [n])],
    "new key": lambda lsn, n: [Change(lsn, "UPDATE", 1, [n], [f"-{n}"])],
    "copy": lambda lsn, n: [Change(lsn, "INSERT", 1, None, [n + digit]) for digit in "012"],
    "left out": lambda lsn, n: [Change(lsn, "INSERT", 2, None, [n])],
    "truncate": lambda lsn, n: [Truncate(lsn, (1, 2))],
    "note": lambda lsn, n: [LogicalMessage(lsn, True, "p", n.encode()), Change(lsn, "INSERT", 1, None, [n])],
}


def sent(transactions, start):
    """What a server sends. All transactions were open at once, so their changes have the same range of LSNs."""
    for xid, steps in enumerate(transactions, 1):
        if (commit := 1000 * xid) >= start:
            yield Keepalive(commit, False)
            yield Begin(1, commit, 0, xid)
            for lsn, step in enumerate(steps, 1):
                yield from STEPS[step](lsn, f"{xid}{lsn}")
                yield Keepalive(commit, False)
            yield Commit(commit + 50)


def read(transactions, start, most=None):
    changes, records = Changes(Envelopes(SETTINGS, "run"), start), []
    changes.tables.update({1: TABLE, 2: None})
    for message in list(sent(transactions, start.lsn))[:most]:
        records += changes.handle_change(message) if isinstance(message, Change) else changes.handle(message)
    seen = [(each.key, each.value and (each.value.get("op"), each.value.get("transaction"))) for each in records]
    return seen, Position.from_offset(changes.position.to_offset())


@given(
    st.lists(st.lists(st.sampled_from(sorted(STEPS)), max_size=4), max_size=3),
    st.lists(st.integers(0, 20), max_size=4),
)
def test_stops_change_nothing(transactions, stops):
    records, position = [], Position(1)
    for most in (*stops, None):
        more, position = read(transactions, position, most)
        records += more
    assert records == read(transactions, Position(1))[0]


@pytest.mark.parametrize(
    ("offset", "position"),
    [
        ({"lsn": 9, "txId": 7, "snapshot": "INITIAL", "snapshot_completed": True}, Position(9)),
        ({"lsn": 9, "txId": 7, "snapshot": True, "last_snapshot_record": True}, Position(9)),
        ({"lsn": 9, "txId": 7, "snapshot": "INITIAL", "snapshot_completed": False}, Position(9, snapshot=Progress())),
        ({"lsn": 9, "lsn_proc": 9, "lsn_commit": 9, "txId": 7, "messageType": "COMMIT"}, Position(9)),
        ({"lsn": 5, "lsn_proc": 5, "lsn_commit": 9, "txId": 7, "messageType": "BEGIN"}, Position(9)),
        (
            {"lsn": 5, "lsn_proc": 5, "lsn_commit": 9, "txId": 7, "messageType": "UPDATE", "lsn_events_processed": 2},
            Position(9, LastChange(7, 5, 2, "UPDATE")),
        ),
        (
            {"lsn": 5, "lsn_proc": 5, "txId": 7, "messageType": "INSERT"},
            Position(5, LastChange(7, 5, 0, "INSERT"), is_exact=False),
        ),
    ],
)
def test_debeziums_offsets_are_understood(offset, position):
    assert Position.from_offset(offset) == position
    assert Position.from_offset(position.to_offset()) == position


@pytest.mark.parametrize(
    "offset", [{}, {"lsn": "0/1"}, {"lsn": -1}, {"lsn": 1, "snapshot": True, "snapshot_key": "[1]"}]
)
def test_an_offset_that_makes_no_sense_is_refused(offset):
    with pytest.raises(ValueError, match=r"lsn|snapshot_key"):
        Position.from_offset(offset)


@pytest.mark.parametrize(
    "wrong",
    [
        {"database.hostname": "/var/run/postgresql"},
        {"database.hostname": "db,@socket"},
        {"plugin.name": "decoderbufs"},
        {"slot.name": "My Slot"},
        {"topic.prefix": "a b"},
        {"table.include.list": "public.("},
        {"table.exclude.list": "a", "table.include.list": "b"},
        {"message.key.columns": "orders"},
        {"column.mask.with.some.chars": "a"},
        {"column.mask.hash.SHA-256.with.salt.x": "a"},
        {"unavailable.value.placeholder": "hex:0"},
        {"database.sslrootcert": "", "database.sslmode": "verify-ca"},
        {"heartbeat.action.query": "SELECT 1"},
        {"include.schema.changes": "true"},
        {"signal.data.collection": "signals"},
    ],
)
def test_a_wrong_setting_is_refused_by_name(wrong):
    _, [problem] = PostgresSettings.examine(LOGIN | wrong)
    assert problem.name == next(iter(wrong))


def test_the_servers_name_from_debezium_1_is_the_prefix_unless_there_is_one():
    old = {"database.server.name": "old", "include.schema.changes": "false"}
    assert PostgresSettings.parse(LOGIN | old).topic_prefix == "shop"
    login = {name: value for name, value in LOGIN.items() if name != "topic.prefix"}
    assert PostgresSettings.parse(login | old).topic_prefix == "old"


@pytest.mark.parametrize("config", [{}, {"provide.transaction.metadata": "true"}, {"skipped.operations": "c"}])
@pytest.mark.parametrize("start", [Position(1), Position(1, LastChange(1, 3, 2, "INSERT"))])
def test_changes_that_are_handled_together_give_the_same_records_and_positions(config, start):
    alone, together = (Changes(Envelopes(PostgresSettings.parse(LOGIN | config), "run"), start) for _ in range(2))
    for changes in alone, together:
        changes.tables.update({1: TABLE, 2: None})
    messages = (each for each in sent([[*STEPS, "copy"]] * 2, 1) if not isinstance(each, Keepalive))
    for kind, neighbours in groupby(messages, type):
        run = list(neighbours)
        if kind is Change:
            assert together.handle_changes(run) == [record for each in run for record in alone.handle_change(each)]
        else:
            assert list(map(together.handle, run)) == list(map(alone.handle, run))
        assert together.position == alone.position


def test_an_offset_with_the_mark_of_an_incremental_snapshot_is_read():
    mark = {"snapshot_done": "an incremental snapshot is unfinished, and needs Barnabas 0.4"}
    assert Position.from_offset(mark | Position(7).to_offset()) == Position(7)
