"""Checks where dead letters came from, before a replay reads or writes there.

Whoever may write to a dead-letter topic chooses its headers, and a replay acts with the rights of somebody else. So a
header only says which group to ask about. The cluster must confirm the source, or the user must name it.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection
from typing import Final

from barnabas.client.admin import GROUP, Admin, ShareOffset
from barnabas.client.admin.queues import DEAD_LETTER_TOPIC, dead_letter_topic
from barnabas.client.admin.share_groups import offsets_of_share_groups
from barnabas.client.errors import BrokerError, ClientError
from barnabas.operations.dead_letters.survey import DeadLetterSurvey
from barnabas.operations.errors import OperationError
from barnabas.operations.wording import listed
from barnabas.protocol.acls import AclFilter
from barnabas.protocol.errors import ErrorCode

_LONGEST_GROUP: Final = 1000
"""A header can be longer than any name that fits into a request."""


async def check_sources(admin: Admin, survey: DeadLetterSurvey, to: str | None) -> None:
    """Raises OperationError if the replay would read or write a topic that only headers name."""
    claimed = {each.source for each in survey.causes if each.source is not None}
    doubtful = (claimed if to is None else claimed & survey.pointed_at) - {survey.source}
    if not doubtful:
        return
    groups = {each.group for each in survey.causes if each.group and len(each.group) <= _LONGEST_GROUP}
    read = await _read_by_queues(admin, groups, survey.topic)
    doubtful -= {source for source in read if dead_letter_topic(source) == survey.topic}  # reading alone is no right
    if doubtful and groups and await _has_no_acls(admin):
        doubtful -= read | await _read_by_consumers(admin, groups)
    if doubtful:
        options = {"--source": min(doubtful), "--cause": survey.cause, "--to": to}
        words = [word for name, value in options.items() if value is not None for word in (name, value)]
        command = shlex.join(["barnabas", "dead-letters", "replay", survey.topic, *words])
        raise OperationError(
            f"only their headers say that dead letters came from {listed(sorted(doubtful))}, and whoever may write to "
            f"{survey.topic} can forge those. If you expect dead letters of {min(doubtful)} there, run "
            f"`{command}{' --all' * survey.with_replayed}`"
        )


async def _read_by_queues(admin: Admin, groups: Collection[str], topic: str) -> set[str]:
    """The topics of those share groups that name this dead-letter topic.

    A subscription needs only DESCRIBE on a topic. A start offset shows that the group was allowed to read it.
    """
    naming = [
        group
        for group, found in (await admin.describe_configs(GROUP, groups) if groups else {}).items()
        if not isinstance(found, BrokerError)
        and any(each.name == DEAD_LETTER_TOPIC and (each.value or "").strip() == topic for each in found)
    ]
    return {
        source
        for offsets in (await offsets_of_share_groups(admin.cluster, naming)).values()
        if not isinstance(offsets, ClientError)
        for (source, _), each in offsets.items()
        if isinstance(each, ShareOffset) and each.start_offset is not None
    }


async def _read_by_consumers(admin: Admin, groups: Collection[str]) -> set[str]:
    """The topics in which these consumer groups or connectors have offsets.

    The cluster does not know their dead-letter topics, so a forged letter can name any group. This therefore counts
    only where its author could have written to the source anyway.
    """
    found = await admin.offsets_of_groups({*groups, *(f"connect-{name}" for name in groups)})
    return {source for offsets in found.values() if not isinstance(offsets, ClientError) for source, _ in offsets}


async def _has_no_acls(admin: Admin) -> bool:
    try:
        await admin.describe_acls(AclFilter(principal="User:*", name="*"))
    except BrokerError as error:
        if error.code not in (ErrorCode.SECURITY_DISABLED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED):
            raise
        return error.code == ErrorCode.SECURITY_DISABLED
    return False
