"""The lines of the audit log: a JSON object for each refusal and each administrative act. Pure.

    {"time": "2027-01-31T12:00:00.000Z", "node": 1, "event": "refused", "user": "User:shop", "host": "10.0.0.5",
     "client": "till-7", "request": "Produce", "operation": "write", "resource": "topic", "name": "orders"}
    {..., "event": "act", "user": "User:ops", ..., "request": "DeleteTopics",
     "asked": {"topics": [{"name": "orders"}]}, "answer": {"responses": [{"name": "orders"}]}, "errors": []}

Values of settings, passwords and the texts of errors are left out. An act that is too long for one record of a topic
takes several lines, with `part` and `parts`.
"""

from __future__ import annotations

import hmac
import json
import math
import re
from collections.abc import Callable, Iterator, Mapping
from datetime import UTC, datetime
from enum import IntEnum
from typing import TYPE_CHECKING, Any, Final

from barnabas.metadata.users import token_hmac
from barnabas.net.addresses import host_of
from barnabas.protocol.acls import AclOperation, AclPattern, AclPermission, AclResource, text_of
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.error_replies import errors_of
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.message import Struct
from barnabas.protocol.types import ZERO_UUID, uuid_text
from barnabas.runtime.settings.provided_values import hidden
from barnabas.server.rights import on_cluster

if TYPE_CHECKING:
    from barnabas.metadata.image import MetadataImage
    from barnabas.server.authentication.sasl import LoginRefused
    from barnabas.server.requests.connection import Connection
    from barnabas.server.requests.dispatch import Request
    from barnabas.server.rights import Action

ACTS: Final = frozenset(
    {
        ApiKey.CREATE_TOPICS,
        ApiKey.DELETE_TOPICS,
        ApiKey.CREATE_PARTITIONS,
        ApiKey.DELETE_RECORDS,
        ApiKey.ELECT_LEADERS,
        ApiKey.ALTER_PARTITION_REASSIGNMENTS,
        ApiKey.ALTER_REPLICA_LOG_DIRS,
        ApiKey.ALTER_CONFIGS,
        ApiKey.INCREMENTAL_ALTER_CONFIGS,
        ApiKey.UPDATE_FEATURES,
        ApiKey.UNREGISTER_BROKER,
        ApiKey.UNREGISTER_CONTROLLER,
        ApiKey.ADD_RAFT_VOTER,
        ApiKey.REMOVE_RAFT_VOTER,
        ApiKey.ALTER_USER_SCRAM_CREDENTIALS,
        ApiKey.CREATE_ACLS,
        ApiKey.DELETE_ACLS,
        ApiKey.CREATE_DELEGATION_TOKEN,
        ApiKey.RENEW_DELEGATION_TOKEN,
        ApiKey.EXPIRE_DELEGATION_TOKEN,
        ApiKey.ALTER_CLIENT_QUOTAS,
        ApiKey.DELETE_GROUPS,
        ApiKey.OFFSET_DELETE,
        ApiKey.ALTER_SHARE_GROUP_OFFSETS,
        ApiKey.DELETE_SHARE_GROUP_OFFSETS,
        ApiKey.ALTER_MIRROR_LINK,
        ApiKey.ALTER_MIRROR_TOPICS,
        ApiKey.UPDATE_MIRROR_LINK,
        ApiKey.CHECK_MIRROR_SOURCE,
        ApiKey.ALTER_REPAIRS,
        ApiKey.HOLD_COMMITS,
    }
)
"""The APIs that change the cluster, and not only the client's own records or offsets."""

_BROKER: Final = re.compile(r"broker-\d+-.+")


def _is_from_broker(request: Request[Any]) -> bool:
    """Any client can choose a broker's client id, so the sender must also have a node's rights."""
    is_node = request.subject is None or request.subject.may(on_cluster(AclOperation.CLUSTER_ACTION))
    return is_node and _BROKER.fullmatch(request.header.client_id or "") is not None


