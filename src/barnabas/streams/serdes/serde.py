"""The pair of functions that turn keys or values into bytes and back."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, Generic, TypeVar

T = TypeVar("T")


class Serde(Generic[T]):
    """A format: `Serde("csv", encode=to_line, decode=from_line)`. Neither function is called with None.

    An application compares `name` with that of its last start, to notice that the format of its state has changed.
    """

    _is_frozen = False
    """Whether no function changes a value in place. An aggregate then needs no copies of its results."""
    _fields: Mapping[str, bool] = {}
    """The paths of the declared type's fields, such as `.address.city`, each with whether it is required."""
    _type: object = Any
    """The declared type."""
    _reads_alike = False
    """Whether a store can keep a record's own bytes, because they always give the same value."""

    def __init__(self, name: str, encode: Callable[[T], bytes], decode: Callable[[bytes], T]) -> None:
        self.name: Final = name
        self.encode: Final = encode
        self.decode: Final = decode

    def __repr__(self) -> str:
        return f"<Serde {self.name}>"

    def encode_all(self, values: Sequence[T | None]) -> list[bytes | None]:
        """The bytes of each value. None stays None."""
        encode = self.encode
        return [None if value is None else encode(value) for value in values]

    def decode_all(self, column: Sequence[bytes | None]) -> list[T | None]:
        """The value of each item. None stays None."""
        decode = self.decode
        return [None if data is None else decode(data) for data in column]

    def for_topic(self, topic: str, *, is_key: bool) -> Serde[T]:
        """The serde with which a source reads this topic, or a sink writes it."""
        return self

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        """The serde with which a store keeps what this one has read. It never needs a look-up."""
        return self

    def _with_inner(self, change: Callable[[Serde[Any]], Serde[Any]]) -> Serde[Any]:
        """The same format around another innermost serde."""
        return change(self)


class Envelope(Serde[T]):
    """A format around the bytes of another serde. `wrap` makes it."""

    def __init__(self, inner: Serde[Any], wrap: Callable[[Serde[Any]], Serde[T]]) -> None:
        made = wrap(inner)
        super().__init__(made.name, made.encode, made.decode)
        self._inner: Final = inner
        self._wrap: Final = wrap

    def _with_inner(self, change: Callable[[Serde[Any]], Serde[Any]]) -> Serde[Any]:
        return Envelope(self._inner._with_inner(change), self._wrap)
