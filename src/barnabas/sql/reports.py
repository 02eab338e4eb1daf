"""A statement's response, as sentences and tables for people. The shell and the console show them."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from barnabas.sql.client import Entity, value_text


class Table(msgspec.Struct, frozen=True):
    columns: Sequence[str]
    rows: Sequence[Sequence[str]]


Block = str | Table
"""A text may have several lines."""
_OF_ALL: Final = ("@type", "statementText", "warnings")


def blocks_of(entity: Entity) -> list[Block]:
    """A response of an unknown kind or shape, perhaps from another server's release, is shown field by field."""
    try:
        blocks = list(_BY_TYPE.get(entity["@type"], _fields)(entity))
        return [*blocks, *(f"Warning: {each['message']}" for each in entity.get("warnings") or ())]
    except (KeyError, TypeError, AttributeError):
        return [f"{_title(name)}: {_cell(value)}" for name, value in entity.items()]


def type_text(schema: Mapping[str, Any]) -> str:
    """The type of a field in a description, as in SQL."""
    match schema["type"]:
        case "ARRAY":
            return f"ARRAY<{type_text(schema['memberSchema'])}>"
        case "MAP":
            key = type_text(schema["keySchema"]) if schema.get("keySchema") else "STRING"
            return f"MAP<{key}, {type_text(schema['memberSchema'])}>"
        case "STRUCT":
            fields = ", ".join(f"{each['name']} {type_text(each['schema'])}" for each in schema["fields"])
            return f"STRUCT<{fields}>"
        case "DECIMAL" if sizes := schema.get("parameters"):
            return f"DECIMAL({sizes['precision']}, {sizes['scale']})"
    return str(schema["type"])


def _title(name: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])|_", " ", name).capitalize()


def _cell(value: object) -> str:
    if isinstance(value, list) and not any(isinstance(each, dict) for each in value):
        return ", ".join(map(value_text, value))
    return "" if value is None else value_text(value)


def _table(items: Iterable[Mapping[str, Any]], **columns: str) -> Table:
    """`columns` has the title of each field."""
    return Table(list(columns.values()), [[_cell(item.get(name)) for name in columns] for item in items])


def _fields(entity: Mapping[str, Any]) -> Iterator[Block]:
    for name, value in entity.items():
        if name in _OF_ALL or value in (None, "", [], {}):
            continue
        if isinstance(value, dict):
            yield from _fields(value)
        elif isinstance(value, list) and isinstance(value[0], dict):
            yield _table(value, **{field: _title(field) for field in value[0]})
        else:
            yield f"{_title(name)}: {_cell(value)}"


def _facts(found: Mapping[str, Any], *names: str) -> str:
    return "\n".join(f"{_title(name)}: {_cell(found[name])}" for name in names if found.get(name))


def _columns(fields: Iterable[Mapping[str, Any]]) -> Table:
    rows = [[each["name"], type_text(each["schema"]), (each.get("type") or "").lower()] for each in fields]
    return Table(["Column", "Type", "Role"], rows)


def _sources(sources: Iterable[Mapping[str, Any]]) -> Table:
    titles = {"keyFormat": "Key format", "valueFormat": "Value format", "isWindowed": "Windowed"}
    return _table(sources, name="Name", topic="Topic", **titles)


def _queries(queries: Sequence[Mapping[str, Any]]) -> Iterator[Block]:
    yield _table(queries, id="Query", queryType="Type", state="State", sinks="Writes to", queryString="Statement")
    yield from (_stop(it["id"], it["stop"]) for it in queries if it.get("stop"))


def _stop(id: str, stop: Mapping[str, Any]) -> str:
    lines = [
        f"{id} has stopped at {stop['place']}.",
        _facts(stop, "reason", "key", "value"),
        stop["skip"] and f"To skip this record: {stop['skip']}",
        f"To send all such records to a topic: {stop['deadLetters']}",
    ]
    return "\n".join(filter(None, lines))


def _topics(entity: Entity) -> Iterator[Block]:
    topics = [
        {"name": each["name"], "count": len(each["replicaInfo"]), "most": max(each["replicaInfo"], default=0)} | each
        for each in entity["topics"]
    ]
    groups = {"consumerGroupCount": "Groups", "consumerCount": "Consumers"} if "extended" in entity["@type"] else {}
    yield _table(topics, name="Topic", count="Partitions", most="Replicas", **groups)


