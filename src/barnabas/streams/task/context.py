"""What a task's steps share, and each step's view of it. This is where the policies are applied."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Awaitable, Callable, Mapping
from itertools import count
from math import inf
from typing import Any, Final

from barnabas.client.dead_letters.headers import Stage, failure_headers
from barnabas.client.positions import ConsumerRecord
from barnabas.streams.errors import (
    FutureRecord,
    KeylessRecord,
    LateRecord,
    NullRecord,
    RecordError,
    SchemaNotLookedUp,
    StepFailed,
    UndecodableInput,
)
from barnabas.streams.policies import DeadLetterTopic, Decided, Policies, Reported, dead_letter_topic
from barnabas.streams.state import StateError
from barnabas.streams.steps.batch import Batch
from barnabas.streams.steps.past import Past
from barnabas.streams.steps.step import Forward
from barnabas.streams.steps.tables import NO_KEY
from barnabas.streams.task.checkpoint import Checkpoint
from barnabas.streams.task.inputs import Inputs, TooFarAhead
from barnabas.streams.task.ready import Call, Counters, Output, Ready
from barnabas.streams.topology.timing import Timing
from barnabas.streams.topology.topology import SubTopology

Done = Callable[[Any, Exception | None], None]


class Shared:
    """The part of a task that its steps can reach."""

    def __init__(
        self,
        application: str,
        plan: SubTopology,
        partition: int,
        stores: Mapping[str, Any],
        policies: Policies,
        inputs: Inputs,
        checkpoint: Checkpoint,
    ) -> None:
        self.application: Final = application
        self.plan: Final = plan
        self.partition: Final = partition
        self.stores: Final = stores
        self.policies: Final = policies
        self.inputs: Final = inputs
        self.checkpoint: Final = checkpoint
        self.timing = Timing()
        self.edited = frozenset[str]()
        self.refusals_of_none: Mapping[str, str] = {}
        self.pasts: Mapping[str, Past] = {}
        self.now = 0.0
        self.ready = Ready()
        self.in_flight: Final[dict[int, Done]] = {}
        self.look_ups = 0
        """How many of the calls in flight look up a schema. The task takes no input meanwhile."""
        self.warned: Final[set[tuple[str, type]]] = set()
        self._call_ids: Final = count()

    def send(self, output: Output) -> None:
        """Queue records. They join the last output if that is for the same topic and partition."""
        outputs = self.ready.outputs
        if not outputs or (outputs[-1].topic, outputs[-1].partition) != (output.topic, output.partition):
            outputs.append(Output(output.topic, output.partition, [], [], [], []))
        last = outputs[-1]
        last.keys += output.keys
        last.values += output.values
        last.timestamps += output.timestamps
        last.headers += output.headers

    def call(self, function: Callable[[], Awaitable[Any]], done: Done, *, is_users: bool = True) -> None:
        """Ask the shell to await something."""
        call = Call(next(self._call_ids), function, is_users)
        self.in_flight[call.id] = done
        self.ready.calls.append(call)

    def look_up(self, missing: SchemaNotLookedUp, done: Callable[[], None]) -> None:
        """Ask the shell for a schema. A registry that fails is no record's fault, so that error is raised."""

        def looked_up(_: object, error: Exception | None) -> None:
            self.look_ups -= 1
            if error is not None:
                raise error
            done()

        self.look_ups += 1
        self.call(missing.look_up, looked_up, is_users=False)


