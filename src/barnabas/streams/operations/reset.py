"""Resets an application's state and committed offsets, so that its next start is like its first.

The changelogs go first and the status topic last. After a reset that was interrupted, the application therefore refuses
to start, and another reset finishes the work. Local state needs no cleaning: it remembers the id of its changelog, and
an instance wipes it when that topic has been made anew.
"""

from __future__ import annotations

import time
from collections.abc import Mapping

from msgspec import Struct

from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError, ClientError
from barnabas.operations.errors import OperationError
from barnabas.protocol.errors import ErrorCode
from barnabas.streams.operations.describe import NoSuchApplication, status_of
from barnabas.streams.operations.overview import is_live
from barnabas.streams.status import possible_applications, status_topic
from barnabas.streams.topology.description import Description


class StillRunning(OperationError):
    """The application has instances, so nothing was changed."""


class Reset(Struct, frozen=True):
    """What a reset deletes, besides the group with its offsets.

    `left` are topics that are named like the application's but that its last start did not use, or that another
    application uses too. They may be a retired store's.
    """

    application: str
    changelogs: list[str]
    repartitions: list[str]
    left: list[str]

    @property
    def topics(self) -> list[str]:
        """All that it deletes."""
        return [*self.changelogs, *self.repartitions, status_topic(self.application)]


async def plan_reset(admin: Admin, application: str) -> Reset:
    """Changes nothing. Raises NoSuchApplication, StillRunning and ClientError."""
    description = await _description_of_stopped(admin, application)
    existing = {topic.name for topic in await admin.list_topics()}
    named_alike = {name for name in existing if _is_named_as_internal(name, application)}
    others = await _used_by_others(admin, application, named_alike)
    own = (named_alike & _internal_topics(description)) - others
    return Reset(
        application,
        changelogs=sorted(name for name in own if name.endswith("-changelog")),
        repartitions=sorted(name for name in own if name.endswith("-repartition")),
        left=sorted(named_alike - own - (others - _internal_topics(description))),
    )


async def reset(admin: Admin, plan: Reset) -> None:
    """Raises like `plan_reset`."""
    await _description_of_stopped(admin, plan.application)
    if plan.changelogs:
        _check(await admin.delete_topics(plan.changelogs))
    _check(await admin.delete_groups([plan.application]))
    for topic in plan.topics[len(plan.changelogs) :]:
        _check(await admin.delete_topics([topic]))


async def _description_of_stopped(admin: Admin, application: str) -> Description:
    """An instance that is starting has reported but not joined, and one that hangs may have joined but not reported."""
    deployment, instances = await status_of(admin, application)
    running = {instance.name for instance in instances if is_live(instance, time.time())}
    group = (await admin.describe_groups([application]))[application]
    if isinstance(group, ClientError):
        _check({application: group})
    else:
        running |= {member.client_id for member in group.members}
    if running:
        raise StillRunning(
            f"{application} still runs in {', '.join(map(ascii, sorted(running)))}. Stop all its instances first. "
            "One that was killed counts as running for a few more seconds"
        )
    return deployment.description


def _is_named_as_internal(topic: str, application: str) -> bool:
    return topic.startswith(f"{application}-") and topic.endswith(("-changelog", "-repartition"))


def _internal_topics(description: Description) -> set[str]:
    changelogs = {store.changelog for store in description.stores.values() if store.changelog} | {*description.pasts}
    return changelogs | {name for name, topic in description.topics.items() if topic.name_in_code is not None}


async def _used_by_others(admin: Admin, application: str, topics: set[str]) -> set[str]:
    """The name shop-eu-sums-changelog fits the store eu-sums of shop, and the store sums of shop-eu."""
    used: set[str] = set()
    for other in await possible_applications(admin):
        if other != application and any(_is_named_as_internal(topic, other) for topic in topics):
            try:
                deployment, _ = await status_of(admin, other)
            except NoSuchApplication:
                continue
            used |= _internal_topics(deployment.description)
    return used


def _check(outcomes: Mapping[str, ClientError | None]) -> None:
    """What is gone already is no failure."""
    gone = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.GROUP_ID_NOT_FOUND
    for error in outcomes.values():
        if error is not None and not (isinstance(error, BrokerError) and error.code in gone):
            raise error
