"""The shell around `raft.node`: one member of the metadata quorum, on trio.

Events go to the core one at a time: requests, responses, deadlines, finished syncs and appends. Then the core's `Ready`
is carried out in order. Threads first write the election state and rewind the log, and further events wait for that.
The rest is done at once. A separate task syncs the log, with one sync for everything that was appended during the last
one. Another task passes the committed batches to the application, in order, each once. If there is a snapshot, the
application gets that first, and then the batches after it (`snapshot_keeper.py`).

Controllers serve the quorum's requests (`handlers`), and brokers only follow. `run` raises an error if the disk
fails, if the application cannot apply a committed record, or if an invariant breaks. Then the node must stop.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, NamedTuple, TypeVar

import trio

from barnabas.client.network.traffic import Traffic
from barnabas.net.transport import Network
from barnabas.protocol.errors import ErrorCode, RemoteProtocolError, WireError
from barnabas.protocol.message import ResponseMessage
from barnabas.raft.config import Identity, RaftConfig
from barnabas.raft.election_state import ElectionState
from barnabas.raft.events import (
    Append,
    Event,
    LeaderConnectionClosed,
    RequestFailed,
    RequestReceived,
    Resign,
    ResponseReceived,
    Started,
    Synced,
    TimePassed,
)
from barnabas.raft.messages import FetchSnapshotResponse, VoterChangeResponse
from barnabas.raft.messages import Request as RaftRequest
from barnabas.raft.node import RaftNode
from barnabas.raft.ready import Leadership, Ready, Reply, Sync
from barnabas.raft.roles.fetching import CommittedDataLost
from barnabas.raft.roles.observer import Observer
from barnabas.raft.roles.resigned import Resigned
from barnabas.raft.roles.role import Role
from barnabas.raft.trimming import SnapshotLimits
from barnabas.raft.voters import VoterEndpoint, VoterSet
from barnabas.runtime.environment import Threads, in_thread
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.steps import start_steps, take_steps
from barnabas.server.quorum.committed_batch import CommittedBatch, committed_batch
from barnabas.server.quorum.metadata_log import MetadataLog, encode_batch, split_records, whole_batches
from barnabas.server.quorum.peers import Peers
from barnabas.server.quorum.snapshot_keeper import SnapshotKeeper, SnapshotSource
from barnabas.server.quorum.snapshot_wire import snapshot_part_to_wire
from barnabas.server.quorum.voter_wire import voter_response_to_wire
from barnabas.server.quorum.wire import request_to_wire, response_from_wire, response_to_wire
from barnabas.server.requests.dispatch import Request
from barnabas.server.wakeup import Bell
from barnabas.storage.disk.disk import LogSlice, StorageError
from barnabas.storage.disk.waiting import Steps

log = get_logger(__name__)

T = TypeVar("T")

FETCH_BYTES: Final = 1024 * 1024
_READ_BYTES: Final = 1024 * 1024
_YEAR_2025: Final = 1_735_689_600
_LAST_EPOCH_BY_CLOCK: Final = 1 << 30
"""Caps the epochs that come from the clock, so that a wrong clock cannot use them all up."""
OLDER_COPY: Final = (
    "the controllers' metadata log has gone back in time: they were restored from a backup, "
    "or have lost their disks. Start this node again, and it continues with their metadata"
)


class NotLeader(WireError):
    """This node is not the quorum's leader, or no longer is. Only the leader appends."""

    def __init__(self) -> None:
        super().__init__(ErrorCode.NOT_CONTROLLER, "This node is not the active controller.")


class LeaderInfo(NamedTuple):
    """The quorum's leader: its node id, its epoch, and the address of its controller listener."""

    id: int
    epoch: int
    endpoint: VoterEndpoint | None