def _source(found: Mapping[str, Any]) -> Iterator[Block]:
    yield _facts(found, "name", "type", "topic", "keyFormat", "valueFormat", "windowType", "timestamp")
    yield _columns(found["fields"])
    if not found.get("extended"):
        return
    yield _facts(found, "partitions", "replication", "statement", "sourceConstraints", "statistics", "errorStats")
    for name, title in ("writeQueries", "Queries that write to it:"), ("readQueries", "Queries that read it:"):
        if found.get(name):
            yield from (title, *_queries(found[name]))
    yield from _progress(found)
    for group in found.get("queryOffsetSummaries") or ():
        offsets = [
            each | {"topic": topic["kafkaTopic"], "lag": each["logEndOffset"] - each["consumerOffset"]}
            for topic in group["topicSummaries"]
            for each in topic["offsets"]
        ]
        yield f"Offsets of the group {group['groupId']}:"
        yield _table(offsets, topic="Topic", partition="Partition", consumerOffset="Offset", lag="Offset lag")


def _progress(found: Mapping[str, Any]) -> Iterator[Block]:
    if found.get("watermarks"):
        yield _table(found["watermarks"], task="Task", watermark="Watermark", heldBy="Held back by")
    if found.get("skippedRows"):
        counts = {
            "late": "Late",
            "unreadable": "Unreadable",
            "failed": "Failed",
            "null": "NULL key",
            "outOfOrder": "Out of order",
            "missed": "Missed",
            "unmatched": "No partner",
        }
        yield "Rows that were skipped, have failed, came out of order or found no partner:"
        yield _table(found["skippedRows"], query="Query", step="Step", **counts)
    yield from (f"Warning: {each}" for each in found.get("queryWarnings") or ())
    yield from dict.fromkeys(f"Error: {each['errorMessage']}" for each in found.get("queryErrors") or ())


def _query(found: Mapping[str, Any]) -> Iterator[Block]:
    yield _facts(found, "id", "queryType", "state", "statementText", "sources", "sinks", "overriddenProperties")
    if more := _facts(found, "deadLetterTopic", "skippedRecords"):
        yield more
    yield _columns(found["fields"])
    yield from (f"{_title(name)}:\n{found[name].rstrip()}" for name in ("executionPlan", "topology") if found.get(name))
    yield from _progress(found)
    if found.get("stop"):
        yield _stop(found["id"], found["stop"])


def _connector(entity: Entity) -> Iterator[Block]:
    status = entity["status"]
    yield _facts(
        entity | status | status["connector"], "name", "type", "connectorClass", "state", "worker_id", "topics"
    )
    yield _table(status["tasks"], id="Task", state="State", worker_id="Worker id")
    yield from (f"Error: {each['trace']}" for each in (status["connector"], *status["tasks"]) if each.get("trace"))
    if entity["sources"]:
        yield _table(entity["sources"], name="Name", type="Type", topic="Topic")


def _function(entity: Entity) -> Iterator[Block]:
    yield _facts(entity, "name", "type", "description")
    rows = [
        [
            ", ".join(f"{part.get('name') or ''} {part['type']}".strip() for part in each["arguments"]),
            each["returnType"],
        ]
        for each in entity["functions"]
    ]
    yield Table(["Arguments", "Returns"], rows)


_BY_TYPE: Final[Mapping[str, Callable[[Entity], Iterable[Block]]]] = {
    "currentStatus": lambda entity: [entity["commandStatus"]["message"]],
    "warning_entity": lambda entity: [entity["message"]],
    "connector_info": lambda entity: [f"Created the connector {entity['info']['name']}."],
    "connector_description": _connector,
    "drop_connector": lambda entity: [f"Dropped the connector {entity['connectorName']}."],
    "streams": lambda entity: [_sources(entity["streams"])],
    "tables": lambda entity: [_sources(entity["tables"])],
    "queries": lambda entity: _queries(entity["queries"]),
    "kafka_topics": _topics,
    "kafka_topics_extended": _topics,
    "sourceDescription": lambda entity: _source(entity["sourceDescription"]),
    "source_descriptions": lambda entity: [block for each in entity["sourceDescriptions"] for block in _source(each)],
    "queryDescription": lambda entity: _query(entity["queryDescription"]),
    "query_descriptions": lambda entity: [block for each in entity["queryDescriptions"] for block in _query(each)],
    "describe_function": _function,
    "function_names": lambda entity: [_table(entity["functions"], name="Function", type="Kind", category="Category")],
    "properties": lambda entity: [_table(entity["properties"], name="Property", value="Value")],
    "variables": lambda entity: [_table(entity["variables"], name="Variable", value="Value")],
    "type_list": lambda entity: [
        Table(["Type", "Stands for"], [[name, type_text(each)] for name, each in entity["types"].items()])
    ],
}
