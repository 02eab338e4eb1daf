"""Prints a syntax tree as SQL that parses to an equal tree."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final, assert_never

from barnabas.sql.language import expressions as e
from barnabas.sql.language import statements as s
from barnabas.sql.language.expressions import Expression, TypeName
from barnabas.sql.language.keywords import MILLISECONDS, RESERVED

_PLAIN_NAME: Final = re.compile(r"[A-Z_][A-Z0-9_]*")
_AMBIGUOUS: Final = RESERVED | {"ALL", "ARRAY", "COLUMN", "EMIT", "ESCAPE", "PARTITION", "STREAMS", "TABLES"}
_OR, _AND, _NOT, _PREDICATE, _SUM, _ADDITION, _PRODUCT, _SIGN, _PRIMARY = range(9)


def to_sql(node: s.Statement | Expression | TypeName) -> str:
    """A statement ends with its semicolon."""
    if isinstance(node, Expression):
        return _expression(node)
    return _type(node) if isinstance(node, TypeName) else f"{_statement(node)};"


def quote(name: str) -> str:
    """The name, in backticks if it needs them."""
    return name if _PLAIN_NAME.fullmatch(name) and name not in _AMBIGUOUS else f"`{name.replace('`', '``')}`"


def string(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def duration(milliseconds: int) -> str:
    """In the largest unit that gives a whole number."""
    unit, size = next(pair for pair in MILLISECONDS.items() if milliseconds % pair[1] == 0)
    return f"{milliseconds // size} {unit}" if milliseconds else "0 SECONDS"


def _type(node: TypeName) -> str:
    match node:
        case e.NamedType(name, parameters):
            return quote(name) + (f"({', '.join(map(str, parameters))})" if parameters else "")
        case e.ArrayOf(item):
            return f"ARRAY<{_type(item)}>"
        case e.MapOf(key, value):
            return f"MAP<{_type(key)}, {_type(value)}>"
        case e.StructOf(fields):
            return f"STRUCT<{', '.join(f'{quote(name)} {_type(type)}' for name, type in fields)}>"


def _expression(node: Expression, at_least: int = _OR) -> str:
    """In parentheses if it binds less tightly than `at_least`."""
    text, binding = _operation(node) or (_primary(node), _PRIMARY)
    return text if binding >= at_least else f"({text})"


def _list(nodes: Iterable[Expression], at_least: int = _OR) -> str:
    return ", ".join(_expression(node, at_least) for node in nodes)


def _operation(node: Expression) -> tuple[str, int] | None:
    negation = "NOT " if getattr(node, "negated", False) else ""
    match node:
        case e.Logical(operator, left, right):
            binding = _OR if operator == "OR" else _AND
            # The parser halves a long chain, so a left side that came from such a half keeps its parentheses.
            on_left = binding + (isinstance(right, e.Logical) and right.operator == operator)
            return f"{_expression(left, on_left)} {operator} {_expression(right, binding + 1)}", binding
        case e.Not(operand):
            return f"NOT {_expression(operand, _NOT)}", _NOT
        case e.Comparison(comparison, left, right):
            return f"{_expression(left, _SUM)} {comparison} {_expression(right, _SUM)}", _PREDICATE
        case e.IsNull(operand):
            return f"{_expression(operand, _SUM)} IS {negation}NULL", _PREDICATE
        case e.Between(operand, low, high):
            bounds = f"{_expression(low, _SUM)} AND {_expression(high, _SUM)}"
            return f"{_expression(operand, _SUM)} {negation}BETWEEN {bounds}", _PREDICATE
        case e.In(operand, choices):
            return f"{_expression(operand, _SUM)} {negation}IN ({_list(choices)})", _PREDICATE
        case e.Like(operand, pattern, escape):
            tail = "" if escape is None else f" ESCAPE {string(escape)}"
            return f"{_expression(operand, _SUM)} {negation}LIKE {_expression(pattern, _SUM)}{tail}", _PREDICATE
        case e.Arithmetic(symbol, left, right):
            binding = _ADDITION if symbol in "+-" else _PRODUCT
            return f"{_expression(left, binding)} {symbol} {_expression(right, binding + 1)}", binding
        case e.Call("+ INTERVAL" | "- INTERVAL" as shift, (time, e.StringLiteral(text))):
            return f"{_expression(time, _ADDITION)} {shift} {string(text)}", _ADDITION
        case e.Call("||", (left, right)):
            return f"{_expression(left, _SUM)} || {_expression(right, _ADDITION)}", _SUM
        case e.Sign(sign, operand):
            return sign + _expression(operand, _PRIMARY), _SIGN
        case e.IntegerLiteral() | e.DecimalLiteral() | e.DoubleLiteral():
            text = _number(node)
            return text, _SIGN if text.startswith("-") else _PRIMARY
        case _:
            return None


def _number(node: e.IntegerLiteral | e.DecimalLiteral | e.DoubleLiteral) -> str:
    if isinstance(node, e.DecimalLiteral):
        return node.text
    text = repr(node.value).upper()
    return f"{text}E0" if isinstance(node, e.DoubleLiteral) and "E" not in text else text


def _primary(node: Expression) -> str:
    match node:
        case e.BooleanLiteral(value):
            return "TRUE" if value else "FALSE"
        case e.StringLiteral(text):
            return string(text)
        case e.IntervalUnit(unit):
            return unit
        case e.ColumnReference(name, source):
            return quote(name) if source is None else f"{quote(source)}.{quote(name)}"
        case e.LambdaVariable(name):
            return quote(name)
        case e.FieldAccess(base, name):
            return f"{_expression(base, _PRIMARY)}->{quote(name)}"
        case e.Subscript(base, index):
            return f"{_expression(base, _PRIMARY)}[{_expression(index)}]"
        case e.Case(whens, default, operand):
            branches = (f"WHEN {_expression(when.condition)} THEN {_expression(when.result)}" for when in whens)
            return _joined("CASE", _clause("", operand), *branches, _clause("ELSE ", default), "END")
        case e.Cast(operand, type):
            return f"CAST({_expression(operand)} AS {_type(type)})"
        case e.Call("EXTRACT FROM", (e.StringLiteral(field), time)):
            return f"EXTRACT({quote(field)} FROM {_expression(time)})"
        case e.Call(name, arguments, star, is_distinct, where):
            call = f"{quote(name)}({_joined(is_distinct and 'DISTINCT', '*' if star else _list(arguments))})"
            return call if where is None else f"{call} FILTER (WHERE {_expression(where)})"
        case e.Lambda(parameters, body):
            return f"({', '.join(map(quote, parameters))}) => {_expression(body)}"
        case e.ArrayConstructor(items):
            return f"ARRAY[{_list(items)}]"
        case e.MapConstructor(entries):
            return f"MAP({', '.join(f'{_expression(key)} := {_expression(value)}' for key, value in entries)})"
        case e.StructConstructor(fields):
            return f"STRUCT({', '.join(f'{quote(name)} := {_expression(value)}' for name, value in fields)})"
        case _:
            assert isinstance(node, e.NullLiteral)
            return "NULL"


def _joined(*parts: str | bool | None) -> str:
    return " ".join(part for part in parts if part and isinstance(part, str))


def _clause(head: str, node: Expression | None) -> str:
    return "" if node is None else head + _expression(node)


def _time(head: str, milliseconds: int | None) -> str:
    return "" if milliseconds is None else f"{head} {duration(milliseconds)}"


def _count(head: str, count: int | None) -> str:
    return "" if count is None else f"{head} {count}"


def _query(node: s.Query) -> str:
    return _joined(
        "SELECT DISTINCT" if node.is_distinct else "SELECT",
        f"{', '.join(map(_select_item, node.select))} FROM {_relation(node.source)}",
        *map(_join, node.joins),
        node.window is not None and _window(node.window),
        _clause("WHERE ", node.where),
        bool(node.group_by) and f"GROUP BY {_list(node.group_by, _SUM)}",
        bool(node.partition_by) and f"PARTITION BY {_list(node.partition_by, _SUM)}",
        _clause("HAVING ", node.having),
        node.emit and f"EMIT {node.emit}",
        _count("LIMIT", node.limit),
    )


def _select_item(node: s.SelectItem) -> str:
    match node:
        case s.SelectColumn(expression, alias):
            return _joined(_expression(expression), alias and f"AS {quote(alias)}")
        case s.AllColumns(source):
            return "*" if source is None else f"{quote(source)}.*"
        case s.AllFields(base):
            return f"{_expression(base, _PRIMARY)}->*"


def _relation(node: s.Relation) -> str:
    if node.query is not None:
        return _joined(f"({_query(node.query)})", node.alias and f"AS {quote(node.alias)}")
    is_plain = quote(node.name) == node.name == node.written.upper()
    return _joined(node.written if is_plain else quote(node.name), node.alias and f"AS {quote(node.alias)}")


def _join(node: s.Join) -> str:
    within = ""
    if node.within:
        before, after = duration(node.within.before_ms), duration(node.within.after_ms)
        span = before if before == after else f"({before}, {after})"
        within = _joined("WITHIN", span, _time("GRACE PERIOD", node.within.grace_ms))
    kind = "FULL OUTER" if node.kind == "OUTER" else node.kind
    return _joined(kind, "JOIN", _relation(node.right), within, _clause("ON ", node.on))


def _window(node: s.Window) -> str:
    parts = (
        duration(node.size_ms) if node.kind == "SESSION" else _time("SIZE", node.size_ms),
        _time("ADVANCE BY", node.advance_ms),
        _time("RETENTION", node.retention_ms),
        _time("GRACE PERIOD", node.grace_ms),
    )
    return f"WINDOW {node.kind} ({', '.join(filter(None, parts))})"


def _column(node: s.ColumnDefinition) -> str:
    role = node.role if node.header is None else f"HEADER({string(node.header)})"
    return _joined(quote(node.name), _type(node.type), role != "VALUE" and role)


def _with(properties: s.Properties) -> str:
    def constant(value: object) -> str:
        return string(value) if isinstance(value, str) else "NULL" if value is None else repr(value).upper()

    pairs = (f"{name if quote(name) == name else string(name)}={constant(value)}" for name, value in properties.items())
    return f"WITH ({', '.join(pairs)})" if properties else ""


def _create(node: s.CreateSource | s.CreateAsSelect) -> str:
    source = isinstance(node, s.CreateSource) and node.read_only and "SOURCE"
    words = node.or_replace and "OR REPLACE", source, node.kind, node.if_not_exists and "IF NOT EXISTS"
    return _joined("CREATE", *words, quote(node.name))


def _statement(node: s.Statement) -> str:  # noqa: C901 - a flat table of cases
    match node:
        case s.Query():
            return _query(node)
        case s.CreateSource(columns=columns):
            listed = bool(columns) and f"({', '.join(map(_column, columns))})"
            return _joined(_create(node), listed, _with(node.properties))
        case s.CreateAsSelect():
            return _joined(_create(node), _with(node.properties), "AS", _query(node.query))
        case s.InsertInto(target, query, properties):
            return _joined("INSERT INTO", quote(target), _with(properties), _query(query))
        case s.InsertValues(target, names, values):
            listed = bool(names) and f"({', '.join(map(quote, names))})"
            return _joined("INSERT INTO", quote(target), listed, f"VALUES ({_list(values)})")
        case s.AlterSource(kind, name, added):
            return f"ALTER {kind} {quote(name)} {', '.join(f'ADD COLUMN {_column(each)}' for each in added)}"
        case s.DropSource(kind, name, if_exists, delete_topic):
            return _joined("DROP", kind, if_exists and "IF EXISTS", quote(name), delete_topic and "DELETE TOPIC")
        case s.CreateType(name, definition, if_not_exists):
            return _joined("CREATE TYPE", if_not_exists and "IF NOT EXISTS", quote(name), "AS", _type(definition))
        case s.DropType(name, if_exists):
            return _joined("DROP TYPE", if_exists and "IF EXISTS", quote(name))
        case s.Terminate(query_id) | s.Pause(query_id) | s.Resume(query_id):
            return f"{type(node).__name__.upper()} {'ALL' if query_id is None else quote(query_id)}"
        case s.AlterQuery(query_id, owner):
            return f"ALTER QUERY {quote(query_id)} OWNER TO {string(owner)}"
        case s.MendQuery(query_id, properties):
            return f"ALTER QUERY {quote(query_id)} {_with(properties)}"
        case s.Show(what, extended, all_topics, connector_type):
            return _joined("SHOW", all_topics and "ALL", connector_type, what, extended and "EXTENDED")
        case s.Describe(name, extended):
            return _joined("DESCRIBE", quote(name), extended and "EXTENDED")
        case s.DescribeAll(kind, extended):
            return _joined(f"DESCRIBE {kind}S", extended and "EXTENDED")
        case s.DescribeFunction(name):
            return f"DESCRIBE FUNCTION {quote(name)}"
        case s.DescribeConnector(name):
            return f"DESCRIBE CONNECTOR {quote(name)}"
        case s.Explain(statement, query_id):
            return f"EXPLAIN {quote(query_id or '') if statement is None else _statement(statement)}"
        case s.Print(topic, from_beginning, interval, limit):
            start = from_beginning and "FROM BEGINNING"
            return _joined("PRINT", string(topic), start, _count("INTERVAL", interval), _count("LIMIT", limit))
        case s.CreateConnector(direction, name, properties, if_not_exists):
            head = _joined("CREATE", direction, "CONNECTOR", if_not_exists and "IF NOT EXISTS")
            return _joined(head, quote(name), _with(properties))
        case s.DropConnector(name, if_exists):
            return _joined("DROP CONNECTOR", if_exists and "IF EXISTS", quote(name))
        case s.SetProperty(name, value):
            return f"SET {string(name)}={string(value)}"
        case s.UnsetProperty(name):
            return f"UNSET {string(name)}"
        case s.AlterSystem(name, value):
            return f"ALTER SYSTEM {string(name)}={string(value)}"
        case s.Define(name, value):
            return f"DEFINE {name}={string(value)}"
        case s.Undefine(name):
            return f"UNDEFINE {name}"
        case s.AssertTopic(topic, exists, properties, timeout):
            head = "ASSERT TOPIC" if exists else "ASSERT NOT EXISTS TOPIC"
            return _joined(head, string(topic), _with(properties), _time("TIMEOUT", timeout))
        case s.AssertSchema(subject, id, exists, timeout):
            head = "ASSERT SCHEMA" if exists else "ASSERT NOT EXISTS SCHEMA"
            named = subject is not None and f"SUBJECT {string(subject)}"
            return _joined(head, named, _count("ID", id), _time("TIMEOUT", timeout))
        case s.RunScript(path):
            return f"RUN SCRIPT {string(path)}"
        case s.Spool(file):
            return f"SPOOL {'OFF' if file is None else string(file)}"
        case _:
            assert_never(node)
