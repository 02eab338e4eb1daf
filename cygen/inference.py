"""Finds the types of the expressions in one function, from the annotations of what they are made of."""

from __future__ import annotations

import ast
from typing import Final

from cygen.annotations import Type, assignments, literal_type
from cygen.sources import Definition, Module


class Inference:
    def __init__(self, function: Definition) -> None:
        self._module: Final = function.module
        self._types: Final = {each.arg: Type.of(self._module, each.annotation) for each in function.parameters}
        if function.owner is not None:
            self._types["self"] = Type(self._module, ast.Name(function.owner.name))
        self._parameters: Final = {*self._types}
        self._values: Final[dict[str, list[tuple[ast.AST, int | None]]]] = {}
        """What each local name is assigned, and which part of that if it is unpacked."""
        for target, value in assignments(function.node):
            for place, each in enumerate(target.elts) if isinstance(target, ast.Tuple) else [(None, target)]:
                if isinstance(each, ast.Name):
                    self._values.setdefault(each.id, []).append((value, place))
        self._locals: Final = self._parameters | {
            getattr(node, "id", None) or getattr(node, "name", None)
            for node in ast.walk(function.node)
            if isinstance(getattr(node, "ctx", None), ast.Store) or isinstance(node, ast.ExceptHandler)
        }

    @property
    def compiled_locals(self) -> dict[str, str]:
        """The local names that hold instances of a compiled class. A comprehension's names are its own."""
        return {
            name: cls
            for name, values in self._values.items()
            if not any(isinstance(value, ast.comprehension) for value, _ in values)
            if name not in self._parameters and (known := self._local(name)) and (cls := known.compiled_class)
        }

    def is_declared(self, node: ast.expr) -> bool:
        """Whether Cython knows its compiled class already."""
        match node:
            case ast.Name(name):
                return name in self._parameters or name in self.compiled_locals
            case ast.Attribute(value):
                return bool((owner := self.type_of(value)) and owner.compiled_class) and self.method(node) is None
        return False

    def is_global(self, node: ast.expr) -> bool:
        """Whether it is a name of the module, or begins with one."""
        name = ast.unparse(node).partition(".")[0]
        return name not in self._locals and self._module.has(name)

    def find(self, node: ast.expr) -> Definition | Module | str | None:
        return self._module.find(node) if self.is_global(node) else None

    def method(self, node: ast.expr) -> Definition | None:
        """The method or property that an attribute names."""
        owner = self.type_of(node.value) if isinstance(node, ast.Attribute) else None
        return owner.member(getattr(node, "attr", ""))[0] if owner else None

    def type_of(self, node: ast.AST) -> Type | None:
        match node:
            case ast.Name(name) if name in self._locals:
                return self._local(name)
            case ast.Attribute(value, name) if not self.is_global(value):
                method, known = owner.member(name) if (owner := self.type_of(value)) else (None, None)
                return known if method is None or method.is_property else None
            case ast.Subscript(value, index) if owner := self.type_of(value):
                return owner if isinstance(index, ast.Slice) else owner.element(by_key=True)
            case ast.Call(function):
                return self._result(function)
            case ast.NamedExpr(value=value):
                return self.type_of(value)
            case ast.BoolOp(values=values):
                return _common([self.type_of(each) for each in values if not _is_empty(each)])
            case ast.IfExp(_, body, otherwise):
                return _common(
                    [self.type_of(each) for each in (body, otherwise) if not _is_empty(each)], otherwise, body
                )
            case ast.BinOp(left, ast.Add() | ast.Sub() | ast.Mult() | ast.Mod() | ast.BitAnd(), right):
                known = _common([self.type_of(left), self.type_of(right)])
                return known and Type(known.module, known.node) if known and known.name in ("int", "float") else None
            case ast.For(iter=values) | ast.comprehension(iter=values):
                return (owner := self.type_of(values)) and owner.element(by_key=False)
            case ast.AnnAssign(annotation=annotation):
                return Type.of(self._module, annotation)
        return literal_type(self._module, node)

    def _result(self, function: ast.expr) -> Type | None:
        found = self.find(function) or self.method(function)
        if isinstance(found, Definition) and isinstance(found.node, ast.FunctionDef) and not found.is_property:
            return Type.of(found.module, found.node.returns)
        if self.is_global(function):
            return known if (known := Type.of(self._module, function)) and known.definition else None
        if (known := self.type_of(function)) and known.name == "Callable":
            return known.arguments[-1]
        match function:
            case ast.Name("len"):
                return Type(self._module, ast.Name("int"))
            case ast.Attribute(value, name) if (owner := self.type_of(value)) and (known := owner.element(by_key=True)):
                if name == "values":
                    return Type(self._module, ast.Name("list"), (known,))
                if name in ("get", "pop", "popleft"):
                    return Type(known.module, known.node, known.arguments, True)
        return None

    def _local(self, name: str) -> Type | None:
        """Its annotation, or the type that all its values have."""
        if name not in self._types:
            self._types[name], values = None, self._values.get(name, [])
            declared = [each for each in values if isinstance(each[0], ast.AnnAssign)]
            types = [self._part(value, place) for value, place in declared or values if not _is_empty(value)]
            self._types[name] = _common(types, *(value for value, _ in values))
        return self._types[name]

    def _part(self, value: ast.AST, place: int | None) -> Type | None:
        known = self.type_of(value)
        if known is None or place is None:
            return known
        return known.arguments[place] if known.name == "tuple" and place < len(known.arguments) else None


def _is_empty(node: ast.AST) -> bool:
    return ast.unparse(node) in ("None", "()", "[]", "{}")


def _common(types: list[Type | None], *values: ast.AST) -> Type | None:
    known = [each for each in types if each is not None]
    if not known or len(known) < len(types) or not all(known[0].is_like(each) for each in known):
        return None
    may_be_none = any(each.may_be_none for each in known) or any(map(_is_empty, values))
    return Type(known[0].module, known[0].node, known[0].arguments, may_be_none)
