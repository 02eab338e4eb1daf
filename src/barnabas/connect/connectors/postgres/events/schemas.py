"""The schemas that are the same for every table."""

from __future__ import annotations

from typing import Final

from barnabas.connect.connectors.postgres.types.codec import named
from barnabas.connect.data import Schema

_STRING: Final = Schema("string")
_INT64: Final = Schema("int64")
_OPTIONAL_STRING: Final = Schema("string", optional=True)
_OPTIONAL_INT64: Final = Schema("int64", optional=True)
_SNAPSHOT_MARKS: Final = "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental"

_SOURCE: Final = named(
    "struct",
    "connector.postgresql.Source",
    fields={
        "version": _STRING,
        "connector": _STRING,
        "name": _STRING,
        "ts_ms": _INT64,
        "snapshot": named(
            "string", "data.Enum", parameters={"allowed": _SNAPSHOT_MARKS}, optional=True, default="false"
        ),
        "db": _STRING,
        "sequence": _OPTIONAL_STRING,
        "ts_us": _OPTIONAL_INT64,
        "ts_ns": _OPTIONAL_INT64,
        "schema": _STRING,
        "table": _STRING,
        "txId": _OPTIONAL_INT64,
        "lsn": _OPTIONAL_INT64,
        "xmin": _OPTIONAL_INT64,
        "origin": _OPTIONAL_STRING,
        "origin_lsn": _OPTIONAL_INT64,
    },
)
_PLACE_IN_TRANSACTION: Final = Schema.struct(
    {"id": _STRING, "total_order": _INT64, "data_collection_order": _INT64},
    name="event.block",
    version=1,
    optional=True,
)
_TABLE_COUNT: Final = Schema.struct(
    {"data_collection": _STRING, "event_count": _INT64}, name="event.collection", version=1, optional=True
)

BOUNDARY_KEY: Final = named("struct", "connector.common.TransactionMetadataKey", fields={"id": _STRING})
BOUNDARY: Final = named(
    "struct",
    "connector.common.TransactionMetadataValue",
    fields={
        "status": _STRING,
        "id": _STRING,
        "event_count": _OPTIONAL_INT64,
        "data_collections": Schema.array(_TABLE_COUNT, optional=True),
        "ts_ms": _INT64,
    },
)
HEARTBEAT_KEY: Final = named("struct", "connector.common.ServerNameKey", fields={"serverName": _STRING})
HEARTBEAT: Final = named("struct", "connector.common.Heartbeat", fields={"ts_ms": _INT64})
NOTE_KEY: Final = named("struct", "connector.postgresql.MessageKey", fields={"prefix": _OPTIONAL_STRING})


def envelope_schema(name: str, row: Schema) -> Schema:
    fields = {"before": row, "after": row, "source": _SOURCE, "transaction": _PLACE_IN_TRANSACTION, "op": _STRING}
    return Schema.struct(fields | dict.fromkeys(("ts_ms", "ts_us", "ts_ns"), _OPTIONAL_INT64), name=name, version=2)


def note_schema(content: Schema) -> Schema:
    message = {"prefix": _OPTIONAL_STRING, "content": content.replace(optional=True)}
    fields = {
        "op": _STRING,
        "ts_ms": _OPTIONAL_INT64,
        "source": _SOURCE,
        "transaction": _PLACE_IN_TRANSACTION,
        "message": named("struct", "connector.postgresql.Message", fields=message),
    }
    return named("struct", "connector.postgresql.MessageValue", fields=fields)
