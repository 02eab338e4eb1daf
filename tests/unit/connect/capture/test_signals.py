"""What each signal does to the state, and which are refused."""

import json

import pytest

from barnabas.connect.connectors.capture.incremental.signals import Signal, obeyed, parsed
from barnabas.connect.connectors.capture.incremental.state import Job, Refused, State
from barnabas.connect.connectors.postgres.chunks import Visible


def after(action, data=None, state=None):
    signal = Signal(action, f"{action}-snapshot", json.dumps(data).encode())
    return obeyed((state or State()).with_report(signal.id, signal.type), signal, ["s.a", "s.ab", "s.My.T$"])


def filtered(condition, table="s.a"):
    return {"data-collections": ["s.a.*"], "additional-conditions": [{"data-collection": table, "filter": condition}]}


def test_a_condition_applies_to_its_own_table():
    jobs = after("execute", filtered("v = ';)''--'") | {"type": "INCREMENTAL"}).jobs
    assert jobs == (Job("execute", "s.a", "(v = ';)''--')"), Job("execute", "s.ab"))


def test_a_name_may_be_quoted():
    assert after("execute", {"data-collections": ['"s"."My.T$"']}).job.table == "s.My.T$"


def test_a_stop_takes_the_named_tables_or_all_and_ends_a_pause():
    paused = after("pause", state=after("execute", {"data-collections": ["s.a.*"]}))
    assert paused.job is None
    assert after("resume", state=after("stop", {"data-collections": ["s.a"]}, paused)).job.table == "s.ab"
    stopped = after("stop", state=paused)
    assert (stopped.jobs, stopped.paused, len(stopped.reports["execute"].problems)) == ((), False, 2)


@pytest.mark.parametrize(
    ("action", "data", "reason"),
    [
        ("begin", {}, "the type must be"),
        ("pause", {}, "no snapshot"),
        ("execute", {}, "must name a table"),
        ("execute", [], "cannot be read"),
        ("execute", {"type": "blocking"}, "incremental"),
        ("execute", {"data-collections": ["s.a"], "filter": "v = 1"}, "unknown field"),
        ("execute", {"data-collections": ["s.a", "a"]}, "a matches no"),
        ("execute", {"data-collections": ["("]}, "."),
        ("execute", filtered("true", "s.b"), "s.b matches no"),
        *(
            ("execute", filtered(each), "one expression")
            for each in ("a) OR (b", "a;", "a --", "(a", "'", r"'\'", "$$")
        ),
    ],
)
def test_a_mistake_is_refused(action, data, reason):
    with pytest.raises(Refused, match=reason):
        after(action, data)


@pytest.mark.parametrize("message", [b"", b"{}", b'{"type": "\xff"}', b'{"data":' + b"[" * 50_000], ids=len)
def test_a_message_that_is_no_signal_is_refused(message):
    with pytest.raises(Refused):
        parsed(message, "id")


def test_the_offset_keeps_few_reports_and_those_of_running_snapshots():
    state = after("execute", {"data-collections": ["s.a"]})
    for name in "123456789":
        state = state.with_report(name, "log")
    assert list(State.from_offset(state.to_offset()).reports) == ["execute", *"56789"]


def test_a_view_knows_transactions_across_the_wraparound():
    view = Visible.parse(f"{2**32 - 2}:{2**32 + 5}:{2**32 - 2},{2**32 + 3}")
    assert [xid for xid in (2**32 - 2, 2**32 - 1, 3, 4, 5, 6) if view.includes(xid)] == [2**32 - 1, 4]
