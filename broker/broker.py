"""The life of a broker: the order in which its parts start and stop.

    start   lock and check the log directories; bind the listeners, and hold early requests;
            follow the metadata quorum; register
            -> the controller says that we have caught up -> open the logs, with the current configuration
            -> apply the image: lead and follow -> serve -> ask to be unfenced -> ready
    stop    have leadership moved away -> read no more requests -> answer pending ones -> make everything durable
            -> mark the shutdown as clean

If a stop takes too long, or no controller answers, the broker skips what it cannot finish (see
`lifecycle/heartbeats.py`). Cancelling has the effect of a crash: no shutdown is marked as clean, and the next start
recovers.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Final

import trio

from barnabas.broker.assembly import Assembly
from barnabas.broker.coordinators.statistics import add_coordinator_metrics, add_group_metrics
from barnabas.broker.dynamic_config import CORDONED
from barnabas.broker.groups.member_connections import MemberConnections
from barnabas.broker.handle import BrokerHandle
from barnabas.broker.lifecycle.driver import LifecycleDriver
from barnabas.broker.lifecycle.early_requests import tell_once_settled
from barnabas.broker.lifecycle.heartbeats import BrokerState
from barnabas.broker.log_directories import LogDirectories
from barnabas.broker.metadata.loader import whole_image_delta
from barnabas.broker.metrics.compaction import add_cleaner_metrics
from barnabas.broker.metrics.node import add_broker_metrics
from barnabas.broker.metrics.replicas import add_replica_metrics
from barnabas.broker.metrics.topics import add_topic_metrics
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import MetadataImage
from barnabas.server.environment import Environment, MovableClock
from barnabas.server.failure import NodeFailure
from barnabas.server.http.node_listener import bind_pages
from barnabas.server.listeners.metrics import add_server_metrics
from barnabas.server.logging import get_logger
from barnabas.server.monitoring.metrics import Metrics
from barnabas.server.process import StopRequest
from barnabas.server.quorum.driver import Quorum
from barnabas.server.quorum.metadata_log import MetadataLog
from barnabas.server.settings.settings import Settings
from barnabas.server.startup.voter_checks import missing_role

if TYPE_CHECKING:
    from barnabas.server.http.server import Answer, Handler, HttpRequest, HttpServer

log = get_logger("barnabas.broker.broker")

_DRAIN_SECONDS: Final = 1.0


class Broker:
    """See the module's text. For the arguments see `Assembly`."""

    def __init__(
        self,
        settings: Settings,
        environment: Environment,
        directories: LogDirectories,
        metadata: MetadataLog | Quorum,
        metrics: Metrics,
        nursery: trio.Nursery,
    ) -> None:
        self._settings = settings
        self._environment = environment
        self._directories = directories
        self._nursery = nursery
        self._parts = Assembly(settings, environment, directories, metadata, nursery)
        self._add_metrics(metrics)
        self._metrics = metrics
        self._members = MemberConnections()
        self._ready = trio.Event()
        self._heartbeats: LifecycleDriver | None = None

    def _add_metrics(self, metrics: Metrics) -> None:
        parts = self._parts
        add_server_metrics(metrics, parts.server)
        add_replica_metrics(metrics, parts.replicas)
        add_topic_metrics(metrics, parts.replicas, self._settings.int("barnabas.metrics.max.topics"))
        add_cleaner_metrics(metrics, parts.cleaner)
        add_coordinator_metrics(metrics, [parts.groups, parts.transactions.coordinators])
        add_group_metrics(metrics, parts.groups, parts.group_statistics)
        parts.group_lags.add_to(metrics)
        parts.client_metrics.add_to(metrics)
        add_broker_metrics(metrics, parts.lifecycle, parts.cache, parts.quorum, parts.assignments.core)

    @property
    def epoch(self) -> int:
        """The epoch of its registration, or -1 before that."""
        return self._parts.lifecycle.broker_epoch

    async def run(self, stop: StopRequest, task_status: trio.TaskStatus[BrokerHandle]) -> None:
        """Run from the first listener to the last answer."""
        server, status = self._parts.server, self._parts.status
        try:
            await server.bind()
            http = await bind_pages(
                self._settings,
                self._environment.network,
                self._metrics,
                status.missing,
                status.status,
                self._test_controls,
            )
            await self._serve_until_stopped(stop, http, task_status)
        finally:
            server.close()

    async def _serve_until_stopped(
        self, stop: StopRequest, http: HttpServer | None, task_status: trio.TaskStatus[BrokerHandle]
    ) -> None:
        parts, nursery = self._parts, self._nursery
        parts.cache.begin_catching_up(
            parts.broker_id, parts.server.advertised, self._settings.optional_str("broker.rack")
        )
        heartbeats = self._heartbeats = parts.make_heartbeats()
        self._directories.logs.cordon(self._settings.list(CORDONED))
        parts.cache.subscribe(self._cordon)
        parts.cache.subscribe(partial(self._give_way, heartbeats))
        parts.cache.subscribe(heartbeats.metadata_changed)
        heartbeats.report(parts.replicas.first_records, parts.replicas.rooms)
        for task in (
            parts.timers.run,
            parts.background.run,
            parts.alter_partition.run,
            parts.assignments.run,
            parts.follow_metadata,
            parts.relay.run,
        ):
            nursery.start_soon(task)
        if http is not None:
            nursery.start_soon(http.serve)
        nursery.start_soon(parts.server.serve)
        nursery.start_soon(self._start_up, heartbeats)
        nursery.start_soon(self._stop_when_asked, stop, heartbeats)
        handle = self._handle(http)
        log.info("broker starting", listeners=[str(each) for each in handle.listeners], http_port=handle.http_port)
        task_status.started(handle)
        await heartbeats.run()
        await self._shut_down()

    def _test_controls(self) -> Mapping[str, Handler]:
        """Only for nodes that run in tests."""
        clock = self._environment.clock_ms
        if not isinstance(clock, MovableClock):
            return {}
        made: list[Handler] = []

        async def handle(request: HttpRequest) -> Answer:
            if not made:
                from barnabas.broker.test_controls import TestControls  # most runs never need it

                parts, heartbeats = self._parts, self._heartbeats
                assert heartbeats is not None  # the pages are served only after it exists
                stay_fenced = heartbeats.stay_fenced
                controls = TestControls(parts.table, parts.replicas, parts.cleaner, clock, stay_fenced, self._members)
                made.append(controls.handle)
            return await made[0](request)

        return {"/test/": handle}

    def _handle(self, http: HttpServer | None) -> BrokerHandle:
        parts = self._parts
        return BrokerHandle(
            broker_id=parts.broker_id,
            cluster_id=self._directories.cluster_id,
            listeners=list(parts.server.advertised),
            http_port=None if http is None else http.port,
            ready=lambda: not parts.status.missing(),
            wait_ready=self._ready.wait,
            status=parts.status.status,
            missing=parts.status.missing,
            has_opened_logs=lambda: parts.loader.progress.done,
        )

    # Changes of the metadata that concern the broker as a whole

    def _cordon(self, _: MetadataImage, delta: MetadataDelta) -> None:
        """Requests may have cordoned other log directories."""
        if delta.configs:
            self._directories.logs.cordon((self._parts.config_view.broker_value(CORDONED) or "").split(","))

    def _give_way(self, heartbeats: LifecycleDriver, _: MetadataImage, delta: MetadataDelta) -> None:
        """Stop serving with this delta if another process has taken over the broker's id."""
        if heartbeats.is_replaced(delta.cluster.brokers.get(self._parts.broker_id)):
            self._parts.replicas.close()

    # The start

    async def _start_up(self, heartbeats: LifecycleDriver) -> None:
        parts = self._parts
        await heartbeats.wait_for_state(BrokerState.RECOVERY)
        parts.cache.caught_up()
        parts.early.let_in()
        self._nursery.start_soon(tell_once_settled, parts.early, parts.cache, parts.broker_id)
        self._directories.begin_loading()
        await parts.loader.load(self._environment.clock_ms())
        logs = self._directories.logs
        await parts.assignments.give_up_emptied(logs, logs.directories)
        await parts.restored.read_certain_ends()
        await parts.restored.log_is_up_to_date()
        if reason := missing_role(parts.quorum.identity, parts.quorum.voters):
            heartbeats.stop_because(reason)
        if heartbeats.is_replaced(parts.cache.image.cluster.broker(parts.broker_id)) or parts.lifecycle.failure:
            return  # without taking replicas or removing unused logs
        self._take_replicas()
        parts.early.serve_all()
        if self._settings.bool("barnabas.test.controls"):
            self._members.watch(parts.table)
        parts.housekeeping.start()
        parts.cleaner.start(self._nursery)
        self._nursery.start_soon(parts.moves.run)
        parts.returned.start(self._nursery)
        self._nursery.start_soon(parts.group_lags.run)
        parts.replicas.start_checking_isr()
        await parts.server.adjusted()  # requests may have overridden the file's listeners
        heartbeats.ready_to_unfence()
        await heartbeats.wait_for_state(BrokerState.RUNNING)
        # The controller reports this before the record arrives. Otherwise clients would get an empty list of brokers.
        await parts.cache.wait_until(lambda image: image.cluster.is_active(parts.broker_id))
        log.info("broker ready", epoch=parts.lifecycle.broker_epoch, partitions=parts.replicas.partitions_count)
        parts.start_audit()
        self._ready.set()

    def _take_replicas(self) -> None:
        """Start with the newest image, and go on with every delta. Nothing else can run in between."""
        parts, replicas, cache = self._parts, self._parts.replicas, self._parts.cache
        parts.loader.remove_leftovers(replicas.removals)
        replicas.held_back = parts.restored.doubtful()
        replicas.certain_ends.begin(parts.restored.certain_ends, replicas.held_back)
        parts.apply(cache.image, whole_image_delta(cache.image))
        replicas.held_back = frozenset()
        self._nursery.start_soon(parts.restored.run)
        cache.subscribe(parts.apply)

    # The stop

    async def _stop_when_asked(self, stop: StopRequest, heartbeats: LifecycleDriver) -> None:
        await stop.wait()
        limit = self._settings.seconds("barnabas.shutdown.timeout.ms")
        heartbeats.begin_controlled_shutdown(limit if self._settings.bool("controlled.shutdown.enable") else 0.0)

    async def _shut_down(self) -> None:
        """Leadership has moved, or cannot move: read no more requests, and answer those that wait."""
        parts = self._parts
        async with trio.open_nursery() as nursery:
            nursery.start_soon(parts.server.stop, _DRAIN_SECONDS)
            parts.early.close()
            parts.fetchers.stop_all()
            parts.replicas.close()

    async def make_durable(self) -> None:
        """The last step, when all tasks have ended."""
        parts = self._parts
        if parts.loader.progress.done:
            epoch, marks = self.epoch, parts.replicas.high_watermarks()
            await self._environment.threads(parts.restored.write_note)
            await self._environment.threads(parts.restored.write_certain_ends)
            await self._environment.threads(
                partial(self._directories.close, epoch, marks, self._environment.clock_ms())
            )
        if parts.lifecycle.failure is not None:
            raise NodeFailure(f"broker {parts.broker_id}: {parts.lifecycle.failure}")
