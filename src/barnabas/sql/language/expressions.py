"""The syntax tree of expressions and of type names.

Nodes are frozen and hashable, and msgspec writes them as tagged JSON, so a stored plan can hold them: the names of the
classes and fields are a storage format. Names are already folded: `price` is `PRICE`, and a quoted name keeps its case.
Parentheses leave no node.
"""

from __future__ import annotations

import typing
from collections.abc import Callable, Iterator

import msgspec

from barnabas.sql.errors import Position


class NodePosition(Position, frozen=True, eq=False):
    """Where a node starts in its script, counted from 1. All places are equal, so that trees compare by meaning."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, NodePosition)

    def __ne__(self, other: object) -> bool:
        return not isinstance(other, NodePosition)

    def __hash__(self) -> int:
        return 0

    def __bool__(self) -> bool:
        return self.line > 0


NOWHERE = NodePosition(0, 0)


class Node(
    msgspec.Struct, frozen=True, tag=True, tag_field="node", omit_defaults=True, repr_omit_defaults=True, kw_only=True
):
    at: NodePosition = NOWHERE

    @property
    def position(self) -> Position | None:
        """For a SqlError about this node. A node that no parser made has none."""
        return Position(self.at.line, self.at.column) if self.at else None


class NamedType(Node, frozen=True):
    """`INT`, `DECIMAL(4, 2)`, or a name from CREATE TYPE. The name is as written: `VARCHAR` is not yet `STRING`."""

    name: str
    parameters: tuple[int, ...] = ()


class ArrayOf(Node, frozen=True):
    item: TypeName


class MapOf(Node, frozen=True):
    key: TypeName
    value: TypeName


class StructOf(Node, frozen=True):
    fields: tuple[tuple[str, TypeName], ...]


TypeName = NamedType | ArrayOf | MapOf | StructOf


class NullLiteral(Node, frozen=True):
    pass


class BooleanLiteral(Node, frozen=True):
    value: bool


class IntegerLiteral(Node, frozen=True):
    """An INT if it fits, or else a BIGINT. A minus sign right before a number is part of the literal."""

    value: int


class DecimalLiteral(Node, frozen=True):
    """A number with a point and no exponent. It is kept as text, because `1.0` and `1.00` have different types."""

    text: str


class DoubleLiteral(Node, frozen=True):
    """A number with an exponent."""

    value: float


class StringLiteral(Node, frozen=True):
    value: str


TimeUnit = typing.Literal["MILLISECONDS", "SECONDS", "MINUTES", "HOURS", "DAYS"]


class IntervalUnit(Node, frozen=True):
    """The first argument of DATEADD, DATESUB, TIMEADD, TIMESUB, TIMESTAMPADD and TIMESTAMPSUB."""

    unit: TimeUnit


class ColumnReference(Node, frozen=True):
    """`name` or `source.name`."""

    name: str
    source: str | None = None


class LambdaVariable(Node, frozen=True):
    """A name that an enclosing lambda declares."""

    name: str


class FieldAccess(Node, frozen=True):
    """`base->name`."""

    base: Expression
    name: str


class Subscript(Node, frozen=True):
    """`base[index]`."""

    base: Expression
    index: Expression


class Sign(Node, frozen=True):
    operator: typing.Literal["+", "-"]
    operand: Expression


class Arithmetic(Node, frozen=True):
    """`a || b` is not here: it is a call."""

    operator: typing.Literal["+", "-", "*", "/", "%"]
    left: Expression
    right: Expression


class Comparison(Node, frozen=True):
    """`!=` becomes `<>`."""

    operator: typing.Literal["=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM", "IS NOT DISTINCT FROM"]
    left: Expression
    right: Expression


class Logical(Node, frozen=True):
    operator: typing.Literal["AND", "OR"]
    left: Expression
    right: Expression


class Not(Node, frozen=True):
    operand: Expression


class IsNull(Node, frozen=True):
    operand: Expression
    negated: bool = False


class Between(Node, frozen=True):
    operand: Expression
    low: Expression
    high: Expression
    negated: bool = False


class In(Node, frozen=True):
    operand: Expression
    choices: tuple[Expression, ...]
    negated: bool = False


class Like(Node, frozen=True):
    operand: Expression
    pattern: Expression
    escape: str | None = None
    negated: bool = False


class When(Node, frozen=True):
    condition: Expression
    result: Expression


class Case(Node, frozen=True):
    """With an `operand`, as in `CASE x WHEN 1 THEN ...`, each condition is a value to compare it with."""

    whens: tuple[When, ...]
    default: Expression | None = None
    operand: Expression | None = None


class Cast(Node, frozen=True):
    operand: Expression
    type: TypeName


class Call(Node, frozen=True):
    """A scalar, aggregate or table function. `COUNT(*)` has `star` and no arguments.

    `where` is the condition of FILTER. EXTRACT and INTERVAL are calls with names of two words.
    """

    name: str
    arguments: tuple[Expression, ...] = ()
    star: bool = False
    is_distinct: bool = False
    where: Expression | None = None


class Lambda(Node, frozen=True):
    """`(x, y) => body`, which stands only as an argument of a call."""

    parameters: tuple[str, ...]
    body: Expression


class ArrayConstructor(Node, frozen=True):
    items: tuple[Expression, ...]


class MapConstructor(Node, frozen=True):
    entries: tuple[tuple[Expression, Expression], ...]


class StructConstructor(Node, frozen=True):
    fields: tuple[tuple[str, Expression], ...]


Literal = NullLiteral | BooleanLiteral | IntegerLiteral | DecimalLiteral | DoubleLiteral | StringLiteral

Expression = (
    Literal
    | IntervalUnit
    | ColumnReference
    | LambdaVariable
    | FieldAccess
    | Subscript
    | Sign
    | Arithmetic
    | Comparison
    | Logical
    | Not
    | IsNull
    | Between
    | In
    | Like
    | Case
    | Cast
    | Call
    | Lambda
    | ArrayConstructor
    | MapConstructor
    | StructConstructor
)


def children(expression: Expression) -> list[Expression]:
    """The expressions directly inside this one."""
    found: list[Expression] = []

    def keep(child: Expression) -> Expression:
        found.append(child)
        return child

    map_children(expression, keep)
    return found


def walk(expression: Expression) -> Iterator[Expression]:
    """The expression and all inside it, each parent before its children."""
    waiting = [expression]
    while waiting:
        yield (node := waiting.pop())
        waiting.extend(reversed(children(node)))


def columns_in(expression: Expression) -> list[str]:
    return list(dict.fromkeys(node.name for node in walk(expression) if isinstance(node, ColumnReference)))


def rewrite(expression: Expression, replace: Callable[[Expression], Expression | None]) -> Expression:
    """A copy in which `replace` has seen each node from the top down. Where it returns None, its children come next."""
    replacement = replace(expression)
    if replacement is not None:
        return replacement
    return map_children(expression, lambda child: rewrite(child, replace))


def map_children(expression: Expression, change: Callable[[Expression], Expression]) -> Expression:
    """A copy with `change` applied to each expression directly inside this one."""
    replace = msgspec.structs.replace
    match expression:
        case FieldAccess():
            return replace(expression, base=change(expression.base))
        case Subscript():
            return replace(expression, base=change(expression.base), index=change(expression.index))
        case Sign() | Not() | IsNull() | Cast():
            return replace(expression, operand=change(expression.operand))
        case Arithmetic() | Comparison() | Logical():
            return replace(expression, left=change(expression.left), right=change(expression.right))
        case Between(operand, low, high):
            return replace(expression, operand=change(operand), low=change(low), high=change(high))
        case In(operand, choices):
            return replace(expression, operand=change(operand), choices=tuple(map(change, choices)))
        case Like(operand, pattern):
            return replace(expression, operand=change(operand), pattern=change(pattern))
        case Case(whens, default, operand):
            return replace(
                expression,
                operand=None if operand is None else change(operand),
                whens=tuple(When(change(when.condition), change(when.result), at=when.at) for when in whens),
                default=None if default is None else change(default),
            )
        case Call():
            arguments, where = tuple(map(change, expression.arguments)), expression.where
            return replace(expression, arguments=arguments, where=None if where is None else change(where))
        case Lambda():
            return replace(expression, body=change(expression.body))
        case ArrayConstructor(items):
            return replace(expression, items=tuple(map(change, items)))
        case MapConstructor(entries):
            return replace(expression, entries=tuple((change(key), change(value)) for key, value in entries))
        case StructConstructor(fields):
            return replace(expression, fields=tuple((name, change(value)) for name, value in fields))
        case _:
            return expression
