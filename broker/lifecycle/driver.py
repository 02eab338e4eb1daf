"""The shell of the broker's lifecycle: one connection to the active controller that carries registration and
heartbeats.

If this connection closes, the controller assumes after a quarter of a second that the broker is dead. So the connection
carries nothing else, stays open, and is opened again at once if it breaks.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import TYPE_CHECKING, Final

import msgspec
import trio
from msgspec.structs import replace

from barnabas.broker.channels.controller_channel import Locate, NodeAddress
from barnabas.broker.lifecycle.heartbeats import Beat, BrokerLifecycle, BrokerState, HeartbeatResult, Register
from barnabas.broker.lifecycle.witness import Peers
from barnabas.client.network.connection import CannotConnect, ClientConnection, ConnectionLost
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse
from barnabas.protocol.messages.broker_registration import BrokerRegistrationRequest, BrokerRegistrationResponse
from barnabas.protocol.types import NOTHING_WANTED
from barnabas.runtime.logging import get_logger
from barnabas.server.listeners.node_connections import connect_node

if TYPE_CHECKING:
    from barnabas.broker.partitions.first_records import FirstRecords
    from barnabas.broker.partitions.used_buckets import UsedBucket, UsedBuckets
    from barnabas.metadata.cluster import BrokerRegistration
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.net.transport import Network
    from barnabas.protocol.types import TopicIdPartition
    from barnabas.runtime.settings.endpoints import ListenerAddress

log = get_logger(__name__)

_FIRST_VERSION_WITH_CORDONED: Final = 2
_ADVICE: Final = {
    ErrorCode.DUPLICATE_BROKER_REGISTRATION: "another broker has this node.id: give each its own. If that was this "
    "broker's previous process, its session ends within broker.session.timeout.ms, and this one starts",
    ErrorCode.UNSUPPORTED_VERSION: "this release lacks a feature of the cluster: see barnabas features describe. "
    "Or the cluster has tiered topics, and this broker lacks barnabas.remote.storage.url",
}


class BrokerIdentity(msgspec.Struct, frozen=True):
    """The data with which a broker registers. `features`: name -> (lowest, highest) supported level."""

    broker_id: int
    cluster_id: str
    incarnation_id: bytes
    listeners: Sequence[ListenerAddress]
    features: dict[str, tuple[int, int]]
    rack: str | None
    log_dirs: Sequence[bytes]
    host_id: str = ""

    def registration(self, previous_broker_epoch: int, failed: Collection[bytes] = ()) -> BrokerRegistrationRequest:
        """The request for it, without the failed log directories."""
        return BrokerRegistrationRequest(
            broker_id=self.broker_id,
            cluster_id=self.cluster_id,
            incarnation_id=self.incarnation_id,
            listeners=[each.registered_as(BrokerRegistrationRequest.Listener) for each in self.listeners],
            features=[
                BrokerRegistrationRequest.Feature(name=name, min_supported_version=low, max_supported_version=high)
                for name, (low, high) in sorted(self.features.items())
            ],
            rack=self.rack,
            host_id=self.host_id,
            log_dirs=sorted(set(self.log_dirs).difference(failed)),
            previous_broker_epoch=previous_broker_epoch,
        )


class LifecycleDriver:
    """Drives a `BrokerLifecycle`.

    `run` returns when the broker may stop. If an error stopped it, `core.failure` names the error.
    """

    def __init__(
        self,
        core: BrokerLifecycle,
        identity: BrokerIdentity,
        network: Network,
        locate: Locate,
        metadata_offset: Callable[[], int],
        *,
        request_timeout: float,
        cordoned: Callable[[], Sequence[bytes]] = tuple,
        full: Callable[[], Sequence[bytes]] = tuple,
        load: Callable[[int], BrokerHeartbeatRequest.LoadPart | None] = lambda _: None,
        peers: Peers | None = None,
    ) -> None:
        """`metadata_offset` returns the offset up to which the metadata log was applied, `cordoned` the ids of the log
        directories that take no new replicas, and `full` of those that take no records. `load` returns the part of the
        load report that begins with this partition. `request_timeout` is in seconds.
        """
        self.core: Final = core
        self._identity = identity
        self._network = network
        self._locate = locate
        self._metadata_offset = metadata_offset
        self._cordoned = cordoned
        self._full = full
        self._load = load
        self._peers = peers or Peers()
        self._rooms: Callable[[], dict[bytes, int]] = dict
        self._written: Callable[[], Sequence[TopicIdPartition]] = tuple
        self._buckets: Callable[[], Sequence[tuple[TopicIdPartition, UsedBucket]]] = tuple
        self._load_from = NOTHING_WANTED
        """The part of that report that the controller wants next."""
        self._request_timeout = request_timeout
        self._connection: ClientConnection | None = None
        self._connected_to: NodeAddress | None = None
        self._changed = trio.Event()
        self._sleep = trio.CancelScope()
        self._attempt = trio.CancelScope()
        self._in_request = False
        self._refusal = ErrorCode.NONE
        self._troubles: set[str] = set()
        """The reasons why the controller has not responded since its last response. Each is logged once."""

    async def run(self) -> None:
        """Register, and send heartbeats until the core says that the broker should stop."""
        core = self.core
        core.start(trio.current_time())
        async with trio.open_nursery() as nursery:
            try:
                told = ""
                while core.state is not BrokerState.SHUTTING_DOWN:
                    await self._step(nursery)
                    if str(core) != told:
                        told = str(core)
                        log.info("broker lifecycle", state=core.state.name, epoch=core.broker_epoch, fenced=core.fenced)
                        self._notify()
            finally:
                core.begin_shutdown()
                self._notify()
                self._disconnect()
            nursery.cancel_scope.cancel()

    def troubles(self) -> str:
        """Why the controller has not responded since its last response. Empty if it has."""
        return "; ".join(sorted(self._troubles))

    async def wait_for_state(self, state: BrokerState) -> None:
        """Wait until the broker has reached this state. Waits for ever if it shuts down before."""
        while self.core.state < state:
            await self._changed.wait()
        if self.core.state is BrokerState.SHUTTING_DOWN and state is not BrokerState.SHUTTING_DOWN:
            await trio.sleep_forever()

    # Reports from other parts of the broker.

    def ready_to_unfence(self) -> None:
        """The broker may serve."""
        self.core.ready_to_unfence(trio.current_time())
        self._wake()

    def stay_fenced(self, stays: bool) -> None:
        """Ask the controller to keep this broker fenced, or withdraw that request."""
        self.core.stay_fenced(stays, trio.current_time())
        self._wake()

    def report(self, first_records: FirstRecords, buckets: UsedBuckets, rooms: Callable[[], dict[bytes, int]]) -> None:
        """From now on, report first records and uploads at once, and the room in each log directory."""
        self._rooms = rooms
        self._written = first_records.written
        self._buckets = buckets.news
        first_records.on_written = buckets.on_news = self.beat_soon

    def beat_soon(self) -> None:
        self.core.beat_soon(trio.current_time())
        self._wake()

    def log_dir_failed(self, directory_id: bytes) -> None:
        """A log directory has gone offline."""
        self.core.log_dir_failed(directory_id, trio.current_time())
        self._wake()

    def log_dir_returned(self, directory_id: bytes) -> None:
        """A log directory works again, and its logs are open."""
        log_dirs = {*self._identity.log_dirs, directory_id}
        self._identity = replace(self._identity, log_dirs=sorted(log_dirs))
        self.core.log_dir_returned(directory_id, trio.current_time())
        self._wake()

    def listens_at(self, listeners: Sequence[ListenerAddress]) -> None:
        """The next registration names these addresses."""
        self._identity = replace(self._identity, listeners=listeners)

    def addresses_changed(self, listeners: Sequence[ListenerAddress]) -> None:
        """The broker is reached at these addresses now."""
        self.listens_at(listeners)
        self.core.addresses_changed(trio.current_time())
        self._wake()

    def leader_moved(self) -> None:
        """Another node may be the active controller now."""
        leader = self._locate()
        if leader is not None and leader != self._connected_to:
            self.core.controller_changed(trio.current_time())
            self._attempt.cancel()
            self._wake()

    def metadata_changed(self, image: MetadataImage, delta: MetadataDelta) -> None:
        """Report progress at once if the controller is waiting for it.

        The controller lets a starting broker proceed once that broker has seen its own registration. It lets a broker
        stop once all others know the new leaders.
        """
        core = self.core
        has_caught_up = core.state is BrokerState.STARTING and image.offset >= core.broker_epoch >= 0
        was_fenced = core.ready and self._identity.broker_id in delta.cluster.lost()
        if (
            has_caught_up
            or was_fenced
            or any(broker is not None and broker.in_controlled_shutdown for broker in delta.cluster.brokers.values())
        ):
            self.beat_soon()

    def is_replaced(self, registration: BrokerRegistration | None) -> bool:
        """Whether the metadata shows that another process has taken this broker's id. If so, this process stops.

        Otherwise both brokers would act as the leader that the metadata names. A broker that is still starting has no
        replicas yet, and registers again, because the other registration may be from its own previous process.
        """
        core = self.core
        if (
            registration is None
            or core.state is BrokerState.STARTING
            or not registration.epoch > core.broker_epoch >= 0
            or registration.incarnation_id == self._identity.incarnation_id
        ):
            return False
        self.stop_because(f"another process has registered as broker {self._identity.broker_id}")
        return True

    def stop_because(self, reason: str) -> None:
        """The broker cannot go on."""
        self.core.fail(reason)
        self._attempt.cancel()
        self._wake()

    def begin_controlled_shutdown(self, limit: float) -> None:
        """Move the leaderships away, for at most `limit` seconds, and then stop."""
        self.core.begin_controlled_shutdown(trio.current_time(), limit)
        self._wake()
        self._attempt.deadline = self.core.next_deadline() or trio.current_time()

    # The loop.

    async def _step(self, nursery: trio.Nursery) -> None:
        core = self.core
        request = core.next_request(trio.current_time())
        if request is None:
            deadline = core.next_deadline()
            with trio.CancelScope(deadline=float("inf") if deadline is None else deadline) as self._sleep:
                if core.state is not BrokerState.SHUTTING_DOWN:
                    await trio.sleep_forever()
            return
        deadline = core.next_deadline()
        try:
            with trio.CancelScope(deadline=float("inf") if deadline is None else deadline) as self._attempt:
                self._in_request = True
                await self._carry_out(request, nursery)
                self._troubles.clear()
                return
            core.handle_connection_lost(trio.current_time())
        except (CannotConnect, WireError) as error:
            self._log_trouble(request, str(error))
            core.handle_failure(trio.current_time())
        except ConnectionLost as error:
            self._log_trouble(request, str(error))
            core.handle_connection_lost(trio.current_time())
        finally:
            self._in_request = False

    def _log_trouble(self, request: Register | Beat, reason: str) -> None:
        if reason not in self._troubles:
            self._troubles.add(reason)
            log.info("no answer from the controller", request=str(request), reason=reason)

    def _log_refusal(self, error: ErrorCode) -> None:
        if error not in (ErrorCode.NONE, self._refusal):
            advice = _ADVICE.get(error, "the log of the active controller says why")
            log.warning("registration refused", error=error.name, advice=advice)
        self._refusal = error

    async def _carry_out(self, request: Register | Beat, nursery: trio.Nursery) -> None:
        connection = await self._connected(nursery)
        if isinstance(request, Register):
            message = self._identity.registration(request.previous_broker_epoch, self.core.offline_log_dirs)
            response = await connection.request(message)
            assert isinstance(response, BrokerRegistrationResponse)
            error = ErrorCode.of(response.error_code)
            self._check_controller(error)
            self._log_refusal(error)
            self.core.handle_registration(error, response.broker_epoch, trio.current_time())
        else:
            versions = connection.versions_of(ApiKey.BROKER_HEARTBEAT)
            knows_cordoned = versions is not None and versions[1] >= _FIRST_VERSION_WITH_CORDONED
            self._handle_beat(await connection.request(self._heartbeat(request, knows_cordoned=knows_cordoned)))

    def _heartbeat(self, beat: Beat, *, knows_cordoned: bool) -> BrokerHeartbeatRequest:
        return BrokerHeartbeatRequest(
            broker_id=self._identity.broker_id,
            broker_epoch=beat.broker_epoch,
            current_metadata_offset=self._metadata_offset(),
            want_fence=beat.want_fence,
            want_shut_down=beat.want_shut_down,
            offline_log_dirs=list(beat.offline_log_dirs),
            cordoned_log_dirs=list(self._cordoned()) if knows_cordoned else None,
            load=None if self._load_from == NOTHING_WANTED else self._load(self._load_from),
            written=[
                BrokerHeartbeatRequest.Written(topic_id=topic, partition_index=index)
                for topic, index in self._written()
            ],
            buckets=[
                BrokerHeartbeatRequest.Bucket(topic_id=topic, partition_index=index, url=url, **uploaded._asdict())
                for (topic, index), (url, uploaded) in self._buckets()
            ],
            rooms=[
                BrokerHeartbeatRequest.Room(directory_id=directory, size=size)
                for directory, size in self._rooms().items()
            ],
            full_log_dirs=list(self._full()),
            heard_peers=self._peers.heard,
            silent_peers=sorted(self._peers.silent),
        )

    def _handle_beat(self, response: object) -> None:
        assert isinstance(response, BrokerHeartbeatResponse)
        self._load_from = response.load_from
        error = ErrorCode.of(response.error_code)
        self._check_controller(error)
        if error is not ErrorCode.NONE:
            log.info("heartbeat refused", error=error.name)
        beat = HeartbeatResult(error, response.is_caught_up, response.is_fenced, response.should_shut_down)
        self.core.handle_beat(beat, trio.current_time())

    def _check_controller(self, error: ErrorCode) -> None:
        if error is ErrorCode.NOT_CONTROLLER:
            raise WireError(error)

    async def _connected(self, nursery: trio.Nursery) -> ClientConnection:
        leader = self._locate()
        if leader is None:
            raise CannotConnect("controller", "no controller is known to be active")
        if self._connection is not None and self._connected_to == leader and not self._connection.closed:
            return self._connection
        self._disconnect()
        connection = await connect_node(
            self._network,
            leader.host,
            leader.port,
            f"broker-{self._identity.broker_id}-heartbeat",
            nursery=nursery,
            request_timeout=self._request_timeout,
            connect_timeout=self._request_timeout,
        )
        self._connection, self._connected_to = connection, leader
        connection.on_close(self._closed)
        return connection

    def _closed(self, connection: ClientConnection) -> None:
        """The connection broke. If a request was under way, its own task notices that."""
        if connection is self._connection:
            self._connection = self._connected_to = None
            if not self._in_request:
                self.core.handle_connection_lost(trio.current_time())
                self._wake()

    def _disconnect(self) -> None:
        connection, self._connection, self._connected_to = self._connection, None, None
        if connection is not None:
            connection.close()

    def _wake(self) -> None:
        self._sleep.cancel()

    def _notify(self) -> None:
        self._changed.set()
        self._changed = trio.Event()
