"""The file sink."""

from __future__ import annotations

import os
from datetime import date
from decimal import Decimal

import pytest

from barnabas.connect import Schema
from barnabas.connect.api import ConnectError
from barnabas.connect.connectors.file.sink import FileSink
from barnabas.connect.connectors.file.tables import Table
from barnabas.connect.driver import SinkDriver
from tests.support.connect.captured import DAY, MILLIS, PRICE, captured, refusals, warned_of


@pytest.fixture
def out(tmp_path):
    return tmp_path / "out.txt"


def test_lines_follow_half_a_line_and_a_rotation(out):
    out.write_text("half")
    with SinkDriver(FileSink, {"file": out}) as driver:
        driver.send("t", ["é", None, 1.5, b"raw"])
        old = out.rename(out.with_name("old"))
        driver.send("t", ["new"])
    assert (old.read_text(), out.read_text()) == ("half\né\nnull\n1.5\nraw\n", "new\n")


def test_lines_are_on_disk_before_their_offsets_are_committed(out, monkeypatch):
    with SinkDriver(FileSink, {"file": out}) as driver:
        synced = []
        monkeypatch.setattr(os, "fsync", lambda file: synced.append(os.fstat(file).st_size))
        driver.send("t", ["a"])
        assert (driver.flush(), synced) == ({("t", 0): 1}, [2])


def test_json_lines(out):
    with SinkDriver(FileSink, {"file": out, "format": "jsonl"}) as driver:
        driver.send("t", [{"price": Decimal("1.10"), "day": date(2026, 1, 2), "note": "a\nb"}, None])
    assert out.read_text() == '{"price":1.10,"day":"2026-01-02","note":"a\\nb"}\nnull\n'


def test_a_table_gets_one_header_and_keeps_it(out):
    with SinkDriver(FileSink, {"file": out, "format": "csv"}, tolerant=True) as driver:
        driver.send("t", [{"a": 1, "b": "x,\ny"}, {"b": [1]}])
        driver.restart()
        driver.send("t", [{"b": True, "a": 2.5}, {"c": 1}, "text"])
        assert [str(error) for _, error in driver.reported] == [
            "the file has no column c: rename the file, and the sink begins a new one",
            "a row of CSV needs a value with fields",
        ]
    assert out.read_text() == 'a,b\n1,"x,\ny"\n,[1]\n2.5,true\n'


@pytest.mark.parametrize(
    ("before", "value", "row"), [("a\nx|y\nz|w\n", {"a": "1|2"}, "1|2\n"), ("Title\na;b\n", {"a": 1, "b": 2}, "1;2\n")]
)
def test_a_first_line_of_one_cell_is_a_header_above_bars_and_a_title_above_semicolons(out, before, value, row):
    out.write_text(before)
    with SinkDriver(FileSink, {"file": out, "format": "csv"}) as driver:
        driver.send("t", [value])
    assert out.read_text() == before + row


def test_a_device_needs_no_sync():
    with SinkDriver(FileSink, {"file": os.devnull}) as driver:
        driver.send("t", ["a"])
        assert driver.flush() == {("t", 0): 1}


def test_without_a_file_it_writes_to_the_standard_output(capfd):
    with SinkDriver(FileSink) as driver:
        driver.send("t", ["a"])
        driver.flush()
    assert capfd.readouterr().out == "a\n"


@pytest.mark.parametrize(
    ("format", "line"),
    [("csv", '2024-01-31,6.00,NaN,"",'), ("jsonl", '{"a":"2024-01-31","b":6.00,"c":"NaN","d":"","e":null}')],
)
def test_captured_values_say_what_they_are(out, format, line):
    text, odd = Schema("string"), (Schema("float64"), float("nan"))
    record = captured(0, plain=True, a=(DAY, 19753), b=(PRICE, "Alg="), c=odd, d=(text, ""), e=(text, None))
    assert refusals(SinkDriver(FileSink, {"file": out, "format": format, "readable.values": True}), record) == {}
    assert out.read_text().splitlines()[-1] == line


