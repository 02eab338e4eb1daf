"""Makes the rows of a pull query from the entries of a store."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache, partial
from typing import Any, Final, cast

from barnabas.sql.catalog.plans import Aggregate, Expose, Keep, Step
from barnabas.sql.execution.fusion import Check, Failures, Program, Shape, Stateless, fuse
from barnabas.sql.execution.review import placeholder_check
from barnabas.sql.execution.uses import Uses
from barnabas.sql.language.expressions import columns_in
from barnabas.sql.planning.pipeline import expressions_of
from barnabas.sql.types.inexact import null_key_check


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
    own = max(number for number, step in enumerate(steps) if isinstance(step, Expose))
    names = {name for step in steps[own:] for each in expressions_of(step) for name in columns_in(each)}
    check = partial(placeholder_check, Uses([(name, name) for name in names], steps[own:]))
    first, stateless = (
        steps[0],
        cast("list[Stateless]", [*steps[:own], Check(check), *steps[own:], Check(null_key_check)]),
    )
    if isinstance(first, Aggregate):
        program = fuse(stateless, Shape((), first.key, first.windows is not None), drops_empty=True)
    else:
        assert isinstance(first, Keep)
        program = fuse(stateless[1:], Shape(first.columns, first.key), drops_empty=True)
    return Rows(program)
