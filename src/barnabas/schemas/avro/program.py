"""What `reading` and `writing` share. Each compiles a schema to Python, with a function for each type that has parts.

Values are plain: a record is a dict, and a logical type is the number or the bytes below it. A union with several
types besides null is `{"its branch": value}`. Text from a schema enters the code only through `repr`.
"""

from __future__ import annotations

from collections.abc import Callable
from textwrap import indent
from typing import Any, Final, TypeAlias

from barnabas.schemas.avro.types import PRIMITIVES, AvroType

Conversions: TypeAlias = Callable[[AvroType], Callable[[Any], Any] | None]
"""Gives the function, if any, through which the values of a type without parts go."""

MAX_INLINED: Final = 300
"""Further parts cost a call each. Python needs much memory to compile a long function."""


def block(head: str, *lines: str) -> str:
    return f"{head}:\n" + indent("\n".join(lines) or "pass", "    ")


class Program:
    def __init__(self, parameters: str, names: dict[str, Any]) -> None:
        self._parameters: Final = parameters
        self._names: Final = dict(names)
        self._functions: Final[dict[AvroType | str, str]] = {}
        self._waiting: Final[list[AvroType]] = []
        self._inlined = 0

    def constant(self, value: Any) -> str:
        name = f"_{len(self._names)}"
        self._names[name] = value
        return name

    def function(self, type: AvroType) -> str:
        """The name that the type's function will have."""
        key = type.kind if type.kind in PRIMITIVES and not type.properties else type
        if key not in self._functions:
            self._functions[key] = self.constant(None)
            self._waiting.append(type)
        return self._functions[key]

    def each_field(self, record: AvroType, line: str) -> str:
        """For a wide record: a loop in which `line` has each field's `name` and `function`."""
        fields = self.constant([(each.name, self.function(each.type)) for each in record.fields])
        return block(f"for name, function in {fields}", "function = globals()[function]", line)

    def inlines(self, type: AvroType) -> bool:
        self._inlined += 1
        return type.kind not in ("record", "array", "map") and self._inlined <= MAX_INLINED

    def compile(self, root: AvroType, body_of: Callable[[AvroType], str]) -> Any:
        first, compiled = self.function(root), dict[str, Any]()
        while self._waiting:
            type = self._waiting.pop()
            if (body := body_of(type)) not in compiled:
                exec(compile(block(f"def run({self._parameters})", body), "<Avro>", "exec"), self._names)
                compiled[body] = self._names["run"]
            self._names[self.function(type)] = compiled[body]
        return self._names[first]
