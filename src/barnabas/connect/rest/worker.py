"""The routes about the worker itself: its version, health, plugins and loggers."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import trio

import barnabas
from barnabas.connect.herder.refusals import BadRequest, NotFound
from barnabas.connect.herder.rights import Rights
from barnabas.connect.rest.calls import Call, Handler, RestResponse, config_of
from barnabas.connect.runtime.plugins import PluginError
from barnabas.connect.runtime.validation import definition_json

API_VERSION: Final = "4.4.0"
"""The release of Kafka whose API this is. Tools choose their requests by it."""
_HEALTH_SECONDS: Final = 10.0


async def show_version(call: Call) -> RestResponse:
    commit = f"barnabas-{barnabas.__version__}"
    facts = {"version": API_VERSION, "commit": commit, "kafka_cluster_id": call.herder.cluster_id}
    return RestResponse(200, {**facts, "applies_acls": True} if call.caller.is_kafka_user else facts)


async def check_health(call: Call) -> RestResponse:
    with trio.move_on_after(_HEALTH_SECONDS):
        await call.herder.wait_until_member()
        message = "Worker has completed startup and is ready to handle requests."
        return RestResponse(200, {"status": "healthy", "message": message})
    return RestResponse(500, {"status": "unhealthy", "message": "The worker has lost its group, and runs no tasks."})


async def list_plugins(call: Call) -> RestResponse:
    plugins = call.herder.worker.plugins.all()
    if call.flag("connectorsOnly", default=True):
        plugins = [plugin for plugin in plugins if plugin.kind in ("source", "sink")]
    return RestResponse(200, [{"class": each.name, "type": each.kind, "version": each.version} for each in plugins])


async def show_plugin_settings(call: Call) -> RestResponse:
    worker = call.herder.worker
    try:
        worker.plugins.find(call.name)
    except PluginError:
        raise NotFound(f"Unknown plugin {call.name}.") from None
    definitions = await worker.definitions(call.name)
    return RestResponse(200, [definition_json(definition, order) for order, definition in enumerate(definitions)])


async def validate(call: Call) -> RestResponse:
    """A form sends the masks that it got, so they stand for the secrets of the connector that it names."""
    worker, config = call.herder.worker, config_of(await call.body())
    if (named := config.get("connector.class")) is None:
        raise BadRequest("Connector config contains no connector type")
    if not named.removesuffix("Connector").endswith(call.name.removesuffix("Connector")):
        raise BadRequest(f"Included connector type {named} does not match request type {call.name}")
    rights, name = await Rights.of(worker, call.caller), config.get("name", "")
    stored = (await call.herder.state()).connectors.get(name)
    if name:
        await rights.require(name, None, may_create=True)
    if stored is not None and not await rights.visible({name: stored}):
        stored = None
    if stored is not None:
        config = await rights.unmasked(config, stored)
    _, validation = await rights.validated(config, stored)
    return RestResponse(200, validation.to_json())


async def list_loggers(call: Call) -> RestResponse:
    return RestResponse(200, call.herder.loggers.all())


async def show_logger(call: Call) -> RestResponse:
    if (found := call.herder.loggers.all().get(call.name)) is None:
        raise NotFound(f"Logger {call.name} not found.")
    return RestResponse(200, found)


async def set_level(call: Call) -> RestResponse:
    if (level := (await call.body()).get("level")) is None:
        raise BadRequest("Desired 'level' parameter was not specified in request.")
    if call.request.query_params.get("scope", "").lower() != "cluster":
        return RestResponse(200, call.herder.loggers.set(call.name, str(level)))
    await call.herder.set_level_everywhere(call.name, str(level))
    return RestResponse(204)


ROUTES: Final[Mapping[str, Mapping[str, Handler]]] = {
    "/": {"GET": show_version},
    "/health": {"GET": check_health},
    "/connector-plugins": {"GET": list_plugins},
    "/connector-plugins/{name}/config": {"GET": show_plugin_settings},
    "/connector-plugins/{name}/config/validate": {"PUT": validate},
    "/admin/loggers": {"GET": list_loggers},
    "/admin/loggers/{name}": {"GET": show_logger, "PUT": set_level},
}
