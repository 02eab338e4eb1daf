"""A table as the catalog and the stream describe it."""

from __future__ import annotations

from enum import Enum

from msgspec import Struct

from barnabas.connect.connectors.capture.codec import ColumnType


class Toast(Enum):
    UNCHANGED = "unchanged"
    """A large value that an update did not touch. The log does not hold it."""


class Column(Struct, frozen=True):
    name: str
    type: ColumnType
    is_required: bool = False
    default: str | None = None
    """An expression in SQL."""
    in_identity: bool = False
    """Whether the old row of an update or a delete has this column."""
    earlier: str | None = None
    """The text of the value that the rows got when the column was added. The server forgets it at a rewrite."""
    number: int | None = None
    """Another one under the same name is another column."""
    was_float32: bool = False
    stamp: int = 0
    """It changes whenever the column is altered. 0 if that is not known."""
    traits: tuple[str, ...] | None = None
    """What else forms its values. One that it gains may have changed them."""


class Definition(Struct, frozen=True):
    schema: str
    name: str
    columns: tuple[Column, ...]
    key: tuple[str, ...] = ()
    """The columns of the primary key, or else those of a unique index."""
    has_deferrable_key: bool = False
    generated: tuple[str, ...] = ()
    inputs: tuple[tuple[str, str], ...] = ()
    """Each generated column with each column of which it is made."""
    present: tuple[str, ...] = ()
    """All columns that the table has now."""
    dropped: tuple[str, ...] = ()
    file: int = 0
    """It changes when the table, or a partition, is rewritten."""
    oid: int = 0
    """Another one under the same name is another table."""

    def __str__(self) -> str:
        return f"{self.schema}.{self.name}"
