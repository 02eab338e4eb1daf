"""Makes the rows of a pull query from the entries of a store."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final, cast

from barnabas.sql.catalog.plans import Aggregate, Keep, Step
from barnabas.sql.execution.fusion import Failures, Program, Shape, Stateless, fuse


class Rows:
    """Takes the entries' keys, values and timestamps."""

    def __init__(self, program: Program) -> None:
        self._run: Final = program.run

    def __call__(
        self, keys: Sequence[Any], values: Sequence[Any], timestamps: Sequence[int], failures: Failures | None = None
    ) -> list[Sequence[Any]]:
        """An expression that fails gives NULL, and adds its entry's index and the error to `failures`."""
        return self._run(keys, values, timestamps, (), (), 0, [] if failures is None else failures)[1]


@lru_cache(maxsize=256)
def pull_rows(steps: tuple[Step, ...]) -> Rows:
    first, stateless = steps[0], cast("tuple[Stateless, ...]", steps)
    if isinstance(first, Aggregate):
        program = fuse(stateless, Shape((), first.key, first.windows is not None), drops_empty=True)
    else:
        assert isinstance(first, Keep)
        program = fuse(stateless[1:], Shape(first.columns, first.key), drops_empty=True)
    return Rows(program)
