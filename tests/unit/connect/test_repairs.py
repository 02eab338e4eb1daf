"""A source, a topic and a sink with two tasks, under second writers, transforms, retention, compaction and restores.

The ledger, the worker's check and the table's state are the real ones. Two promises hold:

- No repair deletes a row of the source, a row of another writer, or an archived row.
- In the end the table equals its source, or its state is not "in sync". After one mishap it is in sync again.
"""

import random
from contextlib import suppress
from types import SimpleNamespace

import msgspec
import pytest
import trio
import trio.testing
from msgspec.structs import replace

from barnabas.client.positions import OffsetAndMetadata
from barnabas.connect.api import Offsets
from barnabas.connect.api.signals import MissedEvents
from barnabas.connect.changes import progress, transform_effects
from barnabas.connect.changes.headers import COPY, ROW, LatestSnapshot, RowHeader
from barnabas.connect.changes.target_table_state import CannotFollow, Rules, TargetTableState, after_all
from barnabas.connect.changes.transform_effects import TransformEffects
from barnabas.connect.connectors.capture.history import ColumnHistory
from barnabas.connect.connectors.capture.repair.causes import REPLACED, Need
from barnabas.connect.connectors.capture.repair.ledger import Ledger
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.connect.connectors.target_tables import TargetTableStates
from barnabas.connect.data import SinkRecord
from barnabas.connect.runtime import sync_check
from barnabas.connect.runtime.attempt import CaptureSource
from barnabas.connect.runtime.offsets.table import lasting
from barnabas.connect.runtime.sync_check import SyncCheck
from tests.support.deliberate_bugs import assert_found

SEEDS, PARTITIONS, TABLE = 150, 2, "public.t"
PLACES = [("t", at) for at in range(PARTITIONS)]
WRITERS = ("shard", "sink", "program")
TRANSFORMS = {
    "none": lambda record: record,
    "filter": lambda record: None if record.value and record.value["after"] and record.key["id"] % 3 == 0 else record,
    "archive": lambda record: None if record.value is None or record.value["op"] == "d" else record,
}


def now():
    return 10**12 + int(trio.current_time() * 1000)


class Topic:
    def __init__(self, *, has_markers):
        self.has_markers, self.is_compacted = has_markers, False
        self.records, self.starts, self.ends = [{} for _ in PLACES], [0] * PARTITIONS, [0] * PARTITIONS
        self.committed = {}

    def append(self, records):
        for record in records:
            at = record.partition
            self.records[at][self.ends[at]] = record
            self.ends[at] += 1
        for at in {it.partition for it in records} if self.has_markers else ():
            self.ends[at] += 1

    def expire(self, at, offset):
        self.starts[at] = max(self.starts[at], offset)
        self.records[at] = {place: it for place, it in self.records[at].items() if place >= offset}

    def compact(self):
        for at, records in enumerate(self.records):
            last = {str(it.key): offset for offset, it in records.items()}
            self.records[at] = {offset: it for offset, it in records.items() if last[str(it.key)] == offset}


