"""Avro's container files, with the schemas that AvroConverter would register."""

from __future__ import annotations

import json
from functools import lru_cache
from io import BytesIO
from typing import Any, Final, NamedTuple

from fastavro.schema import SchemaParseException
from fastavro.write import Writer

from barnabas.connect.connectors.s3.formats import CACHED_SCHEMAS, File, RowFile
from barnabas.connect.connectors.s3.settings import S3Settings
from barnabas.connect.converters.registry.avro import AvroCodec
from barnabas.connect.converters.registry.avro_schemas import UNION, Style, describe
from barnabas.connect.data import DataError, Schema


class _Block(NamedTuple):
    """Encoded records, as fastavro passes them from one file to another."""

    num_records: int
    bytes_: BytesIO


class Avro:
    extension = ".avro"
    mixes_schemas = False

    def __init__(self, settings: S3Settings) -> None:
        self._compression: Final = settings.avro_codec
        self._style: Final = Style(settings.enhanced_avro_schema_support, settings.connect_meta_data)

    def new_file(self, schema: Schema | None) -> File:
        if schema is None:
            raise DataError("AvroFormat needs records with schemas")
        text, codec = _compiled(schema, self._style)

        def finish(rows: bytearray, count: int) -> bytes:
            content = BytesIO()
            block: Any = _Block(count, BytesIO(rows))
            Writer(content, json.loads(text), self._compression).write_block(block)
            return content.getvalue()

        return RowFile(lambda record: codec.encode_row(record.value), finish)


@lru_cache(CACHED_SCHEMAS)
def _compiled(schema: Schema, style: Style) -> tuple[str, AvroCodec]:
    style = style._replace(full_names=_has_full_names(schema))
    text = json.dumps(describe(schema.replace(optional=False), style))  # tombstones are never written
    try:
        Writer(BytesIO(), json.loads(text))  # a refusal must come now, and not when the file is full
        return text, AvroCodec(text, replaces_nulls=False, full_names=style.full_names)
    except (ValueError, SchemaParseException) as error:
        raise DataError(f"the schema cannot be written as Avro: {error}") from None


def _has_full_names(schema: Schema) -> bool:
    """Whether the converter has put namespaces into the names of a union's branches."""
    is_own = schema.name == UNION and any("." in name for name in schema.fields)
    return is_own or any(map(_has_full_names, [schema.values] if schema.values else schema.fields.values()))
