"""One shard of a coordinator: one partition of its topic, led by this broker in one leader epoch.

A shard starts with a new machine when its broker becomes the partition's leader. It lasts for one leader epoch. When
the epoch ends, the replica is removed, or an invariant breaks, the shard and its machine are thrown away:

    LOADING   the log is read from its start and replayed; then the shard waits until all of it is committed
    ACTIVE    requests are served: decide, append, replay, reply
    CLOSED    all waiters got an error, and look for the coordinator again; the shard never comes back

These rules hold:

- The shard decides nothing before it knows every decision of earlier epochs.
- It appends only in its own epoch. So a coordinator that does not know yet that it was replaced can do no harm.
- Each waiter gets one response. It is a success only if the decision's records are committed.

Some details:

- A decision is replayed when it is appended, and answered when the high watermark has passed it. After the write
  timeout the client gets COORDINATOR_NOT_AVAILABLE, but the records may still be committed.
- A request may wait in the machine, as a JoinGroup does for other members. Then a later decision answers it.
- Timed work is a decision too (`server.due_decisions`).
- If the broker has stalled, the machine learns this before it decides anything.
- Any exception other than `WireError` is a broken invariant. It is logged, the shard closes, and its owner loads a new
  one. The broker goes on.

A call may lead to another call, because a response may unblock another request. Only commits that happen during an
append are delayed until its end.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping, Sequence
from enum import Enum, auto
from math import inf
from typing import TYPE_CHECKING, Final, Generic, Protocol, TypeVar

import msgspec

from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.replicated.records import CoordinatorRecord
from barnabas.replicated.responses import Decision, Waiter, as_coordinator_error
from barnabas.replicated.runtime import Log, Machine, Runtime
from barnabas.runtime.logging import get_logger
from barnabas.server.due_decisions import DueDecisions

if TYPE_CHECKING:
    from barnabas.broker.partitions.purgatory import TimedPurgatory
    from barnabas.replicated.responses import PendingResponse
    from barnabas.server.timers import TimerSource

log = get_logger(__name__)


class CoordinatorMachine(Machine[CoordinatorRecord], Protocol):
    """The machine of a shard. Times are seconds of the monotonic clock, and `now_ms` is the wall clock in ms."""

    def next_deadline(self) -> float:
        """The time of the next decision that is due; infinity if there is none. Called after each decision, so it must
        be cheap.
        """
        ...

    def handle_deadline(self, now: float, now_ms: int) -> Decision:
        """Decide one thing that is due now. Called again until nothing is due."""
        ...

    def loaded(self, now: float, now_ms: int) -> None:
        """All records were replayed, and requests may come."""
        ...

    def awaited(self) -> Mapping[Hashable, float]:
        """The clients that it waits for, with their deadlines. The next machine of this partition on this broker gets
        them.
        """
        ...

    def goes_on(self, awaited: Mapping[Hashable, float], now: float) -> None:
        """Called after `loaded` if no other broker has coordinated since a machine on this broker waited for these
        clients.
        """
        ...

    def woke(self, now: float) -> None:
        """The broker was stalled until this time. Earlier requests may still be unread."""
        ...

    def closed(self) -> list[Waiter]:
        """The shard has closed. Returns the waiters that the machine still has, which get an error."""
        ...


M = TypeVar("M", bound=CoordinatorMachine)


class ShardState(Enum):
    LOADING = auto()
    ACTIVE = auto()
    CLOSED = auto()


ACTIVE: Final = ShardState.ACTIVE
"""Each request asks for this several times, and Python 3.11 is slow to find a member of an enum."""


class ShardEnvironment(msgspec.Struct, frozen=True):
    """The parts that all shards of a coordinator share. Times are in seconds, and `clock_ms` is the wall clock
    in ms.
    """

    clock: Callable[[], float]
    clock_ms: Callable[[], int]
    timers: TimerSource
    waiting: TimedPurgatory
    write_timeout: float


@compiled
class Shard(Generic[M]):
    def __init__(
        self,
        partition: int,
        leader_epoch: int,
        machine: M,
        end: Log[CoordinatorRecord],
        environment: ShardEnvironment,
        broken: Callable[[], None],
    ) -> None:
        """`broken` is called if the shard has closed by itself, because it cannot go on."""
        self.partition: Final = partition
        self.leader_epoch: Final = leader_epoch
        self.machine: Final = machine
        self.state = ShardState.LOADING
        self._environment: Final = environment
        self._broken: Final = broken
        self._runtime: Final = Runtime(machine, end, not_leader=_not_coordinator)
        self._due: Final = DueDecisions(
            environment.timers, environment.clock, self._next_deadline, self._decide_what_is_due
        )
        self._woke_at = environment.timers.woke_at(environment.clock())
        self._appending = False
        self._high_watermark = 0

    def __str__(self) -> str:
        return f"shard {self.partition} epoch {self.leader_epoch} {self.state.name}"

    @property
    def active(self) -> bool:
        """Whether it serves requests."""
        return self.state is ACTIVE

    @property
    def waiting(self) -> int:
        """The number of decisions that wait for their commit."""
        return self._runtime.waiting

    # Loading

    def replay(self, records: Sequence[CoordinatorRecord], last_offset: int) -> None:
        """Replay records from the log. They count as committed here, because the shard serves only when they are."""
        if records and self.state is ShardState.LOADING:
            try:
                self._runtime.replay_committed(records, last_offset, self.leader_epoch)
            except Exception as error:  # noqa: BLE001 - `_break` logs it
                self._break(error)

    def activate(self, high_watermark: int, awaited: Mapping[Hashable, float] | None = None) -> None:
        """The whole log was replayed and is committed: begin to serve. `awaited` is passed to `goes_on`."""
        self.state = ShardState.ACTIVE
        self._high_watermark = high_watermark
        self._runtime.lead(self.leader_epoch)
        try:
            self.machine.loaded(self._environment.clock(), self._environment.clock_ms())
            if awaited:
                self.machine.goes_on(awaited, self._environment.clock())
            self._due.reschedule()
        except Exception as error:  # noqa: BLE001 - `_break` logs it
            self._break(error)

    # Serving

    @compiled
    def submit(self, decide: Callable[[M, float, int], Decision], waiter: Waiter | None = None) -> bool:
        """Decide, append and replay. The responses are sent once everything is committed.

        `decide` gets the machine, the time in seconds, and the wall clock in ms. If it or the append raises a
        `WireError`, `waiter` gets it. The decision may answer `waiter`, or leave it waiting in the machine. Returns
        False if the decision has failed already.
        """
        pending, environment, runtime = _Pending(waiter), self._environment, self._runtime
        if self.state is not ACTIVE or not runtime.leading:  # a failed append resigns before the shard closes
            pending.fail(_not_coordinator())
            return False
        try:
            now = environment.clock()
            if (woke_at := environment.timers.woke_at(now)) != self._woke_at:
                self._woke_at = woke_at
                self.machine.woke(woke_at)
            try:
                decision = decide(self.machine, now, environment.clock_ms())
            except WireError as refusal:
                pending.fail(without_frames(refusal))  # its frames would hold the waiter, which may keep the error
            else:
                pending.responses, self._appending = decision.reply, True
                still_leads = runtime.carry_out(decision, pending.finish)
                self._appending = False
                if still_leads:
                    runtime.commit(self._high_watermark - 1)
                else:
                    self._break(None)
            self._due.reschedule()
        except Exception as error:  # noqa: BLE001 - `_break` logs it
            self._break(error)
        if not pending.done:
            if self.state is ACTIVE:
                environment.waiting.add(pending, environment.write_timeout)
            else:
                pending.fail(_not_coordinator())
        return not pending.failed

    @compiled
    def committed(self, high_watermark: int) -> None:
        """The partition's high watermark has moved: send the responses that waited for it."""
        self._high_watermark = high_watermark
        if not self._appending and self.state is ACTIVE:
            try:
                self._runtime.commit(high_watermark - 1)
            except Exception as error:  # noqa: BLE001 - `_break` logs it
                self._break(error)

    def close(self, error: WireError | None = None) -> None:
        """Stop serving, and send an error to all waiters."""
        if self.state is ShardState.CLOSED:
            return
        self.state = ShardState.CLOSED
        self._due.stop()
        error = error or _not_coordinator()
        try:
            self._runtime.resign(error)
            for waiter in self.machine.closed():
                waiter.fail(error)
        except Exception as bug:  # noqa: BLE001 - `_break` logs it
            self._break(bug)

    def _break(self, error: Exception | None) -> None:
        """The shard cannot go on. `error` is None if the log failed, which was reported already."""
        if error is not None:
            log.error("coordinator broken", shard=str(self), machine=str(self.machine), exc_info=error)
        if self.state is ShardState.CLOSED:
            return
        self._appending = False
        self.close()
        self._broken()

    # Deadlines

    @compiled
    def _next_deadline(self) -> float:
        try:
            return self.machine.next_deadline() if self.state is ACTIVE else inf
        except Exception as error:  # noqa: BLE001 - `_break` logs it
            self._break(error)
            return inf

    def _decide_what_is_due(self) -> bool:
        return self.submit(lambda machine, now, now_ms: machine.handle_deadline(now, now_ms))