class StepContext:
    """The `Context` of one step, whose methods it documents."""

    def __init__(self, shared: Shared, name: str, outlets: Mapping[str, Forward]) -> None:
        self._shared: Final = shared
        self._outlets: Final = outlets
        self.name: Final = name
        self.partition: Final = shared.partition
        self.marks: Final = shared.checkpoint.marks
        self.is_governed: Final = shared.timing.is_governed
        self.is_edited: Final = name in shared.edited
        self.is_reordered: Final = name in shared.timing.reordered
        self.has_two_clocks: Final = name in shared.timing.two_clocks
        self.finds_latest: Final = name in shared.timing.finding_latest
        self.quiet_after: Final = shared.timing.quiet_after
        self.skips_late: Final = shared.policies.on_late == "skip"
        self._why_not_none: Final = shared.refusals_of_none.get(name, NO_KEY)
        self.keeps_none: Final = not self._why_not_none
        self.counters: Final = Counters()

    @property
    def now(self) -> float:
        return self._shared.now

    @property
    def stream_time(self) -> int:
        return self._shared.checkpoint.stream_time

    def caught_up_at(self) -> float:
        shared = self._shared
        shared.ready.wants_ends = True
        return -inf if shared.in_flight else min(shared.now, shared.inputs.caught_up_at)

    def store(self, name: str) -> Any:
        return self._shared.stores[name]

    def past(self, store: str) -> Past | None:
        return self._shared.pasts.get(store)

    def out_of_order(self, count: int) -> None:
        self.counters.out_of_order += count

    def overtaken(self, count: int) -> None:
        self.counters.overtaken += count

    def looked_up(self, count: int, unmatched: int) -> None:
        self.counters.timed_lookups += count
        self.counters.unmatched += unmatched

    @property
    def newest_wins(self) -> bool:
        topics = self._shared.timing.collecting.get(self.name, ())
        return any(one.source.topic in topics and not one.is_replacing for one in self._shared.inputs.sorted)

    def is_shared(self, store: str) -> bool:
        return sum(store in node.stores for node in self._shared.plan.nodes) > 1

    def outlet(self, name: str = "") -> Forward | None:
        return self._outlets.get(name)

    def call(self, function: Callable[[], Awaitable[Any]], done: Done) -> None:
        self._shared.call(function, done)

    def look_up(self, missing: SchemaNotLookedUp, done: Callable[[], None]) -> None:
        self._shared.look_up(missing, done)

    def undecodable(self, batch: Batch, part: str, error: Exception) -> None:
        """The batch's only record has a key, value or timestamp that cannot be read."""
        if isinstance(error, StateError):
            raise error
        self.counters.undecodable += 1
        stage: Stage = "KEY_CONVERTER" if part == "key" else "VALUE_CONVERTER"
        kind = FutureRecord if isinstance(error, TooFarAhead) else UndecodableInput
        self._give_up(kind, f"cannot read the {part}: {error}", batch, 0, error, stage)

    def failed(self, batch: Batch, row: int, error: Exception) -> None:
        if isinstance(error, StateError):
            raise error  # a fault of the state is not the record's, so no policy may skip it
        self.counters.failed += 1
        self._give_up(StepFailed, _with_advice(error), batch, row, error)

    def failed_again(self, batch: Batch, row: int, error: Exception) -> None:
        if not self.tolerates(error):
            self.failed(batch, row, error)

    def tolerates(self, error: Exception) -> bool:
        return not isinstance(error, StateError) and not self._shared.policies.stops_at_errors

    def late(self, batch: Batch, row: int, why: str) -> None:
        self.counters.late += 1
        self._give_up(LateRecord, why, batch, row)

    def null(self, batch: Batch, row: int, why: str) -> None:
        self.counters.null += 1
        self._give_up(NullRecord, why, batch, row)

    def keyless(self, batch: Batch, row: int) -> None:
        self.counters.null += 1
        self._give_up(KeylessRecord, self._why_not_none, batch, row)

    def _give_up(
        self,
        kind: type[RecordError],
        why: str,
        batch: Batch,
        row: int,
        cause: Exception | None = None,
        stage: Stage = "TASK_PUT",
    ) -> None:
        shared, record = self._shared, _input_record(batch, row)
        topic, offset = (None, None) if record is None else (record.topic, record.offset)
        if record is None and batch.keys[row] is not None:
            why += f" (the record has the key {batch.keys[row]!r:.200} and the timestamp {batch.timestamps[row]})"
        error = kind(why, self.name, topic, self.partition, offset)
        error.__cause__ = cause
        policy = shared.policies.of(error)
        is_logged = isinstance(policy, Decided)
        if isinstance(policy, Decided):
            policy = policy.function(error, record)
        if policy == "stop":
            raise error
        if isinstance(policy, Reported):
            policy.function(error, record)
            return
        if isinstance(policy, DeadLetterTopic):
            its_topic = policy.topic or dead_letter_topic(shared.application)
            self._write_dead_letter(its_topic, record or self._stand_in(batch, row), cause or error, stage)
        if not is_logged and (self.name, kind) not in shared.warned:
            shared.warned.add((self.name, kind))
            shared.ready.warnings.append(error)

    def _write_dead_letter(self, topic: str, record: ConsumerRecord, error: Exception, stage: Stage) -> None:
        shared = self._shared
        headers = failure_headers(record, error, stage=stage, by=type(self), group=shared.application, attempts=1)
        headers = [(name, self.name.encode() if name == _BY else value) for name, value in headers]
        if record.offset < 0:
            headers = [header for header in headers if header[0] not in _PLACE]
        # The clock's time, because retention could delete a letter with an old record's timestamp at once.
        shared.send(Output(topic, None, [record.key], [record.value], [int(shared.now * 1000)], [tuple(headers)]))
        self.counters.dead_letters += 1

    def _stand_in(self, batch: Batch, row: int) -> ConsumerRecord:
        """A record that a timer or a commit has made never was bytes, so its dead letter shows it as text."""
        key, value = (repr(column[row]).encode(errors="backslashreplace") for column in (batch.keys, batch.values))
        return ConsumerRecord("", self.partition, -1, batch.timestamps[row], key, value, [])


_ADVICE: Final = {
    "no running event loop": 'A function that uses asyncio needs loop="asyncio"',
    "descriptor 'encode' for 'str'": "The format of this key or value is text: convert it, or declare its type",
}
"""For Python's own errors that say little about a common mistake."""


def _with_advice(error: Exception) -> str:
    said = repr(error)
    return ". ".join([said, *(advice for sign, advice in _ADVICE.items() if sign in said)])


_BY: Final = "__connect.errors.class.name"
_PLACE: Final = ("__connect.errors.topic", "__connect.errors.offset")


def _input_record(batch: Batch, row: int) -> ConsumerRecord | None:
    """The record, as it was read, that has led to this one."""
    raw, offset = batch.source, batch.offsets[row]
    if raw is None or offset < 0:
        return None
    at = bisect_left(raw.offsets, offset)
    if raw.offsets[at : at + 1] != [offset]:  # a sorted input
        at = raw.offsets.index(offset)
    return ConsumerRecord(
        raw.topic, raw.partition, offset, raw.timestamps[at], raw.keys[at], raw.values[at], list(raw.headers[at])
    )
