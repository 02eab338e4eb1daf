"""PostgreSQL's types, as the shared code asks for them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from barnabas.connect.connectors.capture.codec import Codec, ColumnType
from barnabas.connect.connectors.capture.definitions import Column
from barnabas.connect.connectors.capture.dialect import Dialect
from barnabas.connect.connectors.postgres.events.schemas import SOURCE
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.connect.connectors.postgres.types.losses import loss_test
from barnabas.connect.connectors.postgres.types.mapping import codec_for, is_binary, is_text
from barnabas.connect.connectors.postgres.types.stand_ins import default_value, unavailable_value
from barnabas.connect.data import Schema


class PostgresDialect(Dialect):
    name = "postgresql"
    source_schema = SOURCE

    def __init__(self, settings: PostgresSettings) -> None:
        self._settings: Final = settings

    def codec(self, kind: ColumnType) -> Codec | None:
        return codec_for(kind, self._settings)

    def default(self, column: Column, codec: Codec) -> Any:
        return default_value(column.default, column.type, codec)

    def is_binary(self, kind: ColumnType) -> bool:
        return is_binary(kind, self._settings)

    def loss_test(self, kind: ColumnType) -> Callable[[Any], bool] | None:
        return None if self.is_text(kind) else loss_test(kind, self._settings)

    def is_text(self, kind: ColumnType) -> bool:
        return is_text(kind, self._settings)

    def unavailable(self, kind: ColumnType, schema: Schema) -> Any:
        return unavailable_value(self._settings.placeholder, kind, schema)
