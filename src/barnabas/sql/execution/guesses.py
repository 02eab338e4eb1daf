"""Refuses, stops or warns when the inferred columns of an undeclared topic do not fit the fields that a query uses."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from barnabas.client.positions import ConsumerRecord
from barnabas.schemas.json.inference import MERGED, Path, noun
from barnabas.sql.catalog import QueryPlan, plans
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError, Remark, SqlError
from barnabas.sql.execution.codecs import codecs_of
from barnabas.sql.execution.fusion import Shape, fuse
from barnabas.sql.execution.uses import Uses
from barnabas.sql.formats.conversions import shown
from barnabas.sql.formats.guessed import (
    BUILT_IN,
    MISFIT,
    ONLY_NULLS,
    Kind,
    Search,
    Surprise,
    has_numbers,
    left_out_text,
    name_of,
    surprises,
)
from barnabas.sql.formats.json_rows import read_leniently
from barnabas.sql.types import StructType
from barnabas.streams.errors import RecordError
from barnabas.streams.steps.batch import Batch, RawColumns
from barnabas.streams.steps.step import Context, Step

if TYPE_CHECKING:
    from barnabas.sql.formats.schemas import Registry

_MAX_NAMED: Final = 50
_OTHERS: Final = ("other fields",)


class Surprised(Remark):
    """A record outside the sample has shown a flaw of the guess. It is grave if a row has lost or changed a value."""

    def __init__(self, text: str, *, is_grave: bool = True) -> None:
        super().__init__(text)
        self.is_grave: Final = is_grave


class LeftOut(Surprised):
    """`counts` has the records with each field that has no column. It grows while the query runs."""

    def __init__(self, counts: Counter[Path]) -> None:
        super().__init__(left_out_text(counts, with_counts=False).removesuffix("."))
        self.counts: Final = counts


def about_guesses(query: QueryPlan, *, of_nulls: bool = False) -> Iterator[str]:
    """The doubts from the samples. Those `of_nulls` are only for a user who cannot be warned when a value comes."""
    for step in plans.all_steps(query.steps):
        if isinstance(step, plans.Read) and step.source.doubts:
            uses = Uses(step.columns, query.steps)
            yield from (
                text for path, text in step.source.doubts if uses.uses(path) and (ONLY_NULLS in text) == of_nulls
            )


def check_comparisons(query: QueryPlan) -> None:
    """Raises SqlError if it would order numbers as text."""
    for step in plans.all_steps(query.steps) if query.dialect.guesses_safely else ():
        if isinstance(step, plans.Read) and step.source.doubts:
            uses = Uses(step.columns, query.steps)
            for path, text in step.source.doubts:
                if has_numbers(text) and uses.compares(path):
                    raise SqlError(f"{name_of(path)} cannot be sorted or compared without a cast. {text}")


def search_for(read: plans.Read, uses: Uses) -> Search | None:
    """None if no record can surprise the query."""
    source = read.source
    if not source.is_guessed:
        return None
    columns = source.value_columns
    told = {(path, "spelling" if MERGED in text else "text") for path, text in source.doubts if ONLY_NULLS not in text}
    told |= {(path, "left out") for path, _ in source.doubts if path[0] in BUILT_IN}
    needed = {name for _, name in read.columns}

    def matters(path: Path, kind: Kind) -> bool:
        return path[0] in needed and uses.uses(path) and (path, kind) not in told

    def is_whole(path: Path) -> bool:
        if path:
            return path[0] in needed and uses.uses_all_of(path)
        return read.selects_all and needed.issuperset(each.name for each in columns)

    if source.value_format.is_bare(len(columns), is_key=False):
        return surprises(columns[0].type, (columns[0].name,), matters, is_whole)
    return surprises(StructType(columns), (), matters, is_whole)


class Where:
    """The conditions that a record of an undeclared topic must pass before any join, grouping or table function."""

    def __init__(self, steps: Sequence[plans.Step], registry: Registry | None, dialect: Dialect) -> None:
        read = steps[0]
        assert isinstance(read, plans.Read)
        first: list[plans.Filter | plans.Select] = []
        for step in steps[1:]:
            if not isinstance(step, plans.Filter | plans.Select):
                break
            first.append(step)
        while first and isinstance(first[-1], plans.Select):
            first.pop()
        uses = Uses(read.columns, (read, *first, plans.Select(())))
        self.source: Final = read.source
        self.columns: Final = {name for _, name in read.columns if uses.uses((name,))}
        self._codecs: Final = codecs_of(read.source, registry, self.columns, uses.uses, dialect=dialect)
        shape = Shape((), read.source.key_columns)
        self._run: Final = fuse([read, *first], shape, dialect, drops_empty=True).run if first else None

    def passes(self, batch: Batch, partition: int) -> bool:
        """The query's own step reports an expression that fails."""
        columns = batch.keys, batch.values, batch.timestamps, batch.headers, batch.offsets
        return self._run is None or bool(self._run(*columns, partition, [])[0])

    def may_pass(self, record: ConsumerRecord) -> bool:
        """For a record with a misfit. If a condition needs that field, nobody can tell."""
        of_keys, of_values = self._codecs
        needs_key = any(it.name in self.columns for it in self.source.key_columns)
        if needs_key and self.source.key_format.needs_registry:
            return True
        try:
            key = of_keys.decode(record.key) if needs_key and record.key is not None else None
            row = record.value and of_values.decode(record.value)
        except ValueError:
            return True
        batch = Batch([key], [row], [record.timestamp], [tuple(record.headers)], [record.offset])
        return self.passes(batch, record.partition)


