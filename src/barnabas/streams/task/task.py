"""A task: one sub-topology on one partition.

The shell adds records, calls `process` and `tick`, and acts on `ready()`. A commit goes like this:

1. Call `flush`, and act on `ready()`. While `flush` returns False, calls are in flight: report their results, and flush
   again.
2. Take each store's changes, and `positions()`. Write them in the transaction that holds the outputs.

Between these, and only then, the outputs and the stores reflect exactly the input before the positions. After an
exception or an abort, that cannot be restored: drop the task, and make a new one from the committed offsets.

The shell opens, restores, commits and closes the stores. `now` is the clock, in seconds since 1970.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import accumulate, compress
from typing import Any, Final

from msgspec.structs import replace

from barnabas.client.columns import Columns
from barnabas.client.positions import OffsetAndMetadata
from barnabas.streams.errors import SchemaNotLookedUp, StepFailed
from barnabas.streams.policies import Policies
from barnabas.streams.state import Backend, MemoryBackend
from barnabas.streams.state.timed import latest_time, present_time
from barnabas.streams.steps.batch import Batch, RawColumns
from barnabas.streams.steps.joins.lookup import Delay
from barnabas.streams.steps.step import Forward, Step
from barnabas.streams.steps.tables import NO_KEY
from barnabas.streams.task.checkpoint import Checkpoint
from barnabas.streams.task.context import Shared, StepContext
from barnabas.streams.task.copartition_check import CopartitionCheck
from barnabas.streams.task.inputs import Input, Inputs, SortedInput
from barnabas.streams.task.memory import Memory
from barnabas.streams.task.outputs import Route, Write
from barnabas.streams.task.ready import Counters, Output, Ready
from barnabas.streams.task.watermark import Governor
from barnabas.streams.task.wiring import children_of, one_by_one
from barnabas.streams.topology.nodes import Node, Sink, Source
from barnabas.streams.topology.timing import Timing
from barnabas.streams.topology.topology import SubTopology


class Task:
    """Make it when its stores are restored.

    Args:
        stores: by name, its own and those of global tables.
        partition_counts: by topic. It must have the task's inputs and outputs.
        committed: by input topic, the group's offset for this partition, where there is one.
        max_idle: seconds to wait for an input that is read to its end. None never waits for any input.
        max_ahead: a timestamp that is more seconds ahead of the clock does not move time.
        copartition_check: checks where the keys of its inputs are.
        timing: what waits until the shell offers the `governor` a watermark. By default, nothing does.
        edited: the names of the steps for which `Context.is_edited` holds.
        without_none: the stores that cannot have the key None. See `Deployment.with_none`.
        scratch: gives an empty backend for the waiting records of an input topic and partition.
    """

    def __init__(
        self,
        application: str,
        plan: SubTopology,
        partition: int,
        *,
        stores: Mapping[str, Any],
        partition_counts: Mapping[str, int],
        committed: Mapping[str, OffsetAndMetadata],
        policies: Policies,
        max_idle: float | None = 0.0,
        max_ahead: float | None = None,
        copartition_check: CopartitionCheck | None = None,
        timing: Timing | None = None,
        edited: frozenset[str] = frozenset(),
        without_none: frozenset[str] = frozenset(),
        scratch: Callable[[str, int], Backend] = lambda *_: MemoryBackend(),
        now: float,
    ) -> None:
        self.plan: Final = plan
        self.partition: Final = partition
        self.timing: Final = timing or Timing()
        inputs = [
            _input(source, committed.get(topic), self.timing, partial(scratch, topic, partition))
            for topic, source in plan.sources.items()
            if partition < partition_counts[topic]
        ]
        self._inputs: Final = Inputs(inputs, max_idle, self.timing)
        checkpoint = Checkpoint.newest(offset.metadata for offset in committed.values())
        self._shared: Final = Shared(application, plan, partition, stores, policies, self._inputs, checkpoint)
        self._copartition_check: Final = copartition_check
        self._max_ahead: Final = max_ahead
        for one in inputs:
            one.is_dated = one.source.topic in plan.dated
        self._set_clock(now)
        self._memory: Final = Memory(self.timing, stores)
        self._shared.timing, self._shared.pasts, self._shared.edited = self.timing, self._memory.pasts, edited
        self._shared.refusals_of_none = _refusals_of_none(plan, partition_counts, without_none)
        self._sources: Final[dict[str, tuple[StepContext, Forward]]] = {}
        self._steps: Final[list[Step]] = []
        self._followers: Final[list[Step]] = []
        self.counters: Final[dict[str, Counters]] = {}
        """By the step's name."""
        self.routed: Final[dict[str, Sink]] = {}
        """The topics that the user's functions have chosen so far."""
        self._wire(partition_counts)
        self.has_rewound: Final = checkpoint.rewind(self._latest)
        """Whether the committed time lay in the future."""
        for step in self._steps if self.has_rewound else ():
            step.rewind(self._latest)
        self._limiting: Final = [step for step in self._steps if step.room() is not None]
        steps = dict(zip(plan.nodes, self._steps, strict=True))
        self._delays: Final = [step for node in self.timing.following if isinstance(step := steps[node], Delay)]
        for one in inputs:
            one.time = one.time if one.time <= self._latest else -1
        self.governor: Final = Governor(self.timing, steps, self._inputs, checkpoint, self._memory, now)
        for step in self._steps:
            step.start()

    @property
    def topics(self) -> list[str]:
        """The input topics that have this partition."""
        return list(self._inputs.by_topic)

    @property
    def stream_time(self) -> int:
        """The highest timestamp that the task has processed, or -1."""
        return self._shared.checkpoint.stream_time

    def has_mark(self, name: str) -> bool:
        return name in self._shared.checkpoint.marks

    def add(self, columns: RawColumns) -> None:
        """Queue input records. Raises MisplacedKeys."""
        if self._copartition_check is not None:
            self._copartition_check.see(columns)
        one, skipped = self._inputs.by_topic[columns.topic], self._shared.policies.skipped
        if skipped and columns.offsets:
            one.add(_without(columns, skipped))
            one.read_to(columns.offsets[-1] + 1)
        else:
            one.add(columns)

    def buffered(self, topic: str) -> int:
        """How many records of this input wait."""
        return self._inputs.by_topic[topic].buffered

    def queued(self, topic: str) -> int:
        """Like `buffered`, without those that are being sorted. The shell pauses a partition that has many."""
        return self._inputs.by_topic[topic].queued

    @property
    def backlog(self) -> int:
        """How many records are known to wait, here and at the brokers."""
        return sum(one.buffered + (one.lag or 0) for one in self._inputs.by_topic.values())

    def set_lag(self, topic: str, lag: int | None, position: int | None = None) -> None:
        """The broker has `lag` records beyond those that were added, and the consumer has read up to `position`."""
        one = self._inputs.by_topic[topic]
        one.lag = lag
        if position is not None:
            one.read_to(position)

    def set_end(self, topic: str, end: int, at: float) -> None:
        """At this time, the partition had no records from `end` on.

        A consumer that is paused or cut off keeps its last lag. After the first call, a lag of 0 therefore proves a
        silence only up to `at`.
        """
        one = self._inputs.by_topic[topic]
        one.end, one.end_at = end, at

    def process(self, now: float, limit: int = 10_000) -> int:
        """Process up to `limit` records, and return their number. Raises RecordError if a policy says to stop."""
        self._set_clock(now)
        self._keep_pace()  # with async steps under load, no call is in flight only just after a commit
        done = 0
        while (room := self._room(limit - done)) > 0 and (chosen := self._choose(now)) is not None:
            one, before = chosen
            if self._delays and one.source.topic in self.timing.tables:
                stops = [before, *(delay.make_way(one.head()) for delay in self._delays)]
                before = min((stop for stop in stops if stop is not None), default=None)
            is_followed = any(step.needs_each_record for step in self._followers)
            batch, undecodable = one.take(1 if is_followed else room, before)
            done += len(batch)
            context, forward = self._sources[one.source.topic]
            if undecodable is not None:
                context.counters.received += 1
                context.undecodable(batch, *undecodable)
                continue
            checkpoint = self._shared.checkpoint
            if (newest := max(batch.timestamps)) > self._latest:
                newest = max((time for time in batch.timestamps if time <= self._latest), default=-1)
            if newest > self._present:
                self.governor.doubt(newest)
            one.time = max(one.time, min(newest, self._present))
            checkpoint.stream_time = max(checkpoint.stream_time, one.time)
            forward(batch)
            for step in self._followers:
                step.advance(checkpoint.stream_time)
        return done

    def tick(self, now: float) -> None:
        """Run the timers on the clock, and close the windows of silent inputs."""
        self._set_clock(now)
        self._keep_pace()
        for step in self._steps:
            step.tick(now)

    def next_deadline(self) -> float | None:
        """When `tick` or `process` may have work, even if nothing else happens."""
        if not self._shared.in_flight and self.governor.is_due:
            return self._shared.now
        deadlines = [self._inputs.idle_until, *(step.next_deadline() for step in self._steps)]
        return min((deadline for deadline in deadlines if deadline is not None), default=None)

    def call_ended(self, call_id: int, result: Any = None, error: Exception | None = None) -> None:
        """A call has returned `result`, or has raised `error`."""
        self._shared.in_flight.pop(call_id)(result, error)

    def flush(self) -> bool:
        """Forward what steps hold back for the commit. False if calls are in flight, which the commit must wait for."""
        for step in self._steps:
            if self._shared.in_flight:
                return False
            step.flush()
        self._shared.warned.clear()
        self._shared.checkpoint.held = self.governor.held()
        if not self._shared.in_flight:
            self._memory.forget(self._shared.checkpoint.held)
        return not self._shared.in_flight

    def positions(self) -> dict[str, OffsetAndMetadata]:
        """The offsets to commit, by topic. They are right only after `flush` has returned True."""
        checkpoint, positions = self._shared.checkpoint, {}
        for topic, one in self._inputs.by_topic.items():
            if (position := one.position) is not None:
                stairs = {position: one.stairs()} if isinstance(one, SortedInput) else {}
                is_needed = stairs.get(position) or topic in self.timing.sorted_first
                its = replace(checkpoint, stairs=stairs if is_needed else {}, input_time=one.time)
                positions[topic] = OffsetAndMetadata(position, its.text())
        return positions

    def ready(self) -> Ready:
        """Take what the shell must do."""
        ready, self._shared.ready = self._shared.ready, Ready()
        return ready

    @property
    def needs_closing(self) -> bool:
        """Whether `close` has anything to do."""
        uses_scratch = any(one.sorter.uses_scratch for one in self._inputs.sorted)
        return uses_scratch or any(type(step).close is not Step.close for step in self._steps)

    def close(self) -> list[StepFailed]:
        """End the steps, also after an exception. Returns their errors, which no longer affect any result."""
        errors = []
        while self._steps:
            try:
                self._steps.pop(0).close()
            except StepFailed as error:
                errors.append(error)
        for one in self._inputs.sorted:
            one.sorter.close()
        return errors

    def _set_clock(self, now: float) -> None:
        self._shared.now = now
        self._latest = latest_time(now, self._max_ahead)
        self._present = present_time(now, self._max_ahead if self.timing.is_governed else None)
        for one in self._inputs.by_topic.values():
            one.latest = self._latest

    def _keep_pace(self) -> None:
        if not self._shared.in_flight:
            self.governor.go_on(self._shared.now)

    def _room(self, limit: int) -> int:
        if self._shared.look_ups:
            return 0
        for step in self._limiting:
            limit = min(limit, step.room() or 0)
        return limit

    def _choose(self, now: float) -> tuple[Input, int | None] | None:
        try:
            return self._inputs.choose(now)
        except SchemaNotLookedUp as missing:
            self._shared.look_up(missing, lambda: None)
            return None

    def _wire(self, partition_counts: Mapping[str, int]) -> None:
        """Make the steps, children first, because each needs the entrances of its children."""
        nodes = self.plan.nodes
        children, split = children_of(nodes), one_by_one(nodes)
        entrances: dict[Node, Forward] = {}
        for node in reversed(nodes):
            listeners: defaultdict[str, list[Forward]] = defaultdict(list)
            for past in filter(None, map(self._memory.pasts.get, node.writes)):
                listeners[""].append(past.record)
            for child in children[node]:
                listeners[child.outlet].append(entrances[child])
            outlets = {name: _outlet(targets, node in split) for name, targets in listeners.items()}
            context = StepContext(self._shared, node.name, outlets)
            step = self._make(node, context, partition_counts)
            entrances[node] = _entrance(step, context.counters, node in split)
            self.counters[node.name] = context.counters
            self._steps.insert(0, step)
            if node.follows_stream_time:
                self._followers.insert(0, step)
            if node.source is not None:
                self._sources[node.source.topic] = context, entrances[node]

    def _make(self, node: Node, context: StepContext, partition_counts: Mapping[str, int]) -> Step:
        if node.sink is not None:
            partitions = partition_counts[node.sink.topic] if node.sink.partition or node.sink.gathers_none else 0
            send = self._publish if node.sink.topic in self.timing.published else self._shared.send
            if node.sink.topic in self.timing.steadied:
                send = partial(self._steady, f"{node.parents[0].name}/time", send)
            return Write(context, node.sink, partitions, send)
        if node.routing is not None:
            return Route(context, node.routing, self._shared.send, self.routed)
        return (node.make or _PassOn)(context)

    def _steady(self, mark: str, send: Callable[[Output], None], output: Output) -> None:
        marks = self._shared.checkpoint.marks
        plausible = (time if time <= self._latest else 0 for time in output.timestamps)
        _, *times = accumulate(plausible, max, initial=marks.get(mark, 0))
        marks[mark] = times[-1]
        send(replace(output, timestamps=times))

    def _publish(self, output: Output) -> None:
        if output.timestamps[-1] <= self._present:
            self._shared.checkpoint.watermarks[output.topic] = output.timestamps[-1]
        self._shared.send(output)

    def __str__(self) -> str:
        return f"{self.plan.name}-{self.partition}"


