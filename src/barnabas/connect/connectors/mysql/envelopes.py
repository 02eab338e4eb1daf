"""The parts of Debezium's records that only MySQL has."""

from __future__ import annotations

from typing import Final

from barnabas.connect.connectors.capture.codec import named
from barnabas.connect.connectors.capture.envelopes import Envelopes
from barnabas.connect.connectors.capture.schemas import INT64, OPTIONAL_STRING, STRING
from barnabas.connect.connectors.capture.tables import Values
from barnabas.connect.connectors.mysql.settings import MysqlSettings
from barnabas.connect.connectors.mysql.statements import Name, without_defaults
from barnabas.connect.data import Schema, SourceRecord

_INT32: Final = Schema("int32")
_OPTIONAL_INT32: Final = Schema("int32", optional=True)
_NAMES: Final = Schema.array(STRING, optional=True)
_COLUMN: Final = {
    "name": STRING,
    "jdbcType": _INT32,
    "nativeType": _OPTIONAL_INT32,
    "typeName": STRING,
    **dict.fromkeys(("typeExpression", "charsetName"), OPTIONAL_STRING),
    **dict.fromkeys(("length", "scale"), _OPTIONAL_INT32),
    "position": _INT32,
    **dict.fromkeys(("optional", "autoIncremented", "generated"), Schema("boolean", optional=True)),
    **dict.fromkeys(("comment", "defaultValueExpression"), OPTIONAL_STRING),
    "enumValues": _NAMES,
}
_TABLE: Final = {
    "defaultCharsetName": OPTIONAL_STRING,
    "primaryKeyColumnNames": _NAMES,
    "columns": Schema.array(named("struct", "connector.schema.Column", fields=_COLUMN)),
    "comment": OPTIONAL_STRING,
}
_CHANGE: Final = {
    "type": STRING,
    "id": STRING,
    "table": named("struct", "connector.schema.Table", fields=_TABLE, optional=True),
}


class MysqlEnvelopes(Envelopes[MysqlSettings]):
    def source(self, time: int, table: Name, file: str, pos: int) -> Values:
        """The binlog's events fill in the rest."""
        own = {"table": table[1] or None, "server_id": 0, "gtid": None, "file": file, "pos": pos, "row": 0}
        return self.common_source(time, table[0]) | own | {"thread": None, "query": None}

    def schema_change(self, verb: str, ddl: str, source: Values) -> SourceRecord:
        if source["table"] and self.settings.hides_columns:
            ddl = without_defaults(ddl, lambda it: self.settings.is_hidden(f"{source['db']}.{source['table']}.{it}"))
        name, key = f"connector.{self.dialect.name}.SchemaChange", {"databaseName": source["db"]}
        change = {"type": verb, "id": f'"{source["db"]}"."{source["table"]}"', "table": None}
        value = {"source": source, "ts_ms": self.now // 1000, **key, "schemaName": None, "ddl": ddl}
        value["tableChanges"] = [change] if source["table"] else []
        fields = {
            "source": self.dialect.source_schema,
            "ts_ms": INT64,
            **dict.fromkeys(("databaseName", "schemaName", "ddl"), OPTIONAL_STRING),
            "tableChanges": Schema.array(named("struct", "connector.schema.Change", fields=_CHANGE)),
        }
        schemas = (
            named("struct", f"{name}Value", fields=fields),
            named("struct", f"{name}Key", fields={"databaseName": STRING}),
        )
        return SourceRecord(self.settings.topic_prefix, value, key, *schemas, self._headers, partition=0)
