"""The table of types, from what the converters and SQL make of each."""

from __future__ import annotations

import json
import re
from typing import cast

from barnabas.connect.converters.json.writing import Style
from barnabas.connect.converters.registry import avro_schemas, json_schema, protobuf_schemas
from barnabas.connect.data import DECIMAL, Schema, Type
from barnabas.schemas.avro.parser import parse_avro
from barnabas.schemas.avro.resolving import resolve
from barnabas.schemas.json.resolving import KINDS
from barnabas.schemas.logical import TABLE, TEMPORAL, Logical
from barnabas.schemas.times import UNITS
from barnabas.sql.formats.resolved import sql_type
from docgen import markdown

_INTRODUCTION = """\
Each row is a type of Connect, what the [converters](../connect/converters.md) write for it, and the column that
[SQL](../sql/formats.md) infers. Where a format has no such type, properties such as `connect.name` keep it.
An instant is the same moment everywhere. A timestamp is what a calendar and a clock show, in no zone."""


def page() -> str:
    text = Schema("string")
    plain = [Schema(cast("Type", each)) for each in KINDS]
    plain += [Schema.array(text), Schema.map(text, text), Schema("struct")]
    rows = [[each.type, "", *_cells(each)] for each in plain]
    for row in TABLE:
        is_kafkas = row.family == "Protobuf" or row.name in avro_schemas.LOGICAL_TYPES.values()
        if row.is_title and not is_kafkas:
            schema = Schema.decimal(2) if row.name == DECIMAL else Schema(cast("Type", row.base), name=row.name)
            rows.append([markdown.code(row.name), _meaning(row), *_cells(schema)])
    table = markdown.table(["Connect", "meaning", "Avro", "Protobuf", "JSON Schema", "SQL"], rows)
    return markdown.page("Types", "src/barnabas/schemas/logical.py", _INTRODUCTION, table)


def _meaning(row: Logical) -> str:
    unit = "ISO 8601" if row.base == "string" else UNITS[row.unit]
    return row.kind.replace("_", " ") + (f", in {unit}" if row.kind in TEMPORAL else "")


def _cells(schema: Schema) -> list[str]:
    avro = parse_avro(json.dumps(avro_schemas.describe(schema)), []).type
    file = protobuf_schemas.describe(Schema.struct({"field": schema}), "optional", annotates=False)
    column = sql_type(resolve(avro))
    return [
        avro.properties.get("logicalType", avro.kind),
        "message" if schema.type == "struct" else re.findall(r"  \.?([\w.]+).* field = 1", file)[0],
        json_schema.describe(schema, Style())["type"],
        markdown.code(column.kind) if column else "",
    ]
