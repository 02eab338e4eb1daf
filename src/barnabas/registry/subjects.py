"""Names of subjects, and the contexts that they are in.

orders-value             the subject orders-value in the default context
:.staging:orders-value   the same in the context .staging
:.staging:               the context itself, for settings that apply in it
:*:                      every context, where subjects are listed
"""

from __future__ import annotations

from typing import Final, NamedTuple

DEFAULT_CONTEXT: Final = "."
GLOBAL_CONTEXT: Final = ".__GLOBAL"
"""Its settings apply in every context that has none of its own."""
EVERY_CONTEXT: Final = ":*:"
_RESERVED: Final = ("__GLOBAL", "__EMPTY")


class Subject(NamedTuple):
    """A name in a context. `str()` gives the form used in the topic and in responses."""

    context: str
    name: str

    @classmethod
    def read(cls, text: str) -> Subject:
        """Reads a name as clients write it."""
        if not text.startswith(":."):
            return cls(DEFAULT_CONTEXT, text)
        context, _, name = text[1:].partition(":")
        return cls(context, name)

    def __str__(self) -> str:
        return self.scope + self.name

    @property
    def scope(self) -> str:
        """The text that stands for its context, empty for the default one."""
        return "" if self.context == DEFAULT_CONTEXT else f":{self.context}:"

    @property
    def is_context(self) -> bool:
        return not self.name

    @property
    def is_valid(self) -> bool:
        """Whether schemas may be registered under it."""
        has_controls = any(ord(char) < 32 or 127 <= ord(char) < 160 for char in self.context + self.name)
        return bool(self.name) and not has_controls and self.name not in _RESERVED and self.context != GLOBAL_CONTEXT

    def beside(self, text: str) -> Subject:
        """Resolve a reference from a schema of this subject. It is in the same context, unless it names another."""
        other = Subject.read(text)
        return Subject(self.context, other.name) if other.context == DEFAULT_CONTEXT else other