class Source:
    def __init__(self, topic, draw, host, ids):
        self.topic, self.draw, self.host, self.ids = topic, draw, host, ids
        self.rows = dict.fromkeys(draw.sample(ids, draw.randint(0, len(ids))), 0)
        self.history, self.repairs, self.job = ColumnHistory("shop"), 0, None
        self.start()

    def start(self):
        """With a first snapshot, as after a reset of the offsets."""
        notes, self.history, self.job = lasting(self.history.stored), ColumnHistory("shop"), None
        self.history.stored.update(notes)
        config = {"database.hostname": self.host, "database.user": "u", "database.dbname": "shop"}
        config |= {"topic.prefix": "shop", "skipped.operations": "none"}
        self.settings = PostgresSettings.parse(config)
        ledger = self.ledger = Ledger(self.settings, self.history)
        ledger.now, ledger.offsets_of_others = now(), [Offsets()]
        ledger.start(self.host, is_new=True, keeps_rows=True)
        ledger.list_tables([TABLE], {})
        ids = sorted(self.rows)
        chunks = [ids[at : at + 3] for at in range(0, len(ids), 3)] or [[]]
        for chunk in chunks:
            ends = {"begins": chunk is chunks[0], "ends": chunk is chunks[-1]}
            self.topic.append(ledger.send_at_first(TABLE, lambda it=chunk: self.events("r", it), len(chunk), **ends))

    def events(self, op, ids):
        def event(id):
            header = COPY.header(replace(self.ledger.header(TABLE), table=f"shop.{TABLE}"))
            after = {"id": id, "v": self.rows[id]} if op in "ru" else None
            value = {"op": op, "before": None, "after": after, "source": {}}
            key = None if id is None else {"id": id}
            return SinkRecord("t", value, key, headers=(header,), partition=(id or 0) % PARTITIONS)

        return [event(id) for id in ids]

    def write(self):
        if (id := self.draw.choice(self.ids)) in self.rows and self.draw.random() < 0.4:
            del self.rows[id]
            self.topic.append(self.events("d", [id]))
        else:
            self.rows[id] = self.draw.randrange(10**6)
            self.topic.append(self.events("u", [id]))

    def lose_rows(self):
        for id in self.draw.sample(sorted(self.rows), self.draw.randint(0, len(self.rows))):
            del self.rows[id]

    def step(self):
        ledger = self.ledger
        ledger.now = now()
        due = None if self.job else ledger.next_due((), lambda _: 0)
        if due and due[1] is Need.ONE_ROW:
            self.topic.append(self.events("r", sorted(self.rows)[:1]))
            ledger.sampled(TABLE)
        elif due:
            ledger.cover(TABLE)
            self.job, self.repairs = (ledger.begin(TABLE, by_hand=False), -1, 0), self.repairs + 1
        if self.job is not None:
            number, reached, count = self.job
            left = sorted(id for id in self.rows if id > reached)
            chunk, count = left[:3], count + len(left[:3])
            self.job = (number, chunk[-1], count) if left[3:] else None

            def make(is_empty):
                return self.events("t", [None]) if is_empty else self.events("r", chunk)

            self.topic.append(ledger.send(TABLE, number, None if self.job else count, make))


class Table:
    """Each method is one transaction."""

    def __init__(self, world):
        self.world, self.state, self.rows, self.noted, self.own = world, None, {}, set(), set()

    def become(self, state):
        if self.state is None or state.key_set != self.state.key_set:
            self.noted = set()
        self.state = state

    def put(self, records, rules):
        copies = [COPY.read(it) for it in records]
        state = self.state or TargetTableState.first(copies[0], None, has_rows=bool(self.rows))
        self.become(state := after_all(state, [(copy, ()) for copy in copies], rules))
        for copy, record in zip(copies, records, strict=True):
            id = record.key and record.key["id"]
            if id is None or state.skips(copy, ()) or (state.spares_recorded(copy) and self.is_noted(id)):
                continue
            self.rows.pop(id, None)
            self.rows |= {id: record.value["after"]["v"]} if record.value["after"] else {}
            self.own.add(id)
            if state.records_key(copy):
                self.state = self.state.having_read(state.counts(copy) and (id, True) not in self.noted)
                self.noted.add((id, state.counts(copy)))

    def is_noted(self, id):
        return not self.noted.isdisjoint([(id, False), (id, True)])

    def tend(self, states, rules, *, is_overdue):
        self.become(self.state.having_all(states.whole("t", self.state), rules))
        stale = [id for id in self.rows if not self.is_noted(id)]
        removable = [id for id in stale if id in self.own or self.state.removes_any_row(rules)]
        match self.state.chore(rules, is_overdue=is_overdue):
            case "count":
                self.become(self.state.counted(len(removable), len(self.rows)))
            case "remove":
                self.world.check_removal(removable)
                self.rows = {id: it for id, it in self.rows.items() if id not in removable}
                self.become(self.state.removing().removed(has_others=removable != stale))
            case "check":
                self.become(self.state.blocked("found") if stale else self.state.clean())
        states.route("t", "t")
        states.set("t", self.state)


