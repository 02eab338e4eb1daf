"""Puts the parts of a broker together, and passes messages between them. `broker.py` starts and stops them.

There is no global state, so any number of nodes can run in one event loop.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from math import inf
from typing import Final

import trio

from barnabas.broker.apis import features, serve, supported_features
from barnabas.broker.background import EventLoopBackground
from barnabas.broker.channels.controller_channel import ControllerChannel, NodeAddress
from barnabas.broker.channels.forwarding import Forwarder
from barnabas.broker.channels.peer_channels import PeerChannels
from barnabas.broker.cleanup.compaction import LogCleaner
from barnabas.broker.cleanup.housekeeping import LogHousekeeping
from barnabas.broker.client_metrics.service import ClientMetrics
from barnabas.broker.config import cleaner_config, fetch_limits, housekeeping_config, replica_config
from barnabas.broker.coordinators.coordinators import Coordinators
from barnabas.broker.coordinators.kinds import group_kind
from barnabas.broker.coordinators.settings import check_assignment_interval
from barnabas.broker.coordinators.statistics import GroupStatistics
from barnabas.broker.dynamic_config import ConfigView
from barnabas.broker.fetch.replication_throttle import MOVE_RATE
from barnabas.broker.groups.lag import GroupLags
from barnabas.broker.groups.late_requests import LateRequests
from barnabas.broker.lifecycle.driver import BrokerIdentity, LifecycleDriver
from barnabas.broker.lifecycle.early_requests import EarlyRequests
from barnabas.broker.lifecycle.heartbeats import BrokerLifecycle
from barnabas.broker.lifecycle.load_reports import LoadReports
from barnabas.broker.log_directories import LogDirectories
from barnabas.broker.log_dirs.assignment_sender import AssignmentSender
from barnabas.broker.log_dirs.recovered_directories import ReturnedDirectories
from barnabas.broker.log_dirs.replica_moves import ReplicaMoves
from barnabas.broker.logs.loading import LogLoader
from barnabas.broker.logs.ownership import LogOwnership
from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.metadata.loader import MetadataLoader
from barnabas.broker.metadata.lost_leaders import LostLeaders
from barnabas.broker.metadata.observer import follow_metadata
from barnabas.broker.metadata.peer_addresses import PeerAddresses
from barnabas.broker.metadata.relay import MetadataLogReader, MetadataRelay
from barnabas.broker.metrics.node import BrokerStatus
from barnabas.broker.partitions.alter_partition import AlterPartitionSender
from barnabas.broker.parts import BrokerParts
from barnabas.broker.produce.producer_ids import ProducerIds
from barnabas.broker.produce.schema_validation import schema_checks
from barnabas.broker.reconfiguration import (
    ASSIGNMENT_INTERVAL,
    BACKGROUND,
    PRODUCER_EXPIRATION,
    VERIFICATION,
    is_backgrounds,
    is_cleaners,
    is_limit,
    is_listeners,
    named,
)
from barnabas.broker.replicas.metadata_changes import ReplicaChanges
from barnabas.broker.replicas.replica_manager import ReplicaManager
from barnabas.broker.replicas.restored_metadata import RestoredMetadata
from barnabas.broker.replication.replica_fetcher_task import ReplicaFetchers
from barnabas.broker.topics.auto_creation import AutoTopicCreation
from barnabas.broker.transactions.wiring import Transactions
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import MetadataImage
from barnabas.net.addresses import host_port_text
from barnabas.server.authorization.setup import audit_log
from barnabas.server.environment import Environment, WatchedThreads
from barnabas.server.listeners.listener import Server
from barnabas.server.listeners.node_connections import ChangeableLink, network_to
from barnabas.server.monitoring.unusable_settings import log_unusable_settings
from barnabas.server.quorum.driver import Quorum
from barnabas.server.quorum.metadata_log import MetadataLog
from barnabas.server.quotas.limits import ClientQuotas
from barnabas.server.requests.apis import TELLING_OF_BROKERS
from barnabas.server.requests.dispatch import ApiTable
from barnabas.server.settings.endpoints import inter_broker_listener
from barnabas.server.settings.settings import Settings
from barnabas.server.startup.format import controller_listener
from barnabas.server.startup.node_checks import check_listeners
from barnabas.server.timers import Timers
from barnabas.storage.disk.log_directory import LogDirectory

_LOST_LEADER_SECONDS: Final = 1.5
"""Other leaders are elected within this time: after the grace period, or after a new controller's first second."""


