"""What the records of hidden columns take from Barnabas 0.4, and what they show other connectors."""

from barnabas.connect.api.context import LASTING, PRIVATE
from barnabas.connect.connectors.capture.hidden.records import Record, Records, Suspect, Trace
from barnabas.connect.connectors.capture.history import ColumnHistory

SHAPE = {PRIVATE: "shape", LASTING: "s.t"}
OLD_NOTES = {
    "hidden columns of 7": {"columns": '[{"name":"card","number":2,"hidden_as":["s.t.card"],"is_current":true}]'},
    "notes on s.t": {"notes": '{"types":{},"added":{},"births":{},"filled":0,"origins":["s.old"]}'},
    "columns of s.t": {"names": '{"first":["id","card"],"hidden":["card"]}'},
}


def started(history, *, is_new=False):
    (records := Records(history)).start("p", is_new=is_new)
    return records


def upgraded():
    history = ColumnHistory("p")
    history.store(SHAPE, {"columns": '["id","card"]', "is_replaced": False, "hides": True})
    for subject, note in OLD_NOTES.items():
        history.store({"server": "p", PRIVATE: subject}, note)
    started(history)
    return history


def test_the_notes_of_the_last_release_become_records():
    records = started(upgraded())
    assert records.of("s.t") == Record(["id", "card"], hides=True, origins=("s.old",), unlisted=("card",))
    assert records.of("").traces == {7: [Trace("card", 2, ("s.t.card",))]}


def test_a_new_position_forgets_the_traces_and_origins():
    records = started(upgraded(), is_new=True)
    assert (records.of("").traces, records.of("s.t").origins, records.of("s.t").shape) == ({}, (), ["id", "card"])


def test_another_connector_sees_the_shape_from_before_a_suspicion():
    records = started(history := upgraded())
    records.change("s.t", suspects=(Suspect("pan", "s.t.card", "{}"),))
    records.change("s.t", shape=["id", "pan"])
    assert (history.stored.get(SHAPE)["columns"], history.stored.get(SHAPE)["is_replaced"]) == ('["id","card"]', True)
    started(history).change("s.t", suspects=())
    assert (history.stored.get(SHAPE)["columns"], history.stored.get(SHAPE)["is_replaced"]) == ('["id","pan"]', False)
