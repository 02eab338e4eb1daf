"""Reads the topic patterns of Kafka's programs, which are Java's regular expressions."""

from __future__ import annotations

import re
from typing import Final

from barnabas.cli.failures import UsageError
from barnabas.java import regexes

_IN_TOPICS: Final = {
    "Lower": "Ll|IsLowercase|javaLowerCase",
    "Upper": "Lu|IsUppercase|javaUpperCase",
    "Alpha": "L|IsAlphabetic|IsLetter|IsLatin",
    "Digit": "Nd?|IsDigit",
}
"""Classes that are the same in a topic's name, which is in ASCII."""
_COMMA: Final = re.compile(r"(\\.|\{\d+,\d*\})|,")


def topic_pattern(text: str | None, option: str = "--topic") -> re.Pattern[str]:
    """The pattern for a topic option: regular expressions separated by commas. Without one, all topics match.

    Like Kafka's programs, this drops spaces, and the quotes that a compose file has left around the text.
    """
    pattern = ".*" if text is None else text.replace(" ", "").strip("\"'")
    for name, others in _IN_TOPICS.items():
        pattern = re.sub(rf"(?<=\\[pP]\{{)(?:{others})(?=\}})", name, pattern)
    try:
        return regexes.compiled(_COMMA.sub(lambda found: found[1] or "|", pattern))
    except ValueError as error:
        raise UsageError(f"{option} {error}") from None
