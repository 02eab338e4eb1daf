"""The list of connectors, the page of one, and the choice of a class."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import Any

from starlette.responses import Response

from barnabas.connect.client import WorkerError
from barnabas.console.connectors.drafts import paste
from barnabas.console.connectors.worker import all_definitions, masker_of, worker_of
from barnabas.console.frame import Visit, explain, listing
from barnabas.console.sweep.rows import GroupRow
from barnabas.console.sweep.shared import sweep_of
from barnabas.protocol.acls import AclOperation


@dataclass(frozen=True, slots=True)
class Row:
    name: str
    type: str
    connector_class: str
    state: str
    running: int
    tasks: int


def state_of(status: Any) -> str:
    return "FAILED" if any(task["state"] == "FAILED" for task in status["tasks"]) else str(status["connector"]["state"])


def group_of(sink: str, config: dict[str, Any]) -> str:
    return str(config.get("consumer.override.group.id") or f"connect-{sink}").strip()


async def _lag_of(visit: Visit, sink: str, config: dict[str, Any]) -> tuple[GroupRow | None, str]:
    """The row of a sink's group, or why its lag is unknown."""
    if (config.get("consumer.override.bootstrap.servers") or visit.bootstrap) != visit.bootstrap:
        return None, "it may read another cluster"
    sweep = sweep_of(visit)
    if (picture := await sweep.picture()) is None or sweep.failure:
        return None, "the cluster has not answered"
    if (row := picture.groups.get(group_of(sink, config))) is None:
        return None, "it has no group that you may see"
    if config.get("topics.regex") and not row.members:
        return None, "its topics are known only while it runs"
    named = {topic.strip() for topic in (config.get("topics") or "").split(",")}
    if uncounted := named - {"", *(each.topic for each in row.readings)}:
        return None, f"no offsets are known for {min(uncounted)}"
    return (None, "its group's offsets are not known") if row.stale or row.lag is None else (row, "")


def _row(name: str, found: Any) -> Row:
    status, states = found["status"], [task["state"] for task in found["status"]["tasks"]]
    connector_class = (found["info"]["config"].get("connector.class") or "").rpartition(".")[2]
    return Row(name, status["type"], connector_class, state_of(status), states.count("RUNNING"), len(states))


async def connector_list(visit: Visit) -> Response:
    if visit.cluster.connect is None:
        return visit.render("connectors/none.html")
    found = await (await worker_of(visit, AclOperation.DESCRIBE)).connectors()
    all_rows = [_row(name, each) for name, each in sorted(found.items()) if {"status", "info"} <= each.keys()]
    keys = {"name": lambda row: row.name, "state": lambda row: row.state}
    rows = listing(visit, all_rows, keys, lambda row: f"{row.name} {row.connector_class}")
    return visit.render("connectors/list.html", rows=rows, has_any=bool(all_rows))


async def class_list(visit: Visit) -> Response:
    if visit.request.method == "POST":
        return await paste(visit)
    plugins = await (await worker_of(visit, AclOperation.DESCRIBE)).plugins()
    return visit.render("connectors/classes.html", plugins=sorted(plugins, key=lambda each: each["type"], reverse=True))


async def connector_page(visit: Visit, name: str) -> Response:
    """A trace or an offset may quote a record, so neither is shown while any records are hidden."""
    worker, shows_records = await worker_of(visit, AclOperation.DESCRIBE), not visit.console.settings.withholds
    config = (await worker.info(name))["config"]
    definitions = await all_definitions(worker, config)
    masker = masker_of(definitions, config)
    parts: dict[str, Any] = {"status": None, "topics": [], "offsets": []}
    problems = []
    for part, ask in ("status", worker.status), ("topics", worker.topics), ("offsets", worker.offsets):
        try:
            parts[part] = await ask(name)
        except WorkerError as error:
            if error.status != 404:  # a new connector has no status yet
                problems.append(explain(WorkerError(error.status, masker.scrubbed(str(error)))))
    for each in [parts["status"]["connector"], *parts["status"]["tasks"]] if parts["status"] else ():
        each["trace"] = masker.scrubbed(each.get("trace") or "")
    offsets = [(_pairs(each["partition"]), _pairs(each["offset"])) for each in parts["offsets"] if shows_records]
    is_sink = parts["status"] and parts["status"]["type"] == "sink"
    group, why_unknown = await _lag_of(visit, name, config) if is_sink else (None, "")
    return visit.render(
        "connectors/connector.html",
        name=name,
        group=group,
        why_unknown=why_unknown,
        status=parts["status"],
        topics=sorted(parts["topics"]),
        offsets=listing(visit, offsets, {"partition": lambda row: row[0]}, lambda row: row[0]),
        config=sorted(masker.masked().items()),
        problems=problems,
        shows_records=shows_records,
    )


def _pairs(fields: dict[str, Any] | None) -> str:
    return " ".join(f"{name}={json.dumps(value, ensure_ascii=False)}" for name, value in (fields or {}).items())
