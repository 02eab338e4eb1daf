"""Lists and acknowledges lost records, and lets the repairs of replicas go on."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import BrokerDisks, LostRecords, ReplicaRepair
from barnabas.client.errors import ClientError, check
from barnabas.protocol.messages.alter_repairs import AlterRepairsRequest, AlterRepairsResponse

_PAUSE: Final = 0.5


async def _disks(admin: Admin, topics: Collection[str]) -> dict[int, BrokerDisks]:
    """Of the brokers that run. Raises ClientError, also for a topic that does not exist."""
    brokers = [each.node.id for each in (await admin.describe_cluster()).brokers if not each.fenced]
    found = await admin.describe_log_dirs(brokers)
    for each in (*(await admin.describe_topics(topics) if topics else {}).values(), *found.values()):
        if isinstance(each, ClientError):
            raise each
    return {broker: each for broker, each in sorted(found.items()) if isinstance(each, BrokerDisks)}


async def _alter(admin: Admin, broker: int, request: AlterRepairsRequest) -> None:
    response = await admin.cluster.ask(request, AlterRepairsResponse, broker=broker)
    check(response.error_code, f"the repairs of broker {broker}")


async def list_losses(admin: Admin, topics: Collection[str] = ()) -> dict[int, list[LostRecords]]:
    """By the broker that reports them. Without topics, those of all topics."""
    return {
        broker: losses
        for broker, disks in (await _disks(admin, topics)).items()
        if (losses := [each for each in disks.losses if not topics or each.topic in topics])
    }


async def acknowledge_losses(admin: Admin, losses: Mapping[int, Sequence[LostRecords]]) -> None:
    """Exactly these, so that a loss which has happened since stays reported."""
    new = AlterRepairsRequest
    for broker, own in losses.items():
        named = [new.Loss(topic=it.topic, partition=it.partition, start=it.start, end=it.end) for it in own]
        await _alter(admin, broker, new(acknowledged=named))


async def list_repairs(admin: Admin, topics: Collection[str]) -> list[tuple[int, ReplicaRepair]]:
    """Each with its broker."""
    disks = await _disks(admin, topics)
    return [(broker, each) for broker, own in disks.items() for each in own.repairs if each.topic in topics]


async def retry_repairs(
    admin: Admin, topics: Collection[str], *, accepts_loss: bool
) -> list[tuple[int, ReplicaRepair]]:
    """Returns when each repair has ended or waits again, with those that wait."""
    left = await list_repairs(admin, topics)
    for broker in sorted({broker for broker, _ in left}):
        await _alter(admin, broker, AlterRepairsRequest(retried_topics=list(topics), accepts_loss=accepts_loss))
    while left:
        await trio.sleep(_PAUSE)
        left = await list_repairs(admin, topics)
        if all(each.waits_for for _, each in left):
            break
    return left


def lost_offsets(loss: LostRecords) -> str:
    if loss.start >= loss.end:
        return f"any from {loss.start} on"
    offsets = f"{loss.start} to {loss.end - 1}" if loss.end - loss.start > 1 else str(loss.start)
    return offsets if loss.is_exact else f"{offsets} and perhaps later ones"
