"""A table whose keys were in several partitions passes a repartition topic with each record's partition in a header.

Of a key's records from one partition, the last wins. Between partitions, only the timestamps can tell.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from barnabas.streams.steps.batch import Batch, Headers
from barnabas.streams.steps.step import Step

_HEADER: Final = "__barnabas.origin"


def origin_of(headers: Headers) -> bytes:
    """Four bytes, or none."""
    return (headers[-1][1] or b"") if headers and headers[-1][0] == _HEADER else b""


class AddOrigin(Step):
    def process(self, batch: Batch) -> None:
        origin = _HEADER, self.context.partition.to_bytes(4)
        self.forward(replace(batch, headers=[(*headers, origin) for headers in batch.headers]))


class DropOrigin(Step):
    def process(self, batch: Batch) -> None:
        self.forward(replace(batch, headers=[it[:-1] if origin_of(it) else it for it in batch.headers]))
