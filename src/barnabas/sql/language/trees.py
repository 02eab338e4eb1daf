"""Turns lark's parse tree into the syntax tree. Each rule or alias of grammar.lark has a method of its name.

A method gets the place where its rule starts, and then the rule's parts, already built. A missing part is None.
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from decimal import Decimal
from typing import Any, Final, TypeAlias

import lark
from lark import Token
from msgspec.structs import replace

from barnabas.sql.errors import Position, SqlError, did_you_mean
from barnabas.sql.language import expressions as e
from barnabas.sql.language import statements as s
from barnabas.sql.language.expressions import Expression, NodePosition, TypeName
from barnabas.sql.language.keywords import MILLISECONDS, TIME_UNITS
from barnabas.sql.language.named_queries import inlined
from barnabas.sql.language.tokens import unquoted

Pairs: TypeAlias = Sequence[tuple[Token, Token, Any]] | None

_WITH_INTERVALS: Final = frozenset(("DATEADD", "DATESUB", "TIMEADD", "TIMESUB", "TIMESTAMPADD", "TIMESTAMPSUB"))
_DECIMAL: Final = re.compile(r"[+-]?(?:\d++\.?\d*+|\.\d++)(?:[eE][+-]?\d{1,3})?", re.ASCII)
_LONGEST_CHAIN: Final = 8
_BIGINT: Final = range(-(2**63), 2**63)


def build(tree: lark.Tree[Token]) -> Any:
    at = e.NOWHERE if tree.meta.empty else NodePosition(tree.meta.line, tree.meta.column)
    match tree.data, tree.children:
        case "signed", [Token(type="MINUS") as sign, lark.Tree(data="number", children=[Token() as digits])]:
            return _RULES.negative_number(at, sign, digits)  # the least BIGINT has no positive twin
        case rule, children:
            parts = [build(child) if isinstance(child, lark.Tree) else child for child in children]
            return getattr(_RULES, rule)(at, *parts)


def _error(message: str, at: NodePosition | Token) -> SqlError:
    return SqlError(message, Position(at.line or 1, at.column or 1))


def _written(token: Token) -> str:
    return str(token) if token.type == "NAME" else unquoted(token)


def _folded(token: Token) -> str:
    if token.type == "QUOTED_NAME" and not unquoted(token):
        raise _error("A name cannot be empty.", token)
    return token.upper() if token.type == "NAME" else unquoted(token)


def _integer(text: str, at: NodePosition | Token) -> int:
    digits = text.lstrip("-0")[:20] or "0"
    value = -int(digits) if text.startswith("-") else int(digits)
    if value not in _BIGINT:
        raise _error(f"{text[:60]} does not fit into a BIGINT.", at)
    return value


def _number(text: str, kind: str, at: NodePosition) -> Expression:
    if kind == "INTEGER":
        return e.IntegerLiteral(_integer(text, at), at=at)
    if kind == "DECIMAL":
        return e.DecimalLiteral(text, at=at)
    if math.isinf(float(text)):
        raise _error(f"{text[:60]} does not fit into a DOUBLE.", at)
    return e.DoubleLiteral(float(text), at=at)


def _chain(operator: Any, operands: Sequence[Expression]) -> Expression:
    """Programs write conditions with hundreds of terms. A long chain is halved, so that its tree stays shallow."""
    if len(operands) == 1:
        return operands[0]
    middle = len(operands) // 2 if len(operands) > _LONGEST_CHAIN else -1
    return e.Logical(
        operator, _chain(operator, operands[:middle]), _chain(operator, operands[middle:]), at=operands[0].at
    )


def _in_lower_case(text: Expression) -> Expression:
    """A literal stays one, so that its pattern is compiled once."""
    if isinstance(text, e.StringLiteral):
        return replace(text, value=text.value.lower())
    return e.Call("LCASE", (text,), at=text.at)


def _properties(pairs: Pairs, *, fold: bool = True) -> s.Properties:
    found: s.Properties = {}
    for label, _, value in pairs or ():
        name = _written(label).upper() if fold else _written(label)
        if name in found:
            raise _error(f"The property {name} is set twice.", label)
        found[name] = float(value.text) if isinstance(value, e.DecimalLiteral) else getattr(value, "value", None)
    return found


class _Expressions:
    def several(self, at: NodePosition, *parts: Any) -> tuple[Any, ...]:
        return parts

    def whole_expression(self, at: NodePosition, part: Any) -> Any:
        return part

    whole_type = statement = whole_expression

    def name(self, at: NodePosition, token: Token) -> str:
        return _folded(token)

    def named_type(self, at: NodePosition, name: str, *parameters: Token) -> TypeName:
        return e.NamedType(name, tuple(_integer(each, each) for each in parameters), at=at)

    def described_type(self, at: NodePosition, name: str, inner: Token) -> TypeName:
        """DESCRIBE shows a string column as `VARCHAR(STRING)`."""
        if (name, inner.upper()) != ("VARCHAR", "STRING"):
            raise _error(f"Expected a whole number, but found {inner}.", inner)
        return e.NamedType(name, at=at)

    def array_type(self, at: NodePosition, _: Token, item: TypeName, __: Token) -> TypeName:
        return e.ArrayOf(item, at=at)

    def array_suffix(self, at: NodePosition, item: TypeName) -> TypeName:
        return e.ArrayOf(item, at=at)

    def map_type(self, at: NodePosition, _: Token, key: TypeName, value: TypeName, __: Token) -> TypeName:
        return e.MapOf(key, value, at=at)

    def struct_type(self, at: NodePosition, *parts: Any) -> TypeName:
        return e.StructOf(parts[1:-1], at=at)

    empty_struct_type = struct_type

    def null(self, at: NodePosition) -> Expression:
        return e.NullLiteral(at=at)

    def boolean(self, at: NodePosition, token: Token) -> Expression:
        return e.BooleanLiteral(token.type == "TRUE", at=at)

    def number(self, at: NodePosition, token: Token) -> Expression:
        return _number(str(token), token.type, at)

    def negative_number(self, at: NodePosition, _: Token, token: Token) -> Expression:
        return _number(f"-{token}", token.type, at)

    def quoted_decimal(self, at: NodePosition, token: Token) -> Expression:
        if not _DECIMAL.fullmatch(unquoted(token)):
            raise _error("Expected a number such as '19.90' after DECIMAL.", token)
        digits = format(Decimal(unquoted(token)), "f")
        return e.DecimalLiteral(digits if "." in digits else f"{digits}.", at=at)

    def quoted_time(self, at: NodePosition, type: Token, text: Token) -> Expression:
        return e.Cast(e.StringLiteral(unquoted(text), at=at), e.NamedType(type.upper(), at=at), at=at)

    def string(self, at: NodePosition, token: Token) -> Expression:
        return e.StringLiteral(unquoted(token), at=at)

    def expression(self, at: NodePosition, *operands: Expression) -> Expression:
        return _chain("OR", operands)

    def conjunction(self, at: NodePosition, *operands: Expression) -> Expression:
        return _chain("AND", operands)

    def negation(self, at: NodePosition, _: Token, operand: Expression) -> Expression:
        return e.Not(operand, at=at)

    def comparison(self, at: NodePosition, left: Expression, operator: Any, right: Expression) -> Expression:
        return e.Comparison("<>" if operator == "!=" else operator.value, left, right, at=at)

    def distinct(self, at: NodePosition, left: Expression, negated: Token | None, right: Expression) -> Expression:
        return e.Comparison("IS NOT DISTINCT FROM" if negated else "IS DISTINCT FROM", left, right, at=at)

    def is_null(self, at: NodePosition, operand: Expression, negated: Token | None) -> Expression:
        return e.IsNull(operand, bool(negated), at=at)

    def between(self, at: NodePosition, operand: Expression, negated: Token | None, *bounds: Expression) -> Expression:
        return e.Between(operand, bounds[0], bounds[1], bool(negated), at=at)

    def among(self, at: NodePosition, operand: Expression, negated: Token | None, choices: Any) -> Expression:
        return e.In(operand, choices, bool(negated), at=at)

    def like(self, at: NodePosition, operand: Expression, negated: Any, pattern: Expression, escape: Any) -> Expression:
        if escape and len(unquoted(escape)) != 1:
            raise _error("ESCAPE takes exactly one character.", escape)
        return e.Like(operand, pattern, escape and unquoted(escape), bool(negated), at=at)

    def ilike(
        self, at: NodePosition, operand: Expression, negated: Any, pattern: Expression, escape: Any
    ) -> Expression:
        if escape and escape.lower() != escape.upper():
            raise _error("The ESCAPE of ILIKE cannot be a letter.", escape)
        return self.like(at, _in_lower_case(operand), negated, _in_lower_case(pattern), escape)

    def shifted(self, at: NodePosition, time: Expression, sign: Token, amount: Token, unit: Token | None) -> Expression:
        text = f"{unquoted(amount) if amount.type == 'STRING' else amount} {unit or ''}"
        return e.Call(f"{sign} INTERVAL", (time, e.StringLiteral(" ".join(text.upper().split()), at=at)), at=at)

    def extract(self, at: NodePosition, field: Token, time: Expression) -> Expression:
        return e.Call("EXTRACT FROM", (e.StringLiteral(_written(field).upper(), at=at), time), at=at)

    def concatenation(self, at: NodePosition, left: Expression, right: Expression) -> Expression:
        return e.Call("||", (left, right), at=at)

    def arithmetic(self, at: NodePosition, left: Expression, operator: Token, right: Expression) -> Expression:
        return e.Arithmetic(operator.value, left, right, at=at)

    def signed(self, at: NodePosition, sign: Token, operand: Expression) -> Expression:
        return e.Sign(sign.value, operand, at=at)

    def column_reference(self, at: NodePosition, name: str) -> Expression:
        return e.ColumnReference(name, at=at)

    def qualified_reference(self, at: NodePosition, source: str, name: str) -> Expression:
        return e.ColumnReference(name, source, at=at)

    def field_access(self, at: NodePosition, base: Expression, name: str) -> Expression:
        return e.FieldAccess(base, name, at=at)

    def subscript(self, at: NodePosition, base: Expression, index: Expression) -> Expression:
        return e.Subscript(base, index, at=at)

    def call(self, at: NodePosition, name: str, *arguments: Expression) -> Expression:
        match arguments:
            case (e.ColumnReference(unit, None) as first, *others) if (
                name.upper() in _WITH_INTERVALS and unit in TIME_UNITS
            ):
                arguments = (e.IntervalUnit(TIME_UNITS[unit], at=first.at), *others)
        return e.Call(name.upper(), arguments, at=at)

    def call_with_star(self, at: NodePosition, name: str, _: Token) -> Expression:
        return e.Call(name.upper(), star=True, at=at)

    def call_with_distinct(self, at: NodePosition, name: str, arguments: tuple[Expression, ...]) -> Expression:
        return e.Call(name.upper(), arguments, is_distinct=True, at=at)

    def filtered(self, at: NodePosition, call: e.Call, condition: Expression) -> Expression:
        return replace(call, where=condition)

    def function(self, at: NodePosition, *parts: Any) -> Expression:
        *parameters, body = parts
        if len(set(parameters)) < len(parameters):
            raise _error("Two parameters of this lambda have the same name.", at)

        def bound(node: Expression) -> Expression | None:
            if isinstance(node, e.ColumnReference) and node.source is None and node.name in parameters:
                return e.LambdaVariable(node.name, at=node.at)
            return None

        return e.Lambda(tuple(parameters), e.rewrite(body, bound), at=at)

    def cast(self, at: NodePosition, operand: Expression, type: TypeName) -> Expression:
        return e.Cast(operand, type, at=at)

    def when(self, at: NodePosition, condition: Expression, result: Expression) -> e.When:
        return e.When(condition, result, at=at)

    def case(self, at: NodePosition, operand: Expression | None, whens: Any, default: Expression | None) -> Expression:
        return e.Case(whens, default, operand, at=at)

    def array(self, at: NodePosition, items: tuple[Expression, ...] | None) -> Expression:
        return e.ArrayConstructor(items or (), at=at)

    def map(self, at: NodePosition, *entries: tuple[Expression, Expression]) -> Expression:
        return e.MapConstructor(entries, at=at)

    def struct(self, at: NodePosition, *fields: tuple[str, Expression]) -> Expression:
        return e.StructConstructor(fields, at=at)


class _Queries(_Expressions):
    def word(self, at: NodePosition, token: Token) -> str:
        return token.type

    def present(self, at: NodePosition, *_: Token) -> bool:
        return True

    def count(self, at: NodePosition, token: Token) -> int:
        return _integer(token, token)

    def duration(self, at: NodePosition, amount: Token, unit: Token) -> int:
        if unit.upper() not in TIME_UNITS:
            hint = did_you_mean(unit, MILLISECONDS)
            raise _error(f"Expected DAYS, HOURS, MINUTES, SECONDS or MILLISECONDS, but found {unit}.{hint}", unit)
        milliseconds = _integer(amount, amount) * MILLISECONDS[TIME_UNITS[unit.upper()]]
        if milliseconds not in _BIGINT:
            raise _error("In milliseconds, this duration does not fit into a BIGINT.", at)
        return milliseconds

    def query(self, at: NodePosition, *parts: Any) -> s.Query:
        named, distinct, select, source, joins, window, where, group_by, partition_by, having, emit, limit = parts
        keys = group_by or (), partition_by or ()
        query = s.Query(select, source, joins, window, where, *keys, having, emit, limit, bool(distinct), at=at)
        return inlined(query, named or ())

    def select_column(self, at: NodePosition, expression: Expression, alias: str | None) -> s.SelectItem:
        return s.SelectColumn(expression, alias, at=at)

    def all_columns(self, at: NodePosition, _: Token) -> s.SelectItem:
        return s.AllColumns(at=at)

    def all_columns_of(self, at: NodePosition, source: str, _: Token) -> s.SelectItem:
        return s.AllColumns(source, at=at)

    def all_fields(self, at: NodePosition, base: Expression, _: Token) -> s.SelectItem:
        return s.AllFields(base, at=at)

    def relation(self, at: NodePosition, name: Token, alias: str | None) -> s.Relation:
        return s.Relation(_folded(name), alias, _written(name), at=at)

    def subquery(self, at: NodePosition, query: s.Query, alias: str | None) -> s.Relation:
        return s.Relation("", alias, query=query, at=at)

    def join(self, at: NodePosition, kind: Any, right: s.Relation, within: s.Within | None, on: Expression) -> s.Join:
        return s.Join("OUTER" if kind == "FULL" else kind or "INNER", right, on, within, at=at)

    def within(self, at: NodePosition, before: int, after: int, grace: int | None) -> s.Within:
        return s.Within(before, after, grace, at=at)

    def within_both(self, at: NodePosition, size: int, grace: int | None) -> s.Within:
        return s.Within(size, size, grace, at=at)

    def tumbling(
        self, at: NodePosition, _: str | None, size: int, retention: int | None, grace: int | None
    ) -> s.Window:
        return s.Window("TUMBLING", size, None, retention, grace, at=at)

    def hopping(self, at: NodePosition, _: str | None, size: int, advance: int, *keeping: int | None) -> s.Window:
        return s.Window("HOPPING", size, advance, keeping[0], keeping[1], at=at)

    def session(self, at: NodePosition, _: str | None, gap: int, retention: int | None, grace: int | None) -> s.Window:
        return s.Window("SESSION", gap, None, retention, grace, at=at)


class _Statements(_Queries):
    def value_column(self, at: NodePosition, name: str, type: TypeName) -> s.ColumnDefinition:
        return s.ColumnDefinition(name, type, at=at)

    def key_column(self, at: NodePosition, name: str, type: TypeName) -> s.ColumnDefinition:
        return s.ColumnDefinition(name, type, "KEY", at=at)

    def primary_key_column(self, at: NodePosition, name: str, type: TypeName) -> s.ColumnDefinition:
        return s.ColumnDefinition(name, type, "PRIMARY KEY", at=at)

    def headers_column(self, at: NodePosition, name: str, type: TypeName) -> s.ColumnDefinition:
        return s.ColumnDefinition(name, type, "HEADERS", at=at)

    def header_column(self, at: NodePosition, name: str, type: TypeName, key: Token) -> s.ColumnDefinition:
        return s.ColumnDefinition(name, type, "HEADER", unquoted(key), at=at)

    def create_source(self, at: NodePosition, *parts: Any) -> s.Statement:
        or_replace, source, kind, if_not_exists, name, columns, pairs = parts
        flags = bool(or_replace), bool(if_not_exists), bool(source)
        return s.CreateSource(kind, name, columns or (), _properties(pairs), *flags, at=at)

    def create_as_select(self, at: NodePosition, *parts: Any) -> s.Statement:
        or_replace, source, kind, if_not_exists, name, pairs, query = parts
        if source:
            raise _error(f"A SOURCE {kind} reads a topic that others write, so it cannot have AS SELECT.", source)
        return s.CreateAsSelect(kind, name, query, _properties(pairs), bool(or_replace), bool(if_not_exists), at=at)

    def insert_into(self, at: NodePosition, target: str, pairs: Pairs, query: s.Query) -> s.Statement:
        return s.InsertInto(target, query, _properties(pairs), at=at)

    def insert_values(self, at: NodePosition, target: str, columns: Any, values: Any) -> s.Statement:
        return s.InsertValues(target, columns or (), values or (), at=at)

    def alter_source(self, at: NodePosition, kind: s.Kind, name: str, *added: s.ColumnDefinition) -> s.Statement:
        return s.AlterSource(kind, name, added, at=at)

    def drop_source(self, at: NodePosition, kind: s.Kind, if_exists: Any, name: str, delete_topic: Any) -> s.Statement:
        return s.DropSource(kind, name, bool(if_exists), bool(delete_topic), at=at)

    def create_type(self, at: NodePosition, if_not_exists: Any, name: str, type: TypeName) -> s.Statement:
        return s.CreateType(name, type, bool(if_not_exists), at=at)

    def drop_type(self, at: NodePosition, if_exists: Any, name: str) -> s.Statement:
        return s.DropType(name, bool(if_exists), at=at)

    def control(self, at: NodePosition, verb: Token, target: Token) -> s.Statement:
        query_id = None if target.type == "ALL" else _folded(target)
        if verb.type == "TERMINATE":
            return s.Terminate(query_id, at=at)
        return s.Pause(query_id, at=at) if verb.type == "PAUSE" else s.Resume(query_id, at=at)

    def alter_query(self, at: NodePosition, query_id: str, owner: Token) -> s.Statement:
        return s.AlterQuery(query_id, unquoted(owner), at=at)

    def mend_query(self, at: NodePosition, query_id: str, pairs: Pairs) -> s.Statement:
        return s.MendQuery(query_id, _properties(pairs), at=at)

    def show(self, at: NodePosition, what: Any, extended: Token | None = None) -> s.Statement:
        return s.Show(what.type, bool(extended), at=at)

    def show_topics(self, at: NodePosition, all: Token | None, extended: Token | None) -> s.Statement:
        return s.Show("TOPICS", bool(extended), bool(all), at=at)

    def show_connectors(self, at: NodePosition, type: Any) -> s.Statement:
        return s.Show("CONNECTORS", connector_type=type and type.type, at=at)

    def show_plugins(self, at: NodePosition) -> s.Statement:
        return s.Show("CONNECTOR PLUGINS", at=at)

    def describe(self, at: NodePosition, name: str, extended: Token | None) -> s.Statement:
        return s.Describe(name, bool(extended), at=at)

    def describe_all(self, at: NodePosition, what: Token, extended: Token | None) -> s.Statement:
        return s.DescribeAll("STREAM" if what.type == "STREAMS" else "TABLE", bool(extended), at=at)

    def describe_function(self, at: NodePosition, name: str) -> s.Statement:
        return s.DescribeFunction(name.upper(), at=at)

    def describe_connector(self, at: NodePosition, name: str) -> s.Statement:
        return s.DescribeConnector(name, at=at)

    def explain(self, at: NodePosition, statement: s.Statement) -> s.Statement:
        return s.Explain(statement, at=at)

    def explain_query(self, at: NodePosition, query_id: str) -> s.Statement:
        return s.Explain(query_id=query_id, at=at)

    def print(
        self, at: NodePosition, topic: Token, from_beginning: Any, interval: int | None, limit: Any
    ) -> s.Statement:
        if interval == 0:
            raise _error("INTERVAL must be at least 1.", at)
        return s.Print(_written(topic), bool(from_beginning), interval, limit, at=at)

    def create_connector(self, at: NodePosition, *parts: Any) -> s.Statement:
        or_replace, type, if_not_exists, name, pairs = parts
        if or_replace:
            raise _error("A connector cannot be replaced. Drop it, and create it again.", at)
        return s.CreateConnector(type.type, name, _properties(pairs, fold=False), bool(if_not_exists), at=at)

    def drop_connector(self, at: NodePosition, if_exists: Any, name: str) -> s.Statement:
        return s.DropConnector(name, bool(if_exists), at=at)

    def set_property(self, at: NodePosition, name: Token, _: Token, value: Token) -> s.Statement:
        return s.SetProperty(unquoted(name), unquoted(value), at=at)

    def unset_property(self, at: NodePosition, name: Token) -> s.Statement:
        return s.UnsetProperty(unquoted(name), at=at)

    def alter_system(self, at: NodePosition, name: Token, _: Token, value: Token) -> s.Statement:
        return s.AlterSystem(unquoted(name), unquoted(value), at=at)

    def define(self, at: NodePosition, name: Token, _: Token, value: Token) -> s.Statement:
        if name[0].isdigit():
            raise _error("The name of a variable starts with a letter or an underscore.", name)
        return s.Define(str(name), unquoted(value), at=at)

    def undefine(self, at: NodePosition, name: Token) -> s.Statement:
        return s.Undefine(str(name), at=at)

    def assert_topic(
        self, at: NodePosition, absent: Any, topic: Token, pairs: Pairs, timeout: int | None
    ) -> s.Statement:
        return s.AssertTopic(_written(topic), not absent, _properties(pairs), timeout, at=at)

    def assert_schema(
        self, at: NodePosition, absent: Any, subject: Any, id: int | None, timeout: int | None
    ) -> s.Statement:
        if subject is None and id is None:
            raise _error("ASSERT SCHEMA needs a SUBJECT, an ID, or both.", at)
        return s.AssertSchema(subject and _written(subject), id, not absent, timeout, at=at)

    def run_script(self, at: NodePosition, path: Token) -> s.Statement:
        return s.RunScript(unquoted(path), at=at)

    def spool(self, at: NodePosition, path: Token) -> s.Statement:
        return s.Spool(None if path.type == "OFF" else unquoted(path), at=at)


_RULES: Final = _Statements()
