"""Reads the topic patterns of Kafka's programs, which are Java's regular expressions."""

from __future__ import annotations

import re
import string
from collections.abc import Mapping
from typing import Final

from barnabas.cli.failures import UsageError

_CLASSES: Final[Mapping[str, str]] = {
    **dict.fromkeys(("Lower", "Ll", "IsLowercase", "javaLowerCase"), string.ascii_lowercase),
    **dict.fromkeys(("Upper", "Lu", "IsUppercase", "javaUpperCase"), string.ascii_uppercase),
    **dict.fromkeys(("Alpha", "L", "IsAlphabetic", "IsLetter", "IsLatin"), string.ascii_letters),
    **dict.fromkeys(("Digit", "N", "Nd", "IsDigit"), string.digits),
    **dict.fromkeys(("Graph", "Print", "ASCII"), string.ascii_letters + string.digits + "._-"),
    **dict.fromkeys(("Punct", "P"), "._-"),
    "Alnum": string.ascii_letters + string.digits,
    "XDigit": string.hexdigits,
}
"""The members of Java's character classes that a topic's name can contain."""
_CHARACTERS: Final = frozenset(_CLASSES["ASCII"])
_TOKEN: Final = re.compile(
    r"\\Q.*?(?:\\E|$)|\\[pP](?:\{\w+\}|\w)|\\k<\w+>|\\.|\(\?<(?=[A-Za-z])|\{\d+,\d*\}|&&|.", re.S
)


def topic_pattern(text: str | None, option: str = "--topic") -> re.Pattern[str]:
    """The pattern for a topic option: regular expressions separated by commas. Without one, all topics match.

    Like Kafka's programs, this drops spaces, and the quotes that a compose file has left around the text.
    """
    tokens = _TOKEN.findall(".*" if text is None else text.replace(" ", "").strip("\"'"))[::-1]
    try:
        parts = []
        while tokens:
            token = tokens.pop()
            parts.append(_one_of(_class(tokens)) if token == "[" else "|" if token == "," else _in_python(token))
        return re.compile("".join(parts))
    except re.error as error:
        raise UsageError(f"{option} {text!r} is not a regular expression: {error.msg}") from None


def _in_python(token: str) -> str:
    if token.startswith("\\Q"):
        return re.escape(token[2:].removesuffix("\\E"))
    if token.startswith(("\\p", "\\P")):
        return _one_of(_named(token))
    if token.startswith("\\k<"):
        return f"(?P={token[3:-1]})"
    return {"(?<": "(?P<", "\\z": "\\Z"}.get(token, token)


def _named(token: str) -> frozenset[str]:
    members = _CLASSES.get(token[2:].strip("{}"))
    if members is None:
        raise re.error(f"unknown class {token}")
    return frozenset(members) if token[1] == "p" else _CHARACTERS.difference(members)


def _class(tokens: list[str]) -> frozenset[str]:
    """Takes the tokens up to the closing bracket. Java's classes nest, and `&&` intersects them."""
    is_negated = tokens[-1:] == ["^"] and bool(tokens.pop())
    both, members, plain = _CHARACTERS, frozenset[str](), ""
    while tokens:
        token = tokens.pop()
        if token == "[":
            members |= _class(tokens)
        elif token.startswith(("\\p", "\\P")):
            members |= _named(token)
        elif token not in ("]", "&&"):
            plain += "\\^" if token == "^" else _in_python(token)
        else:
            members |= {each for each in _CHARACTERS if plain and re.fullmatch(f"[{plain}]", each)}
            both, members, plain = both & members, frozenset(), ""
            if token == "]":
                return _CHARACTERS - both if is_negated else both
    raise re.error("unterminated character set")


def _one_of(members: frozenset[str]) -> str:
    return f"[{re.escape(''.join(sorted(members)))}]" if members else "(?!)"
