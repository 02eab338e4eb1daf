"""State on Pythons without rocksdict survives kills and damage too."""

import shutil
import sqlite3
from contextlib import closing

import pytest

from barnabas.streams.state import CorruptState, StateError, folder
from barnabas.streams.state.backend import Checkpoint
from barnabas.streams.state.folder import StateFolder
from barnabas.streams.state.ordered import Span

ROWS = [(b"%05d" % number, b"value %05d" % number) for number in range(2000)]


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.setattr(folder, "engine", lambda: "sqlite")
    with StateFolder(tmp_path, "app") as state:
        state.backend("s", 255).write(ROWS, Checkpoint("log", 7))
    return tmp_path / "app/0/sqlite/state.db"


def test_the_files_of_a_killed_process_have_its_last_write(tmp_path, file):
    with StateFolder(tmp_path, "app") as state:
        state.backend("s", 256).write(ROWS[:1], Checkpoint("log", 1))
        state.remove("s", 255)
        shutil.copytree(tmp_path / "app", tmp_path / "killed")
    with StateFolder(tmp_path, "killed") as state:
        assert state.offsets() == {("s", 256): 1}
        assert [state.backend("s", partition).scan(Span(), 9) for partition in (255, 256)] == [[], ROWS[:1]]


@pytest.mark.parametrize(
    "harm",
    [
        lambda data: b"",
        lambda data: b"nonsense" * 99,
        lambda data: data[:9000],
        lambda data: data.replace(b"ROWID", b"ROWI\xff"),
        lambda data: data.replace(b", crc", b"  crc"),
    ],
)
def test_a_damaged_file_opens_empty(tmp_path, file, harm):
    file.write_bytes(harm(file.read_bytes()))
    with StateFolder(tmp_path, "app") as state:
        assert (state.offsets(), state.backend("s", 255).scan(Span(), 9)) == ({}, [])


def test_a_changed_value_is_found_and_remembered(tmp_path, file):
    file.write_bytes(file.read_bytes().replace(b"value 01000", b"value 99999"))
    with StateFolder(tmp_path, "app") as state, pytest.raises(CorruptState, match="checksum"):
        state.backend("s", 255).get(b"01000")
    with StateFolder(tmp_path, "app") as state:
        assert state.offsets() == {}


def test_a_value_that_has_turned_into_text_is_damage(tmp_path, file):
    with closing(sqlite3.connect(file)) as database, database:
        database.execute("UPDATE state SET value = CAST(value AS TEXT)")
    with StateFolder(tmp_path, "app") as state:
        assert state.offsets() == {}


def test_a_full_disk_writes_nothing_and_is_no_damage(tmp_path, file):
    with StateFolder(tmp_path, "app") as state:
        backend = state.backend("s", 255)
        state._database._sqlite.execute("PRAGMA max_page_count = 1")
        with pytest.raises(StateError, match="cannot be used"):
            backend.write([(b"00000", b"new"), (b"large", bytes(1 << 20))], Checkpoint("log", 8))
        assert (state.offsets(), backend.get(b"00000")) == ({("s", 255): 7}, b"value 00000")


def test_the_other_engine_starts_empty_and_frees_the_room(tmp_path, file, monkeypatch):
    pytest.importorskip("rocksdict")
    monkeypatch.setattr(folder, "engine", lambda: "rocksdb")
    with StateFolder(tmp_path, "app") as state:
        assert state.backend("s", 255).checkpoint == Checkpoint()
    assert not file.exists()


@pytest.mark.parametrize("flipped", [b"00000", b"09000"])
@pytest.mark.parametrize(
    "use",
    [
        lambda backend: backend.get(b"01000"),
        lambda backend: backend.scan(Span(b"01000", b"01001"), 9),
        lambda backend: backend.scan(Span(b"00998", b"01003"), 9),
        lambda backend: backend.scan(Span(b"00998", b"01003"), 9, reverse=True),
        lambda backend: backend.write([(b"01000", b"new")], Checkpoint("log", 8)),
    ],
)
def test_a_changed_key_does_not_hide_its_row(tmp_path, file, flipped, use):
    file.write_bytes(file.read_bytes().replace(b"01000value", flipped + b"value"))
    with StateFolder(tmp_path, "app") as state, pytest.raises(CorruptState, match="checksum"):
        use(state.backend("s", 255))