class Task:
    """It stands for the sink's loop, its consumer and its listener."""

    def __init__(self, world, place):
        self.world, self.topic, self.place, self.assignment = world, world.topic, place, {place}
        self.cluster = SimpleNamespace(view=SimpleNamespace(topics={"t": SimpleNamespace(partitions=range(2))}))
        self.states, self.effects = TargetTableStates("copy"), TransformEffects(world.transform)
        self.states.reopen, self.states.ignores_tombstones = lambda *_: None, False
        plan = SimpleNamespace(consumer=SimpleNamespace(auto_offset_reset="earliest"))
        self.check = SyncCheck(SimpleNamespace(plugin=self.states, listener=self, plan=plan, call=self.call), self)
        stored = self.topic.committed.get(place)
        self.position = self.written = self.topic.starts[place[1]] if stored is None else stored.offset
        self.unwritten = []

    def _report_resets(self, report):
        self.report_reset = report

    async def call(self, method, *arguments):
        method(*arguments)

    async def committed(self, places):
        return dict(self.topic.committed)

    async def offsets(self, points):
        return {
            it: (self.topic.ends if point == "latest" else self.topic.starts)[it[1]] for it, point in points.items()
        }

    def sources_of(self, topic):
        return [source.host for source in self.world.sources]

    async def source(self, name):
        [source] = (it for it in self.world.sources if it.host == name)
        tables = Ledger(source.settings, source.history).stored_tables(name)
        return CaptureSource(True, [it._replace(topic="t") for it in tables])

    async def signal_source(self, name, message):
        [source] = (it for it in self.world.sources if it.host == name)
        for request in msgspec.convert(msgspec.json.decode(message)["data"], list[MissedEvents]):
            if request.origin in ("", source.ledger.origin) and self.world.draw.random() < 0.8:
                source.ledger.make_up(TABLE, request.missed)

    async def step(self, most, *, commits, is_overdue=False):
        topic, at, table = self.topic, self.place[1], self.world.table
        if kept := [new for it in self.unwritten if (new := self.effects.flagged(it, self.world.transform(it)))]:
            table.put(kept, Rules("copy"))
        if self.position < topic.starts[at]:
            self.report_reset(self.place, self.position, topic.starts[at])
            self.position = topic.starts[at]
        offsets = [it for it in topic.records[at] if it >= self.position]
        self.written = offsets[0] if offsets else topic.ends[at]
        self.position = offsets[most] if offsets[most:] else topic.ends[at]
        self.unwritten = [topic.records[at][it] for it in offsets[:most]]
        if headers := [[(it.key, it.value.encode()) for it in record.headers] for record in self.unwritten]:
            self.check.count(SimpleNamespace(topic="t", partition=at, offsets=offsets[:most], headers=headers))
        await self.check.step()
        if table.state is not None:
            table.tend(self.states, Rules("copy"), is_overdue=is_overdue)
        if commits and self.place in self.check.captured:
            topic.committed[self.place] = new = self.check.to_commit(self.place, self.written, None)
            self.check.committed({self.place: new})


