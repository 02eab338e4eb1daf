"""Makes the rows of a pull query from the entries of a store."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache, partial
from typing import Any, Final, cast

from barnabas.sql.catalog.plans import Aggregate, Expose, Keep, Step
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.execution.fusion import Check, Failures, Program, Shape, Stateless, fuse
from barnabas.sql.execution.review import placeholder_check
from barnabas.sql.execution.uses import Uses
from barnabas.sql.language.expressions import columns_in
from barnabas.sql.planning import PullQuery
from barnabas.sql.planning.pipeline import expressions_of
from barnabas.sql.types.inexact import null_key_check
from barnabas.streams.serdes import Windowed


class Rows:
    """Takes the entries' keys, values and timestamps. The table's steps and the query's may differ in their dialect."""

    def __init__(self, of_table: Program | None, own: Program) -> None:
        self._of_table: Final = of_table
        self._own: Final = own

    def __call__(
        self, keys: Sequence[Any], values: Sequence[Any], timestamps: Sequence[int], failures: Failures | None = None
    ) -> list[Sequence[Any]]:
        """Raises SqlError for a failure that stops the query. Any other adds its entry's index to `failures`."""
        failures = [] if failures is None else failures
        kept: Sequence[int] = range(len(keys))
        if table := self._of_table:
            kept, values, _, stamps = table.run(keys, values, timestamps, (), (), 0, failures)
            keys, timestamps = [keys[it] for it in kept], stamps or [timestamps[it] for it in kept]
            if failures and table.drops_failed:  # as in the table's topic
                failed = {index for index, _ in failures}
                values = [None if index in failed else row for index, row in zip(kept, values, strict=True)]
        own: Failures = []
        rows = self._own.run(keys, values, timestamps, (), (), 0, own)[1]
        if own and self._own.drops_failed:
            raise SqlError(f"The query fails for the key {_shown(keys[own[0][0]])}: {own[0][1]}.")
        failures += [(kept[index], error) for index, error in own]
        return rows


def _shown(key: Any) -> str:
    parts = key.key if isinstance(key, Windowed) else key
    return ", ".join("NULL" if it is None else f"{it!r:.200}" for it in parts)


def pull_rows(query: PullQuery) -> Rows:
    return _compiled(query.steps, query.table_dialect, query.dialect)


@lru_cache(maxsize=256)
def _compiled(steps: tuple[Step, ...], table_dialect: Dialect, dialect: Dialect) -> Rows:
    own = max(number for number, step in enumerate(steps) if isinstance(step, Expose))
    names = {name for step in steps[own:] for each in expressions_of(step) for name in columns_in(each)}
    check = partial(placeholder_check, Uses([(name, name) for name in names], steps[own:]))
    first, stateless = steps[0], cast("tuple[Stateless, ...]", steps)
    if isinstance(first, Aggregate):
        shape = Shape((), first.key, first.windows is not None)
        of_table = fuse(stateless[:own], shape, table_dialect, drops_empty=True)
        shape = of_table.shape
    else:
        assert isinstance(first, Keep)
        of_table, shape = None, Shape(first.columns, first.key)
    checked = [Check(check), *stateless[own:], Check(null_key_check)]
    return Rows(of_table, fuse(checked, shape, dialect, drops_empty=True))
