"""The file map: one line for each folder, from the first sentence of its `__init__.py`."""

from __future__ import annotations

import ast
import tokenize
from pathlib import Path

from docgen import ROOT, markdown

_INTRODUCTION = """\
Each folder holds one subject. Its `__init__.py` says more about what lives there and what it may import, and each
module begins by saying what it does. [The architecture](../architecture.md) shows how the folders work together."""


def page() -> str:
    rows = []
    for folder in folders():
        name = markdown.code(f"{folder.relative_to(ROOT)}/")
        rows.append([f"**{name}**" if folder.parent == ROOT else name, first_sentence(folder / "__init__.py")])
    return markdown.page(
        "File map", "each folder's `__init__.py`", _INTRODUCTION, markdown.table(["folder", "holds"], rows)
    )


def packages() -> list[Path]:
    """The top folders of the source, which are those that `src/barnabas/` links to."""
    return sorted(ROOT / link.name for link in (ROOT / "src" / "barnabas").iterdir() if link.is_symlink())


def folders() -> list[Path]:
    """Every folder of the source, each before its subfolders."""
    return sorted(init.parent for package in packages() for init in package.rglob("__init__.py"))


def first_sentence(module: Path) -> str:
    """The first sentence of a module's docstring, or an empty string if it has none."""
    with tokenize.open(module) as source:  # parsing every module whole would take seconds
        first = next(tokenize.generate_tokens(source.readline))
    docstring = ast.literal_eval(first.string) if first.type == tokenize.STRING else ""
    return markdown.first_sentence(docstring)
