"""The routes below `/connectors`."""

from __future__ import annotations

import json
import uuid
from collections.abc import Mapping
from functools import partial
from typing import Any, Final
from urllib.parse import quote

from msgspec.structs import asdict

from barnabas.connect.api.signals import LONGEST_NAME, LONGEST_SIGNAL
from barnabas.connect.api.tables import TableSummary
from barnabas.connect.herder.config_records import Config, Restart, Target
from barnabas.connect.herder.config_state import ConfigState, Connector
from barnabas.connect.herder.decisions import existing
from barnabas.connect.herder.herder import Herder
from barnabas.connect.herder.jobs import Job
from barnabas.connect.herder.refusals import BadRequest, Forbidden, NotFound
from barnabas.connect.herder.rights import Rights
from barnabas.connect.herder.statuses import Status
from barnabas.connect.rest.calls import Call, Handler, RestResponse, changes_of, config_of
from barnabas.connect.runtime.plan import owner_of
from barnabas.protocol.acls import AclOperation
from barnabas.service.access.permissions import on_topic

Json = dict[str, Any]
_INITIAL_STATES: Final[Mapping[str, Target]] = {"RUNNING": "STARTED", "PAUSED": "PAUSED", "STOPPED": "STOPPED"}

# Configs


async def list_connectors(call: Call) -> RestResponse:
    rights, wanted = await Rights.of(call.herder.worker, call.caller), call.request.query_params.getlist("expand")
    visible = await rights.visible((await call.herder.state()).connectors)
    now = call.herder.known_state.connectors
    connectors = {name: each for name, each in visible.items() if name in now and now[name].version == each.version}
    if not wanted:
        return RestResponse(200, sorted(connectors))
    expanded = {name: {"status": _status(call, name)} if "status" in wanted else {} for name in sorted(connectors)}
    if "info" in wanted:
        for name, connector in connectors.items():
            expanded[name]["info"] = await _info(call.herder, name, connector.config, connector)
    return RestResponse(200, expanded)


async def create(call: Call) -> RestResponse:
    body = await call.body()
    name = (changes_of({"name": body.get("name")})["name"] or "").strip()
    config = await call.herder.create(
        name, _named(name, body.get("config")), initial_target(body.get("initial_state")), call.caller
    )
    return await _created(call, name, config)


def initial_target(given: object) -> Target | None:
    if given is not None and str(given).upper() not in _INITIAL_STATES:
        raise BadRequest(f"initial_state must be one of {', '.join(_INITIAL_STATES)}")
    return _INITIAL_STATES.get(str(given).upper())


async def show(call: Call) -> RestResponse:
    connector = existing(await _state(call), call.name)
    return RestResponse(200, await _info(call.herder, call.name, connector.config, connector))


async def show_config(call: Call) -> RestResponse:
    return RestResponse(200, await call.herder.worker.masked(existing(await _state(call), call.name).config))


async def put_config(call: Call) -> RestResponse:
    config, before = await call.herder.put(call.name, _named(call.name, await call.body()), call.caller)
    if before is None:
        return await _created(call, call.name, config)
    return RestResponse(200, await _info(call.herder, call.name, config, before))


async def patch_config(call: Call) -> RestResponse:
    config, before = await call.herder.patch(call.name, changes_of(await call.body()), call.caller)
    return RestResponse(200, await _info(call.herder, call.name, config, before))


async def delete(call: Call) -> RestResponse:
    await call.herder.delete(call.name, call.caller)
    return RestResponse(204)


async def list_tasks(call: Call) -> RestResponse:
    configs = existing(await _state(call), call.name).tasks.configs
    masked = [await call.herder.worker.masked(config) for config in configs]
    return RestResponse(
        200, [{"id": _task_id(call.name, task), "config": config} for task, config in enumerate(masked)]
    )


async def _state(call: Call) -> ConfigState:
    """Raises AccessError unless the caller may see the connector in the path."""
    state = await call.herder.state()
    await call.herder.authorised(call.name, call.caller)
    return state


def _named(name: str, given: object) -> Config:
    config = config_of(given)
    if config.setdefault("name", name) != name:
        raise BadRequest(
            f"Connector name configuration ({config['name']}) doesn't match connector name in the URL ({name})"
        )
    return config


async def _created(call: Call, name: str, config: Config) -> RestResponse:
    location = f"{call.request.base_url}connectors/{quote(name, safe='')}"
    return RestResponse(201, await _info(call.herder, name, config, None), {"Location": location})


async def _info(herder: Herder, name: str, config: Config, connector: Connector | None) -> Json:
    tasks = [_task_id(name, task) for task in range(len(connector.tasks.configs) if connector else 0)]
    masked = await herder.worker.masked(config)
    return {"name": name, "config": masked, "tasks": tasks, "type": herder.worker.kind(config)}


def _task_id(name: str, task: int) -> Json:
    return {"connector": name, "task": task}


# States


async def show_status(call: Call) -> RestResponse:
    existing(await _state(call), call.name, "No status found for connector {}")
    return RestResponse(200, _status(call, call.name))


async def show_task_status(call: Call) -> RestResponse:
    job = _task_in_path(call)
    await _state(call)
    if (status := call.herder.status_of(job)) is None:
        raise NotFound(f"No status found for task {job}")
    return RestResponse(200, _job_status(call.herder, job, status))


async def change_target(target: Target, call: Call) -> RestResponse:
    await call.herder.set_target(call.name, target, call.caller)
    return RestResponse(204 if target == "STOPPED" else 202)


async def restart(call: Call) -> RestResponse:
    request = Restart(call.flag("includeTasks"), call.flag("onlyFailed"))
    existing(await _state(call), call.name, "Unknown connector: {}")
    plan = _status(call, call.name, request)
    await call.herder.restart(call.name, request, call.caller)
    return RestResponse(204) if request == Restart() else RestResponse(202, plan)


