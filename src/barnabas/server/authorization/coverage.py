"""Finds the fields of a request that name a resource, and that no need of its API checks.

The guard refuses to serve an API that has such a field. So a new API, or a new version that names topics by id, cannot
reach its handler with a resource that nobody has authorised.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Final

from barnabas.protocol.message import RequestMessage, Struct
from barnabas.server.authorization.needs import EVERYTHING, Need

_RESOURCE: Final = re.compile(
    r"""(.*/)? (
        \w*topic\w*(/name)? | groups(_names)? | group_ids? | \w*transactional_ids? | resource_name
        | key | coordinator_keys
    )""",
    re.VERBOSE,
)
"""The paths under which Kafka's schemas name topics, groups and transactional ids. A test compares it with them."""


def unchecked(request_class: type[RequestMessage], needs: Iterable[Need]) -> list[str]:
    """The paths of those fields. A need that covers a list covers all fields of its entries."""
    covered = [path for need in needs for path in need.covers]
    if EVERYTHING in covered:
        return []
    prefixes = tuple(f"{path}/" for path in covered)
    return [path for path in resource_fields(request_class) if not f"{path}/".startswith(prefixes)]


def resource_fields(request_class: type[RequestMessage]) -> list[str]:
    """The paths of the fields that name a resource in some version, such as `topics/topic_id`."""
    return [path for path in _names_and_ids(request_class, request_class) if _RESOURCE.fullmatch(path)]


def _names_and_ids(message: type[RequestMessage], struct: type[Struct]) -> Iterator[str]:
    for name, kind, *_ in struct.FIELDS:
        element = kind.removeprefix("[]")
        if element in ("string", "uuid"):
            yield name
        elif element[0].isupper():
            yield from (f"{name}/{path}" for path in _names_and_ids(message, getattr(message, element)))
