"""Functions with Java's regular expressions, and the patterns of LIKE."""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from barnabas.java import regexes
from barnabas.sql.errors import EvaluationError, OutOfTime
from barnabas.sql.functions.limits import ITEM_SIZE, LIMITS, check_size
from barnabas.sql.functions.model import Category

define = Category("Regular expressions")


@functools.lru_cache(maxsize=64)
def _compiled(pattern: str) -> Any:
    if len(pattern) > LIMITS.regex_length:
        raise EvaluationError(f"a regular expression may have at most {LIMITS.regex_length:,} characters")
    # With Java's defaults, a stored query that hides text with REGEXP_REPLACE would hide less than it did.
    return regexes.compiled_with_timeouts(pattern, folds=True)


def matches_of(pattern: str, text: str) -> Iterator[Any]:
    """As in Java, the search moves on by one character after an empty match."""
    empty_at = -1
    try:
        for match in _compiled(pattern).finditer(text, timeout=LIMITS.regex_seconds):
            if match.start() != empty_at:
                yield match
            empty_at = match.end() if match.start() == match.end() else -1
    except TimeoutError:
        raise OutOfTime(f"the regular expression takes more than {LIMITS.regex_seconds:g} s") from None


def checks_pattern_at(position: int) -> Callable[[Sequence[Any]], object]:
    return lambda literals: literals[position] is None or _compiled(literals[position])


def _check_extraction(literals: Sequence[Any]) -> None:
    pattern, text, *group = literals
    if pattern is None and text is not None:
        raise EvaluationError(
            "the pattern comes first, and the text second. If that is so here, write the text as '...'::TEXT"
        )
    if pattern is not None and not 0 <= (next(iter(group), None) or 0) <= _compiled(pattern).groups:
        raise EvaluationError(f"the pattern has no group {group[0]}")


def _check_replacement(literals: Sequence[Any]) -> None:
    checks_pattern_at(1)(literals)
    if any(map(str.isdigit, re.findall(r"\\(.)", literals[2] or ""))):
        raise EvaluationError(r"a replacement names a group as $1, and not as \1")


@define("REGEXP_EXTRACT", "pattern STRING, text STRING, [group INTEGER] -> STRING", check=_check_extraction)
def regexp_extract(pattern: str, text: str, group: int = 0) -> str | None:
    r"""The first match, or one of its groups. NULL if there is no match or no such group.

    REGEXP_EXTRACT('(\d+) (\w+)', 'add 250 ml', 2) => 'ml'
    """
    match = next(matches_of(pattern, text), None)
    return match[group] if match and 0 <= group < len(match) else None


@define("REGEXP_EXTRACT_ALL", "pattern STRING, text STRING, [group INTEGER] -> ARRAY<STRING>", check=_check_extraction)
def regexp_extract_all(pattern: str, text: str, group: int = 0) -> list[str | None] | None:
    r"""All matches, or one group of each. NULL if there is no such group.

    REGEXP_EXTRACT_ALL('\d+', '3 cups, 12 spoons') => ARRAY['3', '12']
    """
    if not 0 <= group <= _compiled(pattern).groups:
        return None
    found, size = [], 0
    for match in matches_of(pattern, text):
        found.append(match[group])
        check_size(size := size + ITEM_SIZE + len(found[-1] or ""))
    return found


@define("REGEXP_REPLACE", "text STRING, pattern STRING, replacement STRING -> STRING", check=_check_replacement)
def regexp_replace(text: str, pattern: str, replacement: str) -> str:
    r"""Replaces every match, and not only the first. In the replacement, `$1` and `${name}` stand for groups,
    and `\$` for a dollar sign.

    REGEXP_REPLACE('Doe, Jo', '(\w+), (\w+)', '$2 $1') => 'Jo Doe'
    """
    pieces, end, size = [], 0, len(text)
    for match in matches_of(pattern, text):
        pieces.append(text[end : match.start()])
        size -= match.end() - match.start()
        for part in _template(pattern, replacement):
            if piece := part if isinstance(part, str) else match[part]:
                pieces.append(piece)
                check_size(size := size + len(piece))
        end = match.end()
    return "".join([*pieces, text[end:]])


@functools.lru_cache(maxsize=16)
def _template(pattern: str, replacement: str) -> list[str | int]:
    """The replacement as plain texts and numbers of groups."""
    parts = regexes.replacement_parts(_compiled(pattern), replacement)
    if len(parts) > 1000:
        raise EvaluationError("the replacement has too many references to groups")
    return parts


@define("REGEXP_SPLIT_TO_ARRAY", "text STRING, pattern STRING -> ARRAY<STRING>", check=checks_pattern_at(1))
def regexp_split_to_array(text: str, pattern: str) -> list[str]:
    """Cuts the text at each match, and keeps empty pieces. An empty pattern cuts between all characters.

    REGEXP_SPLIT_TO_ARRAY('a; b,c;', '[,;] ?') => ARRAY['a', 'b', 'c', '']
    """
    pieces, end = [], 0
    for match in matches_of(pattern, text):
        if match.end() > end and match.start() < len(text):
            pieces.append(text[end : match.start()])
            check_size(len(pieces) * ITEM_SIZE)
            end = match.end()
    return [*pieces, text[end:]]


@functools.lru_cache(maxsize=64)
def like_matcher(pattern: str, escape: str | None) -> Callable[[str], object]:
    """Makes a function whose result is not None for a text that is LIKE the pattern."""
    if len(pattern) > LIMITS.regex_length:
        raise EvaluationError(f"a pattern may have at most {LIMITS.regex_length:,} characters")
    pieces, characters = [""], iter(pattern)
    for character in characters:
        if character == escape:
            if (escaped := next(characters, None)) is None:
                raise EvaluationError("nothing follows the last escape character")
            pieces[-1] += re.escape(escaped)
        elif character == "%":
            pieces.append("")
        else:
            pieces[-1] += "." if character == "_" else re.escape(character)
    # A piece in the middle takes its first match and never gives it back, so no pattern takes exponential time.
    middle = "".join(f"(?>.*?{piece})" for piece in pieces[1:-1])
    return re.compile(pieces[0] + middle + (f".*{pieces[-1]}" if pieces[1:] else ""), re.DOTALL).fullmatch
