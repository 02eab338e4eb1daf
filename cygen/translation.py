"""Writes the marked definitions in Cython's syntax, with the declarations that their annotations give."""

from __future__ import annotations

import ast
import re
from copy import deepcopy
from pathlib import Path
from typing import Final

from cygen.annotations import Type, bases_of, c_type, fields_of
from cygen.bodies import Body, Helpers, c_name, constant, is_function_in_c
from cygen.inference import Inference
from cygen.sources import Definition, Package, is_marked

_DIRECTIVES: Final = "infer_types=True, nonecheck=True, overflowcheck=True, auto_pickle=False, binding=False"


def write(package: Package, file: Path) -> None:
    """Write the extension's source to `file`. It includes a file for each definition.

    That file's path names the module, and its statements are on their own lines. So tracebacks lead to the source.
    """
    tops = [Definition(module, node) for module in package.marked_modules() for node in module.tree.body]
    definitions = [top for top in tops if is_marked(top.node)]
    definitions += [
        each for top in tops for each in top.marked_methods if is_function_in_c(each) or top not in definitions
    ]
    if len({*map(c_name, definitions)}) < len(definitions):
        raise SyntaxError("two compiled classes have one name")
    parts, helpers = [f"# cython: language_level=3, {_DIRECTIVES}", 'include "prelude.pxi"'], Helpers()
    for definition in sorted(definitions, key=lambda it: bool(bases_of(it))):
        module, name, text = definition.module, c_name(definition), _Text(helpers)
        if not isinstance(definition.node, ast.ClassDef):
            text.add_function(definition, "cdef" if definition.owner else "cpdef", name)
        else:
            text.add_class(definition)
        path = f"barnabas/{module.path}/{name.removeprefix(module.name.replace('.', '_') + '__')}.pxi"
        (file.parent / path).parent.mkdir(parents=True, exist_ok=True)
        (file.parent / path).write_text("\n".join([*text.lines, ""]), encoding="utf-8")
        parts.append(f'include "{path}"')
        if definition.owner is None:
            parts.append(f"DEFINITIONS[{module.name!r}, {definition.name!r}] = {name}")
    sources = {module.path: module.checksum for module in package.read_modules}
    file.write_text("\n".join([*parts, *helpers.code, f"SOURCES = {sources}\n"]), encoding="utf-8")


class _Text:
    """Of one definition."""

    def __init__(self, helpers: Helpers) -> None:
        self._helpers: Final = helpers
        self.lines: Final[list[str]] = []

    def _add(self, line: str, number: int = 0) -> None:
        self.lines.extend([""] * (number - 1 - len(self.lines)) + [line])

    def add_class(self, cls: Definition) -> None:
        """Its fields become those of a C struct."""
        bases, init = _compiled_bases(cls), _struct_init(cls) if cls.is_struct else None
        if not cls.has_subclasses:
            self._add("@cython.final")
        self._add(f"cdef class {cls.name}({bases}):")
        for method in cls.marked_methods:
            if method.name == "__init__":
                init = method
                self.add_function(method, "cdef inline", f"init_{cls.name}", "    ")
            elif not is_function_in_c(method):
                self.add_function(method, "cpdef", method.name, "    ")
        for name, known in fields_of(cls).items():
            self._add(f"    cdef public {c_type(known)} {name}")
        if init is not None:
            if cls.is_struct:
                self.add_function(init, "cdef inline", f"init_{cls.name}", "    ")
            self._add_constructors(cls.name, init)

    def _add_constructors(self, name: str, init: Definition) -> None:
        """One for interpreted code, and one for compiled code."""
        parameters = ", ".join(_signature(init)[1:])
        call = f"self.init_{name}({', '.join(each.arg for each in init.parameters[1:])})"
        self._add(f"    def __init__(self, {parameters}):\n        {call}")
        self._add(f"cdef inline {name} new_{name}({parameters}):\n    cdef {name} self = {name}.__new__({name})")
        self._add(f"    {call}\n    return self")

    def add_function(self, function: Definition, kind: str, name: str, indent: str = "") -> None:
        node, module = function.node, function.module
        assert isinstance(node, ast.FunctionDef)
        decorators = {*map(ast.unparse, node.decorator_list)} - {"compiled"}
        is_function = function.owner is None or is_function_in_c(function)
        if decorators - ({"property"} if is_function else set()) or not (indent or is_function):
            raise SyntaxError(f"{module.path}:{node.lineno}: a decorator or a subclass's method would be ignored")
        result, types = c_type(Type.of(module, node.returns)), Inference(function)
        if declared := types.compiled_locals:
            self._add(f"{indent}@cython.locals({', '.join(map('='.join, declared.items()))})")
        self._add(f"{indent}{kind} {result} {name}({', '.join(_signature(function))}):", node.lineno)
        body = ast.Module([*map(Body(module, types, self._helpers).visit, deepcopy(node.body))], [])
        text = ast.unparse(ast.fix_missing_locations(body))
        numbers = dict(zip(_line_numbers(ast.parse(text)), _line_numbers(body), strict=True))
        for number, line in enumerate(text.splitlines(), 1):
            self._add(f"{indent}    {line}", numbers.get(number, 0))


