"""The controller: its parts put together, and the order in which it starts and stops.

    start   lock and check the log directory; bind the listeners; open the metadata log; take part in the quorum; serve
            -> ready once a leader is known and everything committed is replayed -> register with the active controller
    stop    resign, and let the others know -> read no more requests -> respond to pending ones -> close the log

Cancelling has the effect of a crash, but everything important is on disk already. There is no global state, so any
number of nodes can run in one event loop.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec
import trio
from msgspec.structs import replace

from barnabas.controller.controller import Controller
from barnabas.controller.driver import ControllerDriver
from barnabas.controller.handlers import broker_heartbeat, decide, envelope, quorum  # noqa: F401 - needed soon
from barnabas.controller.kafka_names import add_controller_names
from barnabas.controller.metrics import ControllerStatus, add_controller_metrics, add_quorum_metrics
from barnabas.controller.parts import ControllerParts
from barnabas.controller.policy.gate import PolicyGate
from barnabas.controller.policy.opa import configured_opa
from barnabas.controller.self_registration import ControllerIdentity, register
from barnabas.controller.settings import controller_config
from barnabas.controller.state.mutation_quota import MutationQuota
from barnabas.metadata.features import KRAFT_VERSION, SUPPORTED
from barnabas.raft import voters
from barnabas.raft.config import Identity
from barnabas.raft.voters import ReplicaKey
from barnabas.runtime.environment import Environment
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.http.node_listener import bind_pages
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Histogram, Metrics
from barnabas.runtime.process import StopRequest
from barnabas.runtime.settings.endpoints import ListenerAddress, controller_listener_names
from barnabas.runtime.settings.settings import Settings
from barnabas.server.authorization.setup import audit_log, permission_guard
from barnabas.server.configs.node_configs import NodeConfigs
from barnabas.server.dashboards.names import KAFKA_NAMES
from barnabas.server.dashboards.node import add_process_names
from barnabas.server.handlers.parts import SharedParts
from barnabas.server.listeners.listener import Server
from barnabas.server.listeners.metrics import add_server_metrics
from barnabas.server.listeners.node_connections import network_to
from barnabas.server.quorum.committed_batch import CommittedBatch
from barnabas.server.quorum.config import bootstrap_servers, raft_config, snapshot_limits
from barnabas.server.quorum.driver import LeaderInfo, Quorum
from barnabas.server.quorum.handlers import QuorumHandlers
from barnabas.server.quorum.image_snapshots import ImageSnapshots
from barnabas.server.quorum.metadata_directory import record_home
from barnabas.server.quorum.metadata_log import MetadataLog
from barnabas.server.requests.dispatch import ApiTable, Features, register_handlers
from barnabas.server.startup.corrupt_metadata import open_metadata_log
from barnabas.server.startup.format import controller_listener, disks_of
from barnabas.server.startup.security_checks import check_controllers_login
from barnabas.server.startup.voter_checks import VOTERS, is_listed_newcomer, refuse_to_wait_for_ever, watch_voters
from barnabas.server.timers import Timers
from barnabas.storage.disk.checkpoint import META_PROPERTIES, CorruptCheckpoint, MetaProperties
from barnabas.storage.disk.disk import DirectoryLocked, StorageError
from barnabas.storage.disk.log_directory import LogDirectory, WrongDirectory

if TYPE_CHECKING:
    from barnabas.metadata.image import MetadataImage
    from barnabas.runtime.http.server import HttpServer

log = get_logger(__name__)

_DRAIN_SECONDS: Final = 0.5
_HANDOVER_SECONDS: Final = 0.5
_LOAD_SECONDS: Final = 30.0


class ControllerHandle(msgspec.Struct, frozen=True):
    """A running controller.

    `ready` says whether a leader is known and everything is replayed. `wait_ready` waits until that is first true.
    """

    node_id: int
    cluster_id: str
    listeners: list[ListenerAddress]
    """As advertised."""
    http_port: int | None
    ready: Callable[[], bool]
    wait_ready: Callable[[], Awaitable[None]]
    status: Callable[[], Mapping[str, object]]
    missing: Callable[[], Sequence[str]]
    """The reason why the controller is not ready yet."""
    quorum: Quorum


class MetadataHome(msgspec.Struct, frozen=True):
    """The directory of the metadata log, and its cluster. This process has locked it."""

    directory: LogDirectory
    cluster_id: str


async def run_controller(
    settings: Settings,
    *,
    environment: Environment | None = None,
    stop: StopRequest | None = None,
    metrics: Metrics | None = None,
    home: MetadataHome | None = None,
    task_status: trio.TaskStatus[ControllerHandle] = trio.TASK_STATUS_IGNORED,
) -> None:
    """Run a controller until `stop` is requested, or for ever. Without `home` it opens the directory itself.

    Raises SettingsError or NodeFailure if it cannot start or cannot go on.
    """
    environment, directory = environment or Environment(), None
    if home is None:
        directory, owner = await environment.threads(partial(_open_directory, settings, environment))
        home = MetadataHome(directory, owner.cluster_id)
    try:
        controller = _ControllerNode(settings, environment, home, metrics or Metrics())
        await controller.run(stop or StopRequest(), task_status)
    finally:
        if directory is not None:
            directory.close(None)


def _open_directory(settings: Settings, environment: Environment) -> tuple[LogDirectory, MetaProperties]:
    """Lock the directory of the metadata log, and check which node it belongs to. Waits for the disk."""
    disks = disks_of(settings, environment.disk)
    directory = LogDirectory(disks[0])
    try:
        directory.open(None, settings.int("node.id"))
        data = directory.disk.read_file(META_PROPERTIES) if directory.offline is None else None
        if data is not None:
            record_home(directory.disk, disks)
            return directory, MetaProperties.from_file(data)
        reason = f"{directory.path} cannot be used: {directory.offline}"
    except (CorruptCheckpoint, DirectoryLocked, WrongDirectory, StorageError) as error:
        reason = str(error)
    directory.close(None)
    raise NodeFailure(reason)


class _ControllerNode:
    """The parts of one controller."""

    def __init__(
        self,
        settings: Settings,
        environment: Environment,
        home: MetadataHome,
        metrics: Metrics,
    ) -> None:
        self._settings = settings
        self._environment = environment
        self._home = home
        self._metrics = metrics
        self._to_controllers = network_to(controller_listener(settings), settings, environment.network)
        self._timers = Timers()
        opa = configured_opa(settings, environment.network)
        self._gate = None if opa is None else PolicyGate(opa)
        self._audit = audit_log(settings, environment, "controller", lambda: self._driver.controller.image)
        self._table = ApiTable(self._features, (home.cluster_id, settings.int("node.id")))
        self._server = Server(
            environment.network,
            settings,
            self._table,
            self._timers,
            users=lambda: self._driver.controller.image.users,
            clock_ms=environment.clock_ms,
            audit=self._audit,
        )
        self._commits = Histogram()
        self._ready = trio.Event()
        self._quorum: Quorum
        self._driver: ControllerDriver
        self._status: ControllerStatus

    @property
    def _owner(self) -> MetaProperties:
        """The directory's id may change while the metadata log is opened."""
        return MetaProperties(self._home.cluster_id, self._settings.int("node.id"), self._home.directory.directory_id)

    async def run(self, stop: StopRequest, task_status: trio.TaskStatus[ControllerHandle]) -> None:
        """Run from binding the listeners until the orderly shutdown."""
        await self._server.bind()
        http = await bind_pages(
            self._settings,
            self._environment.network,
            self._metrics,
            lambda: self._status.missing(),
            lambda: self._status.status(),
        )
        home, addresses = self._home, [(each.host, each.port) for each in self._server.advertised]
        try:
            metadata_log = await open_metadata_log(
                self._settings, self._environment, home.directory, home.cluster_id, addresses
            )
        except StorageError as error:
            raise NodeFailure(f"cannot open the metadata log: {error}") from None
        for note in metadata_log.notes:
            log.warning("metadata log repaired", note=note)
        self._assemble(metadata_log)
        try:
            refuse_to_wait_for_ever(self._quorum.identity, self._quorum.voters, home.directory.disk)
        except StorageError as error:
            raise NodeFailure(f"cannot open the metadata log: {error}") from None
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._timers.run)
            await nursery.start(self._quorum.run)
            if self._settings.bool(KAFKA_NAMES):
                add_controller_names(self._metrics, self._driver, self._server)
                add_process_names(self._metrics, self._quorum, self._commits, nursery)
            await self._load_users(metadata_log)
            nursery.start_soon(self._server.serve)
            if http is not None:
                nursery.start_soon(http.serve)
            nursery.start_soon(self._register)
            if self._gate is not None:
                nursery.start_soon(self._gate.run)
            if self._settings.list(VOTERS):
                nursery.start_soon(watch_voters, self._settings, self._owner.cluster_id, lambda: self._quorum.voters)
            if self._audit is not None:
                nursery.start_soon(self._audit.write_file)
            task_status.started(self._handle(http))
            await stop.wait()
            await self._stop()
            nursery.cancel_scope.cancel()

    async def _load_users(self, metadata_log: MetadataLog) -> None:
        """Until it has read its log, a controller would refuse right SCRAM passwords. The only voter needs no
        connection for that, so it lets them wait.
        """
        is_alone = [voter.key.id for voter in metadata_log.voters.latest.voters] == [self._owner.node_id]
        if is_alone and self._server.has_scram:
            with trio.move_on_after(_LOAD_SECONDS):
                await self._ready.wait()

    def _assemble(self, metadata_log: MetadataLog) -> None:
        settings, environment, node_id = self._settings, self._environment, self._owner.node_id
        listener, listeners = controller_listener(settings), controller_listener_names(settings)
        voter_ids = [voter.key.id for voter in metadata_log.voters.latest.voters]
        check_controllers_login(settings, is_alone=voter_ids == [node_id])
        self._quorum = Quorum(
            identity=Identity(
                cluster_id=self._owner.cluster_id,
                key=ReplicaKey(node_id, self._owner.directory_id),
                listener=listener,
                endpoints=tuple(
                    voters.VoterEndpoint(endpoint.name, endpoint.host, endpoint.port)
                    for endpoint in self._server.advertised
                    if endpoint.name in listeners
                ),
                bootstrap=bootstrap_servers(settings, listener),
            ),
            config=replace(
                raft_config(settings), joins_once=is_listed_newcomer(settings, self._owner, metadata_log.voters.latest)
            ),
            log=metadata_log,
            network=self._to_controllers,
            random=environment.random.random,
            clock_ms=environment.clock_ms,
            on_commit=self._on_commit,
            on_leader_change=self._on_leader_change,
            snapshots=ImageSnapshots(lambda: self._driver.controller.committed_image, self._prepare_restore),
            snapshot_limits=snapshot_limits(settings),
            observe_commit=self._commits.observe,
            threads=environment.threads,
        )
        controller = Controller(
            controller_config(settings, self._owner.cluster_id),
            environment.random,
            lambda: environment.random.randbytes(16),
        )
        mutations = MutationQuota(
            settings.int("controller.quota.window.num") * settings.int("controller.quota.window.size.seconds")
        )
        self._driver = ControllerDriver(
            controller,
            self._quorum,
            self._timers,
            metadata_log.bootstrap_records,
            environment.clock_ms,
            mutations,
            self._gate,
        )
        self._status = ControllerStatus(self._driver, self._quorum)
        quorum_handlers = QuorumHandlers(self._quorum, environment.clock_ms)
        parts = ControllerParts(self._driver, quorum_handlers, self._leader_id, self._table)
        guard = permission_guard(
            settings,
            "controller",
            lambda: controller.image,  # the one that decisions are made on
            lambda: controller.committed_image.offset >= 0,
            self._audit,
        )
        configs = NodeConfigs(settings, node_id, lambda: controller.committed_image)
        shared = SharedParts(settings, lambda: controller.committed_image, configs)
        register_handlers(self._table, "controller", parts, shared, guard)
        add_server_metrics(self._metrics, self._server)
        add_controller_metrics(self._metrics, self._driver, self._status)
        add_quorum_metrics(self._metrics, self._quorum, self._commits)

    def _prepare_restore(self, image: MetadataImage) -> Callable[[], None]:
        return partial(self._restore, image)

    def _restore(self, image: MetadataImage) -> None:
        self._driver.restore(image)
        self._server.refuse_certificates(image.configs)

    def _on_commit(self, batches: Sequence[CommittedBatch]) -> None:
        self._driver.on_commit(batches)
        self._server.refuse_certificates(self._driver.controller.committed_image.configs)
        if self._quorum.leader is not None and batches[-1].last_offset + 1 == self._quorum.high_watermark:
            self._ready.set()

    def _on_leader_change(self, leader: LeaderInfo | None, epoch: int) -> None:
        self._driver.on_leader_change(leader, epoch)
        if not self._status.missing():
            self._ready.set()

    async def _register(self) -> None:
        identity = ControllerIdentity(
            self._owner.node_id, self._environment.random.randbytes(16), self._server.advertised
        )
        await register(identity, self._driver, lambda: self._quorum.leader, self._to_controllers)

    async def _stop(self) -> None:
        """Hand over leadership, and respond to open requests. Takes no longer than configured."""
        with trio.move_on_after(self._settings.seconds("barnabas.shutdown.timeout.ms")):
            if self._quorum.is_leader:
                self._quorum.resign()
                with trio.move_on_after(_HANDOVER_SECONDS):
                    await self._quorum.handed_over()
            await self._server.stop(_DRAIN_SECONDS)

    def _handle(self, http: HttpServer | None) -> ControllerHandle:
        return ControllerHandle(
            node_id=self._owner.node_id,
            cluster_id=self._owner.cluster_id,
            listeners=self._server.advertised,
            http_port=None if http is None else http.port,
            ready=lambda: not self._status.missing(),
            wait_ready=self._ready.wait,
            status=self._status.status,
            missing=self._status.missing,
            quorum=self._quorum,
        )

    def _leader_id(self) -> int:
        leader = self._quorum.leader
        return -1 if leader is None else leader.id

    def _features(self) -> Features:
        image = self._driver.controller.committed_image
        return Features(
            supported={name: (level.min_supported, level.max_supported) for name, level in SUPPORTED.items()},
            finalized=image.features.finalized if image.features.levels else {KRAFT_VERSION: 1},
            epoch=image.offset,
        )
