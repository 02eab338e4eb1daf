"""The file source: lines, rotation, JSON Lines and CSV."""

from __future__ import annotations

import os
import shutil
import time

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from barnabas.connect import ConnectError, DataError, Offsets, SettingError
from barnabas.connect.connectors.file.source import FileSource
from barnabas.connect.driver import SourceDriver


@pytest.fixture
def log(tmp_path):
    return tmp_path / "app.log"


def source(path, *, offsets=None, tolerant=False, **config):
    config = {name.replace("_", "."): value for name, value in config.items()}
    return SourceDriver(FileSource, {"file": path, "topic": "t", **config}, offsets=offsets, tolerant=tolerant)


def drain(driver):
    """The values that the file has now."""
    values, quiet = [], 0
    while quiet < 12:
        records = driver.poll()
        values += [record.value for record in records]
        quiet = 0 if records else quiet + 1
    return values


def append(path, text):
    with path.open("ab") as file:
        file.write(text if isinstance(text, bytes) else text.encode())


def saved(path, content):
    """A file that was saved long ago."""
    append(path, content)
    os.utime(path, (1000, 1000))
    return path


def test_the_offset_is_kafkas_and_counts_bytes(log):
    with source(log, file_encoding_errors="replace") as driver:
        assert drain(driver) == []
        saved(log, "é\r\n\nb\rhalf")
        assert drain(driver) == ["é", "", "b"]
        assert driver.offsets.get({"filename": str(log)}) == {"position": 7}
        append(log, b" a line\xff\n")
        driver.restart()
        assert drain(driver) == ["half a line\ufffd"]


def test_it_goes_on_from_an_offset_that_java_or_a_user_has_stored(log):
    append(log, "a\nb\n")
    with source(log) as driver:
        drain(driver)
        driver.offsets.set({"filename": str(log)}, {"position": 2})
        driver.restart()
        assert drain(driver) == ["b"]


@settings(max_examples=15)
@given(
    lines=st.lists(st.text("a é\x85\u2028\u0a0a😀", max_size=5), max_size=8),
    end=st.sampled_from(["\n", "\r\n"]),
    encoding=st.sampled_from(["utf-8-sig", "utf-16", "utf-32", "utf-16-be"]),
    step=st.integers(1, 9),
)
def test_lines_arrive_once_however_the_bytes_are_written_and_the_task_restarts(
    tmp_path_factory, lines, end, encoding, step
):
    log, data = tmp_path_factory.mktemp("lines") / "log", "".join(line + end for line in lines).encode(encoding)
    values = []
    with source(log, batch_size=2, file_encoding=encoding) as driver:
        for start in range(0, len(data), step):
            append(log, data[start : start + step])
            values += [record.value for record in driver.poll()]
            driver.restart()
        assert values + drain(driver) == lines


def test_long_lines_are_read_up_to_a_limit(log):
    append(log, "x" * 100_000 + "\nb\n")
    with source(log) as driver:
        assert drain(driver) == ["x" * 100_000, "b"]
    with source(log, max_record_bytes=20_000) as driver, pytest.raises(ConnectError, match=r"line 1: .*max\.record"):
        drain(driver)


def rename(log):
    for number in (2, 1):
        if (older := log.with_name(f"app.log.{number}")).exists():
            older.rename(log.with_name(f"app.log.{number + 1}"))
    log.rename(log.with_name("app.log.1"))


def copy_and_truncate(log):
    shutil.copy(log, log.with_name(f"app-2026010{len(list(log.parent.iterdir()))}.log"))
    log.write_bytes(b"")


@pytest.mark.parametrize("is_down", [False, True], ids=["running", "down"])
@pytest.mark.parametrize("rotate", [rename, copy_and_truncate])
def test_no_line_is_lost_or_repeated_when_a_log_is_rotated_twice(log, rotate, is_down):
    append(log, "1\n")
    with source(log) as driver:
        assert drain(driver) == ["1"]
        append(log, "2\n3")
        rotate(log)
        append(log, "4\n5\n")
        rotate(log)
        append(log, "6\n7\n8\n")
        if is_down:
            driver.restart()
        assert drain(driver) == list("2345678")
        driver.restart()
        assert drain(driver) == []


