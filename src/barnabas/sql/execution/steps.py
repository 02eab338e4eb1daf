"""The few steps that SQL adds to those of streams."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

from barnabas.sql.execution.fusion import NullKey, Program
from barnabas.sql.execution.keys import NULL_KEY
from barnabas.streams.serdes import Windowed
from barnabas.streams.steps.batch import Batch
from barnabas.streams.steps.step import Context, Step

Receiver = Callable[[list[Sequence[Any]], list[bool]], None]


class Fused(Step):
    """Runs a program over each batch.

    If it `follows_state`, a failure cannot undo the record, so the table's row is deleted and does not go stale. If it
    `is_checked`, another step has reported the failures.
    """

    def __init__(
        self, context: Context, program: Program, *, follows_state: bool = False, is_checked: bool = False
    ) -> None:
        super().__init__(context)
        self._follows_state: Final = follows_state
        self._is_checked: Final = is_checked
        self._program: Final = program

    def process(self, batch: Batch) -> None:
        failures: list[tuple[int, Exception]] = []
        kept, rows, keys, timestamps = self._run(batch, batch.values, failures)
        if failures and (failed := self._report(batch, failures)) and self._program.drops_failed:
            if self._follows_state:
                rows = [None if index in failed else row for index, row in zip(kept, rows, strict=True)]
            else:
                good = [at for at, index in enumerate(kept) if index not in failed]
                kept, rows, keys, timestamps = (it and [it[at] for at in good] for it in (kept, rows, keys, timestamps))
        if len(kept) == len(batch) and not self._program.repeats:
            result = Batch(
                keys or batch.keys, rows, timestamps or batch.timestamps, batch.headers, batch.offsets, batch.source
            )
        else:
            keys = keys or [batch.keys[row] for row in kept]
            result = batch.caused(kept, keys, rows, timestamps or [batch.timestamps[row] for row in kept])
        if self._program.drops_absent and batch.olds is not None and None in rows:
            result = result.where(self._are_changes(batch, kept, rows))
        self.forward(result)

    def _report(self, batch: Batch, failures: list[tuple[int, Exception]]) -> set[int]:
        failed = set[int]()
        for row, error in failures:
            if isinstance(error, NullKey):
                if row not in failed:
                    self.context.null(batch, row, str(error))
                continue
            if not self._is_checked and not (row in failed and self._program.drops_failed):
                self.context.failed(batch, row, error)
            failed.add(row)
        return failed

    def _run(self, batch: Batch, values: list[Any], failures: list[tuple[int, Exception]]) -> tuple[list[Any], ...]:
        return self._program.run(
            batch.keys, values, batch.timestamps, batch.headers, batch.offsets, self.context.partition, failures
        )

    def _are_changes(self, batch: Batch, kept: list[int], rows: list[Any]) -> list[bool]:
        """A row that fails a table's filter needs a deletion only if the row that it replaces has passed."""
        assert batch.olds is not None
        absent = [index for index, row in zip(kept, rows, strict=True) if row is None]
        before = batch.take(absent)
        numbers, old_rows, *_ = self._run(before, before.olds or [], [])  # failures were reported when the rows came
        passed = {absent[number] for number, row in zip(numbers, old_rows, strict=True) if row is not None}
        return [row is not None or index in passed for index, row in zip(kept, rows, strict=True)]


class DropAbsent(Step):
    """Holds back the deletions of rows that a table does not have."""

    def process(self, batch: Batch) -> None:
        changes = zip(batch.values, batch.olds or (), strict=True)
        self.forward(batch.where([new is not None or old is not None for new, old in changes]))


class DropEmpty(Step):
    """Ends the records of a stream that have no row."""

    def process(self, batch: Batch) -> None:
        self.forward(batch.where([row is not None for row in batch.values]) if None in batch.values else batch)


class FillEmpty(Step):
    """Gives the records of a stream that have no row one of NULLs."""

    def __init__(self, context: Context, columns: int) -> None:
        super().__init__(context)
        self._nulls: Final = (None,) * columns

    def process(self, batch: Batch) -> None:
        if None in batch.values:
            batch = batch.with_values([self._nulls if row is None else row for row in batch.values])
        self.forward(batch)


class NeverMatchNull(Step):
    """Before a join, a stream's record with the key NULL has no key. Unless the join `keeps` it unmatched, it ends."""

    def __init__(self, context: Context, *, keeps: bool, is_windowed: bool) -> None:
        super().__init__(context)
        self._keeps: Final = keeps
        self._is_windowed: Final = is_windowed

    def process(self, batch: Batch) -> None:
        inner = [key and key.key for key in batch.keys] if self._is_windowed else batch.keys
        if None in inner or NULL_KEY in inner:
            are_keyed = [key not in (None, NULL_KEY) for key in inner]
            keys = [key if is_keyed else None for key, is_keyed in zip(batch.keys, are_keyed, strict=True)]
            batch = batch.with_keys(keys) if self._keeps else batch.where(are_keyed)
        self.forward(batch)


class Deliver(Step):
    """Hands rows to a client. A deleted row has only the columns that come from its key."""

    def __init__(
        self, context: Context, receiver: Receiver, key_positions: Sequence[int | None], *, has_row_in_key: bool
    ) -> None:
        super().__init__(context)
        self._receiver: Final = receiver
        self._key_positions: Final = key_positions
        self._has_row_in_key: Final = has_row_in_key

    def process(self, batch: Batch) -> None:
        rows: list[Sequence[Any]] = [
            self._deleted(key) if row is None else row for key, row in zip(batch.keys, batch.values, strict=True)
        ]
        self._receiver(rows, [row is None for row in batch.values])

    def _deleted(self, key: Any) -> Sequence[Any]:
        parts: Any = (*key.key, key.start, key.end) if isinstance(key, Windowed) else key
        if self._has_row_in_key:
            parts = (*parts, *parts[0].values())
        return [None if position is None else parts[position] for position in self._key_positions]
