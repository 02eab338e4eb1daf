"""Follows other brokers: one task and one connection for each leader that this broker fetches from.

Replicas that are not in sync use a second task and connection, with small responses. They may have gigabytes to copy,
while producers are waiting for the in-sync replicas.

A `LeaderFetcher` drives a `ReplicaFetcher`. When a response arrives, it applies the outcomes to the logs, and sends the
next fetch as soon as the new records are durable, because that fetch tells the leader that this broker has them. Its
task wakes only for chores that must wait.

A fetcher without partitions does not wait long for its last response. A leader whose host has vanished never closes the
connection. If it came back and led again, its followers would otherwise still be waiting there.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

import trio
from msgspec.structs import replace

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.broker.metadata.lost_leaders import LostLeaders
from barnabas.broker.partitions.remote_logs import remote_logs_or_error
from barnabas.broker.replication.local_tail import (
    EARLIEST,
    LATEST,
    find_same_tail,
    find_tail,
    leader_offset,
    may_lack_marker,
)
from barnabas.broker.replication.replica_fetcher import (
    Diverged,
    Failed,
    Fetched,
    FetchLimits,
    MovedToBucket,
    OutOfRange,
    ReplicaFetcher,
)
from barnabas.client.network.connection import ClientConnection, ConnectionLost
from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, RemoteProtocolError, WireError
from barnabas.protocol.messages.fetch import FetchResponse
from barnabas.protocol.types import TopicIdPartition
from barnabas.runtime.logging import get_logger
from barnabas.server.listeners.node_connections import NOT_A_NODE, connect_node
from barnabas.storage.compaction.missed import has_missed, inherited
from barnabas.storage.disk.disk import StorageError

if TYPE_CHECKING:
    from barnabas.broker.channels.controller_channel import NodeAddress
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.net.transport import Network
    from barnabas.protocol.message import RequestMessage, ResponseMessage
    from barnabas.storage.disk.waiting import Steps

log = get_logger(__name__)

_MIN_RECONNECT: Final = 0.02
_MAX_RECONNECT: Final = 1.0
_LAST_RESPONSE_SECONDS: Final = 1.0
_OUT_OF_RANGE: Final = "out of the leader's range"
_CATCH_UP_BYTES: Final = 1 << 20
"""The size limit of a response for replicas that are not in sync, unless its first batch is larger."""


class ReplicaFetchers:
    """All leaders that this broker follows. `nursery` runs a task for each."""

    def __init__(
        self,
        manager: ReplicaManager,
        network: Network,
        nursery: trio.Nursery,
        *,
        address_of: Callable[[int], NodeAddress | None],
        broker_epoch: Callable[[], int],
        limits: FetchLimits,
        lost_leaders: LostLeaders,
        ask_broker: Callable[[int, RequestMessage], Awaitable[ResponseMessage | None]],
        heard: Callable[[int, float], None] = lambda leader, now: None,
        request_timeout: float = 30.0,
        connect_timeout: float = 10.0,
    ) -> None:
        """`address_of` returns a broker's inter-broker address, if it is known. `lost_leaders` is notified of broken
        connections. `ask_broker` uses other connections than the fetches. Times are in seconds.
        """
        self.manager: Final = manager
        self.network: Final = network
        self.address_of: Final = address_of
        self.broker_epoch: Final = broker_epoch
        self.limits: Final = limits
        self.lost_leaders: Final = lost_leaders
        self.request_timeout: Final = request_timeout
        self.connect_timeout: Final = connect_timeout
        self.heard: Final = heard
        self.ask_broker: Final = ask_broker
        self.nursery: Final = nursery
        self.may_truncate: Callable[[Partition, Diverged], bool] = lambda partition, diverged: True
        self.copy_again: Callable[[Partition], None]
        """Gets a replica that has missed a tombstone or a marker. Set it before the first fetch."""
        self._by_leader: dict[tuple[int, bool], LeaderFetcher] = {}
        """By leader, and whether they are for replicas in sync."""
        self._fetched_by: dict[TopicIdPartition, LeaderFetcher] = {}

    def follow(self, partition: Partition) -> None:
        """See `Fetchers`."""
        leader_id = partition.leader_id
        if leader_id < 0 or partition.error:
            return
        in_sync = self.manager.config.broker_id in partition.follower.isr
        fetcher = self._by_leader.get((leader_id, in_sync))
        if fetcher is None:
            fetcher = self._by_leader[leader_id, in_sync] = LeaderFetcher(self, leader_id, in_sync=in_sync)
            self.nursery.start_soon(fetcher.run)
        self._fetched_by[partition.key] = fetcher
        fetcher.add(partition)

    def stop(self, partition: Partition) -> None:
        """See `Fetchers`."""
        fetcher = self._fetched_by.pop(partition.key, None)
        if fetcher is not None:
            fetcher.remove(partition.key)

    def start_moved(self, partition: Partition) -> None:
        """See `Fetchers`. The leader may need it to add this replica to the ISR, or to answer a DeleteRecords."""
        fetcher = self._fetched_by.get(partition.key)
        if fetcher is not None:
            fetcher.start_moved(partition)

    def stop_all(self) -> None:
        """Stop all fetching."""
        for key, fetcher in self._fetched_by.items():
            fetcher.remove(key)
        self._fetched_by.clear()

    def retire(self, fetcher: LeaderFetcher) -> None:
        """The fetcher has nothing left to fetch and ends. A new one is started when it is needed."""
        del self._by_leader[fetcher.leader_id, fetcher.in_sync]


@compiled
class LeaderFetcher:
    """Fetches from one leader, and ends when nothing is left to fetch."""

    def __init__(self, fetchers: ReplicaFetchers, leader_id: int, *, in_sync: bool) -> None:
        self.leader_id: Final = leader_id
        self.in_sync: Final = in_sync
        self._fetchers = fetchers
        self._manager = fetchers.manager
        limits = fetchers.limits
        if not in_sync:
            limits = replace(limits, max_bytes=min(limits.max_bytes, _CATCH_UP_BYTES))
        self._core = ReplicaFetcher(fetchers.manager.config.broker_id, limits)
        self._partitions: dict[TopicIdPartition, Partition] = {}
        self._connection: ClientConnection | None = None
        self._responses: deque[ResponseMessage | ConnectionLost] = deque()
        self._chores: deque[Callable[[], Awaitable[None]]] = deque()
        """Until the task has done these, no response is handled."""
        self._failure: Exception | None = None
        self._changed = trio.Event()
        self._attempt = trio.CancelScope()
        self._heard_at = self._manager.clock()
        self._owes_nudge = False
        self._syncing = 0
        """How many partitions must become durable before the next fetch."""
        self._troubles: set[tuple[str, str]] = set()
        self._skipping: dict[TopicIdPartition, trio.CancelScope] = {}

    def add(self, partition: Partition) -> None:
        """Fetch this partition from the end of its log, in its current leader epoch."""
        self._resume(partition)
        self._check_transactions(partition)
        self._nudge()

    def _resume(self, partition: Partition) -> None:
        replica_log = partition.log
        self._stop_skipping(partition.key)
        self._partitions[partition.key] = partition
        self._attempt.deadline = inf
        self._core.add(
            partition.key,
            partition.leader_epoch,
            replica_log.log_end_offset,
            replica_log.latest_epoch,
            replica_log.log_start_offset,
        )
        self._changed.set()

    def remove(self, key: TopicIdPartition) -> None:
        """Stop fetching this partition."""
        self._partitions.pop(key, None)
        self._stop_skipping(key)
        self._core.remove(key)
        self._changed.set()
        if not self._partitions:
            due = self._heard_at + self._fetchers.limits.max_wait_ms / 1000
            self._attempt.deadline = min(trio.current_time(), due) + _LAST_RESPONSE_SECONDS

    async def run(self) -> None:
        """Connect, fetch, and reconnect while there is something to fetch."""
        backoff = ExponentialBackoff(_MIN_RECONNECT, _MAX_RECONNECT)
        async with trio.open_nursery() as nursery:
            while self._partitions:
                self._attempt = trio.CancelScope()
                try:
                    with self._attempt:
                        self._connection = await self._connect(nursery)
                        if self._connection is not None:
                            self._fetchers.lost_leaders.find(self.leader_id)
                            self._connection.on_close(self._connection_closed)
                            backoff.reset()
                            await self._fetch(self._connection)
                except (ConnectionLost, WireError) as error:
                    self._tell("cannot fetch", str(error))
                finally:
                    self._disconnected()
                if self._partitions:
                    await trio.sleep(backoff.next())
            # Nothing can run between the last check and this line, so no partition is added to a fetcher that ends.
            self._fetchers.retire(self)

    async def _connect(self, nursery: trio.Nursery) -> ClientConnection | None:
        """A connection to the leader, or None if its address is unknown. ConnectionLost if it does not respond."""
        address = self._fetchers.address_of(self.leader_id)
        if address is None:
            return None
        return await connect_node(
            self._fetchers.network,
            address.host,
            address.port,
            f"broker-{self._manager.config.broker_id}-fetcher",
            nursery=nursery,
            request_timeout=self._fetchers.request_timeout,
            connect_timeout=self._fetchers.connect_timeout,
        )

    def _connection_closed(self, connection: ClientConnection) -> None:
        if connection is self._connection:  # otherwise this broker closed the connection
            self._fetchers.lost_leaders.lose(self.leader_id, trio.current_time())

    def _disconnected(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.close()
        self._responses.clear()
        self._chores.clear()
        self._failure = None
        self._core.disconnected()

    # Requests

    async def _fetch(self, connection: ClientConnection) -> None:
        core, may_nudge = self._core, True
        while self._failure is None:
            if self._chores:
                await self._chores[0]()
                self._chores.popleft()
                continue
            self._changed = trio.Event()
            self._go_on(connection)
            if not self._partitions and not core.in_flight:
                return
            if not self._chores:
                deadline = core.next_deadline() if may_nudge and core.in_flight < 2 and not self._syncing else None
                with trio.move_on_at(inf if deadline is None else deadline) as delay:
                    await self._changed.wait()
                may_nudge = not (delay.cancelled_caught and core.in_flight) or self._nudge()
        raise self._failure

    @compiled
    def _on_response(self, response: ResponseMessage | ConnectionLost) -> None:
        self._responses.append(response)
        if isinstance(response, ConnectionLost):
            self._changed.set()
        else:
            self._go_on_at_once()

    @compiled
    def _go_on_at_once(self) -> None:
        if self._connection is not None and self._failure is None:
            try:
                self._go_on(self._connection)
            except Exception as error:  # noqa: BLE001 - `_fetch` raises it
                self._failure = error
            else:
                is_waiting = self._core.in_flight > 0 or self._syncing > 0
                if is_waiting and not self._chores and self._core.next_deadline() is None:
                    return
        self._changed.set()

    @compiled
    def _go_on(self, connection: ClientConnection) -> None:
        """Handle the responses and send the next fetch, as far as that needs no waiting."""
        while self._responses and not self._chores:
            response = self._responses.popleft()
            if isinstance(response, ConnectionLost):
                raise response
            assert isinstance(response, FetchResponse)
            self._handle(response, connection)
        if self._owes_nudge:
            self._nudge()
        if self._chores or self._core.in_flight or self._syncing or not self._partitions:
            return
        self._hold_back()
        if self._sync():
            return
        if (request := self._core.next_fetch(self._fetchers.broker_epoch(), self._manager.clock())) is not None:
            connection.send(request).then(self._on_response)

    @compiled
    def _unsynced(self) -> list[Partition]:
        """The partitions whose positions the next fetch reports, but whose logs are not synced yet."""
        found = []
        for key in self._core.changed:
            partition = self._partitions[key]
            if partition.log.syncs and partition.log.durable_offset < partition.log.log_end_offset:
                found.append(partition)
        return found

    @compiled
    def _sync(self) -> bool:
        """Returns whether the next fetch must wait for the disk."""
        unsynced = self._unsynced()
        self._syncing = len(unsynced) + 1  # a sync that ends at once must not send the fetch from within this loop
        for partition in unsynced:
            self._manager.flusher.durable_then(partition, self._synced)
        self._syncing -= 1
        return self._syncing > 0

    @compiled
    def _synced(self) -> None:
        self._syncing -= 1
        if not self._syncing:
            self._go_on_at_once()

    def _nudge(self) -> bool:
        """Tell the leader about partitions that were added after the fetch that waits there.

        Returns whether there were any.
        """
        self._owes_nudge = self._core.in_flight > 0
        if self._connection is None or self._connection.closed or self._core.in_flight != 1 or self._unsynced():
            return False
        self._hold_back()
        request = self._core.nudge(self._fetchers.broker_epoch(), trio.current_time())
        if request is None:
            return False
        self._owes_nudge = False
        self._connection.send(request).then(self._on_response)
        return True

    # Responses

    @compiled
    def _handle(self, response: FetchResponse, connection: ClientConnection) -> None:
        core, now_ms = self._core, self._manager.wall_clock_ms()
        now = self._heard_at = self._manager.clock()
        self._fetchers.heard(self.leader_id, now)
        outcomes = core.handle_response(response, now)
        if self._troubles and outcomes and Failed not in map(type, outcomes):
            self._troubles.clear()
        for outcome in outcomes:
            partition = self._partitions.get(outcome.key)
            if type(outcome) is Fetched and partition is not None and partition not in self._manager.rewinds:
                self._carry_out(partition, outcome, now_ms)
            elif isinstance(outcome, Failed):
                self._report(outcome)
            elif partition is None:
                continue  # lost with its disk while the previous outcome was applied
            elif partition in self._manager.rewinds or (
                isinstance(outcome, Diverged) and not self._fetchers.may_truncate(partition, outcome)
            ):
                core.delay(outcome.key, now)
            elif isinstance(outcome, Diverged):
                self._rewind(partition, partition.truncating_diverged(outcome.epoch, outcome.end_offset, now_ms))
            elif isinstance(outcome, OutOfRange):
                self._chores.append(partial(self._start_anew, outcome, connection))
            elif isinstance(outcome, MovedToBucket):
                self._skip_to_tail(partition)
        if response.error_code:
            self._tell("fetch refused", ErrorCode.of(response.error_code).name)
            self._chores.append(partial(trio.sleep, self._fetchers.limits.min_backoff))

    def _report(self, failed: Failed) -> None:
        if failed.error is ErrorCode.FENCED_LEADER_EPOCH:
            partition = self._partitions.pop(failed.key, None)
            if partition is not None:
                self._fetchers.stop(partition)
        is_refused = failed.error is ErrorCode.TOPIC_AUTHORIZATION_FAILED
        self._tell("partition cannot be fetched", NOT_A_NODE if is_refused else failed.error.name)

    def _tell(self, event: str, reason: str) -> None:
        """Log a failure once, not for each partition and attempt. A response without failures resets this."""
        if (event, reason) not in self._troubles:
            self._troubles.add((event, reason))
            log.info(event, leader=self.leader_id, reason=reason)

    @compiled
    def _carry_out(self, partition: Partition, outcome: Fetched, now_ms: int) -> None:
        """Append, and record the new end of the log."""
        replica_log, records = partition.log, outcome.records
        if outcome.removed_below and has_missed(
            replica_log, outcome.removed_below, is_same_leader=partition.follower.copied_from == self.leader_id
        ):
            self._core.delay(outcome.key, trio.current_time())
            self._fetchers.copy_again(partition)
            return
        # A replica without room still follows the leader's start, because that is how it gets room.
        fits = not records or self._manager.may_replicate(partition, len(records))
        try:
            if outcome.removed_below or replica_log.removed_below > replica_log.log_end_offset:
                replica_log.set_removed_below(inherited(replica_log, outcome.removed_below))
            size = partition.append_as_follower(
                records if fits else None, outcome.high_watermark, now_ms, outcome.appended_ms
            )
            if records and fits:
                partition.follower.copied_from = self.leader_id
                self._manager.statistics.replication_bytes_in += size
                if replica_log.needs_flusher:
                    self._manager.flusher.appended(partition, now_ms)
            if outcome.log_start_offset > replica_log.log_start_offset:
                start = partition.start_as_follower(outcome.log_start_offset)
                if start > replica_log.log_start_offset:
                    self._manager.log_starts.move_to(partition, start)
        except StorageError as error:
            self._manager.storage_failed(error)
            self._core.delay(outcome.key, trio.current_time())
            return
        except RemoteProtocolError as error:
            log.warning(
                "bad records from the leader",
                leader=self.leader_id,
                topic=partition.topic,
                partition=partition.index,
                reason=str(error),
            )
            self._core.delay(outcome.key, trio.current_time())
            return
        if not fits:
            self._core.delay(outcome.key, trio.current_time())
            return
        self._core.advanced(
            outcome.key, replica_log.log_end_offset, replica_log.epochs.latest, replica_log.log_start_offset
        )
        if size and self._manager.config.broker_id not in partition.follower.isr:
            self._throttle(partition, size)

    def _rewind(self, partition: Partition, steps: Steps[None], event: str = "truncated") -> None:
        """The other partitions go on meanwhile."""
        before, committed = partition.log.log_end_offset, partition.high_watermark

        def ended(is_done: bool) -> None:
            end = partition.log.log_end_offset
            if is_done and end != before:
                say = log.info if committed <= end <= before else log.warning
                say(event, topic=partition.topic, partition=partition.index, before=before, end=end)
            if self._partitions.get(partition.key) is not partition:
                return
            if is_done:
                self.add(partition)
            else:
                self._core.delay(partition.key, trio.current_time())
                self._changed.set()

        self._core.pause(partition.key, inf)
        self._manager.rewinds.add(partition, steps, ended)

    def _throttle(self, partition: Partition, size: int) -> None:
        """If a throttle applies to the fetched data, wait until it allows more."""
        throttle, now = self._manager.throttles.for_fetching(partition), trio.current_time()
        if throttle is not None:
            throttle.transferred(size, now)
            if (pause := throttle.pause(now)) > 0:
                self._core.pause(partition.key, now + pause)

    @compiled
    def _hold_back(self) -> None:
        """Leave out partitions whose throttle still allows nothing."""
        if self.in_sync:
            return
        now = trio.current_time()
        self._core.end_delays(now)
        for key in list(self._core.changed):
            throttle = self._manager.throttles.for_fetching(self._partitions[key])
            if throttle is not None and (pause := throttle.pause(now)) > 0:
                self._core.pause(key, now + pause)

    def start_moved(self, partition: Partition) -> None:
        """See `Fetchers`."""
        replica_log = partition.log
        is_resting = partition.key in self._skipping or partition in self._manager.rewinds
        if self._partitions.get(partition.key) is partition and not partition.error and not is_resting:
            self._core.advanced(
                partition.key, replica_log.log_end_offset, replica_log.latest_epoch, replica_log.log_start_offset
            )
            self._changed.set()
            self._nudge()

    async def _start_anew(self, outcome: OutOfRange, connection: ClientConnection) -> None:
        """The leader does not have the offset at this log's end.

        If the leader's log ends within it, truncate there. Otherwise start where the leader's log starts, even if
        that is in the bucket. A later start would let this replica, once it leads, delete the records before it.
        """
        partition = self._partitions.get(outcome.key)
        if partition is None:
            return
        latest = earliest = None
        with suppress(WireError):
            latest = await leader_offset(connection.request, partition, outcome.leader_epoch, LATEST)
            earliest = await leader_offset(connection.request, partition, outcome.leader_epoch, EARLIEST)
        if self._partitions.get(outcome.key) is not partition or partition.leader_epoch != outcome.leader_epoch:
            return
        if latest is None or earliest is None:
            self._core.delay(outcome.key, trio.current_time())
            return
        replica_log, now_ms = partition.log, self._manager.wall_clock_ms()
        if earliest > replica_log.log_end_offset or latest < replica_log.log_start_offset:
            self._rewind(partition, partition.restarting(earliest, now_ms), _OUT_OF_RANGE)
        elif latest < replica_log.log_end_offset:
            self._rewind(partition, partition.truncating(latest, now_ms), _OUT_OF_RANGE)
        else:
            self._core.delay(outcome.key, trio.current_time())

    # Skipping the records in the bucket

    def _check_transactions(self, partition: Partition) -> None:
        """Fetch nothing until it is known whether the producers' state must come from the bucket."""
        if may_lack_marker(partition) and self._manager.remote is not None:
            self._core.pause(partition.key, inf)
            self._skip_to_tail(partition, is_check=True)

    def _skip_to_tail(self, partition: Partition, *, is_check: bool = False) -> None:
        """This has a task and a connection of its own, so a slow bucket holds up no other partition."""
        if partition.key not in self._skipping:
            scope = self._skipping[partition.key] = trio.CancelScope()
            self._fetchers.nursery.start_soon(self._skip, partition, scope, is_check)

    def _stop_skipping(self, key: TopicIdPartition) -> None:
        scope = self._skipping.pop(key, None)
        if scope is not None:
            scope.cancel()

    async def _skip(self, partition: Partition, scope: trio.CancelScope, is_check: bool) -> None:
        with scope:
            backoff = ExponentialBackoff(_MIN_RECONNECT, _MAX_RECONNECT)
            while not (is_done := await self._try_to_skip(partition, is_check)) and is_check:  # noqa: ASYNC110
                await trio.sleep(backoff.next())
            if scope.cancel_called:
                return
            if is_done:
                self._resume(partition)
                self._nudge()
            else:
                self._stop_skipping(partition.key)
                self._core.delay(partition.key, trio.current_time())
                self._changed.set()

    async def _try_to_skip(self, partition: Partition, is_check: bool) -> bool:
        before, find = partition.log.log_end_offset, find_same_tail if is_check else find_tail
        try:
            ask = partial(self._fetchers.ask_broker, self.leader_id)
            tail = await find(ask, remote_logs_or_error(self._manager.remote), partition, partition.leader_epoch)
            await trio.lowlevel.checkpoint_if_cancelled()
            if tail is None or partition.log.log_end_offset != before:
                return True
            start, state = max(tail[0], partition.log.certain_start), tail[1]
            end, now_ms = state.end_offset, self._manager.wall_clock_ms()
            rewind = partition.restarting_after_remote(
                end, now_ms, log_start_offset=start, epochs=state.epochs, producers=state.snapshot
            )
            if not await self._manager.rewinds.run(partition, rewind):
                return False
        except (WireError, PeerUnavailable, StorageError) as error:
            if isinstance(error, StorageError):
                self._manager.storage_failed(error)
            self._tell("cannot skip the records in the bucket", str(error))
            return False
        log.info("copying only the tail", topic=partition.topic, partition=partition.index, before=before, end=end)
        return True
