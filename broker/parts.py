"""The features of a broker, one line each. Handlers get them from here."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import trio

from barnabas.broker.channels.forwarding import Forwarder
from barnabas.broker.cleanup.wiring import wire_cleanup
from barnabas.broker.client_metrics.wiring import wire_client_metrics
from barnabas.broker.context import BrokerContext
from barnabas.broker.delays.wiring import OwnForwarder
from barnabas.broker.groups.late_requests import LateRequests
from barnabas.broker.groups.wiring import wire_cut_offsets, wire_groups, wire_offsets_and_lags
from barnabas.broker.handler_config import HandlerConfig
from barnabas.broker.log_directories import LogDirectories
from barnabas.broker.log_dirs.wiring import LogDirs
from barnabas.broker.mirroring.following.wiring import Followers
from barnabas.broker.mirroring.wiring import Mirroring
from barnabas.broker.produce.refusals import Refusals
from barnabas.broker.produce.schema_validation import schema_checks
from barnabas.broker.repair.latecomers import Latecomers
from barnabas.broker.repair.repairs import Repairs
from barnabas.broker.replication.replica_resets import ReplicaResets
from barnabas.broker.replication.wiring import Replication
from barnabas.broker.share_state.wiring import ShareStateParts
from barnabas.broker.shares.wiring import ShareDelivery
from barnabas.broker.tiering.wiring import wire_remote_reads, wire_tier_operations, wire_tiering
from barnabas.broker.topics.auto_creation import AutoTopicCreation
from barnabas.broker.transactions.wiring import Transactions
from barnabas.runtime.environment import Environment
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.settings.settings import Settings
from barnabas.server.authorization.setup import audit_log
from barnabas.server.quorum.driver import Quorum
from barnabas.server.quorum.metadata_log import MetadataLog

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.server.requests.injected_failures import ChosenFailure


class BrokerParts(BrokerContext):
    """The context with all features. Each feature sees only the context, and the features that its line names."""

    def __init__(
        self,
        settings: Settings,
        environment: Environment,
        directories: LogDirectories,
        metadata: MetadataLog | Quorum,
        metrics: Metrics,
        nursery: trio.Nursery,
    ) -> None:
        super().__init__(settings, environment, directories, metadata, metrics, nursery)
        self.config: Final = HandlerConfig(settings)
        self.refusals: Final = Refusals(self.replicas.clock, self._partition_state)
        self.tiering: Final = wire_tiering(self)
        self.remote_reads: Final = wire_remote_reads(self, self.tiering)
        self.tier_reports: Final = wire_tier_operations(self, self.tiering, self.remote_reads)
        self.replication: Final = Replication(self)
        self.mirroring: Final = Mirroring(self)
        self.followers: Final = Followers(self)
        self.cleaner: Final = wire_cleanup(self, self._expire)
        self.log_dirs: Final = LogDirs(self)
        new_copies = ReplicaResets(self, self.log_dirs.assignments.report, self.log_dirs.journal.keep)
        self.replication.fetchers.copy_again = new_copies.begin
        self.repairs: Final = Repairs(self, self.log_dirs, None if self.tiering is None else self.tiering.copy_of)
        self.audit: Final = audit_log(settings, self.environment, "broker", self.image)
        changes = self.channel_to_controller("changes", is_hopeless=lambda: self.relay.is_left_alone)
        self.forwarder: Final = Forwarder(self.controller, self.applied, lambda: self.rng.randbytes(16), changes)
        self.topic_creation: Final = AutoTopicCreation(
            self.forwarder, self.spawn, settings, self.cache, self.audit, self.refusals
        )
        self.share_state: Final = ShareStateParts(self, self.topic_creation)
        self.groups: Final = wire_groups(self)
        self.cut_offsets: Final = wire_cut_offsets(self)
        self.share_offsets: Final = wire_offsets_and_lags(self, self.groups, self.share_state.client, self.cut_offsets)
        self.late_requests: Final = LateRequests(self.groups)
        self.transactions: Final = Transactions(self, self.groups)
        self.log_dirs.ends.coordinators = self.transactions.losses
        self.replication.fetchers.may_truncate = Latecomers(self, self.log_dirs.journal, self.cut_offsets).may_truncate
        self.share_delivery: Final = ShareDelivery(self, self.share_state.client, self.forwarder)
        self.client_metrics: Final = wire_client_metrics(self)
        self.delays: Final = OwnForwarder(self)
        self.schema_checks: Final = schema_checks(settings, environment.network, self.rng, self.spawn)
        self.injected_failures: Final[list[ChosenFailure]] = []
        self.replicas.may_be_cut_off = self.may_be_cut_off

    def _expire(self, partition: Partition, start: int) -> None:
        self.share_delivery.retention.expire(partition, start)

    def may_be_cut_off(self) -> bool:
        """Whether others may have taken over from this broker without its knowledge."""
        return bool(self.witness.peers.lost or self.relay.unreachable)

    def _partition_state(self, topic: str, index: int) -> object:
        known, replica = self.cache.image.topics.by_name(topic), self.replicas.by_name.get(topic, {}).get(index)
        end = None if replica is None or replica.error else replica.log.log_end_offset
        return None if known is None else known.partitions.get(index), end
