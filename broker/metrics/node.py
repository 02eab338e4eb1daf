"""A broker's metrics, its status, and the reasons why it is not ready."""

from __future__ import annotations

from barnabas.broker.context import BrokerContext
from barnabas.broker.lifecycle.heartbeats import BrokerLifecycle, BrokerState
from barnabas.broker.log_dirs.assignments import DirectoryAssignments
from barnabas.broker.logs.loading import LoadProgress
from barnabas.broker.metadata.cache import MetadataCache
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.server.quorum.driver import Quorum
from barnabas.server.requests.dispatch import ApiTable
from barnabas.server.settings.unusable_settings import add_unusable_settings_metric, unusable_settings


class BrokerStatus:
    """Reads the state of the broker's parts on demand."""

    def __init__(self, context: BrokerContext, loading: LoadProgress, table: ApiTable) -> None:
        self._broker_id = context.broker_id
        self._lifecycle = context.lifecycle
        self._heartbeats = context.heartbeats
        self._cache = context.cache
        self._replicas = context.replicas
        self._relay = context.relay
        self._quorum = context.quorum
        self._loading = loading
        self._table = table

    def missing(self) -> list[str]:
        """The reason why the broker is not ready yet. Empty if it is ready."""
        state, loading = self._lifecycle.state, self._loading
        if self._lifecycle.ready:
            if self._relay.unreachable:
                others = ", ".join(map(str, sorted(self._relay.unreachable)))
                return [
                    f"the controllers and brokers {others}: they do not answer this broker; clients that use"
                    " acks=all are sent to other brokers that have replicas"
                ]
            if self._cache.image.cluster.is_active(self._broker_id):
                return []
            if not self._relay.hears_controller:
                return [
                    "the controllers: they do not answer this broker, and have fenced it, as other brokers report;"
                    " clients are sent to those brokers"
                ]
            return ["the cluster's metadata, which does not show this broker as active yet"]
        if state >= BrokerState.PENDING_CONTROLLED_SHUTDOWN:
            return ["the broker is shutting down"]
        if self._lifecycle.broker_epoch < 0:
            troubles = self._quorum.troubles() or self._heartbeats.troubles()
            return ["registration with the controller" + (f"; {troubles}" if troubles else "")]
        if state is BrokerState.STARTING:
            return [f"the cluster's metadata (at offset {self._cache.image.offset})"]
        if not loading.done:
            return [f"logs: {loading.loaded} of {loading.total or '?'} opened"]
        return ["the controller has not unfenced this broker"]

    def status(self) -> dict[str, object]:
        """The content of `/status`."""
        led = [role for _, role in self._replicas.led()]
        return {
            "role": "broker",
            "state": self._lifecycle.state.name.lower().replace("_", " "),
            "ready": not self.missing(),
            "broker_epoch": self._lifecycle.broker_epoch,
            "fenced": self._lifecycle.fenced,
            "metadata_offset": self._cache.image.offset,
            "partitions": self._replicas.partitions_count,
            "leaders": len(led),
            "under_replicated": sum(role.is_under_replicated for role in led),
            "under_min_isr": sum(role.is_under_min_isr for role in led),
            "offline_replicas": self._replicas.offline_replicas_count,
            "offline_log_directories": {
                each.path: each.offline for each in self._replicas.logs.directories if each.offline is not None
            },
            "logs_opened": self._loading.loaded,
            "logs_to_open": self._loading.total,
            "unusable_settings": list(unusable_settings(self._cache.image.configs)),
            "requests": sum(api.statistics.latency.count for api in self._table.apis),
        }


def add_broker_metrics(
    metrics: Metrics,
    lifecycle: BrokerLifecycle,
    cache: MetadataCache,
    quorum: Quorum,
    assignments: DirectoryAssignments,
) -> None:
    """Metrics of the broker's own state, and of the cluster as it knows it."""
    metrics.gauge(
        "barnabas_queued_directory_assignments",
        "Replicas whose log directory has not been reported to the controller yet",
        lambda: len(assignments),
    )
    metrics.gauge("barnabas_broker_state", "The broker's state, numbered as by Kafka", lambda: int(lifecycle.state))
    metrics.gauge("barnabas_broker_fenced", "1 while the broker is fenced", lambda: int(lifecycle.fenced))
    metrics.gauge("barnabas_broker_epoch", "The broker's epoch, -1 before it registers", lambda: lifecycle.broker_epoch)
    metrics.gauge(
        "barnabas_metadata_offset", "The offset of the last applied metadata record", lambda: cache.image.offset
    )
    metrics.gauge("barnabas_topics", "Topics in the cluster", lambda: len(cache.image.topics))
    add_unusable_settings_metric(metrics, lambda: cache.image.configs)
    metrics.gauge(
        "barnabas_offline_partitions",
        "Partitions in the cluster that have no leader",
        lambda: len(cache.image.topics.leaderless),
    )
    metrics.gauge(
        "barnabas_live_brokers", "Brokers that are not fenced", lambda: len(list(cache.image.cluster.unfenced()))
    )
    metrics.gauge("barnabas_quorum_epoch", "The epoch of the quorum", lambda: quorum.epoch)
    metrics.gauge(
        "barnabas_quorum_leader",
        "The node that leads the quorum, -1 while none is known",
        lambda: -1 if quorum.leader is None else quorum.leader.id,
    )
