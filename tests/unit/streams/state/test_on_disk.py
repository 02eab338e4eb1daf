"""The state folder survives restarts and damage, and the cache keeps to its budget."""

import os
import shutil
import subprocess
import sys
from functools import partial

import pytest

from barnabas.streams.serdes import PYTHON, TEXT
from barnabas.streams.state import (
    CacheBudget,
    CorruptState,
    KeyValueStore,
    SessionStore,
    StateError,
    VersionedStore,
    WindowStore,
    timed,
)
from barnabas.streams.state.backend import Checkpoint
from barnabas.streams.state.folder import StateFolder
from barnabas.streams.state.ordered import Span
from barnabas.streams.state.store import STALE_AFTER_MS

rocksdict = pytest.importorskip("rocksdict")


def opened(folder, budget=None, name="s", partition=0, changelog="first"):
    store = KeyValueStore(name, TEXT, PYTHON, folder.backend(name, partition), budget)
    store.attach(changelog)
    return store


def fill(store, count=1, offset=7):
    for number in range(count):
        store.put(f"{number:05}", number, 0)
    store.changes()
    store.committed(offset)


def test_processes_take_different_folders_and_find_their_state_again(tmp_path):
    with StateFolder(tmp_path, "app") as first, StateFolder(tmp_path, "app") as second:
        fill(opened(second, partition=3))
    assert (first.path.name, second.path.name) == ("0", "1")
    with StateFolder(tmp_path, "app") as one, StateFolder(tmp_path, "app") as two:
        assert first.process_id == one.process_id != two.process_id == second.process_id
        assert (one.offsets(), two.offsets()) == ({}, {("s", 3): 7})
        assert opened(two, partition=3).get("00000") == 0


def test_a_killed_process_leaves_what_it_has_committed_and_nothing_else(tmp_path):
    program = f"""
import os
from barnabas.streams.serdes import PYTHON, TEXT
from barnabas.streams.state import KeyValueStore
from barnabas.streams.state.folder import StateFolder
folder = StateFolder({str(tmp_path)!r}, "app")
store = KeyValueStore("s", TEXT, PYTHON, folder.backend("s", 0))
store.put("kept", 1, 0), store.changes(), store.put("later", 2, 0), store.committed(1), store.changes()
os.kill(os.getpid(), 9)
"""
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == -9
    with StateFolder(tmp_path, "app") as folder:
        store = KeyValueStore("s", TEXT, PYTHON, folder.backend("s", 0))
        assert (store.offset, list(store.range())) == (1, [("kept", 1, 0)])


def test_rows_of_another_changelog_are_wiped_and_neighbours_stay(tmp_path):
    places = [("s", 255), ("s", 256), ("s2", 255)]
    with StateFolder(tmp_path, "app") as folder:
        for name, partition in places:
            fill(opened(folder, None, name, partition))
        store = opened(folder, None, *places[0], changelog="made anew")
        assert (store.offset, list(store.range())) == (None, [])
        assert [len(list(opened(folder, None, *place).range(reverse=True))) for place in places[1:]] == [1, 1]
        folder.remove(*places[1])
        assert folder.offsets() == {places[2]: 7}


def test_state_is_discarded_before_its_changelog_can_lose_a_tombstone(tmp_path):
    now = [0.0]
    with StateFolder(tmp_path, "app", clock=lambda: now[0]) as folder:
        fill(opened(folder))
        now[0] = STALE_AFTER_MS / 1000
        assert opened(folder).offset == 7
        now[0] += 1
        assert (folder.offsets(), opened(folder).get("00000")) == ({}, None)


def with_a_table_file(tmp_path):
    with StateFolder(tmp_path, "app") as folder:
        fill(opened(folder), 3000)
    return max((folder.path / "rocksdb").glob("*.sst"), key=lambda path: path.stat().st_size)


@pytest.mark.parametrize("name", ["CURRENT", "MANIFEST-*", "*.sst", "OPTIONS-*", "rocksdict-config.json"])
@pytest.mark.parametrize("harm", [lambda path: path.unlink(), lambda path: path.write_bytes(b"nonsense" * 9)])
def test_a_damaged_folder_opens_whole_or_empty(tmp_path, name, harm):
    for path in list(with_a_table_file(tmp_path).parent.glob(name)):
        harm(path)
    with StateFolder(tmp_path, "app") as folder:
        store = opened(folder)
        assert (store.offset, store.get("02999")) in [(None, None), (7, 2999)]
        fill(store, offset=8)
        assert folder.offsets() == {("s", 0): 8}


