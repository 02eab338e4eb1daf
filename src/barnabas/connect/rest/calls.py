"""A request as a route sees it, and the response that the route gives."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeAlias
from urllib.parse import unquote

import msgspec
from starlette.requests import Request

from barnabas.connect.connector_files import config_of_json
from barnabas.connect.herder.herder import Herder
from barnabas.connect.herder.refusals import BadRequest, Refusal
from barnabas.service.access.callers import NOBODY, Caller


class UnsupportedMediaType(Refusal):
    status = 415


@dataclass(frozen=True, slots=True)
class RestResponse:
    """A body of None is empty, and one that is a `Response` is sent as it is."""

    status: int
    body: object = None
    headers: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Call:
    herder: Herder
    request: Request
    caller: Caller = NOBODY

    @property
    def name(self) -> str:
        """The connector, plugin or logger in the path."""
        return unquote(self.request.path_params["name"])

    def flag(self, name: str, *, default: bool = False) -> bool:
        text = self.request.query_params.get(name)
        return default if text is None else text.lower() == "true"

    async def body(self) -> dict[str, Any]:
        """The JSON object in the request."""
        kind = self.request.headers.get("content-type", "application/json")
        if kind.partition(";")[0].strip().lower() != "application/json":
            raise UnsupportedMediaType("HTTP 415 Unsupported Media Type")
        try:
            found = msgspec.json.decode(await self.request.body())
        except (ValueError, RecursionError) as error:
            raise BadRequest(f"The request's body is not valid: {error}") from None
        if not isinstance(found, dict):
            raise BadRequest("The request's body must be a JSON object")
        return found


Handler: TypeAlias = Callable[[Call], Awaitable[RestResponse]]


def changes_of(found: object) -> dict[str, str | None]:
    try:
        return config_of_json(found)
    except ValueError as error:
        raise BadRequest(f"The connector's config is not valid: {error}") from None


def config_of(found: object) -> dict[str, str]:
    changes = changes_of(found)
    if nulls := [name for name, value in changes.items() if value is None]:
        raise BadRequest(f"Null value can not be supplied as the configuration value: {json.dumps(nulls[0])}")
    return {name: value for name, value in changes.items() if value is not None}
