"""One partition as one share group sees it: the shell that joins a ledger to the log, the coordinator and the clock.

It lives while this broker leads the partition and a session uses it, and a little longer to finish its writes. It has
one call to the share coordinator under way at a time. Decisions that are made meanwhile go into the next write.

Nobody tells a leader that a group's offsets were altered or deleted. Both need an empty group, so each member that
arrives waits for a check of the stored state. If the state was replaced, the share partition closes, and the member's
fetch makes a new one. A write after a pause also waits for a check. Its member may have stood still while the group was
deleted and made anew, and the new group's state epoch can be too low to fence the write.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, Protocol

from barnabas.broker.partitions.partition import NO_EPOCH, Partition
from barnabas.broker.partitions.remote_logs import NotDownloaded
from barnabas.broker.shares.ledger import Claim, Ledger, Rules, Write
from barnabas.broker.shares.log_reader import LogReader, extend
from barnabas.metadata.log_cuts import Cut, cuts_after
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.protocol.records.batch import CorruptRecords
from barnabas.replicated.share_state.values import NO_START_OFFSET, ShareKey, ShareState, StateWrite
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import LogSlice, StorageError
from barnabas.storage.disk.waiting import WouldBlock

if TYPE_CHECKING:
    from barnabas.broker.coordinators.share_states import ShareStates
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.broker.shares.acknowledgements import Acknowledgement
    from barnabas.broker.shares.statistics import ShareStatistics
    from barnabas.metadata.share_settings import ShareGroupSettings
    from barnabas.server.timers import Timer, TimerSource

log = get_logger(__name__)

_RETRY_SECONDS: Final = 0.1
_PAUSE_SECONDS: Final = 5.0
"""Less than the time for which a silent member stays in its group."""
_FENCED: Final = (ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.FENCED_STATE_EPOCH)

Then = Callable[[WireError | None], None]


class ShareHost(Protocol):
    """The parts of the broker that a share partition uses (`shares.Shares`)."""

    replicas: ReplicaManager
    states: ShareStates
    timers: TimerSource
    statistics: ShareStatistics

    def settings_of(self, group_id: str) -> ShareGroupSettings: ...

    def rules_of(self, group_id: str) -> Rules: ...

    def cuts_of(self, partition: Partition) -> tuple[Cut, ...]: ...

    def send_dead_letters(self, share: SharePartition) -> None:
        """Write the ledger's dead letters until there are no more, unless that is under way."""
        ...

    def forget(self, share: SharePartition) -> None:
        """The share partition has closed."""
        ...


class Waiter(Protocol):
    """A fetch that waits for records."""

    def recheck(self) -> None: ...

    def recheck_soon(self) -> None:
        """Check once after the current work, however many partitions ask for it."""
        ...