def _line_numbers(tree: ast.AST) -> list[int]:
    return [node.lineno for node in ast.walk(tree) if isinstance(node, ast.stmt)]


def _compiled_bases(cls: Definition) -> str:
    marked = [base.name for base in bases_of(cls) if is_marked(base.node)]
    harmless = [base for base in map(ast.unparse, cls.bases) if base.startswith(("Generic[", "msgspec.Struct"))]
    if len(marked) + len(harmless) < len(cls.bases):
        raise SyntaxError(f"{cls.module.path}: {cls.name} has a base that is not compiled")
    if found := re.search(r"\bsuper\(\)|def __del__|@cached_property", ast.unparse(cls.node)):
        raise SyntaxError(f"{cls.module.path}: {found[0]} does not work in the compiled class {cls.name}")
    if cls.is_struct and "eq=False" not in map(ast.unparse, getattr(cls.node, "keywords", ())):
        raise SyntaxError(f"{cls.module.path}: a compiled struct equals only itself, so {cls.name} needs eq=False")
    return ", ".join(marked)


def _signature(function: Definition) -> list[str]:
    given, module, signature = getattr(function.node, "args"), function.module, []  # noqa: B009
    defaults = [*[None] * (len(given.args) - len(given.defaults)), *given.defaults, *given.kw_defaults]
    if given.vararg or given.kwarg or any(each and constant(module, each) is None for each in defaults):
        raise SyntaxError(
            f"{module.path}: {function.name} needs fixed parameters, with literals or integers as defaults"
        )
    for each, default in zip(function.parameters, defaults, strict=True):
        annotation = ast.Name(function.owner.name) if function.owner and each.arg == "self" else each.annotation
        value = "" if default is None else f"={constant(module, default)}"
        signature.append(f"{c_type(Type.of(module, annotation))} {each.arg}{value}")
    return signature


def _struct_init(cls: Definition) -> Definition:
    """Does what msgspec's does. A field with a factory is no parameter."""
    parameters, statements = ["self"], []
    for field in cls.body:
        match field:
            case ast.AnnAssign(ast.Name(name), value=ast.Call(keywords=[ast.keyword("default_factory", factory)])):
                statements.append(f"self.{name} = {ast.unparse(factory)}()")
            case ast.AnnAssign(ast.Name(name)):
                parameters.append(ast.unparse(field))
                statements.append(f"self.{name} = {name}")
    return Definition(
        cls.module, ast.parse(f"def __init__({', '.join(parameters)}): {'; '.join(statements)}").body[0], cls
    )
