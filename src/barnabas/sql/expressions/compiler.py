"""Walks an expression, checks its types, and writes its code. One walk does both, so the two cannot disagree."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any

from msgspec.structs import replace

from barnabas.sql.errors import EvaluationError, OutOfTime, SqlError, did_you_mean
from barnabas.sql.expressions import arithmetic, branches, calls, predicates
from barnabas.sql.expressions.branches import Branch
from barnabas.sql.expressions.conversions import constructed, converted, list_type, type_of_integer
from barnabas.sql.expressions.emitter import Code, Emitter, Variable, any_null, guards_of, indented
from barnabas.sql.expressions.type_names import check_type_size, map_type, resolve_type
from barnabas.sql.functions import LIMITS, Function, find_function
from barnabas.sql.functions.limits import bounded
from barnabas.sql.functions.scalar.nulls import coalesce
from barnabas.sql.functions.scalar.standard import concatenation, remainder
from barnabas.sql.functions.scalar.strings import concat
from barnabas.sql.language import expressions as tree
from barnabas.sql.language.expressions import Expression
from barnabas.sql.types import (
    BIGINT,
    BOOLEAN,
    DOUBLE,
    INTEGER,
    NULL,
    STRING,
    ArrayType,
    Field,
    MapType,
    SqlType,
    StructType,
    is_numeric,
)
from barnabas.sql.types.casts import caster, unchanged
from barnabas.sql.types.coercion import widens_to
from barnabas.sql.types.decimals import type_of_decimal

_FEW = 8  # outside a lambda, joining so few strings needs no check of the size
_LONGEST_TEXT = 300  # longer code goes into a variable, since Python limits how deep an expression may be


@contextlib.contextmanager
def located(node: Expression) -> Iterator[None]:
    """Gives an error that has no position yet that of this node."""
    try:
        yield
    except SqlError as error:
        error.position = error.position or node.position
        raise


class Compiler:
    def __init__(self, out: Emitter, columns: Mapping[str, Variable], *, checks_only: bool = False) -> None:
        self._out = out
        self._columns = columns
        self._parameters: dict[str, Variable] = {}
        self._checks_only = checks_only
        """Only the type is wanted, so the call of an aggregate or table function may stand anywhere."""
        self._fails_lambda = False
        """Here a failure fails the call that has the lambda. In ksqlDB, so does an operator that meets null."""

    def code(self, node: Expression) -> Code:
        with located(node):
            code = self._code(node)
        return self._out.named(code) if len(code.nullable) > _LONGEST_TEXT else code

    def _code(self, node: Expression) -> Code:  # noqa: C901 - a flat table of cases
        out = self._out
        match node:
            case tree.NullLiteral():
                return out.literal(NULL, None)
            case tree.BooleanLiteral(value):
                return out.literal(BOOLEAN, value)
            case tree.IntegerLiteral(value):
                return out.literal(type_of_integer(value), value)
            case tree.DecimalLiteral(text):
                number = Decimal(text)
                return out.literal(type_of_decimal(number), number or number.copy_abs())
            case tree.DoubleLiteral(value):
                return out.literal(DOUBLE, value)
            case tree.StringLiteral(value):
                return out.literal(STRING, value)
            case tree.ColumnReference(name):
                return _read(name, self._columns)
            case tree.LambdaVariable(name):
                return _read(name, self._parameters)
            case tree.FieldAccess(base, name):
                return self._field(self.code(base), name)
            case tree.Subscript(base, index):
                return self._item(self.code(base), self.code(index))
            case tree.Sign():
                return self._sign(node)
            case tree.Arithmetic():
                return self._arithmetic(node)
            case tree.Comparison():
                return self._comparison(node)
            case tree.Logical():
                return self._logical(node, self._condition)
            case tree.Not(operand):
                return _negated(self._condition(operand, "NOT"), True)
            case tree.IsNull(operand, negated):
                return _negated(Code(BOOLEAN, f"({any_null(self.code(operand).guards) or False})"), negated)
            case tree.Between():
                return _negated(self._between(node), node.negated)
            case tree.In(operand, choices, negated):
                codes = list(map(self.code, (operand, *choices)))
                found = predicates.among(out, codes[0], codes[1:])
                return _negated(Code(BOOLEAN, found.text, found.guards + self._unknown(node, codes)), negated)
            case tree.Like(operand, pattern):
                matches = predicates.like(out, self.code(operand), self.code(pattern), node)
                return _negated(self._present(matches), node.negated)
            case tree.Case():
                return self._case(node)
            case tree.Cast(operand, type):
                with self._enclosure():
                    return self._cast(self.code(operand), resolve_type(type), node)
            case tree.Call():
                return self._call(node)
            case tree.ArrayConstructor() | tree.MapConstructor() | tree.StructConstructor():
                return self._constructor(node)
            case tree.Lambda():
                raise SqlError("A lambda can only be an argument of FILTER, REDUCE or TRANSFORM.")
            case tree.IntervalUnit(unit):
                raise SqlError(f"{unit} can only be the first argument of a function such as DATEADD.")

    def _field(self, base: Code, name: str) -> Code:
        if not isinstance(base.type, StructType):
            raise SqlError(f"Only a struct has fields, so ->{name} does not work on {base.type}.")
        type = base.type.type_of(name)
        if type is None:
            hint = did_you_mean(name, [field.name for field in base.type.fields])
            raise SqlError(f"{base.type} has no field {name}.{hint}")
        return self._out.maybe_null(Code(type, f"{base.text}[{self._out.constant(name)}]", base.guards))

    def _item(self, base: Code, index: Code) -> Code:
        out = self._out
        match base.type:
            case ArrayType(item) if index.is_literal and index.type == INTEGER and index.value > 0:
                items, at = out.named(base), out.constant(index.value - 1)
                text = f"({items.text}[{at}] if len({items.text}) > {at} else None)"
                return out.maybe_null(Code(item, text, items.guards))
            case ArrayType(item) if widens_to(index.type, BIGINT):
                return out.maybe_null(out.apply(item, _item_at, base, index))
            case MapType(key, value) if widens_to(index.type, key):
                index = converted(out, index, key)
                return out.maybe_null(Code(value, f"{base.text}.get({index.text})", guards_of(base, index)))
            case ArrayType() | MapType():
                raise SqlError(f"A subscript of {base.type} cannot be {index.type}.")
            case _:
                raise SqlError(f"Only an array or a map takes a subscript, not {base.type}.")

    def _sign(self, node: tree.Sign) -> Code:
        operand = self.code(node.operand)
        if not is_numeric(operand.type):
            raise SqlError(f"The sign {node.operator} does not work on {operand.type}.")
        if node.operator == "+":
            return self._present(operand)
        code = self._present(arithmetic.negated(self._out, operand))
        return self._attempt(code, node) if code.type in (INTEGER, BIGINT) else code

    def _arithmetic(self, node: tree.Arithmetic) -> Code:
        code, may_fail = self._operation(node)
        return self._attempt(code, node) if may_fail else code

    def _operation(self, node: tree.Arithmetic) -> tuple[Code, bool]:
        (left, left_fails), (right, right_fails) = self._operand(node.left), self._operand(node.right)
        code, may_fail = arithmetic.binary(self._out, node.operator, left, right)
        if code.type == STRING and self._out.deadline:
            code, may_fail = self._out.apply(STRING, bounded, code), True
        return self._present(code), may_fail or left_fails or right_fails

    def _operand(self, node: Expression) -> tuple[Code, bool]:
        """Nested sums and products share one attempt, which saves a test for null after each."""
        if not isinstance(node, tree.Arithmetic) or node.operator in "/%":
            return self.code(node), False
        with located(node):
            code, may_fail = self._operation(node)
        if len(code.nullable) <= _LONGEST_TEXT and not (may_fail and code.type == STRING):
            return code, may_fail
        return self._attempt(code, node) if may_fail else self._out.named(code), False

    def _present(self, code: Code) -> Code:
        if not self._fails_lambda or not code.guards or self._out.dialect.propagates_nulls:
            return code
        self._out.lines.append(f"if {any_null(code.guards)}: {self._out.constant(_refuse_null)}()")
        return Code(code.type, code.text)

    def _attempt(self, code: Code, node: Expression) -> Code:
        return self._out.named(code) if self._fails_lambda else self._out.attempt(code, node)

    def _cast(self, operand: Code, type: SqlType, node: Expression) -> Code:
        convert = caster(operand.type, type, self._out.dialect)
        if convert is unchanged:
            return Code(type, operand.text, operand.guards)
        code = self._out.apply(type, convert, operand)
        if type == STRING and operand.type.kind in ("ARRAY", "MAP", "STRUCT"):
            code = self._out.apply(type, bounded, code)
        return code if widens_to(operand.type, type) else self._attempt(code, node)

    def _condition(self, node: Expression, where: str) -> Code:
        code = self.code(node)
        if code.type not in (BOOLEAN, NULL):
            raise SqlError(f"{where} needs a BOOLEAN, not {code.type}.", node.position)
        return self._present(code)

    def truth(self, node: Expression, where: str) -> Code:
        """A condition for which null is as good as false. So `kind = 'n' AND ...` also guards against a null kind."""
        if isinstance(node, tree.Logical) and self._out.dialect.propagates_nulls:
            return self._logical(node, self._true_or_false)
        return self._condition(node, where)

    def _true_or_false(self, node: Expression, where: str) -> Code:
        code = self.truth(node, where)
        return Code(BOOLEAN, code.test(code.text))

    def _branch(self, compile: Callable[..., Code], *arguments: Any) -> Branch:
        with self._out.nested_block() as lines:
            return Branch(lines, compile(*arguments))

    def _logical(self, node: tree.Logical, compile: Callable[[Expression, str], Code]) -> Code:
        operands: list[Expression] = []
        waiting: list[Expression] = [node]
        while waiting:
            if isinstance(each := waiting.pop(), tree.Logical) and each.operator == node.operator:
                waiting += [each.right, each.left]
            else:
                operands.append(each)
        compiled = [self._branch(compile, each, node.operator) for each in operands]
        return branches.logical(self._out, node.operator == "AND", compiled)

    def _comparison(self, node: tree.Comparison) -> Code:
        codes = [self.code(node.left), self.code(node.right)]
        unknown = () if "DISTINCT" in node.operator else self._unknown(node, codes)
        left, right = (replace(code, guards=tuple(g for g in code.guards if g not in unknown)) for code in codes)
        code = predicates.compared(self._out, node.operator, left, right, node)
        return Code(BOOLEAN, code.text, code.guards + unknown)

    def _unknown(self, node: Expression, operands: Sequence[Code]) -> tuple[str, ...]:
        """In ksqlDB a test of a null is false, but one of arithmetic without a result is null. These are its guards."""
        if self._out.dialect.propagates_nulls:
            return ()
        pairs = zip(tree.children(node), operands, strict=True)
        computed = (code for child, code in pairs if isinstance(child, tree.Arithmetic | tree.Sign))
        return guards_of(*(code for code in computed if is_numeric(code.type)))

    def _between(self, node: tree.Between) -> Code:
        codes = [self._out.named(self.code(node.operand)), self.code(node.low), self.code(node.high)]
        low = predicates.compared(self._out, ">=", codes[0], codes[1], node)
        high = predicates.compared(self._out, "<=", codes[0], codes[2], node)
        if low.guards != high.guards:  # one bound may decide although the other is null
            return branches.logical(self._out, True, [Branch([], low), Branch([], high)])
        return Code(BOOLEAN, f"({low.text} and {high.text})", low.guards + self._unknown(node, codes))

    def _case(self, node: tree.Case) -> Code:
        operand = None if node.operand is None else self._out.named(self.code(node.operand))

        def condition(when: Expression) -> Code:
            if operand is None:
                return self.truth(when, "WHEN")
            return predicates.compared(self._out, "=", operand, self.code(when), when)

        conditions = [self._branch(condition, when.condition) for when in node.whens]
        results = [*(when.result for when in node.whens), node.default or tree.NullLiteral()]
        return branches.chosen(self._out, conditions, [self._branch(self.code, result) for result in results])

    @contextlib.contextmanager
    def _enclosure(self) -> Iterator[None]:
        """A failure in here gives null, even in a lambda."""
        outer, self._fails_lambda = self._fails_lambda, False
        yield
        self._fails_lambda = outer

    def _enclosed(self, node: Expression) -> Code:
        with self._enclosure():
            return self.code(node)

    def _argument(self, node: Expression) -> calls.Argument:
        if isinstance(node, tree.Lambda | tree.IntervalUnit):
            return node
        return self._enclosed(node) if isinstance(node, tree.Call | tree.FieldAccess) else self.code(node)

    def _constructor(self, node: tree.ArrayConstructor | tree.MapConstructor | tree.StructConstructor) -> Code:
        type: SqlType
        match node:
            case tree.ArrayConstructor(items):
                parts = list(map(self._enclosed, items))
                type = ArrayType(list_type(parts))
            case tree.MapConstructor(entries):
                parts = [self._enclosed(part) for entry in entries for part in entry]
                type = map_type(list_type(parts[::2]), list_type(parts[1::2]))
            case tree.StructConstructor(fields):
                parts = [self._enclosed(value) for _, value in fields]
                type = StructType(tuple(Field(name, part.type) for (name, _), part in zip(fields, parts, strict=True)))
        check_type_size(type, {}, node.position)
        return constructed(self._out, type, parts, type)

    def _call(self, node: tree.Call) -> Code:
        out, function = self._out, find_function(node.name, self._out.dialect)
        kind = function.kind
        if kind != "aggregate" and (node.is_distinct or node.where is not None):
            raise SqlError(f"DISTINCT and FILTER need an aggregate function, but {node.name} is none.")
        if function.signatures[0].implementation is remainder and len(node.arguments) == 2:
            return self.code(tree.Arithmetic("%", node.arguments[0], node.arguments[1], at=node.at))
        if kind != "scalar" and (not self._checks_only or self._uses_parameters(node)):
            raise SqlError(f"{node.name} is {'an' if kind == 'aggregate' else 'a'} {kind} function. It cannot be here.")
        if function.signatures[0].implementation is coalesce and out.dialect.stops_at_failures and not node.star:
            return self._first_present(node, function)
        resolved = self.resolve(node)
        if kind == "aggregate":
            check_type_size(resolved.type, {}, node.position)
            resolved.aggregator()
            self.passes(node)
        if kind != "scalar":
            return Code(resolved.type, name := out.constant(None), (name,))
        implementation, arguments = resolved.signature.implementation, resolved.arguments
        if implementation is unchanged:
            return Code(resolved.type, arguments[0].text, arguments[0].guards)
        if implementation is coalesce:
            return branches.first_present(out, resolved.type, [Branch([], each) for each in arguments])
        if implementation is concatenation and out.deadline is None:
            return Code(resolved.type, f"({arguments[0].text} + {arguments[1].text})", guards_of(*arguments))
        if implementation is concat and len(arguments) <= _FEW and out.deadline is None:
            empty = out.constant("")
            parts = [f"({each.nullable} or {empty})" if each.guards else each.text for each in arguments]
            return Code(STRING, f"({' + '.join(parts)})")
        return out.maybe_null(resolved.call(out)) if self._fails_lambda else out.attempt(resolved.call(out), node)

    def _first_present(self, node: tree.Call, function: Function) -> Code:
        """An argument that is not needed must not stop the query."""
        given = [self._branch(self.code, each) for each in node.arguments]
        resolved = calls.resolve(self._out, node, function, [each.code for each in given], self._lambda)
        operands = [Branch(each.lines, code) for each, code in zip(given, resolved.arguments, strict=True)]
        return branches.first_present(self._out, resolved.type, operands)

    def passes(self, node: tree.Call) -> Code | None:
        """The condition of an aggregate call's FILTER."""
        return None if node.where is None else self.truth(node.where, "FILTER")

    def _uses_parameters(self, node: Expression) -> bool:
        return any(isinstance(each, tree.LambdaVariable) and each.name in self._parameters for each in tree.walk(node))

    def resolve(self, node: tree.Call) -> calls.Resolved:
        """Compiles a call's arguments, and finds its signature."""
        with located(node):
            function, arguments = find_function(node.name, self._out.dialect), node.arguments
            if (
                function.kind == "aggregate"
                and not arguments
                and function.name != "COUNT"
                and "ROWTIME" in self._columns
            ):
                arguments = (tree.ColumnReference("ROWTIME"),)
            if node.star and function.kind != "aggregate":
                raise SqlError(f"{function.name} does not take *.")
            given = list(map(self._argument, arguments))
            return calls.resolve(self._out, node, function, given, self._lambda)

    def _lambda(self, node: tree.Lambda, types: Sequence[SqlType], result_type: Callable[[SqlType], SqlType]) -> Code:
        out = self._out
        if len(set(node.parameters)) < len(node.parameters) or self._parameters.keys() & node.parameters:
            raise SqlError("Each parameter of a lambda needs a name that no other has, in or around it.", node.position)
        variables = [Variable(out.new_name("p"), type) for type in types]
        outer = self._parameters, self._fails_lambda, out.deadline
        self._parameters = self._parameters | dict(zip(node.parameters, variables, strict=True))
        self._fails_lambda, out.deadline = True, out.deadline or out.new_name()
        with out.nested_block() as lines:
            body = self.code(node.body)
            body = self._cast(body, result_type(body.type), node.body)
        if any(isinstance(each, tree.Call | tree.Like) for each in tree.walk(node.body)):
            clock = out.constant(time.monotonic)
            lines.insert(0, f"if {clock}() > {out.deadline}: {out.constant(_run_out_of_time)}()")
            if outer[2] is None:
                out.lines.append(f"{out.deadline} = {clock}() + {out.constant(LIMITS)}.lambda_seconds")
        self._parameters, self._fails_lambda, out.deadline = outer
        out.lines.append(f"def {(name := out.new_name('f'))}({', '.join(each.text for each in variables)}):")
        out.lines += indented([*lines, f"return {body.nullable}"])
        return Code(body.type, name)


def _read(name: str, variables: Mapping[str, Variable]) -> Code:
    if name not in variables:
        raise SqlError(f"There is no column {name} here.{did_you_mean(name, variables)}")
    return Code(variables[name].type, variables[name].text, (variables[name].text,))


def _negated(code: Code, negated: bool) -> Code:
    return Code(BOOLEAN, f"(not {code.text})", code.guards) if negated else code


def _item_at(items: list[Any], position: int) -> Any:
    if 0 < position <= len(items):
        return items[position - 1]
    return items[position] if -len(items) <= position < 0 else None


def _refuse_null() -> None:
    raise EvaluationError("an operator or a condition in a lambda met NULL")


def _run_out_of_time() -> None:
    raise OutOfTime(f"the lambdas take more than {LIMITS.lambda_seconds:g} s")
