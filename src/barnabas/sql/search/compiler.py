"""SQL's compiler, for columns whose types come from one record.

A stream declares its types, and a record leaves some open: a null has none, an empty list has none for its items, and
Avro's decimals and Protobuf's longs are decoded as text. Where an operation does not compile, it is tried with the
types that a stream could have declared for its operands. The operation itself is always SQL's.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import tzinfo
from typing import Final

from msgspec.structs import replace

from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import parse_datetime
from barnabas.sql.errors import EvaluationError, SqlError
from barnabas.sql.expressions.calls import UnknownResult
from barnabas.sql.expressions.compiler import Compiler, located
from barnabas.sql.expressions.emitter import Code, Emitter, Variable
from barnabas.sql.language import expressions as tree
from barnabas.sql.language.expressions import Expression
from barnabas.sql.search.values import have_one_form, spelling
from barnabas.sql.types import (
    BIGINT,
    BOOLEAN,
    INTEGER,
    NULL,
    STRING,
    TIMESTAMP,
    ArrayType,
    DecimalType,
    Field,
    SqlType,
    StructType,
    contains,
    is_numeric,
)
from barnabas.sql.types.text import format_timestamp

_TESTS: Final = (tree.Comparison, tree.Between, tree.In)
_READS: Final = (tree.ColumnReference, tree.LambdaVariable, tree.FieldAccess, tree.Subscript)
_ANY_NUMBER: Final = DecimalType(160, 80)
_NO_FIELDS: Final = StructType(())
_NOT_TEXT: Final = {"DECIMAL(38, 9)": re.compile(r"-?\d+(\.\d+)?$"), "TIMESTAMP": re.compile(r"\d{4}-\d\d-\d\d[T ]\d")}


class RecordCompiler(Compiler):
    def __init__(self, out: Emitter, columns: Mapping[str, Variable], zone: tzinfo) -> None:
        super().__init__(out, columns)
        self.seen: Final[set[str]] = set()
        """The names after `->` that were found in a struct."""
        self._zone: Final = zone
        self._types: Final[dict[object, SqlType]] = {}
        self._assumed: Mapping[Expression, SqlType] = {}

    def code(self, node: Expression) -> Code:
        outer, self._assumed = self._assumed, {}
        try:
            with located(node):
                code = self._fitted(self._with_times(node))
        finally:
            self._assumed = outer
        if (type := outer.get(node)) is None:
            return code
        return replace(code, type=type) if _is_open(code.type) else self._cast(code, type, node)

    def _fitted(self, node: Expression) -> Code:
        operands: dict[Expression, SqlType] = {
            each: self._type(each)
            for each in tree.children(node)
            if not isinstance(each, tree.Lambda | tree.IntervalUnit | tree.NullLiteral)
        }
        if isinstance(node, tree.Arithmetic | tree.Sign) and set(operands.values()) == {NULL}:
            return self._null()
        errors = []
        for assumed in _assumptions(node, operands):
            try:
                with self._trial(assumed) as lines:
                    code = super().code(node)
            except SqlError as error:
                errors.append(error)
            else:
                self._out.lines += lines
                self._doubt_text(node, operands)
                return code
        has_lambda = any(isinstance(each, tree.Lambda) for each in tree.children(node))
        if NULL in operands.values() and (has_lambda or isinstance(errors[0], UnknownResult)):
            return self._null()
        raise errors[0]

    @contextmanager
    def _trial(self, assumed: Mapping[Expression, SqlType]) -> Iterator[list[str]]:
        before = self._assumed, self._parameters, self._fails_lambda, self._out.deadline
        self._assumed = assumed
        try:
            with self._out.nested_block() as lines:
                yield lines
        finally:
            self._assumed, self._parameters, self._fails_lambda, self._out.deadline = before

    def _type(self, node: Expression) -> SqlType:
        key = (node, *((name, each.type) for name, each in self._parameters.items()))
        if key not in self._types:
            with self._trial({}):
                self._types[key] = self.code(node).type
        return self._types[key]

    def _null(self) -> Code:
        return self._out.literal(NULL, None)

    def _operand(self, node: Expression) -> tuple[Code, bool]:
        return self.code(node), False

    def _case(self, node: tree.Case) -> Code:
        results = [*(when.result for when in node.whens), node.default or tree.NullLiteral()]
        if all(self._type(each) == NULL for each in results):
            return self._null()
        if node.operand is None:
            return super()._case(node)
        tests = (replace(w, condition=tree.Comparison("=", node.operand, w.condition, at=w.at)) for w in node.whens)
        return super()._case(replace(node, operand=None, whens=tuple(tests)))

    def _field(self, base: Code, name: str) -> Code:
        if not isinstance(base.type, StructType):
            return self._null() if base.type == NULL else super()._field(base, name)
        if (own := spelling(name, [field.name for field in base.type.fields])) is None:
            return self._null()
        self.seen.add(name)
        return super()._field(base, own)

    def _item(self, base: Code, index: Code) -> Code:
        if isinstance(base.type, StructType) and isinstance(index.value, str):
            return self._field(base, index.value)
        return self._null() if base.type == NULL else super()._item(base, index)

    def _with_times(self, node: Expression) -> Expression:
        """Reads the typed times among the operands in the user's zone."""
        operands = tree.children(node)
        is_rowtime = isinstance(node, _TESTS) and tree.ColumnReference("ROWTIME") in operands

        def read(each: Expression) -> Expression:
            if not isinstance(each, tree.StringLiteral):
                return each
            ms = _milliseconds(each, self._zone)
            return tree.IntegerLiteral(ms, at=each.at) if is_rowtime else replace(each, value=format_timestamp(ms))

        has_times = (
            is_rowtime
            or (isinstance(node, _TESTS) and TIMESTAMP in map(self._type, operands))
            or (isinstance(node, tree.Cast) and node.type == tree.NamedType("TIMESTAMP"))
            or (isinstance(node, tree.Call) and node.name in ("TIMESTAMPADD", "TIMESTAMPSUB", "UNIX_TIMESTAMP"))
        )
        return tree.map_children(node, read) if has_times else node

    def _doubt_text(self, node: Expression, operands: Mapping[Expression, SqlType]) -> None:
        if not isinstance(node, _TESTS) or set(operands.values()) != {STRING}:
            return
        orders = isinstance(node, tree.Comparison) and node.operator in ("<", "<=", ">", ">=")
        check = _check_text if orders or isinstance(node, tree.Between) else _check_forms
        self._out.attempt(self._out.apply(BOOLEAN, check, *map(self.code, operands)), node)