def test_copies_that_are_made_before_a_line_was_read_are_read_and_older_ones_are_not(log):
    older = saved(log.with_name("app.log.9"), "history\n")
    log.touch()
    with source(log) as driver:
        assert drain(driver) == []
        saved(older, "late\n")
        for text in ("1\n", "2\n"):
            append(log, text)
            copy_and_truncate(log)
        append(log, "3")
        assert drain(driver) == ["1", "2"]
        append(log, "\n")
        copy_and_truncate(log)
        append(log, "4\n")
        assert drain(driver) == ["3", "4"]


def test_a_copy_of_a_log_that_is_not_yet_truncated_repeats_nothing(log):
    log.touch()
    with source(log) as driver:
        drain(driver)
        append(log, "1\n")
        shutil.copy(log, log.with_name("app.log.1"))
        assert drain(driver) == ["1"]
        log.write_text("2\n")
        assert drain(driver) == ["2"]


@pytest.mark.parametrize("rotate", [rename, copy_and_truncate, os.remove])
def test_a_rotation_does_not_read_a_neighbour(log, rotate):
    saved(log, "1\n")
    with source(log) as driver:
        drain(driver)
        rotate(log)
        append(log.with_name("app-2.log"), "foreign\n")
        assert drain(driver) == []
        append(log, "2\n")
        assert drain(driver) == ["2"]


def test_numbers_before_the_suffix_count_if_the_log_itself_gets_one(log):
    saved(log, "1\n")
    with source(log) as driver:
        drain(driver)
        saved(log, "2\n").rename(log.with_name("app-2.log"))
        append(log.with_name("app-1.log"), "3\n")
        append(log, "4\n")
        driver.restart()
        assert drain(driver) == ["2", "3", "4"]


def test_a_renamed_log_is_followed_until_its_program_opens_the_new_one(log):
    append(log, "1\n")
    with source(log) as driver:
        drain(driver)
        rename(log)
        log.touch()
        assert drain(driver) == []
        append(log.with_name("app.log.1"), "2\n")
        append(log, "1\n")
        assert drain(driver) == ["2", "1"]


@pytest.mark.parametrize(("text", "new"), [("1\n2\n", ["2"]), ("8\n9\n", ["8", "9"])], ids=["longer", "other"])
def test_a_file_that_an_editor_saves_anew_is_read_again_only_if_it_differs(log, text, new):
    append(log, "1\n")
    with source(log) as driver:
        drain(driver)
        saved(log.with_name("draft"), text).replace(log)
        assert drain(driver) == new


def test_a_pipe_is_refused(log):
    os.mkfifo(log)
    with source(log) as driver, pytest.raises(ConnectError, match="not a regular file"):
        driver.poll()


def test_json_lines_may_have_blank_lines_marks_and_no_last_line_end(log):
    with source(saved(log, '\ufeff{"a": 1}\r\n\r\n [2] \r\n\ufeff"three"'), format="jsonl") as driver:
        assert drain(driver) == [{"a": 1}, [2], "three"]
        saved(log, '\n{"half"')
        assert drain(driver) == []
        append(log, ": 4}\n")
        assert drain(driver) == [{"half": 4}]


def test_a_bad_line_is_named_after_the_good_ones_have_arrived_or_else_skipped(log):
    append(log, "1\n2\n{oops\n4\n")
    with source(log, format="jsonl") as driver:
        assert [record.value for record in driver.poll()] == [1, 2]
        driver.restart()
        with pytest.raises(DataError, match=r"app\.log, line 3: it is not one JSON value"):
            driver.poll()
    with source(log, format="jsonl", tolerant=True) as driver:
        assert (drain(driver), len(driver.reported)) == ([1, 2, 4], 1)


