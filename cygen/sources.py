"""Reads the package's modules without importing them, and finds out what their global names stand for."""

from __future__ import annotations

import ast
import operator
import re
import zlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Final

_MARK: Final = "compiled"
_BASES: Final = re.compile(r"^ *class \w+\(([^)]*)\)", re.MULTILINE)
_OPERATORS: Final[Mapping[type[ast.AST], Callable[..., int]]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Pow: operator.pow,
    ast.LShift: operator.lshift,
    ast.BitOr: operator.or_,
}


def is_marked(node: object) -> bool:
    return any(isinstance(each, ast.Name) and each.id == _MARK for each in getattr(node, "decorator_list", ()))


@dataclass(frozen=True)
class Definition:
    """A statement that binds a name, at the top of a module or in the class `owner`."""

    module: Module
    node: ast.stmt
    owner: Definition | None = None

    @property
    def name(self) -> str:
        return getattr(self.node, "name", "")

    @property
    def body(self) -> list[ast.stmt]:
        return self.node.body if isinstance(self.node, ast.ClassDef) else []

    @property
    def bases(self) -> list[ast.expr]:
        return self.node.bases if isinstance(self.node, ast.ClassDef) else []

    @property
    def parameters(self) -> list[ast.arg]:
        return self.node.args.args + self.node.args.kwonlyargs if isinstance(self.node, ast.FunctionDef) else []

    @property
    def marked_methods(self) -> list[Definition]:
        return [Definition(self.module, each, self) for each in self.body if is_marked(each)]

    @property
    def is_property(self) -> bool:
        return "property" in map(ast.unparse, getattr(self.node, "decorator_list", ()))

    @property
    def is_struct(self) -> bool:
        return "msgspec.Struct" in map(ast.unparse, self.bases)

    @property
    def has_subclasses(self) -> bool:
        return self.name in self.module.package.base_names


@dataclass(frozen=True)
class _Import:
    module: str
    name: str | None


class Module:
    """One file. `path` is relative to the package."""

    def __init__(self, package: Package, name: str, path: str, source: bytes) -> None:
        self.name: Final = name
        self.path: Final = path
        self.checksum: Final = zlib.crc32(source)
        self.tree: Final = ast.parse(source, path)
        self.package: Final = package
        self._bindings: Final[dict[str, list[ast.stmt | _Import]]] = {}
        for statement in _at_top(self.tree.body):
            for bound, binding in _bindings(statement):
                self._bindings.setdefault(bound, []).append(binding)
        self._variables: Final = {
            name for node in ast.walk(self.tree) if isinstance(node, ast.Global) for name in node.names
        }

    def has(self, name: str) -> bool:
        return name in self._bindings

    def find(self, node: ast.expr) -> Definition | Module | str | None:
        """What a global name or a dotted name stands for: a string for a module of another package, None if unknown."""
        if isinstance(node, ast.Attribute):
            match self.find(node.value):
                case Module() as owner:
                    return owner.find(ast.Name(node.attr))
                case Definition() as cls:
                    nested = (each for each in cls.body if isinstance(each, ast.ClassDef) and each.name == node.attr)
                    return next((Definition(cls.module, each, cls) for each in nested), None)
            return None
        if not isinstance(node, ast.Name):
            return None
        if node.id in self._variables:
            raise SyntaxError(f"{self.path}: compiled code reads a global name once, but {node.id} is assigned again")
        match self._bindings.get(node.id):
            case [_Import(module, None)]:
                return self.package.module(module) or module
            case [_Import(module, str(name))]:
                if (inner := self.package.module(f"{module}.{name}")) is not None:
                    return inner
                return (source := self.package.module(module)) and source.find(ast.Name(name))
            case [ast.stmt() as statement]:
                return Definition(self, statement)
        return None

    def number(self, node: ast.AST | None) -> Any:
        """The value of an expression of integers and their names. None for any other."""
        match node:
            case ast.Constant(value) if type(value) is int:
                return value
            case ast.UnaryOp(ast.USub(), operand) if (value := self.number(operand)) is not None:
                return -value
            case ast.BinOp(left, op, right) if type(op) in _OPERATORS:
                values = self.number(left), self.number(right)
                return None if None in values else _OPERATORS[type(op)](*values)
            case ast.Name() | ast.Attribute():
                match self.find(node):
                    case Definition(module, ast.Assign([ast.Name()], assigned) | ast.AnnAssign(value=assigned)):
                        return module.number(assigned)
        return None


class Package:
    """`folders` maps each package whose files are not below its parent's to its folder."""

    def __init__(self, folders: Mapping[str, Path]) -> None:
        self._folders: Final = dict(sorted(folders.items(), reverse=True))
        self._modules: Final[dict[str, Module | None]] = {}
        self._texts: Final = {
            ".".join((package, *file.relative_to(folder).with_suffix("").parts)): file.read_text(encoding="utf-8")
            for package, folder in folders.items()
            for file in folder.rglob("*.py")
        }

    @property
    def read_modules(self) -> list[Module]:
        """All on which the translation may depend."""
        return [module for module in self._modules.values() if module is not None]

    def marked_modules(self) -> list[Module]:
        names = {name for name, text in self._texts.items() if f"@{_MARK}\n" in text}
        return [module for name in sorted(names) if (module := self.module(name)) is not None]

    @cached_property
    def base_names(self) -> set[str]:
        """The names of all classes that have subclasses."""
        bases = (base for text in self._texts.values() for found in _BASES.findall(text) for base in found.split(","))
        return {base.partition("[")[0].rpartition(".")[2].strip() for base in bases}

    def module(self, name: str) -> Module | None:
        if name not in self._modules:
            self._modules[name] = self._read(name)
        return self._modules[name]

    def _read(self, name: str) -> Module | None:
        for package, folder in self._folders.items():
            if name.startswith(f"{package}."):
                file = folder / f"{name.removeprefix(f'{package}.').replace('.', '/')}.py"
                path = f"{name.partition('.')[2].replace('.', '/')}.py"
                return Module(self, name, path, file.read_bytes()) if file.is_file() else None
        return None


def _at_top(statements: list[ast.stmt]) -> Iterator[ast.stmt]:
    for statement in statements:
        if isinstance(statement, ast.If):
            yield from _at_top(statement.body + statement.orelse)
        else:
            yield statement


def _bindings(statement: ast.stmt) -> Iterator[tuple[str, ast.stmt | _Import]]:
    match statement:
        case ast.Import(names):
            yield from ((each.asname or each.name.partition(".")[0], _Import(each.name, None)) for each in names)
        case ast.ImportFrom(str(module), names):
            yield from ((each.asname or each.name, _Import(module, each.name)) for each in names)
        case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.ClassDef(name):
            yield name, statement
        case _:
            for node in ast.walk(statement):
                if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
                    yield node.id, statement
