"""Turns records into the lines of a bulk request, and schemas into mappings. This is pure."""

from __future__ import annotations

import re
from datetime import date, time
from decimal import Decimal
from typing import Any, Final

import msgspec

from barnabas.connect.connectors.placeholders import check_complete, forms_of
from barnabas.connect.connectors.search.settings import SearchSettings
from barnabas.connect.data import DATE, DECIMAL, TIME, TIMESTAMP, DataError, Schema, SinkRecord
from barnabas.connect.data.logical import to_millis

_INDEX: Final = re.compile(r'[^-_+.\\/*?"<>|\s,#:][^\\/*?"<>|\s,#:]*')
"""Names with a leading dot are the server's own, and the other characters would address several indexes."""
_LONGEST_ID: Final = 512
_UNAVAILABLE: Final = forms_of("__debezium_unavailable_value")
_FIELD_TYPES: Final = {
    "int8": "byte",
    "int16": "short",
    "int32": "integer",
    "int64": "long",
    "float32": "float",
    "float64": "double",
    "boolean": "boolean",
    "bytes": "binary",
    DECIMAL: "double",
    **dict.fromkeys((DATE, TIME, TIMESTAMP), "date"),
}
_TEXT: Final = {"type": "text", "fields": {"keyword": {"type": "keyword", "ignore_above": 256}}}
_encode: Final = msgspec.json.Encoder(decimal_format="number").encode


def index_of(topic: str, settings: SearchSettings) -> str:
    """Raises DataError."""
    name = settings.indexes.get(topic, topic).lower().lstrip("-_")
    if not _INDEX.fullmatch(name) or not name.isprintable() or len(name.encode()) > 255:
        raise DataError(f"{topic[:300]!r} cannot be the name of an index")
    return name


def bulk_lines(record: SinkRecord, settings: SearchSettings) -> bytes | None:
    """None for a tombstone that is ignored. Raises DataError."""
    ignores_key = settings.key_ignore or record.topic in settings.topic_key_ignore
    if record.value is None and settings.behavior_on_null_values == "fail":
        raise DataError("the record is a tombstone: set behavior.on.null.values to delete or ignore")
    if record.value is None and (settings.behavior_on_null_values == "ignore" or record.key is None or ignores_key):
        return None
    place = f"{record.original_topic}+{record.original_partition}+{record.offset}"
    target: dict[str, Any] = {
        "_index": index_of(record.topic, settings),
        "_id": place if ignores_key else _id(record.key),
    }
    merges = settings.write_method == "upsert"
    if not ignores_key and not merges:
        target |= {"version": _version(record, settings.external_version_header), "version_type": "external"}
    try:
        if record.value is None:
            return _encode({"delete": target}) + b"\n"
        if not isinstance(record.value, dict):
            raise DataError(f"the value must be a struct or a JSON object, not a {type(record.value).__name__}")
        document = _shaped(record.value, record.value_schema, settings.compact_map_entries)
        if not merges:
            return _encode({"index": target}) + b"\n" + _encode(document) + b"\n"
        if isinstance(document, dict):
            known = {name: value for name, value in document.items() if record.value.get(name) not in _UNAVAILABLE}
            if len(known) < len(document) and not ignores_key:
                check_complete(record, document.keys() - known.keys())
            document = known
        update = {"update": target | {"retry_on_conflict": 5}}
        return _encode(update) + b"\n" + _encode({"doc": document, "doc_as_upsert": True}) + b"\n"
    except (TypeError, UnicodeError, RecursionError) as error:
        raise DataError(f"the record cannot be written as JSON: {error}") from None


def mapping_of(schema: Schema, compact: bool) -> dict[str, Any]:
    if (kind := _FIELD_TYPES.get(schema.logical or schema.type)) is not None:
        return {"type": kind}
    if schema.type == "struct":
        return {"properties": {name: mapping_of(field, compact) for name, field in schema.fields.items()}}
    if schema.values is None:
        return _TEXT
    if schema.keys is None:
        return mapping_of(schema.values, compact)
    if compact and schema.keys.type == "string":
        return {"type": "object"}
    return {"properties": {"key": mapping_of(schema.keys, compact), "value": mapping_of(schema.values, compact)}}


def _id(key: Any) -> str:
    """The server would refuse a whole request for one bad id."""
    if isinstance(key, dict) and len(key) == 1:
        [key] = key.values()
    if type(key) not in (str, int):
        kind = "missing" if key is None else f"a {type(key).__name__}"
        raise DataError(f"the key is {kind}, but a document's id must be text or a whole number; see key.ignore")
    if not 0 < len(str(key).encode(errors="replace")) <= _LONGEST_ID:
        raise DataError(f"a document's id must have 1 to {_LONGEST_ID} bytes")
    return str(key)


def _version(record: SinkRecord, header_name: str) -> int:
    if not header_name:
        return record.offset
    header = record.header(header_name)
    value = header and (header.value.decode(errors="replace") if isinstance(header.value, bytes) else header.value)
    if not re.fullmatch(r"[0-9]{1,19}", str(value)) or int(str(value)) >= 1 << 63:
        raise DataError(f"the header {header_name} must hold the document's version, as a whole number")
    return int(str(value))


def _shaped(value: Any, schema: Schema | None, compact: bool) -> Any:
    if isinstance(value, dict):
        if schema is not None and schema.type == "struct":
            return {name: _shaped(value.get(name), field, compact) for name, field in schema.fields.items()}
        keys, values = (schema.keys, schema.values) if schema is not None else (None, None)
        if keys is None or (compact and keys.type == "string"):
            return {key: _shaped(item, values, compact) for key, item in value.items()}
        return [{"key": _shaped(k, keys, compact), "value": _shaped(v, values, compact)} for k, v in value.items()]
    if isinstance(value, list):
        return [_shaped(item, schema and schema.values, compact) for item in value]
    if isinstance(value, Decimal) and not value.is_finite():
        return None
    return to_millis(value) if isinstance(value, date | time) else value