class Assembly:
    """The parts of one broker. `nursery` runs all its tasks. `metadata` is the broker's own copy of the metadata log or
    the quorum of the controller in this process.
    """

    def __init__(
        self,
        settings: Settings,
        environment: Environment,
        directories: LogDirectories,
        metadata: MetadataLog | Quorum,
        nursery: trio.Nursery,
    ) -> None:
        threads = WatchedThreads(environment.threads)
        environment = replace(environment, threads=threads)
        self._settings = settings
        self._environment = environment
        self._directories = directories
        self._nursery = nursery
        self.broker_id = settings.int("node.id")
        self._inter_broker_listener = inter_broker_listener(settings)
        self._to_brokers = ChangeableLink(self._inter_broker_listener, settings, environment.network)
        self._to_controllers = network_to(controller_listener(settings), settings, environment.network)
        self._peers: list[PeerChannels] = []
        self.timers = Timers()
        self.background = EventLoopBackground(nursery, environment.threads, at_once=settings.int("background.threads"))
        self.cache = MetadataCache()
        self._broker_address = PeerAddresses(self.cache, self._inter_broker_listener).of
        self.config_view = ConfigView(settings, self.broker_id, lambda: self.cache.image)
        self.metadata_loader = MetadataLoader(self.cache)
        self.quorum, self.follow_metadata = follow_metadata(
            settings, environment, directories, metadata, self.metadata_loader, self._controller_moved
        )
        self.lifecycle = BrokerLifecycle(
            heartbeat_interval=settings.seconds("broker.heartbeat.interval.ms"),
            registration_timeout=settings.seconds("initial.broker.registration.timeout.ms"),
            log_dir_failure_timeout=settings.seconds("log.dir.failure.timeout.ms"),
            previous_broker_epoch=directories.logs.previous_broker_epoch,
        )
        self._channel = self._make_channel(
            "forwarding", settings.seconds("controller.socket.timeout.ms"), lambda: self.relay.is_left_alone
        )
        # This connection is separate, because answers on one connection wait for each other. It has a short timeout,
        # because an ISR that does not shrink holds up produces.
        self._isr_channel = self._make_channel("isr", settings.seconds("broker.session.timeout.ms") / 2)
        self._assignments_channel = self._make_channel("directories", settings.seconds("controller.socket.timeout.ms"))
        self._lost_leaders = LostLeaders(_LOST_LEADER_SECONDS, self._epoch_of)
        self.replicas = self._make_replicas()
        self.group_statistics = GroupStatistics()
        self.groups = Coordinators(
            group_kind(settings, lambda: self.cache.image, environment.random, self.group_statistics),
            self.replicas,
            spawn=nursery.start_soon,
            threads=environment.threads,
        )
        self.group_lags = GroupLags(
            self.groups,
            self.cache,
            self._make_peers("lags"),
            trio.current_time,
            settings.int("barnabas.metrics.max.group.lags"),
        )
        self.client_metrics = ClientMetrics(settings, self.cache, trio.current_time, environment.threads)
        self.transactions = self._make_transactions()
        self.housekeeping = LogHousekeeping(self.replicas, housekeeping_config(settings))
        self.cleaner = LogCleaner(self.replicas, cleaner_config(settings), environment.threads)
        self.moves = ReplicaMoves(self.replicas, environment.threads, self._most_moved)
        ownership = LogOwnership(self.broker_id, self.cache, self.metadata_loader, lambda: self.restored.is_heir())
        new_loader = partial(
            LogLoader,
            directories.logs,
            self.config_view.log_config,
            ownership.wanted_topic_id,
            ownership.is_given_up,
            place_of=ownership.place_of,
            threads=threads,
            threads_per_directory=settings.int("num.recovery.threads.per.data.dir"),
        )
        self.loader = new_loader(lambda _, error: self.replicas.storage_failed(error))
        self.returned = ReturnedDirectories(
            self.replicas,
            self.cache,
            new_loader,
            threads,
            cluster_id=directories.cluster_id,
            interval=settings.seconds("barnabas.log.dir.retry.ms"),
            give_up_emptied=partial(self.assignments.give_up_emptied, directories.logs),
            register=self._directory_returned,
            remember_deleted=self.metadata_loader.remember_deleted,
        )
        self.relay = MetadataRelay(
            self.broker_id,
            self.cache,
            self.metadata_loader,
            lambda: self.quorum.hears_leader,
            self._to_brokers,
            nursery,
            self._broker_address,
            session_timeout=settings.seconds("broker.session.timeout.ms"),
            on_unreachable=self.replicas.doubt,
        )
        self.restored = RestoredMetadata(
            self.quorum.metadata_log,
            self.cache,
            self.replicas,
            committed=lambda: self.quorum.high_watermark,
            channel=self._channel,
            peers=self._make_peers("replicas"),
            broker_epoch=lambda: self.lifecycle.broker_epoch,
            apply=self.apply,
            give_up=self.assignments.report_emptied,
            threads=environment.threads,
        )
        self.audit = audit_log(settings, environment, "broker", lambda: self.cache.image)
        self.table = self._make_table()
        self.early = EarlyRequests(self.table, self.timers, TELLING_OF_BROKERS)
        self.quotas = ClientQuotas(settings.int("quota.window.num"), settings.int("quota.window.size.seconds"))
        self.server = Server(
            environment.network,
            settings,
            self.table,
            self.timers,
            users=lambda: self.cache.image.users,
            clock_ms=environment.clock_ms,
            quotas=self.quotas,
            audit=self.audit,
        )
        self._add_changeable_settings()
        self.status = BrokerStatus(
            self.broker_id,
            self.lifecycle,
            self.cache,
            self.replicas,
            self.loader.progress,
            self.table,
            self.relay,
            self.quorum,
        )
        self._heartbeats: LifecycleDriver | None = None

    def _add_changeable_settings(self) -> None:
        changeable = self.config_view.changeable
        changeable.add(is_limit, self.server.prepare_limits)
        changeable.add(is_listeners, self._prepare_listeners, self.server.try_listeners)
        changeable.add(is_cleaners, lambda changed: partial(self.cleaner.configure, cleaner_config(changed)))
        changeable.add(is_backgrounds, lambda changed: partial(self.background.configure, changed.int(BACKGROUND)))
        expire_after, verify = self.housekeeping.expire_producers_after, self.transactions.verification.enable
        changeable.add(named(PRODUCER_EXPIRATION), lambda new: partial(expire_after, new.int(PRODUCER_EXPIRATION)))
        changeable.add(named(VERIFICATION), lambda new: partial(verify, new.bool(VERIFICATION)))
        changeable.add(named(ASSIGNMENT_INTERVAL), check_assignment_interval)

    def _prepare_listeners(self, changed: Settings) -> Callable[[], None]:
        check_listeners(changed, "broker")
        steps = (self._to_brokers.prepare(changed), self.server.prepare_listeners(changed))

        def take_over() -> None:
            for step in steps:
                step()

        return take_over

    def _make_channel(
        self, name: str, request_timeout: float, is_hopeless: Callable[[], bool] = lambda: False
    ) -> ControllerChannel:
        return ControllerChannel(
            self._to_controllers,
            self._controller,
            self._nursery,
            client_id=f"broker-{self.broker_id}-{name}",
            request_timeout=request_timeout,
            is_hopeless=is_hopeless,
        )

    def _make_replicas(self) -> ReplicaManager:
        settings, environment = self._settings, self._environment
        replicas = ReplicaManager(
            replica_config(settings),
            metadata=self.cache,
            logs=self._directories.logs,
            log_config=self.config_view.log_config,
            clock=trio.current_time,
            wall_clock_ms=environment.clock_ms,
            timers=self.timers,
            background=self.background,
            new_session_id=lambda: environment.random.randrange(1, 1 << 31),
            directory_failed=self._directory_failed,
        )
        self.alter_partition = AlterPartitionSender(
            self._isr_channel, self.broker_id, lambda: self.lifecycle.broker_epoch, replicas
        )
        replicas.isr_changes = self.alter_partition
        self.assignments = AssignmentSender(
            self._assignments_channel, self.broker_id, lambda: self.lifecycle.broker_epoch, lambda: self.cache.image
        )
        replicas.directory_assignments = self.assignments
        replicas.fetchers = self.fetchers = ReplicaFetchers(
            replicas,
            self._to_brokers,
            self._nursery,
            address_of=self._broker_address,
            broker_epoch=lambda: self.lifecycle.broker_epoch,
            limits=fetch_limits(settings),
            lost_leaders=self._lost_leaders,
            request_timeout=settings.seconds("replica.socket.timeout.ms"),
        )
        return replicas

    def _make_peers(self, name: str) -> PeerChannels:
        peers = PeerChannels(
            self._to_brokers,
            self._nursery,
            self._broker_address,
            client_id=f"broker-{self.broker_id}-{name}",
            request_timeout=self._settings.seconds("request.timeout.ms"),
        )
        self._peers.append(peers)
        return peers

    def _make_transactions(self) -> Transactions:
        producer_ids = ProducerIds(
            self._channel, self.broker_id, lambda: self.lifecycle.broker_epoch, self._nursery.start_soon
        )
        return Transactions(
            self._settings,
            self.cache,
            self.replicas,
            self.groups,
            self._make_peers("transactions"),
            producer_ids,
            spawn=self._nursery.start_soon,
            threads=self._environment.threads,
        )

    def _make_table(self) -> ApiTable:
        table = ApiTable(features(self.cache, self.client_metrics), (self._directories.cluster_id, self.broker_id))
        forwarder = Forwarder(self._channel, lambda: self._environment.random.randbytes(16))
        parts = BrokerParts(
            settings=self._settings,
            cluster_id=self._directories.cluster_id,
            cache=self.cache,
            config_view=self.config_view,
            replicas=self.replicas,
            moves=self.moves,
            forwarder=forwarder,
            topic_creation=AutoTopicCreation(
                forwarder, self._nursery.start_soon, self._settings, self.cache, self.audit
            ),
            groups=self.groups,
            late_requests=LateRequests(self.groups),
            transactions=self.transactions,
            schema_checks=schema_checks(
                self._settings, self._environment.network, self._environment.random, self._nursery.start_soon
            ),
            client_metrics=self.client_metrics,
            lost_leaders=lambda: self._lost_leaders.at(trio.current_time()),
            turns_away=self.relay.turns_away,
            metadata_log=MetadataLogReader(self.quorum, self._inter_broker_listener).handle,
            rng=self._environment.random,
            spawn=self._nursery.start_soon,
            threads=self._environment.threads,
            audit=self.audit,
        )
        serve(table, parts)
        return table

    def start_audit(self) -> None:
        """The broker is ready, and can be a client of its own cluster."""
        if self.audit is not None:
            own = next(each for each in self.server.advertised if each.name == self._inter_broker_listener)
            self._nursery.start_soon(self.audit.write_file)
            self._nursery.start_soon(self.audit.write_topic, host_port_text(own.host, own.port), self._to_brokers)

    def make_heartbeats(self) -> LifecycleDriver:
        """Made last, because it needs the ports that `server` has bound."""
        directories = self._directories
        identity = BrokerIdentity(
            broker_id=self.broker_id,
            cluster_id=directories.cluster_id,
            incarnation_id=self._environment.random.randbytes(16),
            listeners=self.server.advertised,
            features=supported_features(),
            rack=self._settings.optional_str("broker.rack"),
            log_dirs=[directory.directory_id for directory in directories.logs.online],
        )
        self._heartbeats = LifecycleDriver(
            self.lifecycle,
            identity,
            self._to_controllers,
            self._controller,
            lambda: self.cache.image.offset,
            request_timeout=self._settings.seconds("broker.session.timeout.ms") / 2,
            cordoned=lambda: [each.directory_id for each in directories.logs.online if each.cordoned],
            load=LoadReports(self.replicas, lambda: directories.logs.online, trio.current_time).part,
        )
        self.status.heartbeat_troubles = self._heartbeats.troubles
        self.server.on_advertised = self._addresses_changed
        return self._heartbeats

    # Messages between the parts

    def apply(self, image: MetadataImage, delta: MetadataDelta) -> None:
        """Apply the change to replicas first, because coordinators read their new state."""
        log_unusable_settings(image, delta)
        self.quotas.configure(image.quotas)
        for broker_id in delta.cluster.lost():
            for peers in self._peers:
                peers.disconnect(broker_id)
        if delta.configs:
            self.config_view.changeable.configure(image.configs)
        if self.lifecycle.failure is None:
            ReplicaChanges(self.replicas, delta, image).apply()
            self.groups.apply_delta(delta, image)
            self.transactions.apply_delta(delta, image)

    def _controller(self) -> NodeAddress | None:
        leader = self.quorum.leader
        if leader is None or leader.endpoint is None:
            return None
        return NodeAddress(leader.id, leader.endpoint.host, leader.endpoint.port)

    def _controller_moved(self) -> None:
        leader = self.quorum.leader
        for channel in (self._channel, self._isr_channel, self._assignments_channel):
            channel.leader_moved(None if leader is None else leader.epoch)
        if self._heartbeats is not None:
            self._heartbeats.leader_moved()

    def _epoch_of(self, broker_id: int) -> int | None:
        registration = self.cache.image.cluster.broker(broker_id)
        return None if registration is None else registration.epoch

    def _addresses_changed(self) -> None:
        assert self._heartbeats is not None
        addresses = self.server.advertised
        self.cache.reached_at(self.broker_id, addresses, self._settings.optional_str("broker.rack"))
        self._heartbeats.addresses_changed(addresses)

    def _directory_failed(self, directory: LogDirectory) -> None:
        if self._heartbeats is None:
            return
        self._heartbeats.log_dir_failed(directory.directory_id)
        if not self._directories.logs.online:
            self._heartbeats.stop_because("all log directories have failed")
        self.returned.failed(directory)

    def _directory_returned(self, directory_id: bytes) -> None:
        assert self._heartbeats is not None
        self._heartbeats.log_dir_returned(directory_id)

    def _most_moved(self) -> float:
        """The bytes per second that moves between log directories may copy."""
        return float(self.config_view.broker_value(MOVE_RATE) or inf)
