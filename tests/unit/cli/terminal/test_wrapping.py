"""Tables and messages at terminals of any width: no word and no address is broken, and nothing is left out."""

from __future__ import annotations

import re
import sys
from contextlib import redirect_stdout
from io import StringIO

import pytest
from rich.console import Console
from rich.table import Table

from barnabas.cli.terminal.narrow_tables import Narrowing
from barnabas.cli.terminal.output import show_table
from barnabas.cli.terminal.wrapping import column_widths, fold, say

ADDRESSES = ["broker-1.kafka.example.com:9092", "broker-2.kafka.example.com:9092", "broker-3.kafka.example.com:9092"]
COLUMNS = ("broker", "listener", "state", "what it says of itself")
ROWS = [[number, address, "fenced", "it has been away for a while"] for number, address in enumerate(ADDRESSES)]


WIDTHS = pytest.mark.parametrize("width", [60, 80, 100, 200, None])


def terminal(monkeypatch: pytest.MonkeyPatch, width: int | None) -> None:
    """Output goes to a terminal of that width; None for a pipe."""
    if width is not None:
        monkeypatch.setenv("COLUMNS", str(width))
        for stream in (sys.stdout, sys.stderr):
            monkeypatch.setattr(stream, "isatty", lambda: True)


@WIDTHS
def test_a_message(width: int | None, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    terminal(monkeypatch, width)
    text = f"barnabas: no broker answers: {', '.join(ADDRESSES)}; is the cluster running, and is --bootstrap right?"
    say(text, err=True)
    lines = capsys.readouterr().err.splitlines()
    assert " ".join(lines) == text
    assert len(lines) == 1 if width is None else max(map(len, lines)) <= width


@WIDTHS
def test_a_table(width: int | None, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    terminal(monkeypatch, width)
    show_table(COLUMNS, ROWS)
    lines = capsys.readouterr().out.splitlines()
    words = re.sub(r"\x1b\[[0-9;]*m", "", " ".join(lines)).split()
    for word in [*ADDRESSES, *" ".join(COLUMNS).split(), "fenced", "while"]:
        assert word in words
    assert width is None or max(len(re.sub(r"\x1b\[[0-9;]*m", "", line)) for line in lines) <= width
    if width in (None, 100, 200):
        assert len(lines) == 2 + len(ROWS)


def test_a_table_for_a_program_that_catches_it_in_memory() -> None:
    with redirect_stdout(StringIO()) as caught:
        show_table(("id", "rack"), [[1, "left"]])
    assert caught.getvalue().splitlines() == ["id   rack", "─────────", " 1   left"]


def test_rows_that_fit_nowhere_are_blocks(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    terminal(monkeypatch, 15)
    show_table(("id", "listener", "rack"), [[1, "one:9092", None], [2, "two:9092", "the left one"]])
    assert capsys.readouterr().out.splitlines() == [
        "id        1",
        "listener  one:9092",
        "",
        "id        2",
        "listener  two:9092",
        "rack      the",
        "          left",
        "          one",
        "",
    ]


def test_lists_break_behind_commas_only_if_they_must() -> None:
    assert fold("at a:1,b:2 now", 12) == ["at a:1,b:2", "now"]
    assert fold("at aaaa:1,bbbb:2,cccc:3", 14) == ["at aaaa:1,", "bbbb:2,cccc:3"]
    assert fold("  why: one two three", 14, hang=7) == ["  why: one two", "       three"]
    assert fold("", 10) == [""]
    assert fold("abcdefghijkl", 5) == ["abcdefghijkl"]


def test_gaps_give_way_first_and_then_the_widest_columns() -> None:
    rows = [["a", "b", "c"], ["one two three", "two or", "four"]]
    assert column_widths(rows, 40) == (3, [13, 6, 4])
    assert column_widths(rows, 25) == (1, [13, 6, 4])
    assert column_widths(rows, 20) == (1, [8, 6, 4])
    assert column_widths(rows, 15) == (1, [5, 4, 4])
    assert column_widths(rows, 13) is None


def test_letters_of_two_columns_and_of_none(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    terminal(monkeypatch, 80)
    show_table(("group", "lag"), [["注文", 1], ["cafe\u0301", 2], ["a\nb\x1b[2J", 3]])
    assert capsys.readouterr().out.splitlines()[2:] == [
        "注文            1",
        "cafe\u0301            2",
        r"a\nb\x1b[2J     3",
    ]


def test_a_picture_leaves_out_columns_rather_than_parts_of_words() -> None:
    def drawn(width: int) -> list[str]:
        table = Table("broker", "listener", "replicas", "leaders", "records/s", box=None)
        table.add_row("1", "broker-1:9092", "2", "1", "7.5")
        console = Console(width=width, file=StringIO(), legacy_windows=False)
        with console.capture() as captured:
            console.print(Narrowing(table, "leaders", "replicas"))
        return captured.get().splitlines()[0].split()

    assert drawn(80) == ["broker", "listener", "replicas", "leaders", "records/s"]
    assert drawn(44) == ["broker", "listener", "replicas", "records/s"]
    assert drawn(34) == ["broker", "listener", "records/s"]