SOMETIMES_ACTS: Final[Mapping[ApiKey, Callable[[Request[Any]], bool]]] = {
    ApiKey.LEAVE_GROUP: lambda request: any(
        not each.member_id or "admin" in (each.reason or "") for each in request.body.members
    ),
    ApiKey.WRITE_TXN_MARKERS: lambda request: not _is_from_broker(request),
    ApiKey.INITIALIZE_SHARE_GROUP_STATE: lambda request: not _is_from_broker(request),
    ApiKey.WRITE_SHARE_GROUP_STATE: lambda request: not _is_from_broker(request),
    ApiKey.DELETE_SHARE_GROUP_STATE: lambda request: not _is_from_broker(request),
}
"""The APIs that both programs and administrators use, and how to tell that an administrator removes members from a
group, aborts a transaction, or changes the state of a share partition by hand.
"""

MAX_CHARACTERS: Final = 400_000
"""The length above which an act is split. Topics take records of a megabyte by default."""
_LONGEST_TEXT: Final = 1 << 15
_HIDDEN: Final = frozenset({"error_message", "timeout_ms", "throttle_time_ms"})
_NAMES: Final = ("resource_name", "entity_name")
"""An empty text in these fields stands for the default of all brokers or all clients."""
_ACL_WORDS: Final[dict[str, type[IntEnum]]] = {
    "resource_type": AclResource,
    "resource_type_filter": AclResource,
    "resource_pattern_type": AclPattern,
    "pattern_type": AclPattern,
    "pattern_type_filter": AclPattern,
    "operation": AclOperation,
    "permission_type": AclPermission,
}


def refusal(request: Request[Any], action: Action) -> dict[str, Any]:
    """The event for a request that was not authorized."""
    operation, resource, name = action
    told = {"operation": text_of(operation), "resource": text_of(resource), "name": name}
    return {"event": "refused", **_sender(request), **told}


def login_refusal(connection: Connection, refused: LoginRefused) -> dict[str, Any]:
    """The event for a failed login. The user is the name that the client gave."""
    return {
        "event": "login-refused",
        "user": f"User:{hidden(refused.user)}" if refused.user else "",
        "host": host_of(connection.peer),
        "client": connection.software,
        "request": "SaslAuthenticate",
        "reason": hidden(refused.detail),
    }


def act(request: Request[Any], answer: Any, names: Mapping[bytes, str] | None = None) -> dict[str, Any]:
    """The event for a change or attempted change to the cluster. `errors` lists the errors in the response.

    Without a response, the change may or may not have happened. `names` is from `names_for`.
    """
    return _act(_sender(request), request.body, answer, names or {})


def creation_on_demand(user: str, host: str, client: str | None, body: Any, answer: Any) -> dict[str, Any]:
    """The event for topics that the broker creates because a client asked about them."""
    return _act({"user": user, "host": host, "client": client, "request": "CreateTopics"}, body, answer, {})


def _act(sender: dict[str, Any], body: Any, response: Any, names: Mapping[bytes, str]) -> dict[str, Any]:
    words = _ACL_WORDS if body.API_KEY in (ApiKey.CREATE_ACLS, ApiKey.DELETE_ACLS) else {}
    event = {"event": "act", **sender, "asked": _contents(body, words, names)}
    if response is None:
        return {**event, "answer": None, "errors": []}
    errors = sorted({ErrorCode.of(code).name for code in errors_of(response) if code})
    return {**event, "answer": _contents(response, words, names), "errors": errors}


def names_for(body: Any, image: MetadataImage, token_secret: str | None) -> dict[bytes, str]:
    """The names of what a request identifies by bytes: topics by their ids, and tokens by their passwords."""
    if body.API_KEY == ApiKey.DELETE_TOPICS:
        topics = (image.topics.by_id.get(bytes(topic.topic_id)) for topic in body.topics)
        return {topic.id: topic.name for topic in topics if topic is not None}
    if body.API_KEY in (ApiKey.RENEW_DELEGATION_TOKEN, ApiKey.EXPIRE_DELEGATION_TOKEN) and token_secret is not None:
        for token_id in image.users.tokens:
            if hmac.compare_digest(token_hmac(token_secret, token_id), bytes(body.hmac)):
                return {bytes(body.hmac): token_id}
    return {}


