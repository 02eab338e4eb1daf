"""Translates a function's statements. They keep their meaning, but Cython learns what their names stand for.

- A marked definition is called in C, and an integer constant becomes its value.
- Any other global name is looked up once, at its first use, because the extension is loaded before the modules are.
- A value is cast where it is used: to its compiled class before a dot, and to a C number in arithmetic. A cast checks
  the value, so a wrong annotation raises TypeError, and a result beyond 64 bits OverflowError.
"""

from __future__ import annotations

import ast
from collections.abc import Callable
from typing import Any, Final

from cygen import binary_formats
from cygen.annotations import NUMBERS
from cygen.inference import Inference
from cygen.sources import Definition, Module, is_marked

_GLOBAL: Final = """\
cdef object {0}_value
cdef inline object {0}():
    global {0}_value
    if {0}_value is None:
        {0}_value = look_up({1!r}, {2!r})
    return {0}_value
"""
_ORDERINGS: Final = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)


class Helpers:
    """The small functions that the translated statements call."""

    def __init__(self) -> None:
        self._names: Final[dict[tuple[str, ...], str]] = {}
        self.code: Final[list[str]] = []

    def name(self, key: tuple[str, ...], write: Callable[[str], str]) -> str:
        if key not in self._names:
            self._names[key] = f"helper_{len(self._names)}"
            self.code.append(write(self._names[key]))
        return self._names[key]


def c_name(definition: Definition) -> str:
    if isinstance(definition.node, ast.ClassDef):
        return definition.name
    return (
        f"{definition.owner.name if definition.owner else definition.module.name.replace('.', '_')}__{definition.name}"
    )


def is_function_in_c(method: Definition) -> bool:
    """Whether compiled code calls this marked method as a function. Other code gets it interpreted."""
    owner = method.owner
    return owner is not None and not owner.has_subclasses and (method.is_property or not is_marked(owner.node))


def has_c_constructor(cls: Definition) -> bool:
    return is_marked(cls.node) and (cls.is_struct or any(each.name == "__init__" for each in cls.marked_methods))


def constant(module: Module, node: ast.expr) -> str | None:
    if (number := module.number(node)) is not None:
        return "INT64_MIN" if number == -(2**63) else str(number)
    return ast.unparse(node) if isinstance(node, ast.Constant) else None


def _expression(text: str) -> ast.expr:
    return ast.parse(text, mode="eval").body


class Body(ast.NodeTransformer):
    """Visit a copy of each statement."""

    def __init__(self, module: Module, types: Inference, helpers: Helpers) -> None:
        self._module, self._types, self._helpers = module, types, helpers

    def visit(self, node: ast.AST) -> Any:
        if isinstance(node, ast.FunctionDef | ast.Lambda | ast.GeneratorExp | ast.Yield | ast.YieldFrom):
            raise SyntaxError(f"{self._module.path}:{node.lineno}: move this closure or generator out of compiled code")
        return super().visit(node)

    def visit_Expr(self, node: ast.Expr) -> ast.AST:
        return ast.copy_location(ast.Pass(), node) if isinstance(node.value, ast.Constant) else self.generic_visit(node)

    def visit_AnnAssign(self, node: ast.AnnAssign) -> ast.AST:
        plain = ast.Pass() if node.value is None else ast.Assign([node.target], self.visit(node.value))
        return ast.copy_location(plain, node)

    def visit_BinOp(self, node: ast.BinOp) -> ast.AST:
        return ast.BinOp(self._operand(node.left), node.op, self._operand(node.right))

    def visit_AugAssign(self, node: ast.AugAssign) -> ast.AST:
        return ast.copy_location(ast.AugAssign(self.visit(node.target), node.op, self._operand(node.value)), node)

    def visit_Compare(self, node: ast.Compare) -> ast.AST:
        operands = [node.left, *node.comparators]
        types = [self._types.type_of(each) for each in operands]
        is_ordering = all(isinstance(each, _ORDERINGS) for each in node.ops)
        are_numbers = all(each and each.name in NUMBERS and (is_ordering or not each.may_be_none) for each in types)
        left, *others = map(self._operand if are_numbers else self.visit, operands)
        return ast.Compare(left, node.ops, others)

    def _operand(self, node: ast.expr) -> ast.expr:
        known, translated = self._types.type_of(node), self.visit(node)
        if known is None or known.name not in ("int", "float"):
            return translated  # type: ignore[no-any-return]
        return _cast("cython.double" if known.name == "float" else "int64_t", translated)

    def visit_Call(self, node: ast.Call) -> ast.AST:
        function: ast.expr = node.func
        first: list[ast.expr] = []
        found, method = self._types.find(function), self._types.method(function)
        if isinstance(found, Definition) and isinstance(found.node, ast.ClassDef) and has_c_constructor(found):
            function = ast.Name(f"new_{found.name}")
        elif isinstance(function, ast.Attribute) and method and _is_called_in_c(method) and not method.is_property:
            first, function = [function.value], ast.Name(c_name(method))
        elif (
            isinstance(function, ast.Attribute)
            and function.attr in binary_formats.METHODS
            and (text := binary_formats.format_of(self._types.find(function.value)))
        ):
            use, original = function.attr, ast.unparse(self.visit(function.value))
            function = ast.Name(
                self._helpers.name((use, text), lambda it: binary_formats.function(it, use, text, original))
            )
        else:
            function = self.visit(function)
        return ast.Call(function, [*map(self.visit, first + node.args)], [*map(self.visit, node.keywords)])

    def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
        found, method = self._types.find(node.value), self._types.method(node)
        if isinstance(node.ctx, ast.Load):
            if isinstance(found, Module | str) or (found and isinstance(found.node, ast.ClassDef)):
                return self._global(node)
            if method and method.is_property and _is_called_in_c(method):
                return ast.Call(ast.Name(c_name(method)), [self.visit(node.value)], [])
        known, owner = self._types.type_of(node.value), self.visit(node.value)
        if known is not None and (cls := known.compiled_class) and not self._types.is_declared(node.value):
            owner = _cast(cls, owner, ast.keyword("typecheck", ast.Constant(True)))
        return ast.Attribute(owner, node.attr, node.ctx)

    def visit_Name(self, node: ast.Name) -> ast.AST:
        if not self._types.is_global(node):
            return node
        return ast.Name("INFINITY") if node.id == "inf" else self._global(node)

    def _global(self, node: ast.expr) -> ast.AST:
        if (number := constant(self._module, node)) is not None:
            return _expression(number)
        if isinstance(found := self._module.find(node), Definition) and is_marked(found.node) and found.owner is None:
            return ast.Name(c_name(found))
        key = self._module.name, ast.unparse(node)
        return _expression(f"{self._helpers.name(key, lambda name: _GLOBAL.format(name, *key))}()")


def _is_called_in_c(method: Definition) -> bool:
    return is_marked(method.node) and is_function_in_c(method)


def _cast(kind: str, value: ast.expr, *keywords: ast.keyword) -> ast.expr:
    return ast.Call(_expression("cython.cast"), [_expression(kind), value], [*keywords])