@pytest.mark.parametrize("name", ["Interval", "ZonedTimestamp"])
def test_a_placeholder_is_not_read_as_a_time(out, name):
    column = Schema.array(Schema("string", name=f"io.debezium.time.{name}")), ["__debezium_unavailable_value"]
    sink = SinkDriver(FileSink, {"file": out, "format": "jsonl", "readable.values": True, "round.fields": "a"})
    assert refusals(sink, captured(0, notes={"missing": ["a"]}, a=column)) == {}
    assert out.read_text() == '{"a":["__debezium_unavailable_value"]}\n'


def test_by_default_captured_values_keep_the_form_of_their_records(out):
    record = captured(0, plain=True, a=(DAY, 19753), b=(PRICE, "Alg="))
    assert refusals(SinkDriver(FileSink, {"file": out, "format": "csv"}), record) == {}
    assert out.read_text() == "a,b\n19753,Alg=\n"


def test_no_row_is_appended_to_a_table_in_another_encoding(out):
    out.write_text("a,b\n1,2\n", "utf-16-be")
    with (
        pytest.raises(ConnectError, match=r"out\.txt is not UTF-8 text; save it as UTF-8"),
        SinkDriver(FileSink, {"file": out, "format": "csv"}) as driver,
    ):
        driver.send("t", [{"a": 3, "b": 4}])
    assert out.read_text("utf-16-be") == "a,b\n1,2\n"


def test_a_single_column_takes_no_null_for_empty_text(out):
    records = [captured(at, a=(Schema("string", optional=True), value)) for at, value in enumerate(["", None])]
    assert "column a" in refusals(SinkDriver(FileSink, {"file": out, "format": "csv"}, tolerant=True), *records)[1]
    header, *rows = out.read_text().splitlines(keepends=True)
    assert list(Table([header]).read(rows, is_all=True)) == [(1, {"a": ""})]


def test_plain_lines_heed_the_sources_notes(out):
    refusals(SinkDriver(FileSink, {"file": out}), captured(0, notes={"texts": {"v": "NaN"}}, v=(PRICE, None)))
    assert out.read_text() == "Struct{v=NaN}\n"


@pytest.mark.parametrize(("readable", "named"), [(False, ["at", "price"]), (True, [])])
def test_values_without_their_unit_or_scale_are_named(out, readable, named):
    record = captured(0, plain=True, day=(DAY, 1), at=(MILLIS, 1), price=(PRICE, "Alg="))
    with warned_of("readable.values") as fields:
        refusals(SinkDriver(FileSink, {"file": out, "format": "jsonl", "readable.values": readable}), record)
    assert fields == named


@pytest.mark.parametrize("row", [{"a": "x;y"}, {" a": 1, "": 2}])
def test_the_sink_knows_its_own_header_again(out, row):
    with SinkDriver(FileSink, {"file": out, "format": "csv"}) as driver:
        driver.send("t", [row, row])
        driver.flush()
        driver.restart()
        driver.send("t", [row])
    _, first, *others = out.read_text().splitlines()
    assert others == [first, first]


@pytest.mark.parametrize(("half", "end"), [('1,"ha\nlf', '"\n'), ('1,5" nail', "\n"), ('1,"whole"', "\n")])
def test_half_a_row_swallows_no_others(out, half, end):
    out.write_text(f"a,b\n{half}")
    with warned_of("no line end") as files, SinkDriver(FileSink, {"file": out, "format": "csv"}) as driver:
        driver.send("t", [{"a": 2, "b": 3}])
    assert (out.read_text(), files) == (f"a,b\n{half}{end}2,3\n", [str(out)])


def test_a_name_that_the_disk_takes_for_another_is_refused(out, monkeypatch):
    out.write_text("first\n")
    out.with_name("OUT.TXT").hardlink_to(out)
    listdir = os.listdir
    monkeypatch.setattr(os, "listdir", lambda folder: [name for name in listdir(folder) if name != "OUT.TXT"])
    with (
        pytest.raises(ConnectError, match=r"is the file out\.txt"),
        SinkDriver(FileSink, {"file": out.with_name("OUT.TXT")}),
    ):
        pass
    with SinkDriver(FileSink, {"file": out}) as driver:
        driver.send("t", ["second"])
    assert out.read_text() == "first\nsecond\n"
