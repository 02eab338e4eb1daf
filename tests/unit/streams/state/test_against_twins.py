"""Each kind of store, through random writes, commits, aborts and restores, beside a naive twin of dicts and lists."""

import copy
import itertools

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from barnabas.streams.serdes import BYTES, PYTHON
from barnabas.streams.state import (
    LATEST,
    CacheBudget,
    KeyValueStore,
    MemoryBackend,
    SessionStore,
    VersionedStore,
    WindowStore,
)
from barnabas.streams.state.folder import StateFolder

KEYS = [b"", b"a", b"a\0", b"ab", b"\xff"]
STEP = 20_000  # several steps make a segment
RETENTION = 6 * STEP
TIMES = range(-STEP, 16 * STEP, STEP)
LOW, HIGH = 3 * STEP, 11 * STEP


class KeyValueTwin:
    def __init__(self):
        self.rows = {}

    def make(self, *where):
        return KeyValueStore("s", BYTES, PYTHON, *where)

    def put(self, store, key, time, value):
        store.put(key, value, time)
        self.rows[key] = (value, time)

    def check(self, store):
        rows = [(key, *row) for key, row in sorted(self.rows.items()) if row[0] is not None]
        entries = [next((row[1:] for row in rows if row[0] == key), None) for key in KEYS]
        assert store.entries(KEYS) == [store.entry(key) for key in KEYS] == entries
        values, _ = store.get_all_at(KEYS, [0] * len(KEYS))
        assert values == [store.get(key) for key in KEYS] == [entry and entry[0] for entry in entries]
        assert list(store.range()) == rows
        assert list(store.range(b"a", b"ab", reverse=True)) == [row for row in rows[::-1] if b"a" <= row[0] <= b"ab"]
        assert list(store.range(b"ab", b"a")) == []
        for prefix in (b"a", b"\xff"):
            assert list(store.with_prefix(prefix)) == [row for row in rows if row[0].startswith(prefix)]


class WindowTwin:
    def __init__(self, **options):
        self.options, self.rows, self.time = options, [], -1

    def make(self, *where):
        return WindowStore("s", BYTES, PYTHON, *where, retention_ms=RETENTION, **self.options)

    def put(self, store, key, time, value):
        store.put(key, time, value, time + 1)
        if value is None or not store.duplicates:
            self.rows = [row for row in self.rows if row[:2] != (key, time)]
        if value is not None:
            self.rows.append((key, time, value, time + 1))
        if value is not None or not store.duplicates:
            self.time = max(self.time, time)

    def check(self, store):
        oldest = self.time - RETENTION + 1
        rows = sorted((row for row in self.rows if row[1] >= oldest), key=lambda row: (row[1], row[0]))
        for key in KEYS:
            own = [row[1:] for row in rows if row[0] == key]
            assert list(store.fetch(key)) == own
            assert list(store.fetch(key, LOW, HIGH, reverse=True)) == [at for at in own[::-1] if LOW <= at[0] <= HIGH]
        if store.duplicates:
            assert sorted(store.between(oldest)) == sorted(rows)
            return
        assert list(store.between(oldest)) == rows
        expected = [next((row[2:] for row in rows if row[:2] == (b"a", time)), None) for time in TIMES]
        assert store.entries([b"a"] * len(TIMES), TIMES) == [store.entry(b"a", time) for time in TIMES] == expected


class SessionTwin:
    def __init__(self):
        self.rows, self.time = {}, -1

    def make(self, *where):
        return SessionStore("s", BYTES, PYTHON, *where, retention_ms=RETENTION)

    def put(self, store, key, end, value):
        start = end - STEP * ((value or 0) % 3)
        store.put(key, start, end, value)
        self.rows[end, key, start] = value
        self.time = max(self.time, end)

    def check(self, store):
        oldest = self.time - RETENTION
        rows = [(key, start, end, value) for (end, key, start), value in sorted(self.rows.items())]
        for key, start, end, value in rows:
            assert store.get(key, start, end) == (value if end >= oldest else None)
        rows = [row for row in rows if row[3] is not None and row[2] >= oldest]
        assert sorted(store.between(oldest)) == sorted(rows)
        for key in KEYS:
            expected = [row[1:] for row in rows if row[0] == key and row[2] >= LOW and row[1] <= HIGH]
            assert list(store.find(key, LOW, HIGH)) == expected


