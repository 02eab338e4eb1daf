"""The notes on a row count only for the bytes that its source has written."""

import pytest

from barnabas.client.columns import Columns
from barnabas.connect import SourceRecord
from barnabas.connect.changes.headers import COLUMNS, ROW, RowNotes, SourceColumn
from barnabas.connect.runtime.allowed_paths import AllowedPaths
from barnabas.connect.runtime.pipeline import Pipeline
from barnabas.connect.runtime.plan import Reading
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.schemas.notes import Values, opened
from barnabas.streams import App
from tests.unit.connect.converters.test_batches import BROKER, Quiet

NOTES = RowNotes(texts={"salary": "1234.50"})


@pytest.fixture(params=["SimpleHeaderConverter", "JsonConverter"])
def pipeline(request):
    config = {"name": "n", "connector.class": "Quiet", "header.converter": request.param}
    worker = WorkerSettings.parse(dict.fromkeys(("key.converter", "value.converter"), "JsonConverter") | BROKER)
    return Pipeline(Reading(config, worker, Plugins({"Quiet": Quiet}), AllowedPaths([]), trusted=True).plan)


def written(pipeline, count=1):
    conversion = pipeline.encoding([SourceRecord("t", {"salary": 1234.5}, headers=(ROW.header(NOTES),))] * count)
    conversion.run()
    return conversion.results[-1][3:5]


def notes(pipeline, value, headers):
    conversion = pipeline.decoding(Columns("t", 0, [0], [0], [None], [value], [headers]), keep_bytes=False)
    conversion.run()
    return ROW.read(conversion.results[0])


@pytest.mark.parametrize("count", [1, 20])
def test_a_sink_does_not_undo_what_another_program_has_changed(pipeline, count):
    value, headers = written(pipeline, count)
    assert notes(pipeline, value, headers) == NOTES
    assert notes(pipeline, value.replace(b"1234.5", b"0"), headers) is None


def test_an_application_does_not_pass_on_what_it_has_removed(pipeline):
    app = App("shop")
    rows = app.stream("t", value=bytes)
    rows.to("same")
    rows.map(lambda it: it.replace(b"1234.5", b"0")).to("masked", value=bytes)
    value, headers = written(pipeline)
    with app.test() as t:
        t.send("t", value, headers=[*headers, ("trace", b"1")])
        [same], [masked] = t.read("same"), t.read("masked")
    assert notes(pipeline, same.value, same.headers[:-1]) == NOTES
    assert [each for each in masked.headers if each[1]] == [("trace", b"1")]


def test_only_the_record_itself_opens_the_values_in_its_headers(pipeline):
    columns = {"salary": SourceColumn("numeric", earlier=(None, "999.90"))}
    given = COLUMNS.header(columns), ROW.header(NOTES)
    conversion = pipeline.encoding([SourceRecord("t", 1, headers=given), SourceRecord("t", None, headers=given[:1])])
    conversion.run()
    (value, headers), (_, of_tombstone) = (each[3:5] for each in conversion.results)
    assert not any(secret in data for _, data in headers for secret in (b"1234.5", b"999.9"))
    assert opened(of_tombstone, None, None) == Values()
    name, seal = headers[-1]
    assert opened([(name, seal.replace(b".", b".AAAA"))], None, value) is None
    conversion = pipeline.decoding(Columns("t", 0, [0], [0], [None], [value], [headers]), keep_bytes=False)
    conversion.run()
    assert (COLUMNS.read(conversion.results[0]), ROW.read(conversion.results[0])) == (columns, NOTES)
