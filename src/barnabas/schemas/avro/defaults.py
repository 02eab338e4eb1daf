"""Whether the default of an Avro field fits the field's type, by the rules of Java's library."""

from __future__ import annotations

from typing import Any, Final

from barnabas.schemas.avro.types import UNDEFINED, AvroType

_BITS: Final = {"int": 31, "long": 63}
_MAX_STEPS: Final = 2_000_000
_NONE: Final = object()


def is_integer(value: Any, kind: str) -> bool:
    """Whether the value is in the range of Avro's `int` or `long`."""
    return type(value) is int and -(1 << _BITS[kind]) <= value < 1 << _BITS[kind]


class Defaults:
    """Remembers its verdicts, because nested unions and defaults could otherwise take exponential time."""

    def __init__(self) -> None:
        self._known: Final[dict[tuple[int, AvroType], bool]] = {}
        self._steps = 0

    def fits(self, value: Any, type: AvroType) -> bool:
        """Raises ValueError once all checks together have taken too long."""
        self._steps += 1
        if self._steps > _MAX_STEPS:
            raise ValueError("its defaults are too complex to be checked")
        if not isinstance(value, dict | list):
            return self._fits(value, type)
        key = (id(value), type)
        if key not in self._known:
            self._known[key] = False  # a default that contains itself has no end
            self._known[key] = self._fits(value, type)
        return self._known[key]

    def _fits(self, value: Any, type: AvroType) -> bool:
        if type.inner is not None:
            if not isinstance(value, list if type.kind == "array" else dict):
                return False
            return all(self.fits(each, type.inner) for each in (value.values() if isinstance(value, dict) else value))
        match type.kind:
            case "null":
                return value is None
            case "boolean":
                return isinstance(value, bool)
            case "int" | "long":
                return is_integer(value, type.kind)
            case "float" | "double":
                return isinstance(value, int | float) and not isinstance(value, bool)
            case "union":
                return any(self.fits(value, branch) for branch in type.branches)
            case kind if kind in ("record", UNDEFINED):
                return isinstance(value, dict) and all(
                    self.fits(value.get(field.name, field.default if field.has_default else _NONE), field.type)
                    for field in type.fields
                )
        return isinstance(value, str)
