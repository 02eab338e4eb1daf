"""The life of a broker: the order in which its parts start and stop.

    start   lock and check the log directories; bind the listeners, and hold early requests;
            follow the metadata quorum; register
            -> the controller says that we have caught up -> open the logs, with the current configuration
            -> apply the image: lead and follow -> serve -> ask to be unfenced -> ready
    stop    have leadership moved away -> read no more requests -> answer pending ones -> make everything durable
            -> mark the shutdown as clean

If a stop takes too long, or no controller responds, the broker skips what it cannot finish (see
`lifecycle/heartbeats.py`). Cancelling has the effect of a crash: no shutdown is marked as clean, and the next start
recovers.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Final

import trio

from barnabas.broker.coordinators.statistics import add_coordinator_metrics
from barnabas.broker.groups.member_connections import MemberConnections
from barnabas.broker.handle import BrokerHandle
from barnabas.broker.lifecycle.early_requests import tell_once_settled
from barnabas.broker.lifecycle.heartbeats import BrokerState
from barnabas.broker.listeners import Listeners
from barnabas.broker.metadata.loader import whole_image_delta
from barnabas.broker.metrics.kafka_names import add_broker_names
from barnabas.broker.metrics.node import BrokerStatus, add_broker_metrics
from barnabas.broker.metrics.replicas import add_refusal_metrics, add_replica_metrics
from barnabas.broker.metrics.topics import add_topic_metrics
from barnabas.broker.parts import BrokerParts
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE, MetadataImage
from barnabas.runtime.environment import MovableClock
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.http.node_listener import bind_pages
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.process import StopRequest
from barnabas.server.dashboards.names import KAFKA_NAMES
from barnabas.server.startup.voter_checks import missing_role

if TYPE_CHECKING:
    from barnabas.runtime.http.server import Handler, HttpRequest, HttpResponse, HttpServer

log = get_logger(__name__)

_DRAIN_SECONDS: Final = 1.0


class Broker:
    def __init__(self, parts: BrokerParts) -> None:
        self._parts = parts
        self._settings = parts.settings
        self._environment = parts.environment
        self._directories = parts.directories
        self._nursery = parts.nursery
        self._heartbeats = parts.heartbeats
        self._listeners = Listeners(parts)
        self._status = BrokerStatus(parts, parts.log_dirs.loader.progress, self._listeners.table)
        self._members = MemberConnections()
        self._ready = trio.Event()
        self._add_metrics(parts.metrics)

    def _add_metrics(self, metrics: Metrics) -> None:
        parts = self._parts
        add_replica_metrics(metrics, parts.replicas)
        add_refusal_metrics(metrics, parts.refusals, parts.replicas)
        add_topic_metrics(metrics, parts.replicas, self._settings.int("barnabas.metrics.max.topics"))
        shares = parts.share_state.local.coordinators
        add_coordinator_metrics(metrics, [parts.groups, parts.transactions.coordinators, shares])
        add_broker_metrics(metrics, parts.lifecycle, parts.cache, parts.quorum, parts.log_dirs.assignments.core)
        if self._settings.bool(KAFKA_NAMES):
            add_broker_names(parts, self._listeners.server)

    @property
    def epoch(self) -> int:
        """The epoch of its registration, or -1 before that."""
        return self._parts.lifecycle.broker_epoch

    async def run(self, stop: StopRequest, task_status: trio.TaskStatus[BrokerHandle]) -> None:
        """Run from the first listener to the last response."""
        server, status = self._listeners.server, self._status
        try:
            await self._listeners.bind()
            http = await bind_pages(
                self._settings,
                self._environment.network,
                self._parts.metrics,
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
        parts, nursery, heartbeats = self._parts, self._nursery, self._heartbeats
        parts.cache.subscribe(self._give_way)
        parts.cache.subscribe(heartbeats.metadata_changed)
        parts.start()
        if http is not None:
            nursery.start_soon(http.serve)
        nursery.start_soon(self._listeners.server.serve)
        nursery.start_soon(self._start_up)
        nursery.start_soon(self._stop_when_asked, stop)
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

        async def handle(request: HttpRequest) -> HttpResponse:
            if not made:
                from barnabas.broker.test_controls import TestControls  # noqa: PLC0415 - saves 20 ms at start

                parts, table, stay_fenced = self._parts, self._listeners.table, self._heartbeats.stay_fenced
                lag = self._environment.retention_lag_ms
                controls = TestControls(
                    table,
                    parts.replicas,
                    parts.cleaner,
                    clock,
                    stay_fenced,
                    self._members,
                    lag,
                    parts.delays,
                    parts.injected_failures,
                )
                made.append(controls.handle)
            return await made[0](request)

        return {"/test/": handle}

    def _handle(self, http: HttpServer | None) -> BrokerHandle:
        parts = self._parts
        return BrokerHandle(
            broker_id=parts.broker_id,
            cluster_id=self._directories.cluster_id,
            listeners=list(self._listeners.server.advertised),
            http_port=None if http is None else http.port,
            ready=self._is_ready,
            wait_ready=self._ready.wait,
            status=self._status.status,
            missing=self._status.missing,
            has_opened_logs=lambda: parts.log_dirs.loader.progress.done,
        )

    def _is_ready(self) -> bool:
        return not self._status.missing()

    def _give_way(self, _: MetadataImage, delta: MetadataDelta) -> None:
        """Stop serving with this delta if another process has taken over the broker's id."""
        if self._heartbeats.is_replaced(delta.cluster.brokers.get(self._parts.broker_id)):
            self._parts.replicas.close()

    # The start

    async def _start_up(self) -> None:
        parts, heartbeats = self._parts, self._heartbeats
        await heartbeats.wait_for_state(BrokerState.RECOVERY)
        parts.cache.caught_up()
        self._listeners.early.let_in()
        self._nursery.start_soon(tell_once_settled, self._listeners.early, parts.cache, parts.broker_id)
        self._directories.begin_loading()
        await parts.log_dirs.loader.load(self._environment.clock_ms())
        logs = self._directories.logs
        if parts.log_dirs.restored.is_suspected():  # topics that were deleted or replaced may be back
            is_clean = logs.previous_broker_epoch >= 0
            logs.missing = {name: each for name, each in logs.missing.items() if is_clean and each.has_lost_end}
        await parts.log_dirs.restored.read_certain_ends()
        await parts.log_dirs.ends.record_loaded(logs.directories, parts.log_dirs.restored.certain_ends)
        await parts.log_dirs.restored.log_is_up_to_date()
        if reason := missing_role(parts.quorum.identity, parts.quorum.voters):
            heartbeats.stop_because(reason)
        if heartbeats.is_replaced(parts.cache.image.cluster.broker(parts.broker_id)) or parts.lifecycle.failure:
            return  # without taking replicas or removing unused logs
        self._take_replicas()
        await parts.replicas.backlog.caught_up()
        self._nursery.start_soon(parts.log_dirs.restored.run)
        self._listeners.early.serve_all()
        if self._settings.bool("barnabas.test.controls"):
            self._members.watch(self._listeners.table)
        parts.begin_serving()
        await self._listeners.server.adjusted()  # requests may have overridden the file's listeners
        heartbeats.ready_to_unfence()
        await heartbeats.wait_for_state(BrokerState.RUNNING)
        # The controller reports this before the record arrives. Otherwise clients would get an empty list of brokers.
        await parts.cache.wait_until(lambda image: image.cluster.is_active(parts.broker_id))
        self._listeners.start_audit()
        await parts.repairs.recovery.settled()  # after a crash of all, a program that waits for "ready" needs leaders
        log.info("broker ready", epoch=parts.lifecycle.broker_epoch, partitions=parts.replicas.partitions_count)
        self._ready.set()

    def _take_replicas(self) -> None:
        """Start with the newest image, and go on with every delta. Nothing else can run in between."""
        parts, replicas, cache = self._parts, self._parts.replicas, self._parts.cache
        parts.log_dirs.loader.remove_leftovers(replicas.removals)
        replicas.held_back = parts.log_dirs.restored.doubtful()
        replicas.certain_ends.begin(parts.log_dirs.restored.certain_ends, replicas.held_back)
        replicas.checkpointed(EMPTY_IMAGE.topics)
        parts.apply(cache.image, whole_image_delta(cache.image))
        cache.subscribe(parts.apply)

    # The stop

    async def _stop_when_asked(self, stop: StopRequest) -> None:
        await stop.wait()
        with trio.move_on_after(_DRAIN_SECONDS):  # the forwarder needs this broker to leave its group
            await self._parts.delays.set_paused(True)
        limit = self._settings.seconds("barnabas.shutdown.timeout.ms")
        is_controlled = self._settings.bool("controlled.shutdown.enable")
        self._heartbeats.begin_controlled_shutdown(limit if is_controlled else 0.0)

    async def _shut_down(self) -> None:
        """Leadership has moved, or cannot move: read no more requests, and answer those that wait."""
        parts = self._parts
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._listeners.server.stop, _DRAIN_SECONDS)
            self._listeners.early.close()
            parts.replication.fetchers.stop_all()
            parts.replicas.close()

    async def make_durable(self) -> None:
        """The last step, when all tasks have ended."""
        parts = self._parts
        if parts.log_dirs.loader.progress.done:
            epoch, marks = self.epoch, parts.replicas.high_watermarks()
            await self._environment.threads(parts.log_dirs.restored.write_checkpoint)
            await self._environment.threads(parts.log_dirs.restored.write_certain_ends)
            await self._environment.threads(
                partial(self._directories.close, epoch, marks, self._environment.clock_ms())
            )
        if parts.lifecycle.failure is not None:
            raise NodeFailure(f"broker {parts.broker_id}: {parts.lifecycle.failure}")
