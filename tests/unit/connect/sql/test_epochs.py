"""In whatever order partitions are read, and read again, a copy ends with the rows after the last truncation."""

from hypothesis import given
from hypothesis import strategies as st

from barnabas.connect.changes.epochs import Epochs
from barnabas.connect.changes.headers import Epoch


@given(st.lists(st.booleans(), min_size=1, max_size=8), st.data())
def test_any_order_gives_the_same_rows(truncates, data):
    events, table, epoch = [], set(), Epoch("t", 1)
    for lsn, is_truncate in enumerate(truncates, 1):
        epoch, table = (Epoch("t", 1, (lsn, lsn)), set()) if is_truncate else (epoch, table | {lsn})
        events.append((lsn, epoch, is_truncate))
    copy, seen = set(), None
    for lsn, epoch, is_truncate in data.draw(st.permutations(events * 2)):
        seen = seen or Epochs.first(epoch, is_truncate=is_truncate, has_rows=False)
        seen, verdict = seen.after(epoch, is_truncate=is_truncate)
        copy = {"empty": set(), "write": copy, "skip": copy}[verdict]
        if verdict != "skip" and not is_truncate:
            copy.add(lsn)
    assert copy == table


def test_a_truncation_that_would_remove_other_rows_is_refused():
    epoch = Epoch("t", 1, (9, 9))
    seen = Epochs.first(epoch, is_truncate=False, has_rows=True)
    assert seen.after(epoch, is_truncate=True)[1] == "too late"
    assert seen.after(Epoch("other", 1, (10, 10)), is_truncate=True)[1] == "shared"


def test_a_source_that_begins_anew_is_not_taken_for_old():
    assert Epochs("t", (1, 9, 9), (1, 9, 9)).after(Epoch("t", 2), is_truncate=False)[1] == "write"
