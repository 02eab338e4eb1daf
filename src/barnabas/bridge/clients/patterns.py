"""Callers' regular expressions. Python's own engine cannot be interrupted, so a bad one would stop all requests."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterable
from functools import lru_cache
from math import prod
from typing import Any, Final, TypeVar

import regex

from barnabas.java.regexes import compiled_with_timeouts
from barnabas.schemas.json.patterns import compiled, searching

T = TypeVar("T")
_SECONDS: Final = 5.0
_MAX_REPEATS: Final = 100_000
"""The engine writes out each counted repeat."""


def matching(pattern: str, names: Iterable[str]) -> list[str]:
    """The names that match Java's pattern as a whole. Call it in a thread. Raises ValueError."""
    if prod(max(int(count), 1) for count in re.findall(r"\{(\d+)", pattern)) > _MAX_REPEATS:
        raise ValueError("its counted repeats are too large")
    match = compiled_with_timeouts(pattern).fullmatch
    until = time.thread_time() + _SECONDS
    return [name for name in names if _until(until, match, name)]


def with_limited_patterns(work: Callable[[], T]) -> T:
    """In `work`, the patterns of JSON Schemas raise ValueError if they take too long. Call it in a thread."""
    until = time.thread_time() + _SECONDS
    before = searching.set(lambda pattern, text: _until(until, _interruptible(pattern).search, text))
    try:
        return work()
    finally:
        searching.reset(before)


@lru_cache(256)
def _interruptible(pattern: str) -> Any:
    found = compiled(pattern)
    return regex.compile(pattern) if isinstance(found, re.Pattern) else found


def _until(until: float, match: Callable[..., object], text: str) -> object:
    try:
        return match(text, timeout=max(until - time.thread_time(), _SECONDS / 100))
    except TimeoutError:
        raise ValueError("a regular expression takes too long") from None
