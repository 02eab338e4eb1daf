"""Lets a topic that Barnabas creates for itself get more replicas while its cluster is still starting."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from barnabas.client.errors import BrokerError

if TYPE_CHECKING:
    from barnabas.client.admin.admin import Admin
    from barnabas.client.admin_types import NewTopic

ENOUGH_REPLICAS: Final = 3


async def growing(admin: Admin, topic: NewTopic) -> NewTopic:
    """Leaves a low number of replicas to the cluster, if that would choose the same. Only such topics grow."""
    if not 0 < topic.replication_factor < ENOUGH_REPLICAS:
        return topic
    left_open = replace(topic, replication_factor=-1)
    found = (await admin.create_topics([left_open], validate_only=True))[topic.name]
    return (
        topic if isinstance(found, BrokerError) or found.replication_factor != topic.replication_factor else left_open
    )
