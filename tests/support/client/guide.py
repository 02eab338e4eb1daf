"""The examples of the client's guide, and how they are run."""

from __future__ import annotations

import ast
import re
from importlib import import_module
from inspect import CO_COROUTINE
from pathlib import Path
from types import CodeType
from typing import Any

import anyio

from barnabas import client
from tests.support.client import kinds

GUIDE = Path(__file__).resolve().parents[3] / "docs" / "applications" / "client.md"
EXAMPLES = re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)
GIVEN = EXAMPLES[:2]
"""They write what the others read."""
ADDRESS = re.compile(r'^BOOTSTRAP = ".*"', re.MULTILINE)
MAX_SECONDS = 300
_HOMES = {"trio": "barnabas.client", "asyncio": "barnabas.client.aio", "blocking": "barnabas.client.blocking"}


def run_example(example: str, bootstrap: str, kind: str = "trio", *, own_groups: bool = True) -> None:
    """Run a whole program, or what stands in one, with this kind of client. For trio, only the address changes."""
    home = import_module(_HOMES[kind])
    names: dict[str, Any] = {name: getattr(client, name) for name in client.__all__} | {"BOOTSTRAP": bootstrap}
    names |= {name: getattr(home, name) for name in home.__all__}
    tree = ast.parse(ADDRESS.sub(f'BOOTSTRAP = "{bootstrap}"', example))
    if kind != "trio":
        tree = ast.fix_missing_locations(
            (_ForAsyncio if kind == "asyncio" else _ForBlocking)(kind, own_groups).visit(tree)
        )
    code = compile(tree, str(GUIDE), "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    if code.co_flags & CO_COROUTINE:
        kinds.run(kind, _in_time, code, names)
    else:
        exec(code, names)


async def _in_time(code: CodeType, names: dict[str, Any]) -> None:
    with anyio.fail_after(MAX_SECONDS):
        await eval(code, names)


class _ForAnotherKind(ast.NodeTransformer):
    """Changes the imports, and gives the example groups of its own, which have not read the records yet."""

    library: str
    """It stands in for trio."""

    def __init__(self, kind: str, own_groups: bool) -> None:
        self._kind = kind
        self._own_groups = own_groups

    def visit_Import(self, node: ast.Import) -> ast.AST:
        return ast.Import([ast.alias(self.library, "trio") if each.name == "trio" else each for each in node.names])

    def visit_ImportFrom(self, node: ast.ImportFrom) -> list[ast.AST]:
        if node.module != "barnabas.client":
            return [node]
        own = import_module(_HOMES[self._kind]).__all__
        return [
            ast.ImportFrom(_HOMES[self._kind] if each.name in own else node.module, [each], 0) for each in node.names
        ]

    def visit_keyword(self, node: ast.keyword) -> ast.AST:
        if self._own_groups and node.arg == "group" and isinstance(node.value, ast.Constant):
            return ast.keyword("group", ast.Constant(f"{node.value.value}-{self._kind}"))
        return self.generic_visit(node)


class _ForAsyncio(_ForAnotherKind):
    library = "asyncio"

    def visit_Call(self, node: ast.Call) -> ast.AST:
        if ast.unparse(node.func) == "trio.run":
            return ast.Call(node.func, [ast.Call(node.args[0], node.args[1:], [])], [])
        return self.generic_visit(node)


class _ForBlocking(_ForAnotherKind):
    """Leaves out each `async` and `await`."""

    library = "time"

    def visit_Call(self, node: ast.Call) -> ast.AST:
        if ast.unparse(node.func) == "trio.run":
            return ast.Call(node.args[0], node.args[1:], [])
        return self.generic_visit(node)

    def visit_Await(self, node: ast.Await) -> ast.AST:
        return self.visit(node.value)

    def visit_Name(self, node: ast.Name) -> ast.AST:
        return ast.Name({"anext": "next", "aiter": "iter"}.get(node.id, node.id), node.ctx)

    def generic_visit(self, node: ast.AST) -> ast.AST:
        if isinstance(node, ast.comprehension):
            node.is_async = 0
        elif (name := type(node).__name__).startswith("Async"):
            node = ast.copy_location(getattr(ast, name.removeprefix("Async"))(**dict(ast.iter_fields(node))), node)
        return super().generic_visit(node)
