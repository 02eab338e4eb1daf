"""A seeded database, stream and worker around the real incremental snapshots.

Commits reach the log first, and become visible later and in any order that their locks allow. A row is a version and
a large value, which an update's event lacks. The task begins in the middle of the log, as for a table that joins later.
"""

import random
from typing import NamedTuple

from barnabas.connect.api.signals import Inbox, Posted
from barnabas.connect.connectors.capture.history import ColumnHistory
from barnabas.connect.connectors.capture.incremental.merge import Chunk
from barnabas.connect.connectors.capture.incremental.ranges import next_range
from barnabas.connect.connectors.capture.incremental.snapshots import Snapshots
from barnabas.connect.connectors.capture.incremental.state import State
from barnabas.connect.connectors.capture.repair.ledger import Ledger
from barnabas.connect.connectors.postgres.settings import PostgresSettings

TABLE, KEYS = "s.t", range(14)
_EXECUTE = b'{"id": "a", "type": "execute-snapshot", "data": {"data-collections": ["s.t"]}}'
NEEDED = dict.fromkeys(("database_hostname", "database_user", "database_dbname", "topic_prefix"), "x")


class View(NamedTuple):
    end: int
    hidden: frozenset

    def includes(self, mark):
        return mark < self.end and mark not in self.hidden

    def ends_by(self, position):
        return position >= self.end


def applied(rows, events):
    rows = dict(rows)
    for operation, key, version, large in events:
        if operation == "d":
            rows.pop(key, None)
        else:
            rows[key] = version, rows.get(key, (0, None))[1] if operation == "u" else large
    return rows


class Database:
    """It is also the `Reader` and the `Ranges`. Others write between any two of their statements."""

    def __init__(self, rng):
        self._rng, self._size = rng, rng.randint(1, 4)
        self.log = [[("c", key, 0, key) for key in rng.sample(KEYS, 10)]]
        self.hidden, self.order, self.is_quiet = set(), "rising", False
        self.keeps_order = rng.random() < 0.5

    def visible(self):
        return applied({}, (each for at, events in enumerate(self.log) if at not in self.hidden for each in events))

    def work(self):
        rng, version = self._rng, len(self.log)
        if self.hidden and rng.random() < 0.25:
            self.hidden.remove(min(self.hidden) if self.keeps_order else rng.choice(sorted(self.hidden)))
        locked = {event[1] for at in self.hidden for event in self.log[at]}
        key, other = rng.sample(KEYS, 2)
        if self.is_quiet or rng.random() < 0.6 or locked & {key, other}:
            return
        rows, chance = self.visible(), rng.random()
        if chance < 0.02 and not locked:
            events = [("d", each, version, None) for each in KEYS]
        elif key not in rows:
            events = [("c", key, version, version)]
        elif chance < 0.4 and other not in rows:
            events = [("d", key, version, None), ("c", other, version, rows[key][1])]
        else:
            events = [("u" if chance < 0.85 else "d", key, version, None)]
        self.log.append(events)
        self.hidden.add(version)

    def tables(self):
        return [TABLE]

    def writers(self, _):
        self.work()
        return frozenset(self.hidden)

    def view(self):
        return View(len(self.log), frozenset(self.hidden))

    def read(self, job):
        earlier = self.view()
        rows, cursor, begins = next_range(self, job, self._size)
        return Chunk(earlier if begins else self.view(), None, rows, cursor, begins)

    def size(self, _):
        return 0

    def adopt(self, _):
        return TABLE

    def records(self, chunk, tells_empty):
        return [("r", *row) for row in chunk.rows]

    def last_key(self):
        return max(map(self._place, self.visible()), default=None)

    def key_at(self, after, last, skipped):
        return next((self._place(key) for key, *_ in self.rows(after, last, None)[skipped:]), None)

    def rows(self, after, last, most):
        self.work()
        rows = [(key, *row) for key, row in self.visible().items() if (after or ()) < self._place(key) <= last]
        return sorted(rows, key=lambda row: self._place(row[0]))[:most]

    def _place(self, key):
        return (f"{key if self.order == 'rising' else 50 - key // 2:02}",)


class Run:
    def __init__(self, seed):
        self._rng = random.Random(seed)
        self._database = Database(self._rng)
        self._is_exactly_once = self._rng.random() < 0.7
        for _ in range(self._rng.randrange(10)):
            self._database.work()
        self._topic, self._stored = [], (len(self._database.log), {}, 0)
        self._restart()

    def check(self):
        database = self._database
        for _ in range(self._rng.randrange(40)):
            self._step()
        database.is_quiet = True
        for _ in range(1000):
            database.work()
            self._poll()
            self._store()
            state = State.from_offset(self._snapshots.offset)
            if state.paused:
                self._post("resume")
            if not state.jobs and not database.hidden and self._position == len(database.log):
                break
        assert not state.jobs, "the snapshot never ends"
        assert applied({}, self._topic) == database.visible(), "the copy differs"
        if self._is_exactly_once:
            self._check_order()

    def _check_order(self):
        versions = {}
        for operation, key, version, _ in self._topic:
            if operation == "r" or self._database.keeps_order:
                assert version >= versions.get(key, 0), "a key goes back in time"
            versions[key] = version
        read = [key for operation, key, *_ in self._topic if operation == "r"]
        assert self._database.order != "rising" or len(read) == len(set(read)), "a row is read twice"

    def _step(self):
        for _ in range(self._rng.randrange(4)):
            self._database.work()
        match self._rng.choices(["poll", "fail", "store", "kill", "signal", "alter"], [30, 3, 8, 3, 2, 1])[0]:
            case "store":
                self._store()
            case "kill":
                self._restart()
            case "signal":
                self._post(self._rng.choice(["pause", "resume", "resume"]))
            case "alter":
                self._database.order = "falling, with ties"
            case other:
                self._poll(fails=other == "fail")

    def _store(self):
        self._stored = self._position, self._snapshots.offset, len(self._topic)
        self._snapshots.stored(self._snapshots.offset)

    def _events(self, mark):
        return self._database.log[mark]

    def _fails_with(self, records):
        return False

    def _post(self, action):
        self._inbox.posted.append(Posted(f'{{"type": "{action}-snapshot"}}'.encode(), action, "topic"))

    def _restart(self):
        self._position, offset, count = self._stored
        if self._is_exactly_once:
            del self._topic[count:]
        self._inbox = Inbox()
        self._inbox.posted.append(Posted(_EXECUTE))
        settings = PostgresSettings(**NEEDED, poll_interval_ms=0)
        self._snapshots = Snapshots(settings, self._inbox, Ledger(settings, ColumnHistory("x")))
        self._snapshots.start(offset)
        self._snapshots.connect(self._database)

    def _poll(self, *, fails=False):
        snapshots, log, records = self._snapshots, self._database.log, []
        snapshots.roll_back()
        end = min(self._position + self._rng.randrange(5), len(log))
        for mark in range(self._position, end):
            records += snapshots.before_change(TABLE, mark) + self._events(mark)
        records += snapshots.step(end)
        if fails or self._fails_with(records):
            snapshots.connect(self._database)
        else:
            snapshots.settle()
            self._topic += records
            self._position = end
