"""Shared by the handlers of groups: finds the shard of a group, and identifies the client."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, TypeAlias

from barnabas.broker.parts import BrokerParts
from barnabas.compiled import compiled
from barnabas.metadata.features import GROUP_VERSION
from barnabas.protocol.acls import AclOperation, AclResource
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.groups.group import Caller
from barnabas.replicated.responses import Decision, OnceWaiter, Waiter
from barnabas.server.authorization.operations import ON_GROUP

if TYPE_CHECKING:
    from barnabas.broker.coordinators.coordinators import Coordinators
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.server.requests.dispatch import Request

    GroupCoordinators: TypeAlias = Coordinators[GroupCoordinator]
    Decide: TypeAlias = Callable[[GroupCoordinator, float, int], Decision]


def consumer_protocol(parts: BrokerParts) -> Callable[[], bool]:
    """Returns whether the cluster and this node have the protocol of KIP-848."""
    is_enabled = parts.config.has_consumer_protocol
    return lambda: is_enabled and parts.cache.image.features.level(GROUP_VERSION) >= 1


def streams_protocol(parts: BrokerParts) -> Callable[[], bool]:
    """Returns whether this node has the protocol of KIP-1071."""
    is_enabled = parts.config.has_streams_protocol
    return lambda: is_enabled


def caller_of(request: Request) -> Caller:
    """The sender of the request. The host is written as in Kafka."""
    client, host, subject = request.header.client_id or "", f"/{request.host}", request.subject
    if subject is None:
        return Caller(client, host, request.version)
    may = subject.may
    return Caller(client, host, request.version, lambda topic: may((AclOperation.DESCRIBE, AclResource.TOPIC, topic)))


@compiled
def submit(coordinators: GroupCoordinators, group_id: str, decide: Decide, waiter: Waiter) -> None:
    """Let the group's coordinator decide. The waiter gets an error if it is not on this broker."""
    try:
        shard = coordinators.shard(group_id)
    except WireError as error:
        waiter.fail(error)
    else:
        shard.submit(decide, waiter)


def submit_checked(
    coordinators: GroupCoordinators, group_id: str, check: Callable[[], None], decide: Decide, waiter: Waiter
) -> None:
    """Like `submit`, after a check that needs no state. If it raises `WireError`, the waiter gets that error."""
    try:
        check()
    except WireError as error:
        waiter.fail(error)
    else:
        submit(coordinators, group_id, decide, waiter)


def check_protocol(enabled: Callable[[], bool], group_id: str | None = None) -> None:
    """Raises `WireError` if the protocol is off, or if a group's id is given and empty."""
    if not enabled():
        raise WireError(ErrorCode.UNSUPPORTED_VERSION)
    if group_id == "":
        raise WireError(ErrorCode.INVALID_GROUP_ID)


def describe_each(
    coordinators: GroupCoordinators,
    request: Request,
    *,
    check: Callable[[str], None],
    describe: Callable[[str, Waiter, GroupCoordinator, float, int], Decision],
    failed: Callable[[str, WireError], Any],
    reply: Callable[[list[Any]], None],
) -> None:
    """Let each group's coordinator describe it, for the requests of consumer, share and streams groups.

    `failed` makes a group's entry from an error. `reply` gets all entries, in the order of the request.
    """

    def response(groups: list[Any]) -> None:
        for group in groups if request.body.include_authorized_operations else ():
            if group.error_code == ErrorCode.NONE:
                group.authorized_operations = ON_GROUP
        reply(groups)

    parts = Parts(len(request.body.group_ids), response)
    for index, group_id in enumerate(request.body.group_ids):
        waiter = parts.waiter(index, partial(failed, group_id))
        submit_checked(coordinators, group_id, partial(check, group_id), partial(describe, group_id, waiter), waiter)


def submit_to_members(coordinators: GroupCoordinators, group_id: str, decide: Decide, waiter: Waiter) -> None:
    """Like `submit`, for groups with members, which need a name. The group '' can only keep offsets."""
    if group_id:
        submit(coordinators, group_id, decide, waiter)
    else:
        waiter.fail(WireError(ErrorCode.INVALID_GROUP_ID))


class Parts:
    """The responses to the parts of one request. They may come in any order, and from several shards."""

    __slots__ = ("_done", "_missing", "_responses")

    def __init__(self, count: int, done: Callable[[list[Any]], None]) -> None:
        """`done` gets all responses in the order of the parts, at once if there are none."""
        self._responses: list[Any] = [None] * count
        self._missing = count
        self._done = done
        if not count:
            done([])

    def waiter(self, index: int, failed: Callable[[WireError], Any]) -> Waiter:
        """The waiter for one part. `failed` makes a response from an error."""
        return OnceWaiter(lambda response: self._put(index, response), lambda error: self._put(index, failed(error)))

    def _put(self, index: int, response: Any) -> None:
        self._responses[index] = response
        self._missing -= 1
        if not self._missing:
            self._done(self._responses)