ROWS = [{"id": "1", "name": "Zoë, Jr", "note": None}, {"id": "2", "name": 'a "b"', "note": "x\ny"}]
PLAIN = 'id,name,note\n1,"Zoë, Jr",\n2,"a ""b""","x\ny"\n'
SEMICOLONS = 'id;name;note\n1;Zoë, Jr;\n2;"a ""b""";"x\ny"\n'
SAVED = {
    "plain": PLAIN,
    "no last line end": PLAIN[:-1],
    "byte order mark": PLAIN.encode("utf-8-sig"),
    "semicolons": SEMICOLONS,
    "tabs": SEMICOLONS.replace(";", "\t"),
    "Excel's hint": "sep=;\n" + SEMICOLONS,
    "titles": "Customers;;\nexported today, at noon\n;;\n" + SEMICOLONS,
    "a title right above": "Customers,,\n" + PLAIN,
    "a title of two cells": "Exported,today,\n\n" + PLAIN,
    "empty rows and columns": 'id,name,note,,\n\n1,"Zoë, Jr",,,\n,,,,\n2,"a ""b""","x\ny",,\n\n',
    "spaces": 'id, name, note\n1, "Zoë, Jr", \n2, "a ""b""", "x\ny"\n',
    "short rows": PLAIN.replace('Jr",', 'Jr"'),
    "joined": PLAIN.replace("\n2", "\n\ufeffid,name,note\n2"),
}


@pytest.mark.parametrize("content", SAVED.values(), ids=SAVED)
def test_csv_as_people_save_it_also_across_a_restart(log, content):
    with source(saved(log, content), format="csv", batch_size=1, last_line_wait_ms=3000) as driver:
        [first] = driver.take(1)
        driver.restart()
        assert [first.value, *drain(driver)] == ROWS
    assert list(first.value_schema.fields) == ["id", "name", "note"]


def test_a_row_that_is_still_being_written_waits(log):
    with source(log, format="csv", last_line_wait_ms=-1) as driver:
        values = []
        for byte in PLAIN.encode():
            append(log, bytes([byte]))
            values += drain(driver)
        assert values == ROWS


def test_a_tolerant_source_waits_out_a_pause_inside_quotes(log):
    append(log, 'a,b\n1,"x\ny,z\n')
    os.utime(log, (time.time() - 4,) * 2)
    with source(log, format="csv", tolerant=True) as driver:
        assert drain(driver) == []
        append(log, 'end"\n')
        assert (drain(driver), driver.reported) == ([{"a": "1", "b": "x\ny,z\nend"}], [])


@pytest.mark.parametrize(
    ("values", "config"),
    [(["a|b", "c|d"], {}), (["x", "a|b", "c|d"], {}), (["a|b", "x", "y"], {}), (["a;b", "c;d"], {"csv_skip_lines": 0})],
)
def test_a_table_of_one_column_keeps_its_header_and_all_rows(log, values, config):
    with source(saved(log, "\n".join(["tags", *values, ""])), format="csv", **config) as driver:
        assert drain(driver) == [{"tags": value} for value in values]


@pytest.mark.parametrize(
    ("content", "config"),
    [("a|b\n1|2\n", {}), ("Title\n\na|b\n1|2\n", {}), ("Title\na;b\n1;2\n", {"csv_skip_lines": 1})],
)
def test_bars_and_semicolons_still_divide_a_table(log, content, config):
    with source(saved(log, content), format="csv", **config) as driver:
        assert drain(driver) == [{"a": "1", "b": "2"}]


def test_each_rotated_table_has_its_own_header(log):
    append(log, "a,b\n1,2\n")
    with source(log, format="csv") as driver:
        assert drain(driver) == [{"a": "1", "b": "2"}]
        rename(log)
        append(log, "b;;b\n3;4;5\n")
        assert drain(driver) == [{"b": "3", "column_2": "4", "b_3": "5"}]


