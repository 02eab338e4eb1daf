"""A header that makes SQLite's file read-only counts as damage."""

from pathlib import Path

import pytest

from barnabas.streams.state.backend import CorruptState
from barnabas.streams.state.sqlite import SqliteDatabase


def test_an_unknown_write_version_is_damage(tmp_path: Path) -> None:
    marker, file = tmp_path / "damaged", tmp_path / "state.db"
    SqliteDatabase(tmp_path, 1 << 20, float, marker.touch).close()
    data = bytearray(file.read_bytes())
    data[18] ^= 1
    file.write_bytes(data)
    with pytest.raises(CorruptState, match="write version"):
        SqliteDatabase(tmp_path, 1 << 20, float, marker.touch)
    assert marker.exists()
