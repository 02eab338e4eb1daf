"""Chooses the signature of a function that fits a call, and brings the arguments to its types."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, TypeAlias

import msgspec

from barnabas.sql.errors import EvaluationError, SqlError
from barnabas.sql.expressions.conversions import TIMES, converted
from barnabas.sql.expressions.emitter import Code, Emitter, guards_of
from barnabas.sql.functions import Function, Signature
from barnabas.sql.functions.aggregate.base import Aggregator
from barnabas.sql.functions.binding import Binding, parameters_for
from barnabas.sql.functions.model import Parameter, Shape
from barnabas.sql.functions.scalar.standard import TIME_FUNCTIONS
from barnabas.sql.functions.scalar.times import UNITS
from barnabas.sql.language.expressions import Call, IntervalUnit, Lambda
from barnabas.sql.types import BIGINT, BYTES, INTEGER, NULL, STRING, SqlType, contains
from barnabas.sql.types.coercion import widens_to

_FROM_TEXT = (*TIMES, BYTES)
_ABOUT_UNITS = (
    "a number, because it cannot know its unit. For a number x, write FROM_UNIXTIME(x) for milliseconds, "
    "FROM_UNIXTIME(x / 1000) for microseconds, FROM_UNIXTIME(x::BIGINT * 1000) for seconds, or FROM_DAYS(x) for days."
)

Argument: TypeAlias = Code | Lambda | IntervalUnit
CompileLambda: TypeAlias = Callable[[Lambda, Sequence[SqlType], Callable[[SqlType], SqlType]], Code]
"""Takes a lambda, the types of its parameters, and what turns the type of its body into the type of its result."""


class UnknownResult(SqlError):
    """The arguments fit, but their nulls leave the type of the result open."""


class Resolved(msgspec.Struct, frozen=True):
    signature: Signature
    parameters: list[Parameter]
    arguments: list[Code]
    type: SqlType

    def implementation(self) -> Callable[..., Any]:
        found = self.signature.implementation
        return found([argument.type for argument in self.arguments]) if self.signature.typed else found

    def call(self, out: Emitter) -> Code:
        """The call of a scalar or table function. It may fail, and may give None."""
        nulls = self.signature.takes_nulls
        nulls = (nulls,) if isinstance(nulls, bool) else nulls
        takes = [(code, nulls[min(at, len(nulls) - 1)]) for at, code in enumerate(self.arguments)]
        texts = ", ".join(code.nullable if takes_null else code.text for code, takes_null in takes)
        guards = guards_of(*(code for code, takes_null in takes if not takes_null))
        return Code(self.type, f"{out.constant(self.implementation())}({texts})", guards)

    def columns(self) -> list[Code]:
        """The arguments of an aggregate that change from row to row."""
        return [code for code, each in zip(self.arguments, self.parameters, strict=True) if not each.constant]

    def aggregator(self) -> Aggregator:
        constants = [code.value for code, each in zip(self.arguments, self.parameters, strict=True) if each.constant]
        made: Aggregator = self.signature.implementation([code.type for code in self.columns()], *constants)
        return made


def resolve(
    out: Emitter, call: Call, function: Function, arguments: Sequence[Argument], compile_lambda: CompileLambda
) -> Resolved:
    """Takes the first signature that fits. If none does, a string may also stand for a time or for bytes."""
    for reads_texts in (False, True):
        for signature in function.signatures:
            parameters = parameters_for(signature, len(arguments))
            if parameters is not None and (binding := _bound(parameters, arguments, reads_texts)):
                codes = [
                    _passed(out, call, *pair, binding, compile_lambda)
                    for pair in zip(parameters, arguments, strict=True)
                ]
                if signature.check_types:
                    signature.check_types([a.type for a in arguments if isinstance(a, Code)])
                return Resolved(signature, parameters, codes, _checked_result(function, signature, codes, binding))
    has_number = any(isinstance(it, Code) and it.type in (INTEGER, BIGINT) for it in arguments)
    if has_number and function.name in TIME_FUNCTIONS and function.origin == "builtin":
        raise SqlError(f"{function.name.removesuffix(' FROM')} takes a time and not {_ABOUT_UNITS}")
    given = ", ".join(map(_described, arguments))
    known = "".join(f"\n  {function.name}{signature}" for signature in function.signatures)
    raise SqlError(f"{function.name} does not take ({given}). It takes:{known}")


def _described(argument: Argument) -> str:
    if isinstance(argument, Lambda):
        return f"a lambda of {len(argument.parameters)}"
    return str(argument.type) if isinstance(argument, Code) else argument.unit


def _bound(parameters: Sequence[Parameter], arguments: Sequence[Argument], reads_texts: bool) -> Binding | None:
    binding = Binding()
    texts = []
    for parameter, argument in zip(parameters, arguments, strict=True):
        shape = parameter.type
        word = shape.word if isinstance(shape, Shape) else ""
        if isinstance(argument, Lambda):
            fits = isinstance(shape, Shape) and word == "LAMBDA" and len(shape.parts) == len(argument.parameters) + 1
        elif isinstance(argument, IntervalUnit):
            fits = word == "UNIT"
        elif word == "UNIT":
            fits = argument.type == NULL
        elif word == "LAMBDA" or (parameter.constant and argument.value is None):
            fits = False
        elif reads_texts and argument.type == STRING and (argument.is_literal or shape in _FROM_TEXT):
            texts.append(shape)
            fits = True
        else:
            fits = binding.match(shape, argument.type)
        if not fits:
            return None
    fits = all(binding.resolve(shape) in _FROM_TEXT or binding.match(shape, STRING) for shape in texts)
    return binding if fits else None


def _passed(
    out: Emitter, call: Call, parameter: Parameter, argument: Argument, binding: Binding, compile: CompileLambda
) -> Code:
    shape = parameter.type
    if isinstance(argument, IntervalUnit):
        return out.literal(BIGINT, UNITS[argument.unit])
    if isinstance(argument, Code):
        if argument.type == STRING and shape in _FROM_TEXT and not argument.is_literal:
            return out.attempt(converted(out, argument, binding.resolve(shape)), call)
        return argument if shape == Shape("ANY") else converted(out, argument, binding.resolve(shape))
    assert isinstance(shape, Shape)
    *takes, gives = shape.parts

    def result_type(body: SqlType) -> SqlType:
        wanted = binding.resolve(gives)
        if wanted == NULL and binding.match(gives, body):
            return body
        if widens_to(body, wanted) or body.kind == wanted.kind == "DECIMAL":
            return wanted
        needed = "a type that is no array, map or struct" if wanted == NULL else wanted
        raise SqlError(f"The lambda must give {needed}, but gives {body}.", argument.position)

    return compile(argument, [binding.resolve(each) for each in takes], result_type)


def _checked_result(function: Function, signature: Signature, codes: Sequence[Code], binding: Binding) -> SqlType:
    try:
        if signature.check:
            signature.check([code.value for code in codes])
    except EvaluationError as error:
        raise SqlError(f"{function.name} cannot work: {error}.") from None
    types = [code.type for code in codes]
    if signature.result_type and NULL not in types:
        type = signature.result_type(types)
    else:
        type = binding.resolve(signature.returns)
    if contains(type, lambda part: part == NULL):
        raise UnknownResult(
            f"{function.name} cannot tell the type of its result from a bare NULL. Use CAST(NULL AS ...)."
        )
    return type
