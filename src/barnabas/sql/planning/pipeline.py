"""The steps of a plan so far, and what is known about the records after them."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec
from msgspec.structs import replace

from barnabas.sql.catalog import KeyWindow
from barnabas.sql.catalog.plans import (
    Aggregate,
    Computed,
    Explode,
    Filter,
    Join,
    Keep,
    Read,
    Regroup,
    Rekey,
    Repartition,
    Select,
    Step,
    all_steps,
)
from barnabas.sql.formats import Format
from barnabas.sql.language.expressions import Expression, columns_in
from barnabas.sql.planning.facts import Facts, text_property
from barnabas.sql.types import Field


class KeyPart(msgspec.Struct, frozen=True):
    """`equals` holds the expressions that have the value of this part of the key. `text` names it in errors.

    A part that `is_made_up` is no column of the statement, so a persistent query adds one for it.
    """

    field: Field
    equals: tuple[Expression, ...]
    text: str
    is_made_up: bool = False


class Pipeline(msgspec.Struct):
    steps: list[Step]
    key: tuple[KeyPart, ...]
    is_table: bool
    window: KeyWindow | None
    placed_by: Format | None
    """The format whose bytes have chosen each key's partition. None is the format of internal topics."""
    details: tuple[tuple[Expression, ...], ...] = ()
    """The expressions for what else the key tells: each bound of its window, or each column of SELECT DISTINCT."""
    is_placed: bool = True
    """Not after a new key, until the records have moved."""
    may_lack_keys: bool = True
    """A stream's records without a key are in any partition."""

    @property
    def has_state(self) -> bool:
        return any(isinstance(step, Keep | Aggregate | Join) for step in self.steps)

    @property
    def key_fields(self) -> tuple[Field, ...]:
        return tuple(part.field for part in self.key)

    @property
    def has_row_in_key(self) -> bool:
        """As in the table of SELECT DISTINCT."""
        return bool(self.details) and self.window is None

    def rekey(self) -> None:
        """Gives a stream's records the key that `key` describes, without a window."""
        self.steps.append(Rekey(tuple(Computed(it.field.name, it.field.type, it.equals[0]) for it in self.key)))
        self.window, self.details = None, ()

    def is_keyed_by(self, *expressions: Expression) -> bool:
        return len(self.key) == len(expressions) and all(
            expression in part.equals for part, expression in zip(self.key, expressions, strict=True)
        )


def without_unused_columns(steps: Sequence[Step]) -> tuple[Step, ...]:
    """Reads and keeps only the columns of the sources and subqueries that some expression names."""
    used = {name for step in all_steps(tuple(steps)) for name in _columns_of(step)}

    def pruned(step: Step) -> Step:
        match step:
            case Read():
                return replace(step, columns=tuple(pair for pair in step.columns if pair[0] in used))
            case Select(ends_subquery=True):
                return replace(step, columns=tuple(column for column in step.columns if column.name in used))
            case Keep():
                return replace(step, columns=tuple(field for field in step.columns if field.name in used))
            case Join():
                return replace(step, right=tuple(map(pruned, step.right)))
            case _:
                return step

    last = last_select(steps)
    fewer = (*map(pruned, steps[:last]), *steps[last:])
    return fewer if fewer == tuple(steps) else without_unused_columns(fewer)


def last_select(steps: Sequence[Step]) -> int:
    """The place of the step that gives the query's own columns."""
    return max(number for number, step in enumerate(steps) if isinstance(step, Select))


def _columns_of(step: Step) -> list[str]:
    if isinstance(step, Regroup):
        return list(step.key)
    expressions = [it.expression for it in step.calls] if isinstance(step, Aggregate) else expressions_of(step)
    return [name for expression in expressions for name in columns_in(expression)]


def with_keys_placed(steps: tuple[Step, ...], facts: Facts) -> tuple[Step, ...]:
    """`repartitioned`, if the session asks for it."""
    is_wanted = text_property(facts.properties, "barnabas.sql.input.keys").lower() == "repartition"
    return repartitioned(steps) if is_wanted else steps


def repartitioned(steps: tuple[Step, ...], name: str = "input") -> tuple[Step, ...]:
    """No step then relies on the partitions that producers have chosen."""
    placed, has_moved = list[Step](), False
    for step in steps:
        if isinstance(step, Keep | Aggregate | Join) and not has_moved:
            is_taken = any(isinstance(it, Repartition) and it.name == name for it in steps)
            placed.append(Repartition(f"{name}-input" if is_taken else name, gathers=True))
        match step:
            case Repartition():
                placed.append(Repartition(step.name, gathers=not has_moved))
            case Join():
                right, its_name = step.right, f"{step.name}-right"
                if not any(isinstance(it, Keep | Repartition) for it in right):
                    right += (Repartition(its_name),)
                placed.append(replace(step, right=repartitioned(right, its_name)))
            case _:
                placed.append(step)
        has_moved |= isinstance(step, Keep | Aggregate | Join | Repartition)
    return tuple(placed)


def expressions_of(step: Step) -> list[Expression]:
    match step:
        case Filter(condition):
            return [condition]
        case Select(columns) | Explode(columns) | Rekey(columns):
            return [column.expression for column in columns]
        case Join():
            return [it for it in (step.foreign_key, step.right_key) if it is not None]
        case _:
            return []
