"""The permissions for requests about share groups that `needs.py` cannot express."""

from __future__ import annotations

from copy import copy
from functools import partial
from typing import Any, Final

from barnabas.metadata.group_configs import DEAD_LETTER_TOPIC
from barnabas.metadata.records import ResourceType
from barnabas.protocol.acls import AclOperation, AclResource
from barnabas.protocol.error_replies import part_reply
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse,
)
from barnabas.protocol.messages.share_group_describe import ShareGroupDescribeResponse
from barnabas.server.authorization.needs import (
    Each,
    add_to_response,
    respond_without_handler,
    rule,
    sort_out,
    subject_of,
)
from barnabas.server.requests.dispatch import Request
from barnabas.server.rights import Action

_DENIED: Final = ErrorCode.TOPIC_AUTHORIZATION_FAILED
_EACH_GROUP: Final = Each(AclOperation.DESCRIBE, AclResource.GROUP, "groups/group_id")


def _describing(topic: str) -> Action:
    return AclOperation.DESCRIBE, AclResource.TOPIC, topic


@rule()
def share_group_describe(request: Request) -> bool:
    """A group is hidden if it reads a topic that the client may not describe."""
    may = subject_of(request).may

    def hide(answer: ShareGroupDescribeResponse) -> None:
        for index, group in enumerate(answer.groups):
            names = {each.topic_name for member in group.members for each in member.assignment.topic_partitions}
            if not all(may(_describing(name)) for name in names):
                answer.groups[index] = ShareGroupDescribeResponse.DescribedGroup(
                    group_id=group.group_id,
                    error_code=_DENIED,
                    error_message="The group has described topic(s) that the client is not authorized to describe.",
                )

    request.amend(hide)
    return True


@rule("groups/group_id", "groups/topics/topic_name")
def describe_share_group_offsets(request: Request[DescribeShareGroupOffsetsRequest]) -> bool:
    """DESCRIBE on each group and each named topic. Without names, the response has the topics that the client may
    see.
    """
    if not _EACH_GROUP(request):
        return False
    refusals: list[list[Any]] = []
    for group in request.body.groups:
        allowed, refused = sort_out(request, group.topics or (), lambda _, topic: _describing(topic.topic_name))
        refusals.append(refused.get(_DENIED, []))
        if refused:
            group.topics = allowed
    request.amend(partial(_show_offsets, request, refusals))
    return True


def _show_offsets(
    request: Request[DescribeShareGroupOffsetsRequest],
    refusals: list[list[Any]],
    response: DescribeShareGroupOffsetsResponse,
) -> None:
    may = subject_of(request).may
    for asked, refused, group in zip(request.body.groups, refusals, response.groups, strict=False):  # refused come last
        if asked.topics is None:
            group.topics = [topic for topic in group.topics if may(_describing(topic.topic_name))]
        elif not group.error_code:
            group.topics += map(_denied, refused)


def _denied(asked: Any) -> DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseTopic:
    new = DescribeShareGroupOffsetsResponse
    partitions = [
        new.DescribeShareGroupOffsetsResponsePartition(
            partition_index=index, start_offset=-1, error_code=_DENIED, error_message=_DENIED.text
        )
        for index in asked.partitions
    ]
    return new.DescribeShareGroupOffsetsResponseTopic(topic_name=asked.topic_name, partitions=partitions)


@rule()
def dead_letter_topics(request: Request) -> bool:
    """Brokers write a group's dead letters without any check, so whoever names their topic needs WRITE on it."""
    body = request.body
    body.resources, refused = sort_out(request, body.resources, lambda _, entry: _writing_dead_letters(entry))
    for entry in refused.get(_DENIED, ()):
        part = copy(body)
        part.resources = [entry]
        response: Any = part_reply(part, request.version, _DENIED)
        response.responses[
            0
        ].error_message = f"{DEAD_LETTER_TOPIC} needs WRITE on the topic {_named_topic(entry)[:255]}."
        add_to_response(request, response)
    return bool(body.resources) or not refused or respond_without_handler(request)


def _writing_dead_letters(resource: Any) -> Action | None:
    topic = _named_topic(resource)
    return (AclOperation.WRITE, AclResource.TOPIC, topic) if topic else None


def _named_topic(resource: Any) -> str:
    """The controller refuses a resource that has a setting twice."""
    configs = resource.configs if resource.resource_type == ResourceType.GROUP else ()
    return next((each.value.strip() for each in configs if each.name == DEAD_LETTER_TOPIC and each.value), "")
