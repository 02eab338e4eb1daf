"""Compiles the regular expressions of JSON Schemas, which their authors write for Java, JavaScript or Python."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextvars import ContextVar
from functools import lru_cache
from typing import Any, Final

from barnabas.java import regexes

_PYTHON_WARNS: Final = re.compile(r"\[\[|&&|--|~~|\|\|")


@lru_cache(256)
def compiled(pattern: str) -> Any:
    """An object with the method `search`. Raises ValueError if the pattern is invalid."""
    if not _PYTHON_WARNS.search(pattern):
        try:
            return re.compile(pattern)
        except (re.error, OverflowError):
            pass
    return regexes.compiled_with_timeouts(pattern, wide=True)


def _search(pattern: str, text: str) -> object:
    return compiled(pattern).search(text)


searching: Final = ContextVar[Callable[[str, str], object]]("search of patterns", default=_search)
"""How validators search a text for a pattern. A server replaces it with a function that limits the time."""
