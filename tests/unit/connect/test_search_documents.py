"""The lines of the search sink's bulk requests."""

import json
from datetime import time
from decimal import Decimal

import pytest

from barnabas.connect import DataError, Schema, SinkRecord
from barnabas.connect.changes.headers import COLUMNS, EPOCH, Epoch, SourceColumn
from barnabas.connect.connectors.search import documents
from barnabas.connect.connectors.search.settings import SearchSettings
from tests.support.connect.captured import BITS, PRICE, captured, polled

TEXT = "__debezium_unavailable_value"
PLACEHOLDERS = {
    "text": TEXT,
    "bytea": TEXT.encode(),
    "bytea without a schema": "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==",
    "text[]": [TEXT],
    "int[]": list(TEXT.encode()),
    "uuid[]": ["b68a35a7-17ad-35b3-af2a-ae46edb4545a"],
    "hstore": f'{{"{TEXT}":"{TEXT}"}}',
    "hstore as a map": {TEXT: TEXT},
}


def bulk_lines(record, settings, index=None, warn=pytest.fail):
    return documents.bulk_lines(record, settings, index, warn)


def test_an_upsert_leaves_out_the_placeholder_of_each_type():
    known = {"tags": [TEXT, "other"], "note": None}
    record = SinkRecord("t", known | PLACEHOLDERS, "key", partition=0, offset=0)
    settings = SearchSettings.parse({"connection.url": "http://127.0.0.1:9200", "write.method": "upsert"})
    _, body = bulk_lines(record, settings).splitlines()
    assert json.loads(body)["doc"] == known


@pytest.mark.parametrize(
    ("record", "said", "cure"),
    [
        (captured(0, notes={"missing": ("v",)}, v=(PRICE, None)), "column v", {"write.method": "upsert"}),
        (SinkRecord("t", {"v": float("nan")}, 1), "column v", {"round.fields": "v"}),
        (
            SinkRecord("t", {}, 1, headers=[EPOCH.header(Epoch("t", 1, (2, 1)))]),
            "truncated",
            {"behavior.on.truncate": "ignore"},
        ),
    ],
)
def test_what_would_make_a_wrong_document_is_refused_with_its_cure(record, said, cure):
    config = {"connection.url": "http://127.0.0.1:9200"}
    with pytest.raises(DataError, match=f"{said}.*{min(cure)}"):
        bulk_lines(record, SearchSettings.parse(config))
    assert bulk_lines(record, SearchSettings.parse(config | cure))


def test_an_upsert_keeps_the_digits_that_a_double_would_lose():
    record = SinkRecord("t", {"short": Decimal("1.5"), "long": Decimal("99999999999999.999999")}, 1)
    settings = SearchSettings.parse({"connection.url": "http://127.0.0.1:9200", "write.method": "upsert"})
    assert b'{"short":1.5,"long":"99999999999999.999999"}' in bulk_lines(record, settings)


@pytest.mark.parametrize(("row", "total"), [({"n": 5}, None), ({"n": 5, "total": 50}, 50)])
def test_an_upsert_keeps_no_old_value_of_a_generated_column(row, total):
    record = SinkRecord("t", row, 1, headers=[COLUMNS.header({"total": SourceColumn("", role="generated")})])
    settings = SearchSettings.parse({"connection.url": "http://127.0.0.1:9200", "write.method": "upsert"})
    assert json.loads(bulk_lines(record, settings).splitlines()[1])["doc"] == {"n": 5, "total": total}


def test_a_polled_time_of_day_is_not_cut():
    record = captured(0, notes={"texts": {"at": "00:00:00.000001"}}, at=(Schema.time(), time()))
    settings = SearchSettings.parse({"connection.url": "http://127.0.0.1:9200"})
    with pytest.raises(DataError, match="column at: the value is finer"):
        bulk_lines(record, settings, {"properties": {"at": {"type": "date"}}})


@pytest.mark.parametrize(
    ("record", "type", "written", "warning"),
    [
        (captured(0, plain=True, v=(PRICE, "Alg=")), "keyword", 6, ""),
        (captured(0, plain=True, v=(PRICE, "Alg=")), "text", "Alg=", "base64"),
        (captured(0, plain=True, v=(BITS, "Ag==")), "keyword", "0010", ""),
        (captured(0, v=(BITS, b"\2")), "binary", "Ag==", ""),
        (captured(0, v=(PRICE, Decimal("1.5"))), "long", 1.5, "fraction"),
        (polled(0), "long", 1000, "microseconds are cut"),
    ],
)
def test_the_mapping_decides_and_its_losses_are_named(record, type, written, warning):
    settings, said = SearchSettings.parse({"connection.url": "http://127.0.0.1:9200"}), {}
    lines = bulk_lines(record, settings, {"properties": {"v": {"type": type}}}, said.__setitem__)
    assert json.loads(lines.splitlines()[1]) == {"v": written}
    assert [field for event, field in said.items() if warning in event] == ["v"] * bool(warning)