def test_settings_overrule_what_a_file_seems_to_show(log):
    saved(log, "junk,junk\né|a,b\n".encode("cp1252"))
    with source(
        log, format="csv", csv_skip_lines=1, csv_columns="x,y", csv_delimiter="|", file_encoding="cp1252"
    ) as driver:
        assert drain(driver) == [{"x": "é", "y": "a,b"}]


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        ("a,b\n1,2\n3,4\n5,6,7\n", "line 4: it has 3 cells, but there are 2 columns"),
        ("a,b,c\n1,2,3\n1 row\n", "line 3: it has one cell"),
        ('id,"name\n1,"ann"\n2,bob\n', "line 1: a quote is never closed"),
        ('id,"name\n' + "1,ann\n" * 150, "line 1: a quote is never closed"),
        ('a,b\n1,"2\n3,4\n', "line 2: a quote is never closed"),
        (b"a,b\n1,\xe9\n", "line 2: .* set file.encoding"),
    ],
)
def test_a_table_that_cannot_be_read_says_where_and_why(log, content, problem):
    with source(saved(log, content), format="csv") as driver, pytest.raises(DataError, match=problem):
        drain(driver)


@pytest.mark.parametrize("tolerant", [False, True])
@pytest.mark.parametrize(
    ("content", "line"),
    [
        ("id,name,,\n1,ann,x,y\n2,bob,x,y\n3,cy,x,y\n", 1),
        ("id,name,,\n1,ann,x,y\n", 1),
        ("id,name\n1,ann,x,y\n2,bob,x,y\n", 1),
        ("id,,,\n\n1,ann,x,y\n2,bob,x,y\n", 1),
        ("name,city,,\n\nann,rome,x,y\nbob,oslo,x,y\n", 1),
        ("name,age,,\nann,n/a,x,y\nbob,3,x,y\n", 1),
        ("sep=;\n\nname;;\nann;rome;x\nbob;oslo;y\n", 3),
        ("name\nDoe, John\nRoe, Jane\n", 1),
        ("tags\na;b\nc;d\n", 1),
        ("price\n1,5\n2,5\n", 1),
        ("Sales report, January\nid,price\n1,3\n2,4\n", 1),
        ("1,ann\n2,bob\n", 1),
        ("ann,2026-01-31\n", 1),
    ],
)
def test_no_row_is_lost_to_a_guess_about_the_header(log, content, line, tolerant):
    with source(saved(log, content), format="csv", tolerant=tolerant) as driver:
        with pytest.raises(DataError, match=rf"app\.log, line {line}: .*csv\.skip\.lines={line - 1}\b"):
            drain(driver)
        assert driver.offsets.get({"filename": str(log)}) is None


@pytest.mark.parametrize(
    ("content", "skip", "row"),
    [
        ("id,name,,,\n1,ann,x,y,\n", 0, {"id": "1", "name": "ann", "column_3": "x", "column_4": "y"}),
        ("People,\nname,city\nann,rome\n", 1, {"name": "ann", "city": "rome"}),
        ("People,\n,\nname,city\nann,rome\n", None, {"name": "ann", "city": "rome"}),
        ("name, city\nann,rome\n", None, {"name": "ann", "city": "rome"}),
        ("city,2025\nrome,7\n", 0, {"city": "rome", "2025": "7"}),
    ],
)
def test_the_setting_or_the_file_settles_which_line_is_the_header(log, content, skip, row):
    config = {} if skip is None else {"csv_skip_lines": skip}
    with source(saved(log, content), format="csv", **config) as driver:
        assert drain(driver) == [row]


def test_a_note_in_a_nameless_column_gets_a_field(log):
    with source(saved(log, "id,name,,\n1,ann,,\n2,bob,note,\n3,cy,,\n"), format="csv") as driver:
        assert [(row["name"], row["column_3"]) for row in drain(driver)] == [
            ("ann", None),
            ("bob", "note"),
            ("cy", None),
        ]