def _input(source: Source, at: OffsetAndMetadata | None, timing: Timing, scratch: Callable[[], Backend]) -> Input:
    """After an edit, an input that needs no sorting any more may still have stairs."""
    position, checkpoint = (None, Checkpoint()) if at is None else (at.offset, Checkpoint.of(at.metadata))
    one, stairs = Input(source, position), checkpoint.stairs.get(position or 0, [])
    is_first = timing.waits_for_backlog and (checkpoint.stream_time < 0 or position in checkpoint.stairs)
    if stairs or source.topic in timing.gated & timing.sortable or (is_first and source.topic in timing.sorted_first):
        one = SortedInput(source, position, stairs, scratch, is_replacing=source.topic in timing.replacing)
    one.time = checkpoint.input_time
    return one


def _without(raw: RawColumns, skipped: frozenset[tuple[str, int, int]]) -> RawColumns:
    offsets = {offset for topic, partition, offset in skipped if (topic, partition) == (raw.topic, raw.partition)}
    if offsets.isdisjoint(raw.offsets):
        return raw
    kept = [offset not in offsets for offset in raw.offsets]
    columns: list[list[Any]] = [raw.offsets, raw.timestamps, raw.keys, raw.values, raw.headers]
    left, timestamps, keys, values, headers = (list(compress(column, kept)) for column in columns)
    return Columns(raw.topic, raw.partition, left, timestamps, keys, values, headers)


def _refusals_of_none(plan: SubTopology, counts: Mapping[str, int], without_none: frozenset[str]) -> dict[str, str]:
    """For each step to which None is a key: "", or why it cannot be one here."""

    def refusal(node: Node) -> str:
        if node.none_keys == "spread" and plan.task_count(counts) > 1:
            return f"{NO_KEY}, and each partition has some of those. To make them one group, use group_by()"
        if not without_none.isdisjoint(node.writes):
            return "the store began without the group None, so it lacks earlier rows. To add it, reset the application"
        return ""

    return {node.name: refusal(node) for node in plan.nodes if node.none_keys}


class _PassOn(Step):
    def process(self, batch: Batch) -> None:
        self.forward(batch)


def _entrance(step: Step, counters: Counters, is_split: bool) -> Forward:
    def enter(batch: Batch) -> None:
        counters.received += len(batch.keys)
        step.process(batch)

    return _outlet([enter], is_split=True) if is_split else enter


def _outlet(targets: Sequence[Forward], is_split: bool) -> Forward:
    def forward(batch: Batch) -> None:
        if batch.keys:
            for part in batch.singles() if is_split and len(batch.keys) > 1 else (batch,):
                for target in targets:
                    target(part)

    return forward
