"""Checks that the cluster still has what an application's last start has left: its internal topics and its offsets.

Each is right only together with the other. State without offsets would count the input again, and offsets without
state would forget it.
"""

from __future__ import annotations

import random
from collections.abc import Collection, Mapping
from typing import Final

from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.coordinator import Coordinator, CoordinatorKind
from barnabas.client.groups.committed import fetch_committed
from barnabas.client.metadata import TopicView
from barnabas.protocol.types import ZERO_UUID, TopicPartition
from barnabas.streams.status import Deployment, status_topic

_INVENTED: Final = "invented-"


def identify(view: TopicView, last: Deployment | None, rng: random.Random) -> str:
    """The topic's id. Before Kafka 2.8 there is none, so it gets one that lasts until the application is reset."""
    if view.topic_id != ZERO_UUID:
        return view.topic_id.hex()
    return (last and last.topic_ids.get(view.name)) or _INVENTED + rng.randbytes(8).hex()


def is_replaced(view: TopicView, known_id: str) -> bool:
    """Whether another topic now has this name."""
    return view.topic_id != ZERO_UUID and not known_id.startswith(_INVENTED) and view.topic_id.hex() != known_id


def lost_repartition(topic: str, application: str) -> str:
    """The objection to a repartition topic that is gone or new, with the ways out."""
    return (
        f"the repartition topic {topic} was deleted, perhaps with records that were not processed. "
        "Reset the application. To go on without them, delete the group's offsets of that topic if it still has any, "
        f"and the topic {status_topic(application)}"
    )


async def losses(
    cluster: Cluster,
    last: Deployment,
    views: Mapping[str, TopicView],
    inputs: Collection[str],
    repartitions: Collection[str],
) -> list[str]:
    """What is gone, each with the way out. `inputs` are the topics that the group reads."""
    application = last.description.application
    known = {name: views[name] for name in sorted(last.topic_ids.keys() & views.keys())}
    replaced = {name for name, view in known.items() if is_replaced(view, last.topic_ids[name])}
    changelogs = [store.changelog for store in last.description.stores.values() if store.changelog in known]
    if lost := sorted(replaced.intersection(changelogs)):
        return [
            f"the changelog {name} was deleted and created again. Reset the application. "
            f"If the new topic is a whole copy of the old one, delete the topic {status_topic(application)} instead"
            for name in lost
        ]
    if lost := sorted(replaced.intersection(repartitions)):
        return [lost_repartition(name, application) for name in lost]

    def partitions(topics: Collection[str | None]) -> list[TopicPartition]:
        return [(name, number) for name, view in known.items() if name in topics for number in view.partitions]

    async def has_offsets() -> bool:
        return bool(await offsets_of(cluster, application, read))

    read, logged = partitions(set(inputs) - replaced), partitions(changelogs)
    # The offsets are asked for twice, because another instance may make the first commit meanwhile.
    if not read or not logged or await has_offsets() or not await has_records(cluster, logged) or await has_offsets():
        return []
    return [
        f"its stores have state, but the offsets of the group {application} have expired or were deleted, so records "
        "would count twice or not at all. Reset the application, or say where to go on with "
        "`barnabas group reset-offsets`"
    ]


async def offsets_of(
    cluster: Cluster, application: str, partitions: Collection[TopicPartition]
) -> dict[TopicPartition, int]:
    """Those that its group has committed."""
    found = await fetch_committed(Coordinator(cluster, CoordinatorKind.GROUP, application), application, partitions)
    return {tp: at.offset for tp, at in found.items()}


async def has_records(cluster: Cluster, partitions: Collection[TopicPartition] | Mapping[TopicPartition, int]) -> bool:
    """Whether there are committed records, from the start or from the given offsets on."""
    async with Consumer(cluster, auto_offset_reset="earliest", tracing=False) as it:
        await it.assign(partitions, stop_at_end=True)
        return await it.next_columns(1) is not None
