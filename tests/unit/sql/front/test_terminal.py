"""Tables, completion, and the mistakes of the command line."""

from __future__ import annotations

import random
import re
from types import SimpleNamespace

import pytest
from prompt_toolkit.completion import CompleteEvent
from prompt_toolkit.document import Document
from rich.cells import cell_len

from barnabas.installation import install_command
from barnabas.sql.client import Row, SqlRefused, columns_of
from barnabas.sql.reports import blocks_of
from barnabas.sql.shell.completion import Names
from barnabas.sql.shell.output import Output, Screen
from barnabas.sql.shell.tables import LiveTable
from tests.support.cli.command_harness import run_here


def test_a_column_grows_and_a_terminal_gets_the_heading_again():
    for room, later in (None, ["long  2"]), (80, ["", "A     N", "----  -", "long  2"]):
        table = LiveTable(["A", "N"], [False, True])
        assert list(table.lines([["a", "1"]], room)) == ["A  N", "-  -", "a  1"]
        assert list(table.lines([["long", "2"]], room)) == later


def test_cells_wrap_and_many_columns_become_blocks():
    assert list(LiveTable(["A", "B"]).lines([["x", "one two three"]], 12))[2:] == ["x  one two", "   three"]
    assert list(LiveTable(["FIRST", "SECOND"]).lines([["1", "2"]], 10)) == ["FIRST   1", "SECOND  2", ""]


@pytest.mark.parametrize(
    ("identity", "height", "shown"),
    [
        ((0,), 9, ["a 2", "c 1"]),
        ((0,), 4, ["a 1", "b 1", "a 2", "b <deleted>", "c 1"]),
        (None, 9, ["a 1", "b 1", "a 2", "b <deleted>", "c 1"]),
    ],
)
async def test_a_table_changes_in_place_while_it_fits(identity, height, shown):
    batches, screen = [[Row(["a", 1]), Row(["b", 1])], [Row(["a", 2]), Row(["b", None], True), Row(["c", 1])], []], []

    async def read():
        return batches.pop(0)

    async def write(text):
        if erase := re.match(r"\x1b\[(\d+)F\x1b\[J", text):
            del screen[-int(erase[1]) :]
        screen.extend(text[erase.end() if erase else 0 :].splitlines())

    rows = SimpleNamespace(columns=[("K", "STRING"), ("N", "BIGINT")], identity=identity, read=read, ending="")
    await Output(Screen(write, print, lambda: 80, lambda: height), as_json=False).rows(rows, is_live=True)
    assert [" ".join(line.split()) for line in screen[2:]] == shown


def test_any_text_fits_and_is_harmless():
    rng = random.Random(1)
    for room in range(6, 100):
        text = "".join(rng.choices("ab ,茶\u0301\x1b\x9b\n\u202e\ud800", k=80))
        lines = list(LiveTable(["A"]).lines([[text]], room))
        assert all(line.isprintable() and cell_len(line) <= room for line in lines)
        assert "".join(lines).count("茶") == text.count("茶")


def test_the_columns_of_a_header_may_have_any_names():
    schema = "`a,``>` DECIMAL(4, 2) KEY, `B` MAP<STRING, STRUCT<`(` INTEGER, `y` DATE>>"
    assert columns_of(schema) == [("a,`>", "DECIMAL(4, 2)"), ("B", "MAP<STRING, STRUCT<`(` INTEGER, `y` DATE>>")]


def test_a_connector_is_described_with_the_errors_of_its_tasks():
    status = {"name": "F", "connector": {"state": "RUNNING"}, "tasks": [{"id": 0, "state": "FAILED", "trace": "a\nb"}]}
    source = {"name": "S", "type": "STREAM", "topic": "s", "fields": []}
    facts, tasks, error, sources = blocks_of({"@type": "connector_description", "status": status, "sources": [source]})
    assert (facts, error) == ("Name: F\nState: RUNNING", "Error: a\nb")
    assert (tasks.rows, sources.rows) == ([["0", "FAILED", ""]], [["S", "STREAM", "s"]])


def test_an_answer_of_another_shape_is_still_shown():
    assert blocks_of({"@type": "streams", "otherName": 1}) == ["@type: streams", "Other name: 1"]


class Catalog:
    async def execute(self, text, properties, variables):
        orders = {"name": "ORDERS", "fields": [{"name": "PRICE"}, {"name": "pre-tax"}, {"name": "pr\x1b"}]}
        users = {"name": "USERS", "fields": [{"name": "PROFILE"}]}
        if "QUERIES" in text:
            raise SqlRefused(503, "not now")
        return {
            "SHOW TOPICS;": [{"topics": [{"name": "orders"}, {"name": "old-orders"}]}],
            "SHOW FUNCTIONS;": [{"functions": [{"name": "UCASE"}]}],
        }.get(text, [{"sourceDescriptions": [orders]}, {"sourceDescriptions": [users]}])


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("SEL|", ["SELECT"]),
        ("select uc|", ["ucase"]),
        ("SELECT * FROM O|", ["ORDERS", "`old-orders`"]),
        ("SELECT PR| FROM orders", ["PRICE", "`pre-tax`", "PRIMARY", "PRINT", "PROPERTIES"]),
        ("PRINT or|", ["orders"]),
        ("TERMINATE |", ["ALL"]),
    ],
)
async def test_completion(typed, offered):
    await (names := Names()).refresh(Catalog())
    document = Document(typed.replace("|", ""), typed.index("|"))
    assert [each.text for each in names.get_completions(document, CompleteEvent())] == offered


@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    [
        ("--url http://127.0.0.1:1 -e x", 1, "no SQL server answers at http://127.0.0.1:1"),
        ("--url 127.0.0.1:1 -e x", 2, "looks like http://"),
        ("--url http://127.0.0.1:1 --bootstrap 127.0.0.1:1", 2, "--url excludes"),
        ("--url http://127.0.0.1:1 -f missing.sql", 1, "missing.sql cannot be read: No such file"),
        ("--url http://127.0.0.1:1 -f loop.sql", 1, "loop.sql runs itself"),
        ("--url http://127.0.0.1:1 -d x", 2, "is not name=value"),
        ("--json server --config x", 2, "come after that word"),
    ],
)
def test_a_mistake_is_one_line(arguments, code, words, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "loop.sql").write_text("RUN SCRIPT 'loop.sql';")
    done = run_here("sql", *arguments.split())
    assert (done.returncode, done.stdout, done.stderr.count("\n"), words in done.stderr) == (code, "", 1, True)


@pytest.mark.parametrize("arguments", ["-e x", "server --config x"])
def test_a_missing_extra_is_one_line(arguments, monkeypatch):
    monkeypatch.setattr("barnabas.sql.extra.find_spec", lambda name: name != "lark")
    assert run_here("sql", *arguments.split()).stderr == f"barnabas: SQL needs an extra: {install_command('sql')}\n"
