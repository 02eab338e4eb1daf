"""A text attribute that is stored compressed if it is long. A registry may hold many schemas and serve only a few."""

from __future__ import annotations

from typing import Any, Final

import cramjam

_LONG: Final = 1000
"""The length in characters at which compression starts to pay off."""


class LongText:
    """An attribute of type str. It also works as a field of a dataclass without slots."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, owner: Any, kind: type) -> str:
        if owner is None:
            raise AttributeError(self._name)  # this tells `dataclass` that the field has no default
        kept: str | bytes = owner.__dict__[self._name]
        if isinstance(kept, str):
            return kept
        return bytes(cramjam.lz4.decompress_block(kept)).decode("utf-8", "surrogatepass")

    def __set__(self, owner: Any, text: str) -> None:
        kept: str | bytes = text
        if len(text) >= _LONG:
            kept = bytes(cramjam.lz4.compress_block(text.encode("utf-8", "surrogatepass")))
        owner.__dict__[self._name] = kept
