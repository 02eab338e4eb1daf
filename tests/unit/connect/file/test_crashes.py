"""The file sink writes each line once, whenever it dies, and the source takes no half of a row."""

import contextlib
import os
import random

import pytest

from barnabas.connect.connectors.file import journal
from barnabas.connect.connectors.file.sink import FileSink
from barnabas.connect.connectors.file.source import FileSource
from barnabas.connect.data import SinkRecord
from barnabas.connect.driver import SinkDriver, SourceDriver


class Killed(Exception):
    pass


@pytest.mark.parametrize("is_alike", [False, True])
@pytest.mark.parametrize("seed", range(20))
def test_drawn_crashes_repeat_and_lose_no_line(tmp_path, monkeypatch, seed, is_alike):
    draw, path, write_all = random.Random(seed), tmp_path / "out.csv", journal.write_all
    rows = {(number, at): "x,x" if is_alike else f"p{number},n{at}" for number in (0, 1) for at in range(40)}

    def write_or_die(file, data):
        if draw.random() < 0.15:
            lines = data.splitlines(keepends=True)
            write_all(file, b"".join(lines[: draw.randint(0, len(lines))]))
            raise Killed
        write_all(file, data)

    def record(number, at):
        return SinkRecord("t", dict(zip("ab", rows[number, at].split(","), strict=True)), partition=number, offset=at)

    monkeypatch.setattr(journal, "write_all", write_or_die)
    with SinkDriver(FileSink, {"file": str(path), "format": "csv"}) as driver:
        while sum(driver.committed.values()) < len(rows):
            positions = {number: driver.committed.get(("t", number), 0) for number in (0, 1)}
            with contextlib.suppress(Killed):
                for _ in range(draw.randint(1, 8)):
                    first = positions[number := draw.randint(0, 1)]
                    positions[number] = min(40, first + draw.randint(1, 7))
                    driver.put([record(number, at) for at in range(first, positions[number])])
                    if draw.random() < 0.25:
                        driver.flush()
            driver.restart()
    assert sorted(path.read_text().splitlines()) == sorted(["a,b", *rows.values()])


def test_records_that_a_user_has_sent_again_are_written_again(tmp_path):
    for _ in range(2):
        with SinkDriver(FileSink, {"file": str(tmp_path / "out")}) as driver:
            driver.put([SinkRecord("t", "a", partition=0, offset=0)])
            driver.flush()
    assert {each.name: each.read_text() for each in tmp_path.iterdir()} == {"out": "a\na\n"}


@pytest.mark.parametrize(
    ("format", "start", "whole"),
    [("csv", "id,cents\n1,125", {"id": "1", "cents": "1250000"}), ("jsonl", "125", 1250000)],
)
def test_half_a_row_waits_however_long_the_file_is_quiet(tmp_path, format, start, whole):
    (path := tmp_path / "in").write_text(start)
    os.utime(path, (0, 0))
    with SourceDriver(FileSource, {"file": str(path), "topic": "t", "format": format}) as driver:
        assert [*driver.poll(), *driver.poll()] == []
        assert "waits for the end" in driver.task.status_note
        path.write_text(f"{start}0000\n")
        assert ([each.value for each in driver.poll()], driver.task.status_note) == ([whole], "")
