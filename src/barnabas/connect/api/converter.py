"""`Converter`: the class that turns keys, values or headers into bytes, and back."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from barnabas.connect.api.settings import Plugin, S
from barnabas.connect.data import Schema


class Converter(Plugin[S]):
    """Each task has instances of its own, and calls them in its own thread. So a method may block.

    Raise DataError if the record is at fault, and RetriableError if another system, such as a registry, is down.
    """

    def __init__(self, settings: S, *, is_key: bool = False) -> None:
        super().__init__(settings)
        self.is_key = is_key

    def encode(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        """The bytes for a record of this topic. `None` as a value's bytes makes a tombstone."""
        raise NotImplementedError

    def encode_all(self, topic: str, schema: Schema | None, values: Sequence[Any]) -> Sequence[bytes | None] | None:
        """What `encode` gives for each value, if there is a quicker way to it.

        After `None` or a DataError, the worker calls `encode` for each.
        """
        return None

    def decode(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        """The schema and the value that these bytes hold."""
        raise NotImplementedError
