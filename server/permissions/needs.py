"""The building blocks with which `table.py` describes an API's permissions.

A need sees a request before the handler does, and returns whether the handler may run. If it returns False, it has
already answered. Many requests name several resources. The handler then gets only the allowed part, and the errors for
the rest are added to its answer.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from copy import copy
from functools import partial
from typing import Any, Final, Protocol, TypeAlias

from barnabas.protocol.acls import AclOperation, AclResource
from barnabas.protocol.error_replies import error_reply, part_reply
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.message import ResponseMessage
from barnabas.protocol.types import ZERO_UUID
from barnabas.server.dispatch import Request
from barnabas.server.rights import Action, Subject, on_cluster

DENIED: Final = {
    AclResource.TOPIC: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    AclResource.GROUP: ErrorCode.GROUP_AUTHORIZATION_FAILED,
    AclResource.CLUSTER: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    AclResource.TRANSACTIONAL_ID: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    AclResource.DELEGATION_TOKEN: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
    AclResource.USER: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
}

Find: TypeAlias = Callable[[Request, Any], "Action | None"]
"""The permission that an item of the request needs. None: no permission."""


class Need(Protocol):
    """See the module's text."""

    def __call__(self, request: Request, /) -> bool: ...


class Whole:
    """The request as a whole needs an operation on the cluster, or on the resource that one of its fields names. A
    sender who may perform `unless` on the cluster needs nothing else.
    """

    def __init__(
        self,
        operation: AclOperation,
        resource: AclResource = AclResource.CLUSTER,
        field: str | None = None,
        *,
        unless: AclOperation | None = None,
    ) -> None:
        self._operation: Final = operation
        self._resource: Final = resource
        self._field: Final = field
        self._unless: Final = None if unless is None else on_cluster(unless)

    def __call__(self, request: Request) -> bool:
        if self._unless is not None and subject_of(request).may(self._unless):
            return True
        if self._field is None:
            action = on_cluster(self._operation)
        else:
            action = self._operation, self._resource, getattr(request.body, self._field) or ""
        if asks(request, action):
            return True
        refuse(request, DENIED[self._resource])
        return False


class Each:
    """Each item in a field of the request needs the permission that `find` returns. A sender who may perform `unless`
    on the cluster needs nothing else. With `always`, the handler runs even if no item is left.
    """

    def __init__(self, field: str, find: Find, *, unless: AclOperation | None = None, always: bool = False) -> None:
        self._field: Final = field
        self._always: Final = always
        self._find: Final = find
        self._unless: Final = None if unless is None else on_cluster(unless)

    def __call__(self, request: Request) -> bool:
        find, may = self._find, subject_of(request).may
        items = getattr(request.body, self._field) or ()
        for item in items:
            action = find(request, item)
            if action is not None and not may(action):
                break
        else:
            return True
        if self._unless is not None and may(self._unless):
            return True
        return self._split(request, items)

    def _split(self, request: Request, items: Iterable[Any]) -> bool:
        allowed = []
        denied: dict[ErrorCode, list[Any]] = {}
        noted: dict[Action, bool] = {}
        for item in items:
            action = find = self._find(request, item)
            if find is not None and action not in noted:
                noted[find] = asks(request, find)
            if action is None or noted[action]:
                allowed.append(item)
            else:
                denied.setdefault(DENIED[action[1]], []).append(item)
        for code, refused in denied.items():
            part = copy(request.body)
            setattr(part, self._field, refused)
            add_to_answer(request, part_reply(part, request.version, code))
        setattr(request.body, self._field, allowed)
        return bool(allowed) or self._always or answer_without_handler(request)


class Shown:
    """The answer has only those items that the sender may see. `groups/topics` are the topics of each group."""

    def __init__(self, field: str, find: Find, *, unless: AclOperation | None = None) -> None:
        self._field: Final = field
        self._find: Final = find
        self._unless: Final = None if unless is None else on_cluster(unless)

    def __call__(self, request: Request) -> bool:
        if self._unless is None or not subject_of(request).may(self._unless):
            request.amend(partial(self._filter, request))
        return True

    def _filter(self, request: Request, answer: ResponseMessage) -> None:
        outer, _, inner = self._field.rpartition("/")
        for holder in getattr(answer, outer) if outer else [answer]:
            shown = []
            for item in getattr(holder, inner):
                action = self._find(request, item)
                if action is None or subject_of(request).may(action):
                    shown.append(item)
            setattr(holder, inner, shown)


def subject_of(request: Request) -> Subject:
    """The sender's rights. Every request that reaches a need has them."""
    assert request.subject is not None
    return request.subject


def asks(request: Request, action: Action) -> bool:
    """Whether the sender may perform the action. A refusal is logged, because the client asked explicitly."""
    subject = subject_of(request)
    if subject.may(action):
        return True
    subject.rights.refused(request, action)
    return False


def named(operation: AclOperation, resource: AclResource, field: str | None = "name") -> Find:
    """For an item that has the resource's name in a field, or is the name itself."""
    if field is None:
        return lambda request, item: (operation, resource, item)
    return lambda request, item: (operation, resource, getattr(item, field))


def topic(operation: AclOperation) -> Find:
    """For an item that has a topic's name or id. A topic that does not exist is left to the handler."""

    def find(request: Request, item: Any) -> Action | None:
        name = item.name or name_of(request, item.topic_id)
        return None if name is None else (operation, AclResource.TOPIC, name)

    return find


def name_of(request: Request, topic_id: bytes) -> str | None:
    """The name of the topic with this id. None if there is none."""
    if topic_id == ZERO_UUID:
        return None
    found = subject_of(request).rights.image().topics.by_id.get(topic_id)
    return None if found is None else found.name


def refuse(request: Request, code: ErrorCode) -> None:
    """Answer the whole request with this error."""
    if getattr(request.body, "acks", None) == 0:
        request.close(f"a produce with acks=0 failed: {code.name}")
    else:
        request.reply(error_reply(request.body, request.version, code, code.text))


def add_to_answer(request: Request, part: ResponseMessage) -> None:
    """Add the items of this answer to the one that the handler will give."""

    def add(answer: ResponseMessage) -> None:
        if getattr(answer, "error_code", ErrorCode.NONE):
            return  # A top-level error covers all items.
        for field in part.FIELDS:
            value = getattr(part, field[0])
            if isinstance(value, list) and value:
                setattr(answer, field[0], [*getattr(answer, field[0]), *value])

    request.amend(add)


def answer_without_handler(request: Request) -> bool:
    """Nothing is left for the handler, so answer with only the added items."""
    wants_none = getattr(request.body, "acks", None) == 0
    request.reply(None if wants_none else part_reply(request.body, request.version, ErrorCode.NONE))
    return False