def _check_forms(*texts: str) -> None:
    """Equal times are equal texts only if they are written in the same way."""
    if all(map(_NOT_TEXT["TIMESTAMP"].match, texts)) and len(set(texts)) > 1:
        _check_text(*texts)


def _check_text(*texts: str) -> None:
    for type, pattern in _NOT_TEXT.items():
        if all(map(pattern.match, texts)) and not have_one_form(texts):
            raise EvaluationError(f"{texts[0][:40]!r} was compared as text; use CAST(... AS {type})")


def _milliseconds(literal: tree.StringLiteral, zone: tzinfo) -> int:
    text = literal.value.strip()
    if re.fullmatch(r"\d{4}(-\d\d)?", text):
        text = f"{text}-01-01"[:10]
    try:
        return parse_datetime(text, "The text", zone, before_1970=True)
    except InvalidInput as error:
        raise SqlError(f"{error}.", literal.position) from None


def _assumptions(node: Expression, operands: Mapping[Expression, SqlType]) -> Iterator[Mapping[Expression, SqlType]]:
    """Other types for some operands, the most likely first."""
    strings = [each for each, type in operands.items() if isinstance(each, _READS) and type == STRING]
    numbers: dict[Expression, SqlType] = dict.fromkeys(strings, _ANY_NUMBER)
    if isinstance(node, tree.In) and numbers and any(map(is_numeric, operands.values())):
        yield numbers  # IN would turn the numbers into text
    yield {}
    is_call = isinstance(node, tree.Call)
    open = {each: type for each, type in operands.items() if _is_open(type) and not (is_call and type == NULL)}
    known = [type for type in operands.values() if not _is_open(type)]
    for guess in dict.fromkeys((*known, BIGINT, STRING, BOOLEAN, _NO_FIELDS)) if open else ():
        yield _all_filled(open, guess)
    if numbers:
        yield {**_all_filled(open, BIGINT), **numbers}
    if is_call:
        yield {each: INTEGER for each, type in operands.items() if type == BIGINT}


def _all_filled(operands: Mapping[Expression, SqlType], guess: SqlType) -> dict[Expression, SqlType]:
    return {each: _filled(type, guess) for each, type in operands.items()}


def _is_open(type: SqlType) -> bool:
    return contains(type, lambda part: part == NULL)


def _filled(type: SqlType, guess: SqlType) -> SqlType:
    match type:
        case ArrayType(item):
            return ArrayType(_filled(item, guess))
        case StructType(fields):
            return StructType(tuple(Field(each.name, _filled(each.type, guess)) for each in fields))
        case _:
            return guess if type == NULL else type
