"""Bugs of the clients in sending and reading columns."""

from __future__ import annotations

from typing import Any, Final

from barnabas.client.consumer.column_reader import ColumnReader
from barnabas.client.consumer.current_batch import BatchInHand
from barnabas.client.producer.columns import Plain
from barnabas.client.producer.producer_batch import Batch
from tests.simulation.client.columns import run_columns_seed
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped


def _drop_the_rest(original: Any, reader: ColumnReader, *arguments: Any) -> Any:
    part = original(reader, *arguments)
    return part and (part[0], True)


def _count_as_done(original: Any, reading: Any, most: int, hand: Any) -> Any:
    if found := original(reading, most, hand):
        reading.hands.release(hand)
    return found


def _from_the_start(original: Any, batch: Batch, start: int, count: int) -> Any:
    return original(batch, 0, count)


def _backwards(original: Any, records: Plain, indexes: list[int]) -> Plain:
    indexes.reverse()
    return original(records, indexes)


def _bug(name: str, patch: Patch) -> Mutant:
    return Mutant(name, (patch,), seed=1, alone=run_columns_seed, is_slow=True)


MUTANTS: Final = (
    _bug("columns that end within a batch lose its rest", wrapped(ColumnReader, "_part", _drop_the_rest)),
    _bug("columns in hand are committed", wrapped(BatchInHand, "_find_columns", _count_as_done)),
    _bug("columns that join a batch get its first offsets", wrapped(Batch, "find_all", _from_the_start)),
    _bug("columns that are split by key lose their order", wrapped(Plain, "_only", _backwards)),
)
