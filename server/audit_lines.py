"""The lines of the audit log: a JSON object for each refusal and each administrative act. Pure.

    {"time": "2027-01-31T12:00:00.000Z", "node": 1, "event": "refused", "user": "User:shop", "host": "10.0.0.5",
     "client": "till-7", "request": "Produce", "operation": "write", "resource": "topic", "name": "orders"}
    {..., "event": "act", "user": "User:ops", ..., "request": "DeleteTopics",
     "asked": {"topics": [{"name": "orders"}]}, "errors": []}

Values of settings and passwords are left out.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import UTC, datetime
from enum import IntEnum
from typing import TYPE_CHECKING, Any, Final

from barnabas.net.addresses import host_of
from barnabas.protocol.acls import AclOperation, AclPattern, AclPermission, AclResource, text_of
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.error_replies import errors_of
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.message import Struct

if TYPE_CHECKING:
    from barnabas.server.connection import Connection
    from barnabas.server.dispatch import Request
    from barnabas.server.rights import Action
    from barnabas.server.sasl import LoginRefused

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
        ApiKey.ALTER_USER_SCRAM_CREDENTIALS,
        ApiKey.CREATE_ACLS,
        ApiKey.DELETE_ACLS,
        ApiKey.CREATE_DELEGATION_TOKEN,
        ApiKey.RENEW_DELEGATION_TOKEN,
        ApiKey.EXPIRE_DELEGATION_TOKEN,
        ApiKey.ALTER_CLIENT_QUOTAS,
        ApiKey.DELETE_GROUPS,
        ApiKey.OFFSET_DELETE,
    }
)
"""The APIs that change the cluster, and not only the client's own records or offsets."""

_MOST_CHARACTERS: Final = 8192
"""The maximum length of the `asked` field."""
_HIDDEN: Final = frozenset({"value", "timeout_ms"})
_ACL_WORDS: Final[dict[str, type[IntEnum]]] = {
    "resource_type": AclResource,
    "resource_type_filter": AclResource,
    "resource_pattern_type": AclPattern,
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
        "user": f"User:{refused.user}" if refused.user else "",
        "host": host_of(connection.peer),
        "client": connection.software,
        "request": "SaslAuthenticate",
        "reason": refused.detail,
    }


def act(request: Request[Any], answer: Any) -> dict[str, Any]:
    """The event for a change or attempted change to the cluster. `errors` lists the errors in the answer."""
    words = _ACL_WORDS if request.body.API_KEY in (ApiKey.CREATE_ACLS, ApiKey.DELETE_ACLS) else {}
    asked: Any = _contents(request.body, words)
    if len(json.dumps(asked)) > _MOST_CHARACTERS:
        asked = {name: f"{len(value)} of them" for name, value in asked.items() if isinstance(value, list)}
    errors = sorted({ErrorCode.of(code).name for code in errors_of(answer) if code})
    return {"event": "act", **_sender(request), "asked": asked, "errors": errors}


def line(fields: dict[str, Any], node: int, now_ms: int) -> bytes:
    """The line of an event at this time."""
    time = datetime.fromtimestamp(now_ms / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return json.dumps({"time": time, "node": node, **fields}, ensure_ascii=False).encode() + b"\n"


def _sender(request: Request[Any]) -> dict[str, Any]:
    return {
        "user": str(request.principal),
        "host": request.host,
        "client": request.header.client_id,
        "request": request.body.NAME.removesuffix("Request"),
    }


def _contents(struct: Struct, words: dict[str, type[IntEnum]]) -> dict[str, Any]:
    return dict(_fields(struct, words))


def _fields(struct: Struct, words: dict[str, type[IntEnum]]) -> Iterator[tuple[str, Any]]:
    """The fields that have a value. Bytes may be secrets."""
    for name, *_ in struct.FIELDS:
        value = getattr(struct, name)
        if name in words:
            yield name, text_of(words[name](value))
        elif isinstance(value, Struct):
            yield name, _contents(value, words)
        elif isinstance(value, list) and value and not isinstance(value[0], bytes | memoryview):
            yield name, [_contents(item, words) if isinstance(item, Struct) else item for item in value]
        elif value and (isinstance(value, float) or (isinstance(value, str | int) and name not in _HIDDEN)):
            yield name, value  # a float is a quota, not a secret
