"""Numbers as Kafka's own serializers write them, and as SQL's format KAFKA does."""

from __future__ import annotations

from collections.abc import Sequence
from struct import Struct
from typing import Final

import pyarrow as pa

NUMBERS: Final = {"int32": Struct(">i"), "int64": Struct(">q"), "float64": Struct(">d")}


class NumberReader:
    def __init__(self, format: str) -> None:
        self._format: Final = format

    def learn(self, records: Sequence[bytes]) -> None:
        """The format says all."""

    def read(self, records: Sequence[bytes]) -> pa.Array:
        layout = NUMBERS[self._format]
        if wrong := set(map(len, records)) - {layout.size}:
            raise ValueError(f"it has {min(wrong)} bytes, and {self._format} has {layout.size}")
        return pa.array([layout.unpack(each)[0] for each in records], pa.type_for_alias(self._format))
