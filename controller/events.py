"""The active controller's log lines: brokers' states, unclean elections, feature levels, and the balancer's moves."""

from __future__ import annotations

from barnabas.controller.features import FeatureRaise
from barnabas.controller.partitions.balancer import BalancerDecision
from barnabas.metadata.cluster import BrokerRegistration, ClusterImage
from barnabas.metadata.image import MetadataImage
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)


def state_of(broker: BrokerRegistration) -> str:
    """A short name for a broker's state."""
    if broker.fenced:
        return "fenced"
    return "in controlled shutdown" if broker.in_controlled_shutdown else "unfenced"


def log_broker_changes(before: ClusterImage, after: ClusterImage) -> None:
    """Log one line for each broker that has joined, left, or changed its state."""
    if before.brokers is after.brokers:
        return
    for broker_id, broker in sorted(after.brokers.items()):
        known = before.brokers.get(broker_id)
        if known is None or known.epoch != broker.epoch:
            log.info("broker registered", broker=broker_id, epoch=broker.epoch, rack=broker.rack)
        elif state_of(known) != state_of(broker):
            log.info(f"broker {state_of(broker)}", broker=broker_id, epoch=broker.epoch)
    for broker_id in sorted(set(before.brokers).difference(after.brokers)):
        log.info("broker unregistered", broker=broker_id)


def log_unclean_elections(partitions: list[tuple[bytes, int]], image: MetadataImage) -> None:
    """Log one line for each topic."""
    indexes: dict[str, list[int]] = {}
    for topic_id, index in partitions:
        if (topic := image.topics.by_id.get(topic_id)) is not None:
            indexes.setdefault(topic.name, []).append(index)
    for name, each in indexes.items():
        advice = "the new leader may lack committed records; after a crash, `barnabas topic losses` lists any loss"
        log.warning("unclean election", topic=name, partitions=each, advice=advice)


def log_feature_raise(outcome: FeatureRaise) -> None:
    if outcome.obstacle is None:
        log.info("features raised", levels=outcome.levels)
    else:
        advice = "upgrade that node, or if it is gone, run barnabas cluster forget-broker or forget-controller"
        log.info("features wait for an older node", reason=outcome.obstacle, advice=advice)


def log_balancer(decision: BalancerDecision) -> None:
    """Log what the balancer decided, and why."""
    moves = (
        {"partitions": list(decision.partitions), "bytes": decision.size, "moves_left": decision.left}
        if decision.partitions
        else {}
    )
    log.info(decision.event, why=decision.why, **moves)
