"""Change events are told from other rows, and their headers stay true through transforms."""

import pytest

from barnabas.connect.changes.events import is_change_event
from barnabas.connect.changes.headers import COLUMNS, ROW, RowHeader
from barnabas.connect.changes.transformed import transformed_by
from barnabas.connect.connectors.capture.codec import ColumnType
from barnabas.connect.connectors.capture.definitions import Column, Definition
from barnabas.connect.connectors.capture.history import ColumnHistory
from barnabas.connect.connectors.exact import with_true_row
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.connect.data import DataError, Schema
from barnabas.connect.transforms import keys
from barnabas.connect.transforms.debezium import ExtractNewRecordState
from barnabas.connect.transforms.extract import ValueToKey
from barnabas.connect.transforms.fields import Flatten, InsertField, MaskField, ReplaceField
from tests.support.connect.captured import captured
from tests.support.logs import capture_logs

LOGIN = dict.fromkeys(("database.hostname", "database.user", "database.dbname", "topic.prefix"), "shop")
IN_HEADERS = {"include.unknown.datatypes": "false"}
TEXTS = {"span": "P1M", "grid": "{{1}}", "home": "<(0,0),1>"}


def event():
    envelopes, number = Envelopes(PostgresSettings.parse(LOGIN | IN_HEADERS), "run"), ColumnType("int4")
    types = [number, ColumnType("interval"), ColumnType("array", item=number), ColumnType("circle")]
    table = envelopes.table(Definition("public", "t", tuple(map(Column, ["id", *TEXTS], types)), ("id",)))
    return envelopes.read(table, ["1", *TEXTS.values()], envelopes.source(0, 1))


def transformed(record, kind, config, warn=lambda name: None):
    return transformed_by(kind(kind.settings_class.parse(config)), record, lambda name, **_: warn(name))


def test_the_value_of_an_added_column_outlasts_a_rewrite_and_a_restart():
    key, added = Column("id", ColumnType("int4")), Column("n", ColumnType("int4"))
    history, successor = ColumnHistory("shop"), ColumnHistory("shop")
    history.recalled(Definition("public", "t", (key,)))
    history.recalled(Definition("public", "t", (key, Column("n", added.type, earlier="7"))))
    successor.stored.update(history.take_news())
    assert successor.recalled(Definition("public", "t", (key, added))).columns[1].earlier == "7"


def test_a_count_of_microseconds_holds_days_but_no_months():
    span = Schema("int64", name="io.debezium.time.MicroDuration"), 3 * 86_400 * 10**6
    assert with_true_row(captured(0, notes={"texts": {"span": "P3D"}}, span=span), [], pytest.fail).value == {
        "span": span[1]
    }
    with pytest.raises(DataError, match="months have no fixed length"):
        with_true_row(event(), [], pytest.fail)


def test_an_audit_row_is_no_change_event():
    assert is_change_event(None, event().value)
    assert not is_change_event(None, {"op": "d", "source": "web", "before": "tea", "after": None})
    assert not is_change_event(None, {"op": "d", "source": {"ip": "::1"}, "before": {}, "after": None})


@pytest.mark.parametrize(
    ("kind", "config", "texts"),
    [
        (InsertField, {"topic.field": "topic"}, TEXTS),
        (MaskField, {"fields": "span,grid"}, {}),
        (ReplaceField, {"include": "id"}, {}),
        (ReplaceField, {"renames": "span:length"}, {"length": "P1M", "grid": "{{1}}"}),
        (ReplaceField, {"renames": "grid:board", "exclude": "span"}, {"board": "{{1}}"}),
    ],
)
def test_headers_tell_nothing_that_a_transform_may_have_hidden(kind, config, texts):
    row = transformed(event(), ExtractNewRecordState, {})
    assert ROW.read(row).texts == TEXTS
    changed = transformed(row, kind, config)
    assert ROW.read(changed).texts == texts
    assert COLUMNS.read(changed).keys() >= {"id", *texts}


def with_added_columns(config):
    envelopes, key = Envelopes(PostgresSettings.parse(LOGIN | config), "run"), Column("id", ColumnType("int4"))
    added = [Column(name, ColumnType("text"), earlier=text) for name, text in (("pin", "sesame"), ("tea", "green"))]
    envelopes.table(Definition("public", "t", (key,), ("id",)))
    table = envelopes.table(Definition("public", "t", (key, *added), ("id",)))
    return envelopes, envelopes.read(table, ["1", None, None], envelopes.source(0, 1))


@pytest.mark.parametrize(
    "name", ["exclude.list", "mask.with.3.chars", "truncate.to.2.chars", "mask.hash.v2.SHA-256.with.salt.x"]
)
def test_the_default_of_a_hidden_column_is_in_no_header_or_offset(name):
    envelopes, record = with_added_columns({f"column.{name}": "public.t.pin"})
    for text in str(record.headers), str(list(envelopes.history.take_news())):
        assert ("sesame" in text, "green" in text) == (False, True)


def test_nor_does_it_pass_a_transform_with_a_null_or_a_tombstone():
    envelopes, record = with_added_columns({})
    text = str(transformed(transformed(record, ExtractNewRecordState, {}), MaskField, {"fields": "pin"}).headers)
    assert ("sesame" in text, "green" in text) == (False, True)
    assert "sesame" not in str(transformed(envelopes.tombstone(record), ReplaceField, {"exclude": "pin"}).headers)


def test_the_mark_of_a_missing_value_follows_a_flattened_envelope():
    record = event()
    record.headers = (COLUMNS.header(COLUMNS.read(record)), ROW.header(RowHeader(("grid",))))
    flat = transformed(record, Flatten, {"delimiter": "_"})
    assert ROW.read(flat).missing == ("after_grid",)
    assert ROW.read(transformed(flat, ReplaceField, {"renames": "after_grid:g"})).missing == ("g",)


def test_values_and_defaults_that_leave_the_headers_are_named():
    lost = []
    row = transformed(event(), ExtractNewRecordState, {}, lost.append)
    transformed(row, MaskField, {"fields": "span,grid"}, lost.append)
    transformed(with_added_columns({})[1], Flatten, {}, lost.append)
    assert lost == ["home", "pin", "tea"]


def test_a_dropped_truncation_is_logged():
    record = event()
    record.value |= {"op": "t", "after": None}
    with capture_logs() as logs:
        assert transformed(record, ExtractNewRecordState, {}) is None
    assert [each["topic"] for each in logs] == [record.topic]


@pytest.mark.parametrize(("field", "named"), [("id", []), ("span", ["span"])])
def test_a_single_key_that_lacks_a_part_of_its_value_is_named(field, named):
    record = transformed(transformed(event(), ExtractNewRecordState, {}), ValueToKey, {"fields": field})
    with capture_logs() as logs:
        transformed(record, keys.ExtractField, {"field": field})
    assert [each["field"] for each in logs] == named