class Quorum:
    """All methods except `run` are called on the event loop, and return at once."""

    def __init__(
        self,
        *,
        identity: Identity,
        config: RaftConfig,
        log: MetadataLog,
        network: Network,
        random: Callable[[], float],
        clock_ms: Callable[[], int],
        on_commit: Callable[[Sequence[CommittedBatch]], None],
        on_leader_change: Callable[[LeaderInfo | None, int], None],
        snapshots: SnapshotSource,
        snapshot_limits: SnapshotLimits,
        observe_commit: Callable[[float], None] = lambda seconds: None,
        threads: Threads = in_thread,
    ) -> None:
        """`random` returns numbers from 0 to less than 1, and `clock_ms` the wall clock.

        `on_commit` gets every committed batch once, in order, except those that a snapshot replaces. `snapshots` takes
        and loads snapshots of the state that `on_commit` builds. `on_leader_change(leader, epoch)` is called at once
        for every new epoch, and when a leader is found or lost. If this node is the leader, the call comes only after
        `on_commit` got everything before its epoch. From then on it may decide and append. `observe_commit` gets the
        seconds from each append here to its commit.
        """
        self.identity: Final = identity
        self.metadata_log: Final = log
        self.traffic: Final = Traffic()
        """Of the requests that this node sends."""
        self._network = network
        self._config = config
        self._clock_ms = clock_ms
        self._on_commit = on_commit
        self._on_leader_change = on_leader_change
        self._observe_commit = observe_commit
        self._threads = threads
        self._node = RaftNode(
            config, identity, log.view(), log.voters, log.election_state, random, partial(_new_epoch, clock_ms)
        )
        self._snapshots = SnapshotKeeper(
            log,
            self._node,
            snapshots,
            snapshot_limits,
            feed=self._feed,
            flush=self._flush,
            threads=threads,
            clock_ms=clock_ms,
        )
        self._flushing = trio.Lock()
        self._events: deque[Event] = deque()
        self._is_busy = True
        self._failure: Exception | None = None
        self._failed = trio.Event()
        self._is_known = False
        self._stepped = trio.lowlevel.ParkingLot()
        self._sleep = trio.CancelScope()
        self._wanted_sync: Sync | None = None
        self._sync_bell = Bell()
        self._unwritten_state: ElectionState | None = None
        self._state_bell = Bell()
        self._commit_bell = Bell()
        self._committed: int | None = None
        self._applied = 0
        self._leadership = Leadership(0, None)
        self._unannounced: Leadership | None = None
        self._appended: deque[tuple[int, float]] = deque()
        self._nursery: trio.Nursery
        self._peers: Peers
        self.troubles: Callable[[], str] = str
        """Returns why other members do not respond to this one. Empty if they do."""

    # --- what is known ---

    @property
    def leader(self) -> LeaderInfo | None:
        """The leader, or None if none is known."""
        now = self._leadership
        return None if now.leader_id is None else LeaderInfo(now.leader_id, now.epoch, now.endpoint)

    @property
    def is_leader(self) -> bool:
        """Whether this node leads. It may append once `on_leader_change` has been called."""
        return self._node.is_leader

    @property
    def hears_leader(self) -> bool:
        """Whether this node leads, or has heard from the leader lately. A dead leader stays known until there is a new
        one.
        """
        return self._node.role.hears_leader(trio.current_time())

    @property
    def epoch(self) -> int:
        return self._node.role.epoch

    @property
    def role(self) -> Role:
        """For people and metrics. Its `name` is the name of the role."""
        return self._node.role

    @property
    def voters(self) -> VoterSet:
        """The newest voter set in the log."""
        return self._node.voters.latest

    @property
    def high_watermark(self) -> int | None:
        """The end of the committed part of this node's log. None until a leader has reported it.

        The core knows it earlier. A new leader's first response may contain records, and this node must record its new
        leader on disk before it writes them.
        """
        return self._committed

    @property
    def end_offset(self) -> int:
        """The end of this node's log."""
        return self._node.log.end_offset

    @property
    def log_start_offset(self) -> int:
        return self._node.log.start_offset

    @property
    def applied_offset(self) -> int:
        """The offset after the last record that `on_commit` got."""
        return self._applied

    def send_committed(
        self, offset: int, last_epoch: int, max_bytes: int, send: Callable[[LogSlice | memoryview | None], None]
    ) -> None:
        """Send the committed batches from `offset` on, to a node whose metadata ends there in `last_epoch`.

        `send` gets None if there are no such batches, or if that node's metadata is from another log.
        """
        end, view = self._committed or 0, self._node.log
        if not view.start_offset <= offset < end or view.divergence(offset, last_epoch) is not None:
            send(None)
        else:
            self._start(_then(self.metadata_log.sending(offset, max_bytes, end), send))

    def _start(self, steps: Steps[None]) -> None:
        start_steps(self._nursery, self._threads, steps)

    # --- requests of the application ---

    def append(self, records: Sequence[bytes], *, atomic: bool = True) -> list[int]:
        """Append records. They are committed later, or never. Returns the last offset of each batch that was made.

        The records get consecutive offsets. With `atomic` they are in one batch, and all or none are committed. Raises
        NotLeader, and WireError(POLICY_VIOLATION) if they are too large to stay together.
        """
        if self._is_busy or not self._node.is_leader:
            raise NotLeader
        if not records:
            return []
        try:
            payloads = split_records(records, atomic=atomic)
        except ValueError as error:
            raise WireError(ErrorCode.POLICY_VIOLATION, str(error)) from None
        offset = self._node.log.end_offset - 1
        self._feed(Append(tuple(payloads)))
        if self._failure is not None:
            raise NotLeader
        self._appended.append((self._node.log.end_offset, trio.current_time()))
        return [offset := offset + payload.count for payload in payloads]

    def resign(self) -> None:
        """Give up the leadership. The others elect a successor at once."""
        self._feed(Resign())

    async def handed_over(self) -> None:
        """Wait until the other voters know that this node has resigned. Returns at once if it has not."""
        while isinstance(self._node.role, Resigned) and self._node.role.unacknowledged:
            await self.next_step()

    async def next_step(self) -> None:
        """Wait until something may have changed."""
        await self._stepped.park()

    def receive(self, request: Request, message: RaftRequest) -> None:
        """A request from a peer, with `message` as its content. The response goes to `request`."""
        self._feed(RequestReceived(request, message))

    # --- running ---

    async def run(self, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Take part in the quorum until cancelled, and then close the log.

        If the node cannot continue, raises a group with the cause: NodeFailure if the disk failed, otherwise the error
        of a bug.
        """
        try:
            async with trio.open_nursery() as nursery:
                self._nursery = nursery
                self._peers = Peers(
                    self._network,
                    nursery,
                    client_id=f"quorum-{self.identity.key.id}",
                    request_timeout=self._config.request_timeout,
                    on_response=self._on_response,
                    failed=lambda correlation, unreachable: self._feed(RequestFailed(correlation, unreachable)),
                    closed=lambda node_id: self._feed(LeaderConnectionClosed(node_id)),
                    traffic=self.traffic,
                )
                self.troubles = self._peers.troubles
                nursery.start_soon(self._sync_log)
                nursery.start_soon(self._write_states)
                nursery.start_soon(self._hand_over_commits)
                nursery.start_soon(self._snapshots.run)
                self._is_busy = False
                self._feed(Started())
                nursery.start_soon(self._keep_time)
                task_status.started()
                await self._failed.wait()
                assert self._failure is not None
                raise self._failure
        except* StorageError as errors:
            raise NodeFailure(f"the metadata log failed: {errors.exceptions[0]}") from None
        finally:
            self._is_busy = True
            with trio.CancelScope(shield=True):
                await self._threads(self._close_log)

    def _close_log(self) -> None:
        try:
            self.metadata_log.close(self._clock_ms())
        except StorageError as error:
            # Everything that other nodes have heard of is synced. The next start reads the rest.
            log.error("metadata log not closed", reason=str(error))

    def _feed(self, event: Event) -> None:
        """Pass an event to the core now, or after the events that are in progress."""
        self._events.append(event)
        if not self._is_busy:
            self._is_busy = True
            self._go_on()

    def _go_on(self, ready: Ready | None = None) -> None:
        """Carry out the rest of the last step, and then pass the waiting events to the core."""
        try:
            if ready is not None:
                self._carry_out(ready)
            while self._events:
                self._node.step(self._events.popleft(), trio.current_time())
                ready = self._node.ready()
                election_state = ready.election_state
                if election_state is not None and not self.identity.endpoints:
                    self._unwritten_state, election_state = election_state, None
                    self._state_bell.ring()
                if election_state is not None or ready.truncate_to is not None or ready.start_at is not None:
                    self._nursery.start_soon(self._persist, ready, election_state)
                    return
                self._carry_out(ready)
        except Exception as error:  # noqa: BLE001 - the caller cannot handle it; `run` raises it
            log.error("the quorum cannot go on", state=str(self._node), error=repr(error))
            self._failure = NodeFailure(OLDER_COPY) if isinstance(error, CommittedDataLost) else error
            self._failed.set()
            return
        self._is_busy = False
        self._stepped.unpark_all()
        if (deadline := self._node.next_deadline()) < self._sleep.deadline:
            self._sleep.deadline = deadline

    async def _persist(self, ready: Ready, election_state: ElectionState | None) -> None:
        if election_state is not None:
            await self._threads(partial(self.metadata_log.write_election_state, election_state))
        if ready.truncate_to is not None:
            log.info("metadata log truncated", end_offset=ready.truncate_to)
            await self._rewind(self.metadata_log.truncating(ready.truncate_to, self._clock_ms()))
        if ready.start_at is not None:
            log.info("metadata log starts behind a snapshot", offset=ready.start_at.offset)
            await self._rewind(self.metadata_log.starting_at(ready.start_at, self._clock_ms()))
        self._go_on(ready)

    async def _rewind(self, steps: Steps[None]) -> None:
        async with self._flushing:
            with trio.CancelScope(shield=True):
                await take_steps(self._threads, steps)
        await trio.lowlevel.checkpoint_if_cancelled()

    async def _write_states(self) -> None:
        """Write the election state in the background. This is for brokers, which have no vote to remember. The file
        only speeds up the next start, so a slow disk must not delay the search for a new controller.
        """
        while True:
            await self._state_bell.wait()
            if (newest := self._unwritten_state) is not None:
                self._unwritten_state = None
                await self._threads(partial(self.metadata_log.write_election_state, newest))

    def _carry_out(self, ready: Ready) -> None:
        """Carry out a `Ready` in its order, except what `_persist` has done."""
        now_ms = self._clock_ms()
        for warning in ready.warnings:
            log.warning("ignored an impossible message from a quorum peer", reason=warning)
        self._carry_out_snapshots(ready)
        for batch in ready.append:
            self.metadata_log.append(encode_batch(batch, now_ms), now_ms)
        if ready.sync is not None:
            self._wanted_sync = ready.sync
            self._sync_bell.ring()
        for message in ready.messages:
            self._peers.send(message, request_to_wire(message.request, FETCH_BYTES))
        if ready.leadership is not None:
            self._leadership_changed(ready.leadership)
        if ready.committed is not None:
            self._committed = ready.committed
            self._commit_bell.ring()
        for reply in ready.replies:
            self._start(self._respond(reply))
        self._node.advance(ready)

    def _carry_out_snapshots(self, ready: Ready) -> None:
        if ready.trim_to is not None:
            log.info("metadata log trimmed", start_offset=ready.trim_to.offset)
            self._start(self.metadata_log.trimming(ready.trim_to))
        if ready.snapshot_part is not None:
            self._snapshots.receive(ready.snapshot_part)
        if ready.install is not None:
            self._nursery.start_soon(self._snapshots.install, ready.install)

    def _respond(self, reply: Reply) -> Steps[None]:
        request = reply.token
        assert isinstance(request, Request)
        if isinstance(reply.response, FetchSnapshotResponse):
            files, limit = self.metadata_log.snapshots, min(FETCH_BYTES, request.body.max_bytes)
            request.reply((yield from snapshot_part_to_wire(reply.response, request.version, files, limit)))
            return
        if isinstance(reply.response, VoterChangeResponse):
            request.reply(voter_response_to_wire(reply.response, request.body))
            return
        records: LogSlice | memoryview | None = None
        start_offset = self._node.log.start_offset
        if reply.read_from is not None:
            limit, end = min(FETCH_BYTES, request.body.max_bytes), self.metadata_log.end_offset
            records = yield from self.metadata_log.sending(reply.read_from, limit, end)
        request.reply(response_to_wire(reply.response, request.version, records=records, log_start_offset=start_offset))

    def _on_response(self, correlation: int, message: ResponseMessage) -> None:
        try:
            response = response_from_wire(message, self.identity.listener)
        except RemoteProtocolError as error:
            self._refused(message, str(error))
            self._feed(RequestFailed(correlation, unreachable=False))
        else:
            self._is_known = True
            self._feed(ResponseReceived(correlation, response))

    def _refused(self, message: ResponseMessage, reason: str) -> None:
        """A peer's response shows that it is in another quorum. A node that does not belong here must stop, but a
        member continues.
        """
        is_stranger = isinstance(self._node.role, Observer) and not self._is_known
        if is_stranger and getattr(message, "error_code", None) == ErrorCode.INCONSISTENT_CLUSTER_ID:
            own = self.identity.cluster_id
            self._failure = NodeFailure(f"the controllers belong to another cluster than this node's directory, {own}")
            self._failed.set()
        elif self._failure is None:
            log.warning("quorum peer sent an invalid answer", reason=reason)

    async def _keep_time(self) -> None:
        while True:
            deadline = float("inf") if self._is_busy else self._node.next_deadline()
            with trio.CancelScope(deadline=deadline) as self._sleep:
                await trio.sleep_forever()
            if not self._is_busy and self._node.next_deadline() <= trio.current_time():
                self._feed(TimePassed())

    async def _sync_log(self) -> None:
        """Group commit: one sync for everything that was appended during the last one."""
        while True:
            await self._sync_bell.wait()
            while (sync := self._wanted_sync) is not None:
                self._wanted_sync = None
                await self._flush()
                self._feed(Synced(sync))

    async def _flush(self) -> None:
        async with self._flushing:
            flush = self.metadata_log.prepare_sync()
            if flush is not None:
                await self._threads(flush.run)
                self.metadata_log.complete_sync(flush, self._clock_ms())

    # --- the application ---

    def _leadership_changed(self, leadership: Leadership) -> None:
        self._leadership = leadership
        self._appended.clear()
        if leadership.start_offset is not None:
            self._unannounced = leadership
            self._announce_own_leadership()
        else:
            self._unannounced = None
            log.info("quorum leader", leader=leadership.leader_id, epoch=leadership.epoch)
            self._on_leader_change(self.leader, leadership.epoch)

    def _announce_own_leadership(self) -> None:
        mine = self._unannounced
        if mine is not None and mine.start_offset is not None and self._applied > mine.start_offset:
            self._unannounced = None
            log.info("quorum leader", leader=mine.leader_id, epoch=mine.epoch)
            self._on_leader_change(self.leader, mine.epoch)

    async def _hand_over_commits(self) -> None:
        while True:
            await self._commit_bell.wait()
            while self._applied < (self._committed or 0):
                loaded = await self._snapshots.load(self._applied)
                if loaded is None:
                    if not (batches := await self.read_committed(self._applied)):
                        continue
                    self._on_commit(batches)
                    self._snapshots.committed(batches)
                    loaded = batches[-1].last_offset + 1
                self._applied = loaded
                self._observe_commits()
                self._announce_own_leadership()

    async def read_committed(self, offset: int) -> list[CommittedBatch]:
        """The committed batches from `offset` on, up to a limit of bytes. At least one must exist.

        Empty if the log was rewound or trimmed meanwhile. Then a snapshot may have them.
        """
        high_watermark = self._committed or 0
        file_slice = await take_steps(self._threads, self.metadata_log.reading(offset, _READ_BYTES, high_watermark))
        if file_slice is None:
            assert self.metadata_log.end_offset >= high_watermark, f"the log ends before its committed {high_watermark}"
            await trio.lowlevel.checkpoint()
            return []
        data = file_slice.try_read()
        if data is None:
            data = await self._threads(file_slice.read)
        else:
            await trio.lowlevel.checkpoint()
        return [committed_batch(batch) for batch in whole_batches(data, high_watermark)]

    async def load_snapshot(self, applied: int, source: SnapshotSource) -> int | None:
        """Load the newest snapshot into `source` if needed after `applied` records. Returns the offset after it."""
        return await self._snapshots.load(applied, source)

    def _observe_commits(self) -> None:
        while self._appended and self._appended[0][0] <= self._applied:
            self._observe_commit(trio.current_time() - self._appended.popleft()[1])


def _then(steps: Steps[T], then: Callable[[T], None]) -> Steps[None]:
    then((yield from steps))


def _new_epoch(clock_ms: Callable[[], int]) -> int:
    """Seconds since 2025. This is more than any earlier epoch, even if this log is an old copy or the quorum was
    formatted again.
    """
    return min(clock_ms() // 1000 - _YEAR_2025, _LAST_EPOCH_BY_CLOCK)