class VersionedTwin:
    def __init__(self):
        self.versions, self.time = {key: {} for key in KEYS}, -1

    def make(self, *where):
        return VersionedStore("s", BYTES, PYTHON, *where, history_ms=RETENTION)

    def put(self, store, key, time, value):
        valid_to = store.put(key, value, time)
        if time < self.time - RETENTION:
            assert valid_to is None
            return
        assert valid_to == min((later for later in self.versions[key] if later > time), default=LATEST)
        self.versions[key][time], self.time = value, max(self.time, time)

    def entry(self, key, at):
        versions = self.versions[key]
        time = max((time for time in versions if at < self.time - RETENTION or time <= at), default=None)
        return None if time is None or time > at or versions[time] is None else (versions[time], time)

    def check(self, store):
        for key, at in itertools.product(KEYS, TIMES[::3]):
            assert store.entry(key, at) == self.entry(key, at)
        latest = {key: self.entry(key, TIMES[-1]) for key in KEYS}
        assert {key: store.entry(key) for key in KEYS} == latest
        assert sorted(store.latest()) == [(key, *entry) for key, entry in latest.items() if entry]


TWINS = {
    "key-value": KeyValueTwin,
    "window": WindowTwin,
    "unindexed window": lambda: WindowTwin(indexed=False),
    "duplicates": lambda: WindowTwin(duplicates=True),
    "session": SessionTwin,
    "versioned": VersionedTwin,
}
WRITES = st.lists(
    st.tuples(st.sampled_from(KEYS), st.sampled_from(TIMES), st.none() | st.integers(0, 9)), min_size=1, max_size=12
)
ENDINGS = st.sampled_from(["go on", "send", "commit", "abort", "roll back", "restart"])
PARTITIONS = itertools.count()


@pytest.fixture(scope="module", params=["memory", "rocksdb", "sqlite"])
def new_backend(request, tmp_path_factory):
    if request.param == "memory":
        yield MemoryBackend
        return
    if request.param == "rocksdb":
        pytest.importorskip("rocksdict")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("barnabas.streams.state.folder.engine", lambda: request.param)
        folder = StateFolder(tmp_path_factory.mktemp("state"), "app")
    with folder:
        yield lambda: folder.backend("s", next(PARTITIONS))


def run(kind, new_backend, rounds):
    twin, backend, budget = TWINS[kind](), new_backend(), CacheBudget(2000)
    store, standby = twin.make(backend, budget), twin.make(new_backend(), budget)
    committed, changelog, sent = copy.deepcopy(twin), [], []
    for writes, ending in [*rounds, ([], "commit")]:
        before = copy.deepcopy(twin)
        store.savepoint()
        for write in writes:
            twin.put(store, *write)
        if ending in ("send", "commit"):
            sent += zip(*store.changes(), strict=True)
        if ending == "commit":
            changelog += sent
            store.committed(len(changelog))
            standby.restore([key for key, _ in sent], [value for _, value in sent], len(changelog))
            committed, sent = copy.deepcopy(twin), []
        elif ending == "roll back":
            store.roll_back()
            twin = before
        elif ending == "abort":
            store.aborted()
            twin, sent = copy.deepcopy(committed), []
        elif ending == "restart":
            store = twin.make(backend, budget)
            twin, sent = copy.deepcopy(committed), []
        twin.check(store)
        view = store.committed_view()
        view.value_serde = PYTHON
        committed.check(view)
    assert store.offset == standby.offset == len(changelog)
    twin.check(standby)
    compacted, restored = dict(changelog), twin.make(new_backend(), budget)
    restored.restore(list(compacted), list(compacted.values()), len(changelog))
    twin.check(restored)


@pytest.mark.costly
@pytest.mark.long
@pytest.mark.parametrize("kind", TWINS)
@settings(max_examples=10, deadline=None)
@given(rounds=st.lists(st.tuples(WRITES, ENDINGS), min_size=3, max_size=8))
def test_a_store_its_standby_and_a_restored_copy_answer_like_the_twin(kind, new_backend, rounds):
    run(kind, new_backend, rounds)


@pytest.mark.proof
@pytest.mark.parametrize("kind", TWINS)
@settings(max_examples=200, deadline=None)
@given(rounds=st.lists(st.tuples(WRITES, ENDINGS), min_size=3, max_size=15))
def test_the_same_with_many_cases(kind, new_backend, rounds):
    run(kind, new_backend, rounds)
