"""CPU for the example pipeline's Avro records, beside another release: `python -m bench.avro ITS_VENV/bin`"""

from __future__ import annotations

import json
import logging
import runpy
import subprocess
import sys
import time
import timeit
from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

import trio

from barnabas.client.positions import ConsumerRecord
from barnabas.client.schemas import AvroSerializer, Schema, SchemaDeserializer, SchemaRegistry
from barnabas.client.schemas.schema import WithReferences
from barnabas.client.serializer import LookUpFirst
from barnabas.sql.formats import Format, codec
from barnabas.sql.formats.memory import MemoryRegistry
from barnabas.sql.formats.schemas import columns_of
from barnabas.streams.errors import SchemaNotLookedUp
from barnabas.streams.serdes import avro

_EXAMPLE: Final = Path(__file__).parents[1] / "examples" / "security-events"
_LINE: Final = "<38>Jan 13 10:00:00 web-1 sshd[4711]: Failed password for root from 203.0.113.7 port 52814 ssh2"
_TURNS: Final = 5
_CALLS: Final = 1000


class _Registry(MemoryRegistry, SchemaRegistry):  # type: ignore[misc]  # serializers check the class
    pass


def _looked_up(convert: Callable[[Any], Any], item: Any) -> Any:
    try:
        return convert(item)
    except (LookUpFirst, SchemaNotLookedUp) as missing:
        trio.run(missing.look_up)
    return convert(item)


def measure() -> dict[str, tuple[float, float, str]]:
    """Microseconds to write and to read, and what was written."""
    logging.disable(logging.WARNING)  # that the schema has only milliseconds
    kind = runpy.run_path(str(_EXAMPLE / "model.py"))["Event"]
    rest = ("login", "failure", "web-1", _LINE, "203.0.113.7", "root", None, "shop")
    event = kind(datetime(2025, 1, 13, 10, tzinfo=UTC), *rest)
    registry, schema = _Registry(), Schema(next((_EXAMPLE / "schemas").glob("event*")).read_text())
    registry.add("events-value", schema)
    writer, reader = AvroSerializer(registry, kind, use_latest_version=True), SchemaDeserializer(registry, kind)
    record: ConsumerRecord = ConsumerRecord("events", 0, 0, 0, None, None, [])
    serde = avro(registry, kind, use_latest_version=True).for_topic("events", is_key=False)
    columns = columns_of(Format("AVRO"), WithReferences(schema), is_key=False)
    rows = codec(Format("AVRO"), columns, is_key=False, topic="events", registry=registry)
    cases: dict[str, Any] = {
        "client": (
            lambda value: writer.encode(value, "events", is_key=False),
            lambda data: reader.decode(data, record, is_key=False),
            event,
        ),
        "streams": (serde.encode, serde.decode, event),
        "SQL": (rows.encode, rows.decode, (1_736_762_400_000, *rest)),
    }
    found = {}
    for name, (write, read, value) in cases.items():
        data = _looked_up(write, value)
        assert _looked_up(read, data) == value
        found[name] = _cost(partial(write, value)), _cost(partial(read, data)), data.hex()
    return found


def _cost(work: Callable[[], object]) -> float:
    return min(timeit.repeat(work, timer=time.process_time, number=_CALLS, repeat=15)) / _CALLS * 1e6


def compare(other: str) -> None:
    """Prints the best of several alternating turns."""
    pythons = [str(Path(other) / "python"), sys.executable] * _TURNS
    runs = [json.loads(subprocess.check_output([each, "-BP", __file__])) for each in pythons]
    for case in runs[0]:
        old, new = ([min(run[case][part] for run in runs[side::2]) for part in range(3)] for side in (0, 1))
        assert old[2] == new[2], "the releases write different bytes"
        costs = f"write {old[0]:5.1f} -> {new[0]:5.1f} µs, read {old[1]:5.1f} -> {new[1]:5.1f} µs"
        print(f"{case:8} {costs}, a ratio of {sum(new[:2]) / sum(old[:2]):.2f}")


if __name__ == "__main__":
    if sys.argv[1:]:
        compare(sys.argv[1])
    else:
        print(json.dumps(measure()))
