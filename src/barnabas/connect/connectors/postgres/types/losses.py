"""Finds the values of which Debezium's form keeps only a part, although no setting has asked for that."""

from __future__ import annotations

from collections.abc import Callable

from barnabas.connect.changes.literals import array_items
from barnabas.connect.connectors.capture.codec import ColumnType
from barnabas.connect.connectors.postgres.settings import PostgresSettings


def loss_test(kind: ColumnType, settings: PostgresSettings) -> Callable[[str], bool] | None:
    """A test of a value's text. None if the form is exact for all values that fit it."""
    match kind.name:
        case "interval" if settings.interval_handling_mode == "numeric":
            return lambda text: not text.startswith("PT")
        case "timetz":
            return lambda text: not text.endswith("+00")
        case "bit" | "varbit":
            return lambda text: len(text) != kind.modifier
        case "numeric" if kind.modifier < 0 and settings.decimal_handling_mode == "precise":
            return lambda text: text[-1] == "0" and "." in text
        case "date" | "timestamp" if settings.time_precision_mode == "connect":
            return lambda text: text.endswith("infinity")
        case "time" if settings.time_precision_mode == "isostring":
            return lambda text: text.startswith("24")
        case "array" if kind.item is not None:
            if (loses := loss_test(kind.item, settings)) is None:
                return lambda text: text[0] == "["
            return lambda text: text[0] == "[" or any(loses(each) for each in array_items(text) if each is not None)
    return None
