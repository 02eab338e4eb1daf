"""Java's regular expressions for topic names, with replacements such as `$1` and `${name}`."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final

from barnabas.connect.api import SettingError
from barnabas.connect.data import DataError
from barnabas.java import regexes

_POSIX_CLASS: Final = re.compile(r"\[:(alnum|alpha|digit|lower|upper|punct|space|xdigit|word):\](?=.*\])")
"""Java has no such classes, but stored configurations may."""
_LIMITS: Final = {"timeout": 2.0, "concurrent": True}
"""A careless expression can take years. It must neither do that, nor keep other threads waiting meanwhile."""
_CACHED_TOPICS: Final = 10_000


class TopicPattern:
    """An expression that must match a whole name. Raises SettingError under the name `setting_name`."""

    def __init__(self, setting_name: str, expression: str, replacement: str = "") -> None:
        self.pattern: Final = expression
        try:
            self._pattern: Final = regexes.compiled_with_timeouts(_POSIX_CLASS.sub(r"\\p{\1}", expression))
            self._template: Final = regexes.template(self._pattern, replacement)
        except ValueError as error:
            raise SettingError(setting_name, f"Invalid regex: {error}") from None
        self.rewrite: Final = lru_cache(_CACHED_TOPICS)(self._rewrite)
        """The topic after the replacement, or None if the expression does not match it."""

    def matches(self, text: str) -> bool:
        """For a record's data, which is neither cached nor shown."""
        try:
            return self._pattern.fullmatch(text, **_LIMITS) is not None
        except TimeoutError:
            raise DataError(f"the expression {self.pattern} takes too long") from None

    def _rewrite(self, topic: str) -> str | None:
        try:
            if self._pattern.fullmatch(topic, **_LIMITS) is None:
                return None
            return str(self._pattern.sub(self._template, topic, count=1, **_LIMITS))
        except TimeoutError:
            raise DataError(f"the expression {self.pattern} takes too long for the topic {topic}") from None