class SharePartition:
    def __init__(self, host: ShareHost, key: ShareKey, partition: Partition) -> None:
        self._host: Final = host
        self._clock: Final = host.replicas.clock
        self._soon: Final = host.replicas.background.soon
        self.key: Final = key
        self.partition: Final = partition
        self.log: Final = LogReader(partition, host.replicas)
        self.ledger: Ledger | None = None
        self.error: WireError | None = None
        """Why it has closed."""
        self.members: Final[dict[Hashable, None]] = {}
        """Those whose sessions use it."""
        self.waiters: Final[dict[Waiter, int]] = {}
        """In the order of their arrival, each with its member's result of `join`."""
        self.checks_done = 0
        self._checks_begun = 0
        self._wants_check = False
        self._leader_epoch = partition.leader_epoch
        self._state_epoch = 0
        self._stored_start = NO_START_OFFSET
        self._responded_at = self._clock()
        self._read_committed = False
        self._after_write: list[Then] = []
        self._is_calling = False
        self._is_loading_log = False
        self._is_due = False
        self._timer: Timer | None = None
        self.configure()
        partition.readers.watch(self, from_follower=False)

    def __str__(self) -> str:
        return f"{self.key.group_id} on {self.partition.topic}-{self.key.partition}: {self.ledger}"

    def configure(self) -> None:
        """The group's settings may have changed."""
        self._read_committed = self._host.settings_of(self.key.group_id).read_committed
        if self.ledger is not None:
            self.ledger.rules = self._host.rules_of(self.key.group_id)
        self.wake()

    # Members

    def join(self, member: Hashable) -> int:
        """Returns the value that `checks_done` must reach before this member gets records."""
        self.members[member] = None
        self._wants_check = True
        self.wake()
        return self._checks_begun + 1

    def leave(self, member: Hashable) -> None:
        """Release the member's records."""
        del self.members[member]
        if self.ledger is not None:
            self.ledger.release_all(member)
        self.wake()

    def acknowledge(self, member: Hashable, acknowledgements: Sequence[Acknowledgement], then: Then) -> None:
        """Calls `then` once the acknowledgements are durable or have failed. Raises WireError if they are refused."""
        if self.ledger is None:
            raise WireError(ErrorCode.INVALID_RECORD_STATE)
        self._heed_log_start(self.ledger)
        if self.ledger.acknowledge(member, acknowledgements, self._clock()):
            self._after_write.append(then)
            self.wake()
        else:
            self._set_timer(self.ledger)
            then(None)

    # Delivering

    def next_offset(self) -> int | None:
        """Where the records begin that a member can acquire now. None if there are none."""
        ledger = self.ledger
        if ledger is None or self._is_loading_log:
            return None
        self._heed_log_start(ledger)
        offset = ledger.next_offset()
        return offset if offset is not None and offset < self.log.end(self._read_committed) else None

    def _heed_log_start(self, ledger: Ledger) -> None:
        if ledger.start < self.log.start:
            ledger.log_starts_at(self.log.start)
            if ledger.has_decisions and not self._is_calling:
                self.wake()

    def available_bytes(self, limit: int) -> int:
        """About how many bytes are ready, up to `limit`. Raises WireError and StorageError."""
        offset = self.next_offset()
        return 0 if offset is None else self.log.bytes_from(offset, self.log.end(self._read_committed), limit)

    def take(self, claim: Claim, max_bytes: int, *, is_first: bool) -> list[LogSlice]:
        """Acquire records, and return their batches. If the claim `is_first` in its fetch, one batch may exceed
        `max_bytes`. Raises WireError and StorageError, but only if nothing was acquired.
        """
        ledger = self.ledger
        assert ledger is not None
        slices: list[LogSlice] = []
        try:
            while not claim.is_full and (offset := self.next_offset()) is not None:
                if not self._take_from(ledger, offset, claim, slices, max_bytes, is_first):
                    break
        except WouldBlock as cold:
            self._is_loading_log = True
            self._host.replicas.load_then([cold.work], self._log_loaded)
        except NotDownloaded as missing:
            self._is_loading_log = True
            if missing.failure is not None and not slices:
                raise WireError(ErrorCode.KAFKA_STORAGE_ERROR, missing.failure) from None
        except (WireError, StorageError):
            if not slices:
                raise  # otherwise the next fetch runs into it
        finally:
            if ledger.has_decisions:
                self.wake()
        self._set_timer(ledger)
        return slices

    def _take_from(
        self, ledger: Ledger, offset: int, claim: Claim, slices: list[LogSlice], max_bytes: int, is_first: bool
    ) -> bool:
        """Acquire from neighbouring batches. Returns whether a later place in the log may have more for the claim."""
        records = self.log.locate(offset, self.log.end(self._read_committed), self._log_loaded)
        if records is None:
            return False
        aborted = self.log.aborted(offset, records) if self._read_committed else {}
        room, now = max_bytes - sum(each.size for each in slices), self._clock()
        run_start = run_end = records.offset
        try:
            for first, end, position, size, producer_id in self.log.batches(records):
                if first > offset:
                    ledger.skip(offset, first)
                offset = end
                if aborted and any(first in offsets for offsets in aborted.get(producer_id, ())):
                    ledger.skip(first, end)
                    extend(slices, records.file, run_start, run_end)
                    run_start = run_end = position + size
                    continue
                if size > room and (claim.taken or not is_first):
                    return False
                if not ledger.acquire(claim, first, end, now):
                    break
                room, run_end = room - size, position + size
                if claim.is_full:
                    break
            return True
        finally:
            extend(slices, records.file, run_start, run_end)

    def _log_loaded(self) -> None:
        self._is_loading_log = False
        self.wake()

    # Events

    def high_watermark_moved(self) -> None:
        """See `readers.Watcher`."""
        self.partition.readers.watch(self, from_follower=False)
        if self.waiters:
            self.wake()

    def changed_now(self) -> None:
        """See `readers.Watcher`."""
        self.partition.readers.watch(self, from_follower=False)
        self._tell_all()
        self.wake()

    def wake(self) -> None:
        """Do what is due, after the requests that have arrived by now."""
        if not self._is_due:
            self._is_due = True
            self._soon(self._work)

    def _work(self) -> None:
        self._is_due = False
        if self.is_open():
            self._serve()
            self._call()

    def _serve(self) -> None:
        """Offer the records to the fetches that have waited longest."""
        if self.next_offset() is not None:
            for waiter in list(self.waiters):
                waiter.recheck()
                if self.next_offset() is None:
                    break

    def _tell_all(self) -> None:
        for waiter in self.waiters:
            waiter.recheck_soon()

    def _set_timer(self, ledger: Ledger) -> None:
        timer = self._timer
        if ledger.next_deadline < (inf if timer is None else timer.deadline):
            if timer is not None:
                timer.cancel()
            self._timer = self._host.timers.call_at(max(ledger.next_deadline, self._clock()), self._expire)

    def _expire(self) -> None:
        self._timer = None
        if self.ledger is not None and self.is_open():
            self._host.statistics.lock_timeouts += self.ledger.expire(self._clock())
            self._set_timer(self.ledger)
            self.wake()

    # The share coordinator

    def _call(self) -> None:
        """Begin the next call. Checks and writes take turns, so that neither holds up the other for long."""
        ledger = self.ledger
        if self._is_calling or self.error is not None:
            return
        has_paused = ledger is not None and ledger.has_decisions and self._clock() > self._responded_at + _PAUSE_SECONDS
        if has_paused or (self._wants_check and self.members):
            self._is_calling, self._wants_check = True, False
            self._checks_begun += 1
            self._host.states.read(self.key, self._leader_epoch, self._checked, self._host.cuts_of(self.partition))
        elif ledger is not None and ledger.has_decisions:
            self._write(ledger)
        elif not self.members and (ledger is None or not (ledger.locked or ledger.dead_letters())):
            self.close(WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER))

    def _checked(self, state: ShareState | WireError) -> None:
        self._is_calling = False
        if not self.is_open():
            return
        if isinstance(state, WireError):
            self._wants_check = True
            self._failed(state)
        elif self.ledger is None:
            self._load(state)
        elif state.state_epoch != self._state_epoch or state.start_offset < self._stored_start:
            self.close(WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "The share partition's offsets were replaced."))
        else:
            self._admit(self.ledger)

    def _load(self, state: ShareState) -> None:
        self._state_epoch = state.state_epoch
        if state.start_offset != NO_START_OFFSET:
            self._begin(state)
            return
        self._is_calling = True
        try:
            self._find_first_offset(self._choose)
        except WireError as error:
            self.close(error)
        except CorruptRecords:
            self.close(WireError(ErrorCode.CORRUPT_MESSAGE))
        except StorageError as error:
            self._host.replicas.storage_failed(error)
            self.close(WireError(ErrorCode.KAFKA_STORAGE_ERROR))

    def _find_first_offset(self, then: Callable[[int | WireError], None]) -> None:
        reset = self._host.settings_of(self.key.group_id).offset_reset
        if reset.strategy == "by_duration":
            self.log.find_time(self._host.replicas.wall_clock_ms() - reset.duration_ms, then)
        else:
            then(self.log.start if reset.strategy == "earliest" else self.log.latest())

    def _choose(self, start: int | WireError) -> None:
        """The choice is stored before it is used. Otherwise the next leader would choose a later offset."""
        if isinstance(start, WireError):
            self.close(start)
        elif self.is_open():
            write = StateWrite(self._state_epoch, self._leader_epoch, start, 0, ())
            self._host.states.write(self.key, write, self._chose)

    def _chose(self, error: WireError | None) -> None:
        """Read the state again, because an earlier choice whose response was lost may have come first."""
        self._is_calling, self._wants_check = False, True
        if error is None:
            self.wake()
        else:
            self._failed(error)

    def _begin(self, state: ShareState) -> None:
        if state.start_offset > (end := self.partition.log.log_end_offset):
            log.warning(
                "a share group is beyond the log's end",
                group=self.key.group_id,
                topic=self.partition.topic,
                partition=self.key.partition,
                start_offset=state.start_offset,
                log_end_offset=end,
                advice="it skips new records up to its start offset: if the log has lost records, reset its offsets",
            )
        self._stored_start = state.start_offset
        self.ledger = Ledger(self._host.rules_of(self.key.group_id), state.start_offset, state.batches)
        self._host.send_dead_letters(self)
        self._admit(self.ledger)

    def _admit(self, ledger: Ledger) -> None:
        for waiter, turn in self.waiters.items():
            if turn > self.checks_done:
                waiter.recheck_soon()
        self.checks_done, self._responded_at = self._checks_begun, self._clock()
        if ledger.has_decisions:
            self._write(ledger)
        self.wake()

    def _write(self, ledger: Ledger) -> None:
        write = ledger.next_write()
        waiting, self._after_write = self._after_write, []
        self._is_calling = True
        change = StateWrite(self._state_epoch, self._leader_epoch, write.start, write.complete, write.batches)
        self._host.states.write(self.key, change, partial(self._written, ledger, write, waiting))

    def _written(self, ledger: Ledger, write: Write, waiting: list[Then], error: WireError | None) -> None:
        self._is_calling = False
        if error is None:
            self._stored_start, self._responded_at = write.start, self._clock()
            ledger.replay(write)
            if self.is_open():
                if write.is_partial:
                    self._after_write, waiting = waiting + self._after_write, []
                if write.has_dead_letters:
                    self._host.send_dead_letters(self)
                self._serve()
                if ledger.has_decisions or self._wants_check or not self.members:
                    self.wake()
            elif write.is_partial:
                error = WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        else:
            ledger.roll_back(write)
            self._failed(error)
            error = _for_members(error)
        for then in waiting:
            then(error)

    def _failed(self, error: WireError) -> None:
        if error.code != ErrorCode.COORDINATOR_NOT_AVAILABLE:
            self.close(_for_members(error))
        elif self.error is None:
            self._is_calling = True
            self._host.replicas.call_later(_RETRY_SECONDS, self._resume)

    def _resume(self) -> None:
        self._is_calling = False
        if self.ledger is not None and self.is_open():
            self._set_timer(self.ledger)
            self._host.send_dead_letters(self)
            if self.ledger.has_decisions:
                self._write(self.ledger)
        self.wake()

    # The end

    def is_open(self) -> bool:
        """Whether it still serves. It closes here if this broker has lost the partition."""
        if self.error is None:
            partition = self.partition
            try:
                partition.check(NO_EPOCH, leader_only=True)
            except WireError as error:
                self.close(error)
                return False
            passed = partition.leader_epoch - self._leader_epoch  # after two, another broker may have led in between
            if passed > 1 or (passed and cuts_after(self._host.cuts_of(partition), self._leader_epoch)):
                self.close(WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER))
            self._leader_epoch = partition.leader_epoch
        return self.error is None

    def close(self, error: WireError) -> None:
        """Drop all locks, and everything that is not durable yet."""
        if self.error is not None:
            return
        self.error = without_frames(error)  # its frames would keep segments open
        self.partition.readers.unwatch(self)
        if self._timer is not None:
            self._timer.cancel()
        self._host.forget(self)
        waiting, self._after_write = self._after_write, []
        for then in waiting:
            self._soon(partial(then, error))
        self._tell_all()


def _for_members(error: WireError) -> WireError:
    """The error that a member gets for one of the share coordinator's, as in Apache Kafka."""
    if error.code in _FENCED:
        return WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER, error.message or error.code.text)
    if error.code in (ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION):
        return error
    return WireError(ErrorCode.UNKNOWN_SERVER_ERROR, error.message)
