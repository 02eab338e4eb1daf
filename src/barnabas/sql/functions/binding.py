"""Matches the types of a call's arguments against a signature."""

from __future__ import annotations

from collections.abc import Callable

from barnabas.sql.functions.model import Parameter, Shape, Signature
from barnabas.sql.types import NULL, ArrayType, MapType, SqlType, is_compound, is_numeric
from barnabas.sql.types.coercion import common_type, widens_to

_RESTRICTED: dict[str, Callable[[SqlType], bool]] = {
    "SIMPLE": lambda type: not is_compound(type),
    "NUMBER": is_numeric,
    "DECIMAL": lambda type: type.kind == "DECIMAL",
}


def parameters_for(signature: Signature, count: int) -> list[Parameter] | None:
    """The parameter that takes each of so many arguments, or None if the signature does not take that many."""
    spare = count - sum(not parameter.optional for parameter in signature.parameters)
    taken: list[Parameter] = []
    for parameter in signature.parameters:
        extra = max(spare, 0) if parameter.variadic else int(parameter.optional and spare > 0)
        taken += [parameter] * (extra + (not parameter.optional))
        spare -= extra
    return None if spare else taken


class Binding:
    """The types that a signature's letters stand for in one call."""

    def __init__(self) -> None:
        self._bound: dict[str, SqlType] = {}

    def match(self, shape: Shape | SqlType, type: SqlType) -> bool:
        """Says whether a value of the type fits, perhaps after widening, and widens the letters to hold it."""
        if type == NULL:
            return True
        if not isinstance(shape, Shape):
            return widens_to(type, shape)
        match shape.word:
            case "ANY":
                return True
            case "ARRAY":
                return isinstance(type, ArrayType) and self.match(shape.parts[0], type.item)
            case "MAP":
                return isinstance(type, MapType) and all(map(self.match, shape.parts, (type.key, type.value)))
        common = common_type(self._bound.get(shape.word, NULL), type)
        if common is None or (shape.word in _RESTRICTED and not _RESTRICTED[shape.word](type)):
            return False
        self._bound[shape.word] = common
        return True

    def resolve(self, shape: Shape | SqlType) -> SqlType:
        """The type for a shape. A letter that met only NULL stands for the type of NULL."""
        match shape:
            case Shape("ARRAY", (item,)):
                return ArrayType(self.resolve(item))
            case Shape("MAP", (key, value)):
                return MapType(self.resolve(key), self.resolve(value))
            case Shape(word):
                return self._bound.get(word, NULL)
            case _:
                return shape
