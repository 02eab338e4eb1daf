"""Bugs of the clients in sending and reading columns."""

from __future__ import annotations

from typing import Any, Final

from barnabas.client.consumer.column_reader import ColumnReader
from barnabas.client.producer.accumulator import Batcher
from barnabas.client.producer.columns import Plain
from barnabas.client.producer.producer_batch import Batch
from tests.simulation.client.columns import run_columns_seed
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped


def _drop_the_rest(original: Any, reader: ColumnReader, *arguments: Any) -> Any:
    part = original(reader, *arguments)
    return part and (part[0], True)


def _from_the_start(original: Any, batch: Batch, start: int, count: int) -> Any:
    return original(batch, 0, count)


def _backwards(original: Any, records: Plain, indexes: list[int]) -> Plain:
    indexes.reverse()
    return original(records, indexes)


def _newest_first(original: Any, batcher: Batcher, topic: str, *arguments: Any, **named: Any) -> Any:
    held = original(batcher, topic, *arguments, **named)
    batcher.unplaced[topic].rotate()
    return held


def _bug(name: str, patch: Patch, **more: Any) -> Mutant:
    return Mutant(name, (patch,), seed=1, alone=run_columns_seed, **more)


MUTANTS: Final = (
    _bug(
        "columns that end within a batch lose its rest",
        wrapped(ColumnReader, "_part", _drop_the_rest),
        promise="gave .* after .* are there",
    ),
    _bug(
        "columns that join a batch get its first offsets",
        wrapped(Batch, "find_all", _from_the_start),
        promise="as its receipt says",
    ),
    _bug(
        "columns that are split by key lose their order",
        wrapped(Plain, "_only", _backwards),
        promise="has its records in another order",
    ),
    _bug(
        "records that wait for metadata overtake each other",
        wrapped(Batcher, "hold", _newest_first),
        promise="has its records in another order",
    ),
)