class World:
    def __init__(self, seed):
        draw = self.draw = random.Random(seed)
        self.topic, self.table, self.foreign, self.tasks = Topic(has_markers=draw.random() < 0.3), Table(self), {}, []
        self.kind = draw.choice(["none", "none", "filter", "archive"])
        self.transform = TRANSFORMS[self.kind]
        self.sources = [Source(self.topic, draw, "east", list(range(1, 10)))]
        self.mishap = draw.choice(["", "retention", "late", "compaction", "restore", "migration", "namesake", *WRITERS])
        self.topic.is_compacted = self.mishap == "compaction"

    def wanted(self):
        rows = {id: it for source in self.sources for id, it in source.rows.items()}
        return {id: it for id, it in rows.items() if self.kind != "filter" or id % 3} | self.foreign

    def check_removal(self, stale):
        on_their_way = {
            record.key["id"]
            for task in self.tasks
            for offset, record in self.topic.records[task.place[1]].items()
            if offset >= task.written and record.key and not COPY.read(record).is_read
        }
        assert self.wanted().keys().isdisjoint(set(stale) - on_their_way), "a repair deletes a good row"
        assert not (stale and self.kind == "archive"), "a repair deletes a good row of an archive"

    async def start_sink(self):
        self.tasks = [Task(self, place) for place in PLACES]
        for task in self.tasks:
            await task.check.open([task.place])

    async def go_on(self, steps, *, writes=0.5):
        draw = self.draw
        for _ in range(steps):
            await trio.sleep(1)
            for source in self.sources:
                source.step()
                if draw.random() < writes:
                    source.write()
            if self.tasks and draw.random() < 0.03 * writes:
                await self.start_sink()
            for task in self.tasks:
                if draw.random() < 0.7:
                    await task.step(draw.randint(1, 4), commits=draw.random() < 0.5)

    async def meet_mishap(self):
        draw, topic, [source] = self.draw, self.topic, self.sources
        if self.mishap in ("retention", "late", "compaction"):
            self.tasks = []
            await self.go_on(draw.randint(0, 20))
            for at in range(PARTITIONS) if self.mishap != "compaction" else ():
                topic.expire(at, draw.choice([topic.ends[at], draw.randint(0, topic.ends[at])]))
            if self.mishap == "compaction":
                topic.compact()
            await self.start_sink()
        elif self.mishap == "restore":
            source.lose_rows()
            await trio.sleep(1)
            source.start()
        elif self.mishap:
            if self.mishap == "shard":
                self.sources.append(Source(topic, draw, "west", list(range(11, 15))))
                self.sources[1].write()
            elif self.mishap in WRITERS and self.table.state:
                self.foreign = {100: 0}
                self.table.rows |= self.foreign
                if self.mishap == "sink":  # all sinks of a table keep their keys in one place
                    self.table.own.add(100)
                    self.table.state = self.table.state.written_by("other")
            elif self.mishap == "namesake" and self.table.state:
                namesake = LatestSnapshot(f"shop.{TABLE}".upper(), 1)
                with suppress(CannotFollow):
                    self.table.state = after_all(self.table.state, [(namesake, ())], Rules("copy"))
            await self.go_on(30)
            source.lose_rows()
            source.ledger.add_cause(TABLE, REPLACED)

    async def run(self):
        if self.mishap not in ("late", "compaction"):
            await self.start_sink()
        await self.go_on(self.draw.randint(1, 30))
        await self.meet_mishap()
        await self.go_on(self.draw.randint(0, 30), writes=self.draw.choice([0, 0.5]))
        await self.go_on(130, writes=0)
        for task in self.tasks * 3:
            await task.step(1, commits=True, is_overdue=True)
        states = {it.state for task in self.tasks for it in task.states.shown.values()}
        rows, wanted = self.table.rows, self.wanted()
        if states <= {"in sync"}:
            is_equal = rows.items() >= wanted.items() if self.kind == "archive" else rows == wanted
            is_equal &= not (self.foreign and self.sources[0].repairs)
            assert is_equal, f"the table is in sync, but differs after {self.mishap}"
        else:
            is_all_dropped = self.kind == "filter" and self.table.state.newest < self.table.state.snapshot
            assert is_all_dropped or self.kind == "archive" or self.mishap in WRITERS, f"a needless alarm: {states}"
        assert self.sources[0].repairs <= (self.mishap not in ("", "compaction")), "a needless snapshot"


def run(seed, story=World.run):
    async def compacted(self, topics):
        return set(topics) if self._consumer.topic.is_compacted else set()

    async def main():
        await story(World(seed))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sync_check, "_now", now)
        patch.setattr(SyncCheck, "_compacted", compacted)
        trio.run(main, clock=trio.testing.MockClock(autojump_threshold=0))


