"""One column as a field of a key or a value.

The catalog tells how a table looks now, but the stream may still bring rows from before a change. A field therefore
widens its schema when a value does not fit: it learns an enum's label, or becomes optional. It never invents a value.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from barnabas.connect.api import FatalError
from barnabas.connect.changes.events import to_plain
from barnabas.connect.changes.headers import Form, SourceColumn
from barnabas.connect.changes.names import field_name
from barnabas.connect.connectors.capture.codec import Codec, ColumnType, UnknownLabel
from barnabas.connect.connectors.capture.definitions import Column, Toast
from barnabas.connect.connectors.capture.dialect import Dialect
from barnabas.connect.connectors.capture.settings import CaptureSettings
from barnabas.connect.data import Schema
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)


class Field:
    schema: Schema
    parse: Callable[[str], Any]
    """Raises ValueError if the value does not fit."""
    filler: Any
    """Stands in an old row that lacks this column."""

    def __init__(
        self, table: str, column: Column, index: int, settings: CaptureSettings, dialect: Dialect, *, is_key: bool
    ) -> None:
        self.name: Final = field_name(column.name, settings.field_name_adjustment_mode)
        self.index: Final = index
        """The column's position in a row."""
        self.in_identity: Final = column.in_identity
        self._full_name: Final = f"{table}.{column.name}"
        self._settings: Final = settings
        self._dialect: Final = dialect
        self._is_key: Final = is_key
        self._is_masked: Final = not is_key and settings.is_masked(self._full_name)
        self._loses: Final = None if self._is_masked else dialect.loss_test(column.type)
        # A registry lets a schema gain only an optional field, as when the setting for unknown types changes.
        self._column = replace(column, is_required=False) if dialect.is_text(column.type) and not is_key else column
        self._drops_misfits = False
        self._compile()

    def read(self, text: str | Toast | None) -> Any:
        """Raises ValueError if the value does not fit."""
        if text is not None and text is not Toast.UNCHANGED:
            return self.parse(text)
        if text is None:
            if self._null is None and not self.schema.optional:
                raise ValueError("a required field is null")
            return self._null
        if self._unavailable is None and not self._drops_misfits:
            raise ValueError("the log lacks an unchanged large value, and its type has no placeholder")
        return self._unavailable

    @property
    def may_differ(self) -> bool:
        """Whether `differs` can be true."""
        return self._loses is not None or self._drops_misfits or self._hides_null

    def differs(self, text: str | None, value: Any) -> bool:
        """Whether a reader needs the text too, to know the value."""
        if text is None:
            return value is None and self._hides_null
        return not self._is_masked if value is None else self._loses is not None and self._loses(text)

    @property
    def is_constant(self) -> bool:
        return self._null is not None

    def described(self) -> SourceColumn:
        kind, mode = self._column.type, self._settings.binary_handling_mode
        if self._is_masked and self.schema.type == "string":
            return SourceColumn("text", Form("string"), earlier=self._earlier())
        has_bytes = self._dialect.is_binary(kind)
        encoding = mode if mode != "bytes" and has_bytes else ""
        is_text = self._dialect.is_text(kind) or (has_bytes and (kind.item or kind).name != "bytea")
        return SourceColumn(
            kind.label,
            Form.of(self.schema),
            "",
            encoding,
            self._earlier(),
            is_text,
            self._column.was_float32,
            is_span=kind.native == "time",
        )

    def _earlier(self) -> tuple[Any, str | None] | None:
        if (text := self._column.earlier) is None:
            return None
        try:
            value = self.parse(text)
        except ValueError:
            value = None
        return to_plain(self.schema, value), text if self.differs(text, value) else None

    def widen_for(self, text: str | Toast | None) -> None:
        """Change the schema until the value fits."""
        while True:
            try:
                self.read(text)
                return
            except UnknownLabel as unknown:
                self._column = replace(self._column, type=_with_label(self._column.type, unknown.label))
            except ValueError as error:
                if text is not None:
                    self._give_up_on_misfits(str(error))
                self._column = replace(self._column, is_required=False, default=None)
            self._compile()

    def _give_up_on_misfits(self, reason: str) -> None:
        policy = self._settings.event_converting_failure_handling_mode
        if policy == "fail":
            raise FatalError(f"a value of {self._full_name} cannot be converted: {reason}")
        if policy == "warn":
            _log.warning("values that cannot be converted become null", column=self._full_name, reason=reason)
        self._drops_misfits = True

    def _compile(self) -> None:
        column = self._column
        codec = self._dialect.codec(column.type)
        assert codec is not None, "a table makes no field for a column of an unknown type"
        default = self._dialect.default(column, codec)
        self._unavailable = self._dialect.unavailable(column.type, codec.schema)
        self._null: str | None = None
        if not self._is_key:
            codec = self._masked(codec)
        if self._is_masked and default:
            default = codec.parse(default)
        self.schema = codec.schema.replace(optional=not column.is_required, default=default)
        self.parse = _or_null(codec.parse) if self._drops_misfits else codec.parse
        # JSON puts the default in place of a null, and Protobuf an empty list.
        self._hides_null: bool = self.schema.optional and (default is not None or self.schema.values is not None)
        self.filler = self._null
        if column.is_required and self._null is None:
            self.filler = codec.zero if default is None else default

    def _masked(self, codec: Codec) -> Codec:
        """Apply `column.mask.with`, `column.mask.hash` or `column.truncate.to`, if one names this column."""
        parse, kind = codec.parse, self._column.type
        if (length := self._settings.masked_length(self._full_name)) is not None:
            self._null = self._unavailable = stars = "*" * length
            return self._changed(codec, {"masked": "true"}, lambda _: stars)
        if hashing := self._settings.hashing(self._full_name):
            algorithm, salt = hashing
            width = kind.modifier - 4 if kind.name in ("varchar", "bpchar") and kind.modifier > 0 else None
            return self._changed(
                codec, {"masked": "true"}, lambda text: hashlib.new(algorithm, salt + text.encode()).hexdigest()[:width]
            )
        if (length := self._settings.truncated_length(self._full_name)) is not None:
            return self._changed(codec, {"truncateLength": str(length)}, lambda text: parse(text)[:length])
        return codec

    def _changed(self, codec: Codec, parameters: dict[str, str], parse: Callable[[str], Any]) -> Codec:
        is_cut_binary = "truncateLength" in parameters and self._column.type.name == "bytea"
        if codec.schema.type != "string" and not is_cut_binary:
            raise FatalError(f"{self._full_name} is not text, so it cannot be masked; use column.exclude.list")
        return Codec(codec.schema.replace(parameters={**codec.schema.parameters, **parameters}), parse, codec.zero)


def _with_label(kind: ColumnType, label: str) -> ColumnType:
    if kind.item is not None:
        return replace(kind, item=_with_label(kind.item, label))
    return replace(kind, labels=(*kind.labels, label))


def _or_null(parse: Callable[[str], Any]) -> Callable[[str], Any]:
    def lenient(text: str) -> Any:
        try:
            return parse(text)
        except UnknownLabel:
            raise
        except ValueError:
            return None

    return lenient
