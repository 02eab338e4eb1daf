"""The forms in which a query's header, rows and end are written."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Any, Final

from barnabas.runtime.logging import get_logger
from barnabas.sql.engine.results import COMPLETED, LIMIT_REACHED, MISSED, Row, Rows
from barnabas.sql.execution.review import TRUNCATED
from barnabas.sql.rest.values import encode, row_converter, trouble_text
from barnabas.sql.types import Field

log = get_logger(__name__)


class Layout(ABC):
    """Each method returns the pieces of the response that come next."""

    def __init__(self, rows: Rows) -> None:
        self._rows: Final = rows
        self._converted: Final = row_converter([type for _, type in rows.columns])
        self._told: Final = set[str]()

    def untold(self) -> str:
        """Why the rows have become wrong, if this form can say that only with an error."""
        return ""

    def _news(self) -> list[str]:
        warnings = (*self._rows.notes(with_counts=False), self._rows.first_trouble)
        news = [warning for warning in warnings if warning and warning not in self._told]
        self._told.update(news)
        return news

    @abstractmethod
    def first(self) -> list[bytes]: ...

    @abstractmethod
    def batch(self, rows: Sequence[Row]) -> list[bytes]: ...

    @abstractmethod
    def last(self, failure: dict[str, Any] | None) -> list[bytes]: ...


class Lines(Layout):
    """Of `/query-stream`: a header, and an array on each line. It cannot mark a tombstone, so it leaves those out."""

    def _header(self) -> bytes:
        columns = self._rows.columns
        names, types = [name for name, _ in columns], [str(type) for _, type in columns]
        id = self._rows.id if self._rows.kind == "push" else None
        header: dict[str, object] = {"queryId": id, "columnNames": names, "columnTypes": types}
        if warning := " ".join(filter(None, (self._rows.caution, self._rows.forecast, trouble_text(self._rows)))):
            header["warning"] = warning
            self._news()
        return encode(header)

    def untold(self) -> str:
        """ksqlDB's clients take any object after the header for an error, so lesser doubts go to the log."""
        if self._rows.surprise:
            return self._rows.surprise
        news = self._news()
        for warning in news:
            text = "Some records could not be read or processed." if warning == self._rows.first_trouble else warning
            log.warning("a query's warning has come after its header", query=self._rows.id, warning=text)
        return " ".join(warning for warning in news if warning == TRUNCATED or warning.endswith(MISSED))

    def first(self) -> list[bytes]:
        return [self._header() + b"\n"]

    def batch(self, rows: Sequence[Row]) -> list[bytes]:
        return [encode(self._converted(row.values)) + b"\n" for row in rows if not row.is_tombstone]

    def last(self, failure: dict[str, Any] | None) -> list[bytes]:
        return [] if failure is None else [encode(failure) + b"\n"]


class Array(Lines):
    """Of `/query-stream`: the same items in one array."""

    def first(self) -> list[bytes]:
        return [b"[" + self._header()]

    def batch(self, rows: Sequence[Row]) -> list[bytes]:
        present = [self._converted(row.values) for row in rows if not row.is_tombstone]
        return [b"," + encode(present)[1:-1]] if present else []

    def last(self, failure: dict[str, Any] | None) -> list[bytes]:
        return [b"]" if failure is None else b"," + encode(failure) + b"]"]


class Messages(Layout):
    """Of `/query`: an object on each line. The lines together are an array.

    A push query ends each line at once, so that a client that reads lines gets each row when it arrives. Its array
    therefore needs a last message.
    """

    def __init__(self, rows: Rows) -> None:
        super().__init__(rows)
        self._before, self._after = (b"", b",\n") if rows.kind == "push" else (b",\n", b"")

    def first(self) -> list[bytes]:
        schema = ", ".join(str(Field(name, type)) for name, type in self._rows.columns)
        identity = {} if self._rows.identity is None else {"identity": self._rows.identity}
        caution = {"warning": self._rows.caution} if self._rows.caution else {}
        header = {"queryId": self._rows.id, "schema": schema, **identity, **caution}
        return [b"[" + encode({"header": header}) + self._after]

    def batch(self, rows: Sequence[Row]) -> list[bytes]:
        messages: list[dict[str, object]] = [{"row": self._row(row)} for row in rows]
        if messages and self._rows.kind == "push" and self._news():  # its last message may never come
            messages[0]["warning"] = trouble_text(self._rows)
        return [self._before + encode(message) + self._after for message in messages]

    def _row(self, row: Row) -> dict[str, object]:
        columns = self._converted(row.values)
        return {"columns": columns, "tombstone": True} if row.is_tombstone else {"columns": columns}

    def last(self, failure: dict[str, Any] | None) -> list[bytes]:
        rows, trouble = self._rows, trouble_text(self._rows)
        if failure is None and rows.kind == "pull" and rows.ending in (COMPLETED, LIMIT_REACHED) and not trouble:
            return [b"]"]
        message: dict[str, object] = {"finalMessage": rows.ending} if failure is None else {"errorMessage": failure}
        return [self._before + encode(message | {"warning": trouble} if trouble else message) + b"]"]


class Printed(Layout):
    """Of PRINT: a line of text for each record."""

    def first(self) -> list[bytes]:
        return []

    def batch(self, rows: Sequence[Row]) -> list[bytes]:
        return [row.values[0].replace("\n", "\\n").encode(errors="replace") + b"\n" for row in rows]

    def last(self, failure: dict[str, Any] | None) -> list[bytes]:
        return [] if failure is None else [encode(failure) + b"\n"]
