"""A store keeps its rows on disk when its retention changes a little."""

import pytest

from barnabas.streams.serdes import BYTES
from barnabas.streams.state import SessionStore
from barnabas.streams.state.backend import MemoryBackend


@pytest.mark.parametrize(
    ("changelog", "retention_ms", "is_kept"),
    [("id", 1_860_000, True), ("other", 1_860_000, False), ("id", 86_400_000, False)],
)
def test_another_minute_of_grace_needs_no_restore(changelog, retention_ms, is_kept):
    backend = MemoryBackend()
    before = SessionStore("s", BYTES, BYTES, backend, retention_ms=1_800_000)
    before.attach("id")
    before.put(b"k", 910_000, 920_000, b"v")
    before.changes()
    before.committed(1)
    after = SessionStore("s", BYTES, BYTES, backend, retention_ms=retention_ms)
    after.attach(changelog)
    assert (list(after.find(b"k")), after.offset) == ((list(before.find(b"k")), 1) if is_kept else ([], None))
    assert len(list(after.find(b"k"))) == is_kept
