"""Every sink reads a record in the same way."""

import pytest

from barnabas.connect import DataError, SinkRecord
from barnabas.connect.changes.decoder import EventDecoder
from barnabas.connect.changes.headers import COLUMNS, COPY, ROW, Form, LatestSnapshot, RowHeader, SourceColumn

KEY, OLD, NEW = {"id": 1}, {"id": 1, "v": "old"}, {"id": 1, "v": "new"}


def event(op, before=None, after=None, *headers, connector="postgresql"):
    value = {"op": op, "before": before, "after": after, "source": {"connector": connector}}
    return SinkRecord("t", value, KEY, headers=headers)


@pytest.mark.parametrize(
    ("record", "action", "row"),
    [
        (event("r", None, NEW), "write", NEW),
        (event("u", OLD, NEW), "write", NEW),
        (event("d", OLD), "delete", OLD),
        (event("d", OLD, OLD), "delete", OLD),
        (event("t"), "truncate", None),
        (event("t", None, None, COPY.header(LatestSnapshot("t", 1, "ended", is_read=True))), "tell", None),
        (event("c", None, NEW, ROW.header(RowHeader(superseded=True))), "skip", None),
        (event("c", None, "{}", connector="mongodb"), "write", {"id": 1, "document": "{}"}),
        (SinkRecord("t", None, KEY), "delete", None),
        (SinkRecord("t", NEW, KEY), "write", NEW),
        (SinkRecord("t", NEW | {"__deleted": "true"}, KEY), "write", NEW | {"__deleted": "true"}),
    ],
)
def test_what_a_record_means(record, action, row):
    found = EventDecoder().decode(record)
    assert (found.action, found.row) == (action, row)


@pytest.mark.parametrize("record", [event("u", OLD), event("c"), SinkRecord("t", "text", KEY)])
def test_a_write_without_a_row_is_bad(record):
    with pytest.raises(DataError):
        EventDecoder().decode(record)


def test_a_field_of_a_bare_row_may_name_the_operation():
    flagged, named = EventDecoder(follows_deleted=True), EventDecoder(operation_field="cdc.op")
    assert flagged.decode(SinkRecord("t", NEW | {"__deleted": "true"})).action == "delete"
    assert flagged.decode(SinkRecord("t", NEW)).action == "write"
    assert named.decode(SinkRecord("t", {"cdc": {"op": "D"}})).action == "delete"
    with pytest.raises(DataError, match="must name the operation"):
        named.decode(SinkRecord("t", NEW))


def test_a_sink_that_keeps_deleted_rows_writes_a_superseded_one():
    record = event("c", None, NEW, ROW.header(RowHeader(superseded=True)))
    assert EventDecoder(deletes=False).decode(record).action == "write"


def test_a_placeholder_counts_only_where_no_header_describes_the_column():
    headers = COLUMNS.header({"a": SourceColumn("text", Form("string"))}), ROW.header(RowHeader(missing=("c",)))
    record = event("u", None, {"a": "?", "b": "?", "c": "?"}, *headers)
    assert EventDecoder("?").decode(record).missing == ("c", "b")
