"""What the shared code must know of one kind of database."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Any, ClassVar

from barnabas.connect.connectors.capture.codec import Codec, ColumnType
from barnabas.connect.connectors.capture.definitions import Column
from barnabas.connect.data import Schema


class Dialect(ABC):
    name: ClassVar[str]
    """As in `source.connector`."""
    source_schema: ClassVar[Schema]

    @abstractmethod
    def codec(self, kind: ColumnType) -> Codec | None:
        """None if the type is unknown, and the settings leave such columns out."""

    @abstractmethod
    def default(self, column: Column, codec: Codec) -> Any:
        """The default for the column's schema, or None."""

    @abstractmethod
    def is_binary(self, kind: ColumnType) -> bool:
        """Whether `binary.handling.mode` gives the form of the type, or of its items."""

    @abstractmethod
    def loss_test(self, kind: ColumnType) -> Callable[[Any], bool] | None:
        """Finds the values of which the codec keeps only a part. None if there are none."""

    def is_text(self, kind: ColumnType) -> bool:
        """Whether its values come as the database prints them, because no schema is known for them."""
        return False

    def unavailable(self, kind: ColumnType, schema: Schema) -> Any:
        """The placeholder for a value that the log lacks, or None."""
        return None
