"""Names in paths and on pages.

A group or a subject may be called `..`, `a/b` or nothing at all. Browsers and proxies rewrite such paths even if they
are percent-encoded. So a path has `~2F` for a byte that is not plain, and `~` for the empty name.
"""

from __future__ import annotations

import re
from typing import Final
from urllib.parse import unquote

from starlette.convertors import Convertor, IntegerConvertor, register_url_convertor

_NOT_PLAIN: Final = re.compile(r"[^A-Za-z0-9._-]|^\.(?=\.?\Z)")


def segment(name: object) -> str:
    """A name as one part of a path."""
    return _NOT_PLAIN.sub(_escaped, str(name)) or "~"


def _escaped(match: re.Match[str]) -> str:
    return "".join(f"~{byte:02X}" for byte in match[0].encode(errors="replace"))


def name_in(part: str) -> str:
    """The opposite of `segment`."""
    return "" if part == "~" else unquote(part.replace("%", "%25").replace("~", "%"))


def visible(name: str) -> str:
    """A name that a person can read and type: invisible characters are escapes, and blank ends get quotes."""
    shown = name if name.isprintable() else "".join(c if c.isprintable() else ascii(c)[1:-1] for c in name)
    return shown if shown and shown == shown.strip() else f'"{shown}"'


class _Name(Convertor[str]):
    regex = "[^/]+"

    def convert(self, value: str) -> str:
        return name_in(value)

    def to_string(self, value: str) -> str:
        return segment(value)


class _Number(IntegerConvertor):
    regex = "[0-9]{1,19}"  # Starlette's takes any length, and then fails in `int`


register_url_convertor("name", _Name())
register_url_convertor("number", _Number())
