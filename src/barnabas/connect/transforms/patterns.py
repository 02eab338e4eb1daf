"""Java's regular expressions for topic names, with replacements such as `$1` and `${name}`."""

from __future__ import annotations

from functools import lru_cache
from typing import Any, Final

import regex

from barnabas.connect.api import SettingError
from barnabas.connect.data import DataError

_QUOTED: Final = regex.compile(r"\\Q(.*?)(?:\\E|\Z)|\\.", regex.DOTALL)
_REFERENCE: Final = regex.compile(r"\\(?P<escaped>.)|\$(?P<number>\d+)|\$\{(?P<name>\w+)\}|[\\$]", regex.DOTALL)
_LIMITS: Final = {"timeout": 2.0, "concurrent": True}
"""A careless expression can take years. It must neither do that, nor keep other threads waiting meanwhile."""
_CACHED_TOPICS: Final = 10_000


class TopicPattern:
    """An expression that must match a whole name. Raises SettingError under the name `setting_name`."""

    def __init__(self, setting_name: str, expression: str, replacement: str = "") -> None:
        unquoted = _QUOTED.sub(lambda found: found[0] if found[1] is None else regex.escape(found[1]), expression)
        try:
            self._pattern: Final = regex.compile(unquoted, regex.ASCII)
            self._template: Final = _REFERENCE.sub(self._reference, replacement)
        except (regex.error, ValueError, RecursionError) as error:
            raise SettingError(setting_name, f"{expression} cannot be used: {error}") from None
        self.rewrite: Final = lru_cache(_CACHED_TOPICS)(self._rewrite)
        """The topic after the replacement, or None if the expression does not match it."""

    def _reference(self, found: Any) -> str:
        """One part of a replacement, in Python's notation."""
        if found["escaped"]:
            return str(found["escaped"]).replace("\\", "\\\\")
        if found["name"] in self._pattern.groupindex:
            return rf"\g<{found['name']}>"
        digits = found["number"] or ""
        for length in range(len(digits), 0, -1):  # with one group, $12 is that group and then a 2
            if int(digits[:length]) <= self._pattern.groups:
                return rf"\g<{int(digits[:length])}>{digits[length:]}"
        raise ValueError(f"it has no group for {found[0]} in the replacement")

    def _rewrite(self, topic: str) -> str | None:
        try:
            if self._pattern.fullmatch(topic, **_LIMITS) is None:
                return None
            return str(self._pattern.sub(self._template, topic, count=1, **_LIMITS))
        except TimeoutError:
            raise DataError(f"the expression {self._pattern.pattern} takes too long for the topic {topic}") from None
