"""Markdown that reads the same in the repository and on the site."""

from __future__ import annotations

import html
import re
from collections.abc import Iterable, Sequence


def page(title: str, source: str, *blocks: str) -> str:
    """A whole page, which tells editors to change `source` instead. Empty blocks are left out."""
    notice = f"<!-- `make docs` writes this page from {source}. Do not edit it. -->"
    return "\n\n".join(block.strip("\n") for block in (f"# {title}", notice, *blocks) if block) + "\n"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """A table, or an empty string if there are no rows."""
    lines = [_row(row) for row in rows]
    return "\n".join([_row(head), "|" + "---|" * len(head), *lines]) if lines else ""


def code(text: str) -> str:
    return f"`{text}`"


def prose(text: str) -> str:
    """Plain text on one line. Characters that Markdown would interpret are escaped, except in code spans."""
    parts = re.split(r"(`[^`]*`)", " ".join(text.split()))
    parts[::2] = [re.sub(r"[*\[\]]|\b_", r"\\\g<0>", part).replace("<", "&lt;") for part in parts[::2]]
    return "".join(parts)


def first_sentence(docstring: str) -> str:
    """The first sentence of a docstring, on one line."""
    paragraph = " ".join(docstring.split("\n\n")[0].split())
    return re.split(r"(?<=\.) (?=[A-Z`])", paragraph)[0]


def _row(cells: Sequence[str]) -> str:
    return "| " + " | ".join(map(_cell, cells)) + " |"


def _cell(text: str) -> str:
    """No escape of a bar in a code span works both on the site and in a repository's viewer."""
    text = re.sub(
        r"`([^`]*)`", lambda span: f"<code>{html.escape(span[1])}</code>" if "|" in span[1] else span[0], text
    )
    return text.replace("|", "&#124;")
