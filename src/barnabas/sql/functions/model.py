"""What a function is: its name, its description, and its signatures with the Python behind each.

A built-in function declares a signature as text, such as `items ARRAY<T>, [separator STRING] -> STRING`. Beside SQL's
types it may use these words:

- `T`, `U`, `K`, `V`: any type, but the same wherever the letter stands.
- `SIMPLE`: the same, but no array, map or struct. `NUMBER`: the same, but numeric. `DECIMAL`: the same, but a decimal.
- `ANY`: any type. `UNIT`: a word such as DAYS. `(T) => U`: a lambda.
- `[name TYPE]` may be left out, `name TYPE...` stands once or more, and `name CONSTANT TYPE` must be a literal.
"""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable, Sequence
from typing import Any, Literal, TypeAlias, TypeVar

import msgspec

from barnabas.sql.types import PRIMITIVES, SqlType

Kind: TypeAlias = Literal["scalar", "aggregate", "table"]
_Implementation = TypeVar("_Implementation", bound=Callable[..., Any])
_EXAMPLE = re.compile(r"[A-Z\d_]+\(.* => .*")
_TOKEN = re.compile(r"\w+|\.\.\.|[-=]>|\S")


class Shape(msgspec.Struct, frozen=True):
    """A set of types: a word from the list above, or ARRAY, MAP or LAMBDA with parts. A lambda's last is its result."""

    word: str
    parts: tuple[Shape | SqlType, ...] = ()

    def __str__(self) -> str:
        if self.word == "LAMBDA":
            return f"({', '.join(map(str, self.parts[:-1]))}) => {self.parts[-1]}"
        return f"{self.word}<{', '.join(map(str, self.parts))}>" if self.parts else self.word


class Parameter(msgspec.Struct, frozen=True):
    name: str
    type: Shape | SqlType
    optional: bool = False
    variadic: bool = False
    constant: bool = False

    def __str__(self) -> str:
        text = f"{self.name} {'CONSTANT ' if self.constant else ''}{self.type}{'...' if self.variadic else ''}"
        return f"[{text}]" if self.optional else text


class Signature(msgspec.Struct, frozen=True):
    parameters: tuple[Parameter, ...]
    returns: Shape | SqlType
    implementation: Callable[..., Any]
    """Takes the arguments. An aggregate's takes their types and the constants, and returns an Aggregator."""
    description: str = ""
    takes_nulls: bool | tuple[bool, ...] = False
    """Whether a null argument reaches the implementation, for all parameters or for each. If not, the call is null."""
    typed: bool = False
    """The implementation first takes the types of the arguments, and returns the function that takes their values.
    A lambda has the type of its result."""
    result_type: Callable[[Sequence[SqlType]], SqlType] | None = None
    """Decides the type from the arguments' types, where `returns` can only describe it."""
    check_types: Callable[[Sequence[SqlType]], None] | None = None
    """Sees the arguments' types before they are widened, and may raise SqlError."""
    check: Callable[[Sequence[Any]], object] | None = None
    """Sees the literal arguments, with None for the others, and raises EvaluationError if no row could succeed."""

    def __str__(self) -> str:
        return f"({', '.join(map(str, self.parameters))}) -> {self.returns}"


class Function(msgspec.Struct, frozen=True):
    name: str
    kind: Kind
    category: str
    description: str
    signatures: tuple[Signature, ...]
    examples: tuple[tuple[str, str], ...] = ()
    """Pairs of a call and its result, both as SQL."""
    origin: str = "builtin"
    """For a user's function, the entry point's `module:name`."""


class Category:
    """Collects the built-in functions of one module. Signatures are parsed when a statement first needs them."""

    def __init__(self, title: str, kind: Kind = "scalar") -> None:
        self.title = title
        self.kind: Kind = kind
        self._declared: dict[str, list[tuple[tuple[str, ...], Callable[..., Any], dict[str, Any]]]] = {}
        self.function: Callable[[str], Function] = functools.cache(self._function)

    def __call__(self, name: str, *signatures: str, **options: Any) -> Callable[[_Implementation], _Implementation]:
        """Declares signatures of a function. The options are fields of Signature, and `doc` in place of a docstring.

        In the first docstring of a function, a line `CALL => RESULT` is an example.
        """

        def declare(implementation: _Implementation) -> _Implementation:
            self._declared.setdefault(name, []).append((signatures, implementation, options))
            return implementation

        return declare

    def alias(self, name: str, category: Category, original: str, *, doc: str) -> None:
        """Declares another name for a function."""
        for signatures, implementation, options in category._declared[original]:
            self(name, *signatures, **options | {"doc": doc})(implementation)

    def vary(self, category: Category, name: str, change: Callable[[Any], Callable[..., Any]], **changed: Any) -> None:
        """Declares the signatures that a function has in another category. `change` gets each implementation."""
        for signatures, implementation, options in category._declared[name]:
            described = {"doc": implementation.__doc__} | options | changed
            self(name, *signatures, **described)(change(implementation))

    def __contains__(self, name: str) -> bool:
        return name in self._declared

    def names(self) -> list[str]:
        return sorted(self._declared)

    def _function(self, name: str) -> Function:
        _, first, first_options = self._declared[name][0]
        lines = inspect.cleandoc(first_options.get("doc") or first.__doc__ or "").splitlines()
        examples = [line for line in lines if _EXAMPLE.fullmatch(line)]
        description = " ".join(" ".join(line for line in lines if line not in examples).split())
        signatures = tuple(
            Signature(
                *_Parser(text).signature(),
                implementation,
                description,
                **{option: value for option, value in options.items() if option != "doc"},
            )
            for texts, implementation, options in self._declared[name]
            for text in texts
        )
        pairs = tuple((call, result) for call, _, result in (example.rpartition(" => ") for example in examples))
        return Function(name, self.kind, self.title, description, signatures, pairs)


class _Parser:
    def __init__(self, text: str) -> None:
        self._tokens = _TOKEN.findall(text)[::-1]

    def _accept(self, token: str) -> bool:
        found = self._tokens[-1:] == [token]
        if found:
            self._tokens.pop()
        return found

    def signature(self) -> tuple[tuple[Parameter, ...], Shape | SqlType]:
        parameters = []
        while not self._accept("->"):
            optional, name, constant = self._accept("["), self._tokens.pop(), self._accept("CONSTANT")
            parameters.append(Parameter(name, self._shape(), optional, self._accept("..."), constant))
            self._accept("]")
            self._accept(",")
        return tuple(parameters), self._shape()

    def _shape(self) -> Shape | SqlType:
        word = self._tokens.pop()
        if word == "(":
            parts = self._parts(")")
            self._accept("=>")
            return Shape("LAMBDA", (*parts, self._shape()))
        return Shape(word, self._parts(">")) if self._accept("<") else PRIMITIVES.get(word, Shape(word))

    def _parts(self, end: str) -> tuple[Shape | SqlType, ...]:
        parts = []
        while not self._accept(end):
            parts.append(self._shape())
            self._accept(",")
        return tuple(parts)
