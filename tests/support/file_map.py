"""Writes docs/internals/files.md from the first line of each module's docstring: `python tests/support/file_map.py`."""

from __future__ import annotations

import ast
import tokenize
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs" / "internals" / "files.md"
FOLDERS = ["protocol", "net", "storage", "raft", "metadata", "client", "replicated", "server"]
FOLDERS += ["controller", "broker", "registry", "cli", "testing"]
HEAD = """# File map

This page says what each file is for. `make docs` writes it from the first line of each module. It leaves out the
generated message classes in `protocol/messages/`.
"""


@cache
def first_line(path: Path) -> str:
    """What the module says of itself, up to the end of its first sentence or paragraph."""
    with tokenize.open(path) as source:  # parsing whole modules would take seconds
        first = next(tokenize.generate_tokens(source.readline))
    docstring = ast.literal_eval(first.string) if first.type == tokenize.STRING else ""
    return " ".join(docstring.split("\n\n")[0].split())


def render() -> str:
    """The whole page."""
    lines = [HEAD]
    for folder in FOLDERS:
        lines += [f"## {folder}/", "", f"{first_line(ROOT / folder / '__init__.py')}", "", "| file | |", "|---|---|"]
        for path in sorted((ROOT / folder).rglob("*.py")):
            if path.name not in ("__init__.py", "__main__.py") and "messages" not in path.parts:
                text = first_line(path).replace("|", "\\|")
                lines.append(f"| {path.relative_to(ROOT / folder)} | {text} |")
        lines.append("")
    return "\n".join(lines)


if __name__ == "__main__":
    PAGE.write_text(render(), encoding="utf-8")
