"""A controller's metrics, its status, and the reasons why it is not ready."""

from __future__ import annotations

from barnabas.controller.driver import ControllerDriver
from barnabas.metadata.image import MetadataImage
from barnabas.runtime.monitoring.metrics import Histogram, Metrics
from barnabas.server.quorum.driver import Quorum
from barnabas.server.settings.unusable_settings import add_unusable_settings_metric, unusable_settings


class ControllerStatus:
    """Reads the state of the driver and the quorum on demand."""

    def __init__(self, driver: ControllerDriver, quorum: Quorum) -> None:
        self._driver = driver
        self._quorum = quorum
        self._has_caught_up = False

    def missing(self) -> list[str]:
        """The reason why the controller is not ready yet. Empty if it is ready.

        Once it has caught up with the metadata log, it stays ready while it hears the leader. Every commit is known a
        moment before it is applied, and a probe at that moment must not take the controller out of service.
        """
        quorum = self._quorum
        if quorum.leader is None:
            troubles = quorum.troubles()
            return [f"a leader of the quorum (epoch {quorum.epoch})" + (f"; {troubles}" if troubles else "")]
        if not quorum.hears_leader:
            return [f"a leader of the quorum: {quorum.leader.id} no longer answers (epoch {quorum.epoch})"]
        behind = quorum.high_watermark is None or quorum.applied_offset < quorum.high_watermark
        if behind and not self._has_caught_up:
            return [f"the metadata log (at {quorum.applied_offset} of {quorum.high_watermark or '?'})"]
        self._has_caught_up = True
        return []

    @property
    def image(self) -> MetadataImage:
        """The committed image."""
        return self._driver.controller.committed_image

    def status(self) -> dict[str, object]:
        """The content of `/status`."""
        image, leader = self.image, self._quorum.leader
        return {
            "role": "controller",
            "state": "active" if self._driver.active else "standby",
            "ready": not self.missing(),
            "leader": -1 if leader is None else leader.id,
            "epoch": self._quorum.epoch,
            "high_watermark": self._quorum.high_watermark,
            "log_end_offset": self._quorum.end_offset,
            "metadata_offset": image.offset,
            "brokers": len(image.cluster.brokers),
            "brokers_live": self.live_brokers(),
            "topics": len(image.topics),
            "partitions": image.topics.partitions_count,
            "offline_partitions": len(image.topics.leaderless),
            "balancer_waits_for": self._driver.controller.balancer.waits_for,
            "unusable_settings": list(unusable_settings(image.configs)),
        }

    def live_brokers(self) -> int:
        """The number of brokers that are not fenced."""
        return sum(not broker.fenced for broker in self.image.cluster.brokers.values())


def add_controller_metrics(metrics: Metrics, driver: ControllerDriver, status: ControllerStatus) -> None:
    """Metrics of the cluster as this controller knows it, and of its decisions."""
    counts = driver.controller.counts
    metrics.gauge("barnabas_active_controller", "1 on the active controller", lambda: int(driver.active))
    metrics.gauge(
        "barnabas_metadata_offset", "The offset of the last applied metadata record", lambda: status.image.offset
    )
    metrics.gauge("barnabas_topics", "Topics in the cluster", lambda: len(status.image.topics))
    add_unusable_settings_metric(metrics, lambda: status.image.configs)
    metrics.gauge(
        "barnabas_cluster_partitions", "Partitions in the cluster", lambda: status.image.topics.partitions_count
    )
    metrics.gauge(
        "barnabas_offline_partitions",
        "Partitions in the cluster that have no leader",
        lambda: len(status.image.topics.leaderless),
    )
    metrics.gauge(
        "barnabas_preferred_replica_imbalance",
        "Partitions in the cluster that are not led by their preferred replica",
        lambda: len(status.image.topics.unpreferred),
    )
    metrics.gauge("barnabas_live_brokers", "Brokers that are not fenced", status.live_brokers)
    metrics.gauge(
        "barnabas_fenced_brokers",
        "Brokers that are registered and fenced",
        lambda: len(status.image.cluster.brokers) - status.live_brokers(),
    )
    metrics.counter("barnabas_leader_elections", "Leaders elected here", lambda: counts.elections)
    metrics.counter(
        "barnabas_unclean_leader_elections",
        "Leaders elected here that may lack committed records",
        lambda: counts.unclean_elections,
    )
    metrics.counter("barnabas_brokers_fenced", "Brokers fenced here", lambda: counts.fenced)
    balancer = driver.controller.balancer
    metrics.counter(
        "barnabas_balancer_moves", "Moves of partitions that the balancer began here", lambda: balancer.begun
    )
    metrics.counter(
        "barnabas_balancer_moves_taken_back",
        "Moves that the balancer cancelled here because they could not finish",
        lambda: balancer.taken_back,
    )
    metrics.gauge(
        "barnabas_balancer_moves_planned",
        "Moves that the balancer has planned here and not begun yet",
        lambda: balancer.planned,
    )
    metrics.gauge(
        "barnabas_controller_waiting_replies", "Replies that wait for a commit", lambda: driver.runtime.waiting
    )
    metrics.histogram(
        "barnabas_controller_decision_seconds",
        "Time from a request to the commit of its decision",
        lambda: {(): driver.latency},
    )


def add_quorum_metrics(metrics: Metrics, quorum: Quorum, commits: Histogram) -> None:
    """This node's part in the quorum; `commits` has the seconds from append to commit."""
    metrics.gauge("barnabas_quorum_epoch", "The epoch of the quorum", lambda: quorum.epoch)
    metrics.gauge(
        "barnabas_quorum_leader",
        "The node that leads the quorum, -1 while none is known",
        lambda: -1 if quorum.leader is None else quorum.leader.id,
    )
    metrics.gauge("barnabas_quorum_log_end_offset", "The end of this node's log", lambda: quorum.end_offset)
    metrics.gauge(
        "barnabas_quorum_high_watermark", "The high watermark of the metadata log", lambda: quorum.high_watermark or 0
    )
    metrics.histogram("barnabas_quorum_commit_seconds", "Time from an append here to its commit", lambda: {(): commits})
