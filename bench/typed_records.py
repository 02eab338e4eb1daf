"""CPU for writing and reading a typed record, in this tree and in another: `python -m bench.typed_records OTHER/src`.

It fails if a case costs over a tenth more here, or if its schema or its bytes differ.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
import timeit
from dataclasses import dataclass, field
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial
from typing import Annotated, Any, TypedDict
from uuid import UUID

from google.protobuf.duration_pb2 import Duration

from barnabas.client.schemas import Digits
from barnabas.client.schemas.formats import format_of, schema_of
from barnabas.client.schemas.schema import WithReferences


@dataclass
class Flat:
    item: str
    count: int
    price: float
    note: str | None = None


@dataclass
class Computed(Flat):
    total: float = field(init=False)

    def __post_init__(self) -> None:
        self.total = self.count * self.price


@dataclass
class Nested:
    id: UUID
    at: datetime
    total: Annotated[Decimal, Digits(12, 2)]
    lines: list[Flat]
    tags: dict[str, str]


class Keys(TypedDict):
    item: str
    count: int
    tags: list[str]


def measure() -> dict[str, Any]:
    """Microseconds to write and to read, and what was written."""
    flat = Flat("tea", 2, 3.5)
    values = {
        Flat: flat,
        Computed: Computed("tea", 2, 3.5),
        Nested: Nested(UUID(int=7), datetime(2026, 1, 2, tzinfo=UTC), Decimal("21.00"), [flat] * 3, {"a": "b"}),
        Keys: Keys(item="tea", count=2, tags=["a", "b"]),
    }
    cases: list[Any] = [(name, *each) for name in ("AVRO", "JSON") for each in values.items()]
    found = {}
    for name, kind, value in [*cases, ("PROTOBUF", Duration, Duration(seconds=5))]:
        schema = schema_of(name, kind)
        format, count = format_of(WithReferences(schema), kind), 10 if name == "JSON" else 200
        data = format.encode(value)
        costs = [
            min(timeit.repeat(work, timer=time.process_time, number=count, repeat=20)) / count * 1e6
            for work in (partial(format.encode, value), partial(format.decode, data))
        ]
        found[f"{name} {kind.__name__}"] = [*costs, schema.text + data.hex()]
    return found


def compare(other: str) -> bool:
    """Print the best of several turns for each tree."""
    trees = [{**os.environ, "PYTHONPATH": other, "PYTHONDONTWRITEBYTECODE": "1"}, os.environ]
    runs = [json.loads(subprocess.check_output([sys.executable, "-P", __file__], env=each)) for each in trees * 4]
    is_fine = True
    for case in runs[0]:
        old, new = ([min(run[case][part] for run in runs[tree::2]) for part in range(3)] for tree in (0, 1))
        ratio = sum(new[:2]) / sum(old[:2])
        is_fine &= ratio <= 1.1 and old[2] == new[2]
        costs = f"write {old[0]:6.1f} -> {new[0]:6.1f} µs, read {old[1]:6.1f} -> {new[1]:6.1f} µs"
        print(f"{case:18} {costs}, both {ratio:.2f}, {'same' if old[2] == new[2] else 'OTHER'} bytes")
    return is_fine


if __name__ == "__main__":
    if sys.argv[1:]:
        sys.exit(not compare(sys.argv[1]))
    print(json.dumps(measure()))