@pytest.mark.parametrize("flushes_kept", [0, 1])
def test_a_cut_manifest_leaves_no_hole_below_the_checkpoint(tmp_path, flushes_kept):
    with StateFolder(tmp_path / "live", "app") as folder:
        backend, sizes = folder.backend("s", 0), []
        manifest = max(folder.path.glob("rocksdb/MANIFEST-*"))
        for number in range(3):
            folder._database._rocks.flush()
            sizes.append(manifest.stat().st_size)
            backend.write([(b"%d" % number, b"v")], Checkpoint("first", number + 1))
        newest_log = max(manifest.parent.glob("*.log"))  # RocksDB may be deleting the others just now
        shutil.copytree(tmp_path / "live", tmp_path / "copy", ignore=shutil.ignore_patterns("*.log"))
        copy = tmp_path / "copy/app/0/rocksdb"
        shutil.copy(newest_log, copy)
    os.truncate(copy / manifest.name, sizes[flushes_kept])
    with StateFolder(tmp_path / "copy", "app") as folder:
        assert (folder.offsets(), folder.backend("s", 0).get(b"2")) == ({}, b"")


@pytest.mark.parametrize("read", [lambda store, keys: store.entries(keys), lambda store, keys: list(store.range())])
def test_damage_that_only_a_read_finds_is_raised_and_remembered(tmp_path, read):
    table = with_a_table_file(tmp_path)
    with table.open("r+b") as file:
        file.seek(table.stat().st_size // 3)
        file.write(b"nonsense")
    with StateFolder(tmp_path, "app") as folder:
        store = opened(folder)
        with pytest.raises(CorruptState, match="checksum"):
            read(store, [f"{number:05}" for number in range(3000)])
    with StateFolder(tmp_path, "app") as folder:
        assert folder.offsets() == {}


def test_a_folder_that_cannot_be_made_or_is_closed_says_so(tmp_path):
    (tmp_path / "file").touch()
    with pytest.raises(StateError, match="state cannot be kept in"):
        StateFolder(tmp_path / "file", "app")
    with StateFolder(tmp_path, "app") as folder:
        store = opened(folder)
    with pytest.raises(StateError, match="is closed"):
        store.get("a")
    assert not (folder.path / "damaged").exists()


def test_all_stores_share_one_budget_and_ask_for_a_commit_before_they_exceed_it(tmp_path):
    budget, commits = CacheBudget(100_000), 0
    with StateFolder(tmp_path, "app") as folder:
        stores = [opened(folder, budget, partition=number) for number in range(3)]
        for number in range(6000):
            store = stores[number % 3]
            store.put(str(number), (store.get(str(number - 3000)) or 0) + 1, 0)
            assert budget.used_bytes < 1.1 * budget.max_bytes
            if budget.wants_commit:
                commits += 1
                for store in stores:
                    store.changes()
                    store.committed(commits)
        assert 10 < commits < 30
        assert [value for store in stores for _, value, _ in store.range()].count(2) == 3000


def test_a_key_that_is_written_again_and_again_counts_once():
    budget = CacheBudget(1000)
    store = KeyValueStore("s", TEXT, PYTHON, None, budget)
    for number in range(1000):
        store.put("hot", number, 0)
    assert not budget.wants_commit
    assert store.changes().keys == [b"hot"]


def test_changing_an_object_does_not_change_the_store():
    store, basket = KeyValueStore("s", TEXT, PYTHON), ["tea"]
    store.put("ada", basket, 0)
    basket.append("cake")
    store.get("ada").append("milk")
    assert store.get("ada") == ["tea"]


def test_expired_windows_leave_the_disk_and_get_one_tombstone_each(tmp_path):
    with StateFolder(tmp_path, "app") as folder:
        backend = folder.backend("s", 0)
        store = WindowStore("s", TEXT, PYTHON, backend, retention_ms=120_000)
        tombstones = 0
        for minute in range(100):
            store.put("a", minute * 60_000, minute, 0)
            tombstones += store.changes().values.count(None)
            store.committed(minute + 1)
        assert [value for _, value, _ in store.fetch("a")] == [98, 99]
        assert len(backend.scan(Span(), 1000)) == 2 * 3  # rows and their index
        assert tombstones == 97


@pytest.mark.parametrize("kind", [WindowStore, partial(WindowStore, duplicates=True), SessionStore])
def test_the_next_owner_finishes_the_tombstones_of_many_expired_rows(kind, monkeypatch):
    def commit(store):
        changes = store.changes()
        changelog.update(zip(*changes, strict=True))
        store.committed(1)
        return changes.values.count(None)

    def put(key, time):
        first.put(*((key, time, time, 1) if kind is SessionStore else (key, time, 1, time)))
        return commit(first)

    monkeypatch.setattr(timed, "_TOMBSTONES_AT_ONCE", 10)
    changelog, (first, second) = {}, (kind("s", TEXT, PYTHON, retention_ms=1000) for _ in range(2))
    for number in range(25):
        put(str(number), 0)
    assert put("new", 600_000) == 12
    second.restore(list(changelog), list(changelog.values()), 1)
    assert [commit(second) for _ in range(3)] == [10, 3, 0]
    assert len(list(filter(None, changelog.values()))) == len(list(second.between())) == 1


def test_long_scans_merge_all_layers_while_the_caller_deletes(tmp_path):
    with StateFolder(tmp_path, "app") as on_disk:
        for store in (opened(on_disk), KeyValueStore("s", TEXT, PYTHON)):
            fill(store, 1500)
            for number in range(0, 1500, 3):
                store.delete(f"{number:05}")
            store.changes()
            for key, value, _ in store.range():
                store.put(key, None if value % 3 == 1 else -value, 0)
            expected = [-number for number in range(2, 1500, 3)]
            assert [value for _, value, _ in store.range(reverse=True)] == expected[::-1]
            store.changes()
            store.committed(9)
            assert [value for _, value, _ in store.range()] == expected


def test_a_session_that_grows_within_a_commit_leaves_no_tombstones():
    store = SessionStore("s", TEXT, PYTHON, retention_ms=1000)
    store.put("other", 100, 100, 1)
    for end in range(1, 50):
        store.delete("a", 1, end)
        store.put("a", 1, end + 1, end)
    assert [value is not None for value in store.changes().values] == [True, True]


def test_versions_that_nobody_can_see_are_deleted_and_the_latest_stays():
    store, changelog = VersionedStore("s", TEXT, PYTHON, history_ms=10), {}
    for key, value, time in [("a", 1, 1), ("a", 2, 2), ("gone", 1, 3), ("gone", None, 4), ("b", 1, 100)]:
        store.put(key, value, time)
        changelog.update(zip(*store.changes(), strict=True))
        store.committed(len(changelog))
    assert sum(value is not None for value in changelog.values()) == 2
    assert list(store.latest()) == [("a", 2, 2), ("b", 1, 100)]


def test_a_scan_does_not_pass_over_the_deleted_rows_of_the_next_store(tmp_path, monkeypatch):
    impatient = rocksdict.ReadOptions()
    impatient.set_max_skippable_internal_keys(10)
    monkeypatch.setattr(rocksdict, "ReadOptions", lambda: impatient)
    with StateFolder(tmp_path, "app") as folder:
        first, second = folder.backend("a", 0), folder.backend("b", 0)
        first.write([(b"j", b"1"), (b"k", b"2")], Checkpoint())
        second.write([(bytes([number]), b"") for number in range(100)], Checkpoint())
        assert first.scan(Span(), 10) == [(b"j", b"1"), (b"k", b"2")]
        assert first.scan(Span(b"", b"k"), 10, reverse=True) == [(b"j", b"1")]
        with pytest.raises(StateError, match="Too many internal keys skipped"):
            second.scan(Span(), 10)


def test_expired_spans_do_not_pile_up_in_a_write_buffer(tmp_path):
    with StateFolder(tmp_path, "app") as folder:
        backend = folder.backend("s", 0)
        for number in range(600):
            backend.write([(number.to_bytes(2), b"1")], Checkpoint(), [Span(b"", number.to_bytes(2))])
        buffered = folder._database._rocks.property_int_value("rocksdb.num-entries-active-mem-table")
        assert buffered < 3 * 256  # a row, a span and a checkpoint for each write
        assert backend.scan(Span(), 10) == [((599).to_bytes(2), b"1")]


@pytest.mark.parametrize("is_taken", [False, True])
def test_a_folder_that_is_deleted_while_in_use_is_rebuilt_and_harms_no_other_process(tmp_path, is_taken):
    def write_a_new_file():
        for _ in range(100):
            backend.write([(b"k", bytes(100_000))], Checkpoint())

    with StateFolder(tmp_path, "app", memory_bytes=1 << 20) as folder:
        backend = folder.backend("s", 0)
        shutil.rmtree(tmp_path / "app")
        with StateFolder(tmp_path, "app" if is_taken else "other") as other:
            with pytest.raises(CorruptState):
                write_a_new_file()
            folder.rebuild()
            fill(opened(folder))
            assert (folder.path.name, folder.offsets()) == (str(int(is_taken)), {("s", 0): 7})
            assert [path.name for path in other.path.iterdir()] == ["lock"]