@compiled
class _Pending:
    """A decision that is under way, with its waiters. It waits in the purgatory until it is committed."""

    __slots__ = ("_waiter", "deadline", "done", "failed", "responses")

    @compiled
    def __init__(self, waiter: Waiter | None) -> None:
        self._waiter = waiter
        self.responses: list[PendingResponse] | None = None
        """Set when the decision is made."""
        self.done = False
        self.failed = False
        self.deadline = 0.0

    @compiled
    def finish(self, result: list[PendingResponse] | WireError) -> None:
        """The decision was committed, or was not made, or its commit will never be known."""
        if isinstance(result, WireError):
            self.fail(result if self.responses is None else as_coordinator_error(result))
        elif not self.done:
            self.done = True
            for waiter, response in result:
                waiter.reply(response)

    def fail(self, error: WireError) -> None:
        """Send the error to all waiters. This includes the client that asked, even if a later decision was to answer
        it.
        """
        if self.done:
            return
        self.done = self.failed = True
        waiters = [waiter for waiter, _ in self.responses or ()]
        if self._waiter is not None and self._waiter not in waiters:
            waiters.append(self._waiter)
        for waiter in waiters:
            waiter.fail(error)

    def expire(self) -> None:
        """The commit takes too long. If a later decision is to answer the client that asked, it goes on waiting."""
        self._waiter = None
        self.fail(WireError(ErrorCode.COORDINATOR_NOT_AVAILABLE))


def _not_coordinator() -> WireError:
    return WireError(ErrorCode.NOT_COORDINATOR)