def parts_of(event: dict[str, Any], most: int = MAX_CHARACTERS) -> list[dict[str, Any]]:
    """An act as one event, or as several that each have a part of its `asked` or of its `answer`."""
    if _size(event) <= most:
        return [event]
    empty = {**event, "asked": {}, "answer": event["answer"] and {}}
    parts = [
        {**empty, name: piece} for name in ("asked", "answer") if event[name] for piece in _pieces(event[name], most)
    ]
    return [{**part, "part": number, "parts": len(parts)} for number, part in enumerate(parts, start=1)]


def line(fields: dict[str, Any], node: int, now_ms: int) -> bytes:
    """The line of an event at this time."""
    time = datetime.fromtimestamp(now_ms / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return (
        json.dumps({"time": time, "node": node, **fields}, ensure_ascii=False).encode(errors="backslashreplace") + b"\n"
    )


def _sender(request: Request[Any]) -> dict[str, Any]:
    return {
        "user": str(request.principal),
        "host": request.host,
        "client": request.header.client_id,
        "request": request.body.NAME.removesuffix("Request"),
    }


def _contents(struct: Struct, words: Mapping[str, type[IntEnum]], names: Mapping[bytes, str]) -> dict[str, Any]:
    """The fields that have a value. Bytes may be secrets."""
    found: dict[str, Any] = {}
    for name, kind, *_ in struct.FIELDS:
        value = getattr(struct, name)
        if name in _HIDDEN or value is None or value is False or (name == "value" and kind != "float64"):
            continue  # a float is a quota, not a secret
        if name in words:
            found[name] = text_of(words[name](value))
        elif name.endswith("error_code"):
            if value:
                found[name.removesuffix("_code")] = ErrorCode.of(value).name
        elif kind == "uuid":
            if value != ZERO_UUID:
                found[name] = uuid_text(value)
            if bytes(value) in names:
                found["name"] = names[bytes(value)]
        elif isinstance(value, bytes | bytearray | memoryview):
            if name == "hmac" and bytes(value) in names:
                found["token_id"] = names[bytes(value)]
        elif isinstance(value, list | tuple):
            is_described = name == "configs" and "CreateTopicsResponse" in type(struct).__qualname__
            if value and kind != "[]bytes" and not is_described:
                found[name] = [_shown(item, words, names) for item in value]
        elif value != "" or name in _NAMES:
            found[name] = _shown(value, words, names)
    return found


def _shown(value: Any, words: Mapping[str, type[IntEnum]], names: Mapping[bytes, str]) -> Any:
    if isinstance(value, Struct):
        return _contents(value, words, names)
    if isinstance(value, str):
        return value[:_LONGEST_TEXT]
    if isinstance(value, bytes):
        return uuid_text(value)
    return str(value) if isinstance(value, float) and not math.isfinite(value) else value


def _pieces(fields: dict[str, Any], most: int) -> Iterator[dict[str, Any]]:
    """Each piece has the plain fields, such as a name, and a stretch of one list."""
    lists = {name: value for name, value in fields.items() if isinstance(value, list)}
    plain = {name: value for name, value in fields.items() if name not in lists}
    if not lists:
        yield fields
    for name, items in lists.items():
        stretch: list[Any] = []
        size = 0
        for item in items:
            for piece in _pieces(item, most) if isinstance(item, dict) and _size(item) > most else (item,):
                if stretch and size + _size(piece) > most:
                    yield {**plain, name: stretch}
                    stretch, size = [], 0
                stretch.append(piece)
                size += _size(piece) + len(", ")
        yield {**plain, name: stretch}


def _size(value: Any) -> int:
    return len(json.dumps(value))