def wheres(query: QueryPlan, registry: Registry | None) -> list[Where]:
    chains = [query.steps, *(it.right for it in plans.all_steps(query.steps) if isinstance(it, plans.Join))]
    return [
        Where(it, registry, query.dialect) for it in chains if isinstance(it[0], plans.Read) and it[0].source.is_guessed
    ]


def is_asked_for(conditions: Sequence[Where], error: RecordError, record: ConsumerRecord | None) -> bool:
    """False for a record that does not fit a guess, if WHERE drops it anyway."""
    own = [it for it in conditions if it.source.topic == error.topic and MISFIT in error.why]
    return not own or record is None or any(it.may_pass(record) for it in own)


class Watch(Step):
    """It reports each field once, and again if that becomes grave. A process's tasks share `left_out` and `told`."""

    def __init__(
        self,
        context: Context,
        *,
        search: Search,
        where: Where,
        left_out: Counter[Path],
        told: set[tuple[Kind, Path, bool]],
        dialect: Dialect,
    ) -> None:
        super().__init__(context)
        self._dialect: Final = dialect
        self._search: Final = search
        self._where: Final = where
        self._only_null: Final = {path for path, text in where.source.doubts if ONLY_NULLS in text}
        self._left_out: Final = left_out
        self._told: Final = told
        self._raw: RawColumns | None = None
        self._values: dict[int, bytes | None] = {}

    def process(self, batch: Batch) -> None:
        if (raw := batch.source) is not self._raw:
            self._raw, self._values = raw, dict(zip(raw.offsets, raw.values, strict=True)) if raw else {}
        kept = [True] * len(batch)
        for index, (offset, row) in enumerate(zip(batch.offsets, batch.values, strict=True)):
            if (
                row is not None
                and (data := self._values.get(offset))
                and (found := [*self._search(read_leniently(data))])
            ):
                kept[index] = self._report(found, batch, index)
        self.forward(batch.where(kept))

    def _report(self, found: list[Surprise], batch: Batch, index: int) -> bool:
        """Returns whether the row goes on."""
        passes = self._where.passes(batch.between(index, index + 1), self.context.partition)
        found = [it for it in found if passes or not self._where.columns.isdisjoint((it.path[0], it.path[0].upper()))]
        if self._dialect.guesses_safely and (loss := next(_losses(found, passes=passes), None)):
            self.context.failed(batch, index, EvaluationError(loss))
            return False
        left_out = []
        for kind, path, value in found:
            is_grave = passes and kind == "text" and path not in self._only_null
            if kind == "left out":
                left_out += [path] if passes or path[0].upper() in BUILT_IN else []
            elif self._told.isdisjoint({(kind, path, is_grave), (kind, path, True)}):
                self._told.add((kind, path, is_grave))
                location = f"{self._where.source.topic}-{self.context.partition}, offset {batch.offsets[index]}"
                if kind == "text":
                    text = f"{noun(value)} ({location}), which its column shows as text"
                else:
                    text = f"the spelling {', and also '.join(value)} ({location}), so {MERGED}"
                self.context.failed(batch, index, Surprised(f"The field {name_of(path)} has {text}", is_grave=is_grave))
        self._count(left_out, batch, index)
        return True

    def _count(self, paths: list[Path], batch: Batch, index: int) -> None:
        counts, known = self._left_out, len(self._left_out)
        unnamed = [it for it in dict.fromkeys(paths) if it not in counts][max(_MAX_NAMED - known, 0) :]
        counts.update(dict.fromkeys([it for it in paths if it not in unnamed] + [_OTHERS] * bool(unnamed), 1))
        if len(counts) > known:
            self.context.failed(batch, index, LeftOut(counts))


def _losses(found: list[Surprise], *, passes: bool) -> Iterator[str]:
    """How the row would change or hide a value."""
    for kind, path, value in found:
        if kind == "text":
            yield (
                f"the field {name_of(path)} has {noun(value)} ({shown(value)}), but its column was guessed as STRING. "
                "Declare a stream that has it"
            )
        elif kind == "left out" and passes and path[0].upper() not in BUILT_IN:
            yield f"the guess has no column for the field {'->'.join(path)}. Name the columns, or declare a stream"