def test_a_table_that_is_in_sync_equals_its_source():
    for seed in range(SEEDS):
        run(seed)


@pytest.mark.proof
def test_many_more_mishaps():
    for seed in range(SEEDS, 30 * SEEDS):
        run(seed)


DELETES, DIFFERS = "a repair deletes a good row", "the table is in sync, but differs"
BUGS = {
    "a gap goes unnoticed": (progress.Progress, "after_gap", lambda self, _: self, DIFFERS),
    "any snapshot makes up for a gap": (progress.Snapshot, "helps", True, f"{DIFFERS}|a needless alarm"),
    "a reset forgets the copies' rows": (Ledger, "_store_has_rows", lambda *_: None, DIFFERS),
    "compaction counts as a loss": (
        progress.Snapshot,
        "is_whole",
        lambda s, **_: s.read >= s.latest.rows,
        "a needless",
    ),
    "the worker's count is not heard": (TargetTableState, "having_all", lambda self, *_: self, "a needless alarm"),
    "the worker does not wait for the commits": (sync_check, "_has_passed", lambda it, _: bool(it.ends), DELETES),
    "the prefix alone names a table": (
        TargetTableState,
        "is_from",
        lambda self, copy: copy.table == self.source,
        DELETES,
    ),
    "a namesake shares the table": (TargetTableState, "is_namesake", lambda *_: False, "a needless alarm"),
    "a removal takes any row": (TargetTableState, "removes_any_row", lambda *_: True, DELETES),
    "spared rows are not reported": (TargetTableState, "removed", lambda self, **_: self.clean(), DIFFERS),
    "sinks do not register": (TargetTableState, "written_by", lambda self, _: self, DELETES),
    "a transform's archive goes unnoticed": (transform_effects._Table, "see", lambda *_, **__: None, DELETES),
}


@pytest.mark.parametrize("bug", BUGS)
def test_the_model_finds_a_deliberate_bug(monkeypatch, bug):
    *where, promise = BUGS[bug]
    monkeypatch.setattr(*where)
    assert_found(promise, run, seeds=SEEDS)


def test_a_snapshot_also_makes_up_for_the_events_of_the_previous_release():
    old, new = (
        LatestSnapshot("shop.public.t", 5),
        LatestSnapshot("shop.public.t", 20, "ended", 20, 1, True, "origin", "shop"),
    )
    partitions = [progress.Progress.first(3, 10).after([(it, 1)], 4) for it in (old, new)]
    assert progress.TopicProgress(partitions).is_repaired(is_compacted=False)


@pytest.mark.parametrize("is_new", [False, True])
@pytest.mark.parametrize("batches", [[[5, 6]], [[5], [6]]])
def test_a_value_that_compaction_took_is_noticed_although_the_partition_moves_to_another_task(batches, is_new):
    async def story(world):
        copy = COPY.header(LatestSnapshot("shop.public.t", 5, "ended", 0, 0, False, "origin", "east"))
        of_offset = {5: [copy], 6: [copy, ROW.header(RowHeader(("text",)))]}
        place, topic = PLACES[0], world.topic
        topic.is_compacted = True
        if not is_new:
            topic.committed[place] = OffsetAndMetadata(2, progress.Progress(through=2).to_metadata())
        for offsets in batches:
            await world.start_sink()
            check = world.tasks[0].check
            headers = [[(it.key, it.value.encode()) for it in of_offset[at]] for at in offsets]
            check.count(SimpleNamespace(topic="t", partition=0, offsets=offsets, headers=headers))
            topic.committed[place] = check.to_commit(place, offsets[-1] + 1, None)
        await world.start_sink()
        await world.tasks[0].check.step()
        assert '"loss":"compaction"' in world.tasks[0].check.to_commit(place, 7, None).metadata

    run(0, story)