async def restart_task(call: Call) -> RestResponse:
    await call.herder.restart(call.name, Restart(task=_task_in_path(call).task), call.caller)
    return RestResponse(204)


async def signal(call: Call) -> RestResponse:
    body = {"id": uuid.uuid4().hex, **await call.body()}
    if not all(isinstance(body.get(name), str) and 0 < len(body[name]) <= LONGEST_NAME for name in ("id", "type")):
        raise BadRequest(f"The type and the id of a signal are strings of up to {LONGEST_NAME} characters")
    if len(message := json.dumps(body)) > LONGEST_SIGNAL:
        raise BadRequest(f"A signal may have {LONGEST_SIGNAL} bytes")
    await call.herder.signal(call.name, message, call.caller)
    return RestResponse(202, {"id": body["id"]})


def _task_in_path(call: Call) -> Job:
    text: str = call.request.path_params["task"]
    if not (text.isascii() and text.isdecimal() and len(text) < 10):
        raise NotFound("HTTP 404 Not Found")
    return Job(call.name, int(text))


def _status(call: Call, name: str, restart: Restart | None = None) -> Json:
    """A new connector is UNASSIGNED until a worker reports it. A new task is left out until then."""
    herder, state = call.herder, call.herder.known_state
    owner = owner_of(state.connectors[name].config)
    itself, *tasks = state.jobs_of(name)
    unassigned = Status(state="UNASSIGNED", worker_id="", generation=-1)
    return {
        "name": name,
        "connector": _job_status(herder, itself, herder.status_of(itself) or unassigned, restart),
        "tasks": [_job_status(herder, job, status, restart) for job in tasks if (status := herder.status_of(job))],
        "type": herder.worker.kind(state.connectors[name].config),
        **({"owner": owner and owner.name} if owner or call.caller.is_kafka_user else {}),
    }


def _job_status(herder: Herder, job: Job, status: Status, restart: Restart | None = None) -> Json:
    restarts = restart is not None and restart.covers(job, has_failed=status.state == "FAILED")
    return {
        **({"id": job.task} if job.is_task else {}),
        "state": "RESTARTING" if restarts else status.state,
        "worker_id": status.worker_id,
        **({"trace": status.trace} if status.trace else {}),
        "version": status.version,
        **(_table_states(herder, job, status.tables) if isinstance(status.tables, TableSummary) else {}),
    }


def _table_states(herder: Herder, job: Job, summary: TableSummary) -> Json:
    shown = herder.claims.shown(job.connector, summary)
    tables = [{"table": name, **asdict(each)} for name, each in shown.tables.items()]
    times = {"last_equal": shown.last_equal} if shown.last_equal else {}
    return {"table_counts": shown.counts, "tables": tables, **times}


# Topics and offsets


async def show_topics(call: Call) -> RestResponse:
    _check_tracking(call)
    await _state(call)
    wanted = [on_topic(AclOperation.DESCRIBE, topic) for topic in call.herder.topics_of(call.name)]
    return RestResponse(200, {call.name: {"topics": sorted(each.name for each in await call.caller.granted(wanted))}})


async def reset_topics(call: Call) -> RestResponse:
    _check_tracking(call)
    if not call.herder.settings.topic_tracking_allow_reset:
        raise Forbidden("Topic tracking reset is disabled.")
    await _state(call)
    await call.herder.forget_topics(call.name, call.caller)
    return RestResponse(202)


def _check_tracking(call: Call) -> None:
    if not call.herder.settings.tracks_topics:
        raise Forbidden("Topic tracking is disabled.")


async def show_offsets(call: Call) -> RestResponse:
    return RestResponse(200, {"offsets": await call.herder.offsets(call.name, call.caller)})


async def alter_offsets(call: Call) -> RestResponse:
    offsets = (await call.body()).get("offsets")
    if not offsets:
        raise BadRequest("Partitions / offsets need to be provided for an alter offsets request")
    if not isinstance(offsets, list) or not all(isinstance(each, dict) for each in offsets):
        raise BadRequest("offsets must be a list of objects with a partition and an offset")
    await call.herder.change_offsets(call.name, offsets, call.caller)
    return RestResponse(200, {"message": "The offsets for this connector have been altered successfully"})


async def reset_offsets(call: Call) -> RestResponse:
    await call.herder.change_offsets(call.name, None, call.caller)
    return RestResponse(200, {"message": "The offsets for this connector have been reset successfully"})


ROUTES: Final[Mapping[str, Mapping[str, Handler]]] = {
    "/connectors": {"GET": list_connectors, "POST": create},
    "/connectors/{name}": {"GET": show, "DELETE": delete},
    "/connectors/{name}/config": {"GET": show_config, "PUT": put_config, "PATCH": patch_config},
    "/connectors/{name}/status": {"GET": show_status},
    "/connectors/{name}/pause": {"PUT": partial(change_target, "PAUSED")},
    "/connectors/{name}/resume": {"PUT": partial(change_target, "STARTED")},
    "/connectors/{name}/stop": {"PUT": partial(change_target, "STOPPED")},
    "/connectors/{name}/restart": {"POST": restart},
    "/connectors/{name}/signals": {"POST": signal},
    "/connectors/{name}/tasks": {"GET": list_tasks},
    "/connectors/{name}/tasks/{task}/status": {"GET": show_task_status},
    "/connectors/{name}/tasks/{task}/restart": {"POST": restart_task},
    "/connectors/{name}/topics": {"GET": show_topics},
    "/connectors/{name}/topics/reset": {"PUT": reset_topics},
    "/connectors/{name}/offsets": {"GET": show_offsets, "PATCH": alter_offsets, "DELETE": reset_offsets},
}
