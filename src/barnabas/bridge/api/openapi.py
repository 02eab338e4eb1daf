"""The OpenAPI document, from the table of routes and the types that check their requests."""

from __future__ import annotations

import re
from functools import cache
from typing import Any

import msgspec

import barnabas
from barnabas.bridge.api.call import V2, Path
from barnabas.bridge.api.routes import ROUTES, Route


class Error(msgspec.Struct):
    """A failed produce request also has `offsets`, and a poll that met an undecodable record has `record`."""

    error_code: int
    message: str


@cache
def document() -> dict[str, Any]:
    types = [Error, *(each for route in ROUTES.values() for each in (route.body, route.result) if each is not None)]
    found, components = msgspec.json.schema_components(types, ref_template="#/components/schemas/{name}")
    schemas = dict(zip(types, found, strict=True))
    paths: dict[str, dict[str, Any]] = {}
    for name, route in ROUTES.items():
        method, path = name.split()
        paths.setdefault(path, {})[method.lower()] = _operation(path, route, schemas)
    logins = {scheme: {"type": "http", "scheme": scheme} for scheme in ("basic", "bearer")}
    return {
        "openapi": "3.1.0",
        "info": {"title": "Barnabas bridge", "version": barnabas.__version__},
        "paths": paths,
        "components": {"schemas": components, "securitySchemes": logins},
        "security": [{}, *({scheme: []} for scheme in logins)],
    }


def _operation(path: str, route: Route, schemas: dict[Any, Any]) -> dict[str, Any]:
    def content(media_types: Any, type: Any) -> dict[str, Any]:
        return {"content": {each: {"schema": schemas[type]} for each in media_types}}

    parameters: list[dict[str, Any]] = [
        {"name": name, "in": "path", "required": True, "schema": {**_fields(Path)[name]}}
        for name in re.findall(r"\{(\w+)\}", path)
    ]
    for each in parameters:
        del each["schema"]["default"]
    parameters += [{"name": name, "in": "query", "schema": each} for name, each in _fields(route.query).items()]
    responses = {"default": {"description": "An error", **content([V2, "application/json"], Error)}}
    if route.result is not None:
        responses["200"] = {"description": "The result", **content(route.returns, route.result)}
    if route.result is None or route.may_be_empty:
        responses[str(route.status)] = {"description": "Done"}
    body = {} if route.body is None else {"requestBody": content(route.takes, route.body)}
    return {"summary": route.summary, "parameters": parameters, **body, "responses": responses}


def _fields(type: Any) -> dict[str, Any]:
    return {} if type is None else dict(msgspec.json.schema_components([type])[1][type.__name__]["properties"])
