"""What the annotations say about a value: its class, its fields and its elements.

mypy and pyright have checked them. Whatever is not understood here has no type, and stays an ordinary object.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from typing import Final

from cygen.sources import Definition, Module, is_marked

NUMBERS: Final = {"int": "int64_t", "float": "double", "bool": "bint"}
_CONTAINERS: Final = ("dict", "list", "set")
_OF_ONE_TYPE: Final = ("list", "set", "frozenset", "deque", "Sequence", "Iterable")
_MAPPINGS: Final = ("dict", "Mapping")


@dataclass(frozen=True)
class Type:
    """An annotation without `Final` and `| None`, and the module in which its names count."""

    module: Module
    node: ast.expr
    arguments: tuple[Type | None, ...] = ()
    may_be_none: bool = False

    @staticmethod
    def of(module: Module, node: ast.expr | None, may_be_none: bool = False) -> Type | None:
        """An alias of a number is not followed, so `WideInt` has no bound."""
        match node:
            case ast.Subscript(ast.Name("Final"), inner):
                return Type.of(module, inner)
            case ast.BinOp(left, ast.BitOr(), ast.Constant(None)):
                return Type.of(module, left, True)
            case ast.Subscript(generic, inner):
                arguments = inner.elts if isinstance(inner, ast.Tuple) else [inner]
                return Type(module, generic, tuple(Type.of(module, each) for each in arguments), may_be_none)
            case ast.Name() | ast.Attribute():
                match module.find(node):
                    case Definition(home, ast.Assign(value=alias) | ast.AnnAssign(value=alias)) if not isinstance(
                        alias, ast.Call
                    ):
                        return None if getattr(alias, "id", "") in NUMBERS else Type.of(home, alias, may_be_none)
                return Type(module, node, (), may_be_none)
        return None

    @property
    def name(self) -> str:
        return ast.unparse(self.node)

    @property
    def definition(self) -> Definition | None:
        found = self.module.find(self.node)
        return found if isinstance(found, Definition) and isinstance(found.node, ast.ClassDef) else None

    @property
    def compiled_class(self) -> str | None:
        return found.name if (found := self.definition) and is_marked(found.node) else None

    def is_like(self, other: Type) -> bool:
        return (self.definition or self.name) == (other.definition or other.name)

    def member(self, name: str) -> tuple[Definition | None, Type | None]:
        """A method or property with its result, or only a field's type."""
        for cls in _with_bases(self.definition):
            for each in cls.body:
                if isinstance(each, ast.FunctionDef) and each.name == name:
                    return Definition(cls.module, each, cls), Type.of(cls.module, each.returns)
            if name in fields_of(cls):
                field = fields_of(cls)[name]
                is_variable = field is not None and f"Generic[{field.name}]" in map(ast.unparse, cls.bases)
                return None, next(iter(self.arguments), None) if is_variable else field
        return None, None

    def element(self, *, by_key: bool) -> Type | None:
        """What iteration gives, or what a subscript gives."""
        if self.name in _MAPPINGS and self.arguments:
            return self.arguments[by_key]
        if self.name in _OF_ONE_TYPE or (self.name == "tuple" and self.arguments[1:] == (None,)):
            return next(iter(self.arguments), None)
        found = self.definition
        base = Type.of(found.module, found.bases[0]) if found and found.bases else None
        return base and base.element(by_key=by_key)


def c_type(known: Type | None) -> str:
    if known is None or (known.name in NUMBERS and known.may_be_none):
        return "object"
    return NUMBERS.get(known.name) or known.compiled_class or (known.name if known.name in _CONTAINERS else "object")


def bases_of(cls: Definition) -> list[Definition]:
    return [found for base in cls.bases if (known := Type.of(cls.module, base)) and (found := known.definition)]


def _with_bases(cls: Definition | None) -> Iterator[Definition]:
    if cls is not None:
        yield cls
        for base in bases_of(cls):
            yield from _with_bases(base)


@cache
def fields_of(cls: Definition) -> dict[str, Type | None]:
    """Without those of its bases. As for mypy, a field's annotation counts, or else its first value."""
    fields: dict[str, Type | None] = {}
    for member in cls.body:
        if isinstance(member, ast.AnnAssign) and isinstance(member.target, ast.Name):
            fields.setdefault(member.target.id, Type.of(cls.module, member.annotation))
        elif isinstance(member, ast.FunctionDef | ast.AsyncFunctionDef):
            parameters = {each.arg: each.annotation for each in member.args.args + member.args.kwonlyargs}
            values = dict(assignments(member))
            for target in sorted(ast.walk(member), key=lambda it: getattr(it, "lineno", 0)):
                match target:
                    case ast.Attribute(ast.Name("self"), name, ast.Store()) if name not in fields:
                        fields[name] = _first_value(cls.module, parameters, values.get(target))
    inherited = {name for base in bases_of(cls) for each in _with_bases(base) for name in fields_of(each)}
    return {name: known for name, known in fields.items() if name not in inherited}


def assignments(function: ast.AST) -> Iterator[tuple[ast.expr, ast.AST]]:
    """Each target, with its annotated assignment, its loop or its value."""
    for node in ast.walk(function):
        match node:
            case ast.AnnAssign(target, ast.Name("Final"), ast.expr() as value) | ast.NamedExpr(target, value):
                yield target, value
            case ast.AnnAssign(target) | ast.For(target) | ast.comprehension(target):
                yield target, node
            case ast.Assign(targets, value):
                for target in targets:
                    if isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple):
                        yield from zip(target.elts, value.elts, strict=False)
                    else:
                        yield target, value


def _first_value(module: Module, parameters: dict[str, ast.expr | None], value: ast.AST | None) -> Type | None:
    match value:
        case ast.AnnAssign(annotation=annotation):
            return Type.of(module, annotation)
        case ast.Name(name) if name in parameters:
            return Type.of(module, parameters[name])
        case ast.Attribute(ast.Name(name), field) if name != "self" and (
            known := Type.of(module, parameters.get(name))
        ):
            method, known = known.member(field)
            return known if method is None or method.is_property else None
        case ast.Call(function) if (known := Type.of(module, function)) and known.definition:
            return known
    return literal_type(module, value)


def literal_type(module: Module, value: ast.AST | None) -> Type | None:
    match value:
        case ast.Constant(bool() | float() as constant):
            return Type(module, ast.Name(type(constant).__name__))
        case ast.Name("inf") | ast.UnaryOp(ast.USub(), ast.Name("inf")):
            return Type(module, ast.Name("float"))
    return None if module.number(value) is None else Type(module, ast.Name("int"))
