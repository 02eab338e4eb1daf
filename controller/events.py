"""The active controller's log lines: one for each change of a broker's state, and for each decision of the balancer."""

from __future__ import annotations

from barnabas.controller.partitions.balancer import BalancerDecision
from barnabas.metadata.cluster import BrokerRegistration, ClusterImage
from barnabas.runtime.logging import get_logger

log = get_logger("barnabas.controller.events")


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


def log_balancer(decision: BalancerDecision) -> None:
    """Log what the balancer decided, and why."""
    moves = (
        {"partitions": list(decision.partitions), "bytes": decision.size, "moves_left": decision.left}
        if decision.partitions
        else {}
    )
    log.info(decision.event, why=decision.why, **moves)