def test_a_title_is_no_doubt_while_the_first_row_is_still_to_come(log):
    append(log, "People,\nid,name\n")
    with source(log, format="csv", last_line_wait_ms=-1) as driver:
        assert drain(driver) == []
        append(log, "1,ann\n")
        assert drain(driver) == [{"id": "1", "name": "ann"}]


@pytest.mark.parametrize(
    ("written", "mark", "named"),
    [
        ("utf-16-le", "\ufeff", "utf-8"),
        ("utf-16-be", "\ufeff", "utf-8"),
        ("utf-32-be", "\ufeff", "utf-8"),
        ("utf-16-le", "", "utf-8"),
        ("utf-16-be", "", "cp1252"),
        ("utf-8", "\ufeff", "cp1252"),
        ("utf-16-be", "\ufeff", "utf-16-le"),
        ("utf-16-be", "", "utf-16"),
    ],
)
def test_a_file_that_contradicts_its_encoding_is_refused(log, written, mark, named):
    saved(log, f"{mark}one\ntwo\n".encode(written))
    with source(log, file_encoding=named) as driver, pytest.raises(DataError, match=r"app\.log, .*set file\.encoding"):
        drain(driver)


@pytest.mark.parametrize("written", ["utf-16-le", "utf-16-be"])
def test_a_stored_offset_in_utf_16_is_still_right(log, written):
    offsets = Offsets()
    offsets.set({"filename": str(log)}, {"position": len("\ufeffa\tb\n1\t2\n".encode(written))})
    saved(log, "\ufeffa\tb\n1\t2\n3\té\n".encode(written))
    with source(log, format="csv", offsets=offsets) as driver, pytest.raises(DataError, match=r"file\.encoding"):
        drain(driver)
    with source(log, format="csv", offsets=offsets, file_encoding="utf-16") as driver:
        assert drain(driver) == [{"a": "3", "b": "é"}]


def test_a_log_that_was_truncated_under_its_writer_is_read(log):
    with source(saved(log, b"\0" * 20 + b"one\ntwo\n")) as driver:
        assert drain(driver)[1:] == ["two"]


def test_a_stray_quote_costs_a_tolerant_source_only_its_own_line(log):
    with source(saved(log, 'a,b\n1,"2\n3,4\n5,"6"\n7,"8\n9,0\n'), format="csv", tolerant=True) as driver:
        assert ([row["a"] for row in drain(driver)], len(driver.reported)) == (["3", "5", "9"], 2)


def test_wrong_settings_and_offsets_are_refused(log):
    with pytest.raises(SettingError, match=r"csv\.delimiter: it needs format=csv"):
        source(log, csv_delimiter=";")
    offsets = Offsets()
    offsets.set({"filename": "a"}, {"position": -1})
    with source(log) as driver, pytest.raises(ValueError, match="non-negative"):
        driver.task.check_offsets(offsets)


@pytest.mark.parametrize(
    ("encoding", "line"),
    [("cp932", b"\xfb\xfc\x8b\xb4"), ("big5", b"\xa2\xcc"), ("euc_jp", b"\x8f\xa2\xb7"), ("iso2022_jp", b"\x1b(Ba")],
)
def test_a_character_that_an_encoding_spells_in_two_ways_does_not_lose_the_place(log, encoding, line):
    append(log, line + b"\r\nb\n")
    with source(log, file_encoding=encoding) as driver:
        assert [record.value for _ in range(3) for record in driver.poll()] == [line.decode(encoding), "b"]
        append(log, "c\n")
        driver.restart()
        assert drain(driver) == ["c"]


def test_a_plain_line_that_is_not_text_is_a_bad_record(log):
    with source(saved(log, b"a\n\xff\nb\n")) as driver:
        assert [each.value for each in driver.poll()] == ["a"]
        with pytest.raises(DataError, match="line 2: it has bytes that are not text"):
            driver.poll()
