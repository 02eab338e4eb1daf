"""Plans joins, from left to right.

Partners meet only if equal keys are in equal partitions. A side therefore moves through an internal topic if the join
gives it a new key, or if the other side's keys have another format. Keys with registered schemas always move, because
their bytes hold a schema's id, which differs from topic to topic.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from barnabas.sql.catalog.plans import Computed, Expose, Filter, Join, Keep, Read, Rekey, Repartition, Within
from barnabas.sql.errors import SqlError
from barnabas.sql.formats import Format
from barnabas.sql.language import statements as tree
from barnabas.sql.language.expressions import ColumnReference, Comparison, Expression, IsNull
from barnabas.sql.planning.facts import LOADS_FIRST, Facts, flag_property, silence_of
from barnabas.sql.planning.inputs import reading
from barnabas.sql.planning.pipeline import KeyPart, Pipeline
from barnabas.sql.planning.scope import Scope
from barnabas.sql.planning.windows import checked_duration, default_grace
from barnabas.sql.types import Field, MapType, SqlType, contains
from barnabas.streams.windows import DEFAULT_GRACE_MS


def joined(query: tree.Query, scope: Scope, facts: Facts) -> tuple[Pipeline, Computed | None]:
    """The joined sources, and the column that was made up for the key if no source has one that equals it."""
    refuse_kafka_values(scope, "JOIN")
    refuse_open_windows(scope)
    aliases = list(scope.sources)
    left = reading(aliases[0], scope)
    for number, join in enumerate(query.joins, 1):
        try:
            _Joining(left, join, scope, aliases[:number], aliases[number]).plan(facts)
        except SqlError as error:
            error.position = error.position or join.position
            raise
    if len(left.key) != 1:
        return left, None
    part = left.key[0]
    if columns := tuple(one for one in part.equals if isinstance(one, ColumnReference)):
        left.key = (KeyPart(part.field, columns, "the join column " + " or ".join(map(scope.text, columns))),)
        return left, None
    name = scope.names.in_series("ROWKEY")
    reference = scope.add(name, part.field.type, is_visible=True)
    left.steps.append(Expose((reference.name,)))
    left.key = (KeyPart(part.field, (reference,), f"{name}, the key that the join makes"),)
    return left, Computed(name, part.field.type, reference)


def refuse_kafka_values(scope: Scope, clause: str) -> None:
    for source in scope.sources.values():
        if source.value_format.name == "KAFKA":
            raise SqlError(
                f"{clause} cannot read {source.name}, whose values have the KAFKA format. "
                "Copy it into another VALUE_FORMAT with AS SELECT first."
            )


def refuse_open_windows(scope: Scope) -> None:
    """A store of their rows would keep every window for ever."""
    if any(it.pipeline.is_table and it.pipeline.window for it in scope.subqueries.values()):
        raise SqlError("To join or group the windows of a subquery, end it with EMIT FINAL. It then gives a stream.")


def check_key_type(type: SqlType, text: str) -> None:
    if contains(type, lambda inner: isinstance(inner, MapType)):
        raise SqlError(f"A key cannot hold a map, because equal maps may have different bytes, but {text} is {type}.")
    if type.kind == "NULL":
        raise SqlError("A key cannot be a bare NULL.")


class _Joining:
    """Adds one join to the left pipeline."""

    def __init__(self, left: Pipeline, join: tree.Join, scope: Scope, earlier: list[str], alias: str) -> None:
        self._left: Final = left
        self._right: Final = reading(alias, scope)
        self._join: Final = join
        self._scope: Final = scope
        self._earlier: Final = earlier
        self._alias: Final = alias
        self._name: Final = scope.named(f"join-{len(earlier)}")

    def plan(self, facts: Facts) -> None:
        left, right, scope = self._left, self._right, self._scope
        on_left, on_right = self._sides()
        self._check_kinds()
        if right.is_table and not right.is_keyed_by(on_right):
            raise SqlError(
                f"A join with the table {self._alias} must be on its whole primary key, not on {scope.text(on_right)}.",
                on_right.position,
            )
        type, other = scope.type_of(on_left), scope.type_of(on_right)
        if type != other:
            raise SqlError(
                f"Both sides of ON need the same type, but {scope.text(on_left)} is {type} and "
                f"{scope.text(on_right)} is {other}. Use CAST.",
                self._join.on.position,
            )
        check_key_type(type, scope.text(on_left))
        if left.is_table and not left.is_keyed_by(on_left):
            self._by_foreign_key(on_left)
        else:
            self._check_partitions(facts)
            if right.is_table and not left.is_table and flag_property(facts.properties, LOADS_FIRST):
                if right.has_state:
                    raise SqlError(
                        f"{LOADS_FIRST} cannot wait for {self._alias}. Create a table of that subquery first."
                    )
                right.steps = [replace(it, is_loaded_first=True) if isinstance(it, Read) else it for it in right.steps]
            self._by_key(on_left, on_right, type, silence_of(facts.properties))

    def _sides(self) -> tuple[Expression, Expression]:
        on = self._scope.resolve(self._join.on, "ON")
        if not isinstance(on, Comparison) or on.operator != "=":
            raise SqlError("ON must be one comparison with =. Put other conditions into WHERE.", on.position)
        for one, other in (on.left, on.right), (on.right, on.left):
            aliases = self._scope.aliases_in(one)
            if len(aliases) == 1 and aliases <= {*self._earlier} and self._scope.aliases_in(other) == {self._alias}:
                return one, other
        raise SqlError(
            f"One side of ON must use only columns of {self._alias}, "
            f"and the other only columns of {' or of '.join(self._earlier)}.",
            on.position,
        )

    def _check_kinds(self) -> None:
        left, right, join = self._left, self._right, self._join
        if left.is_table and not right.is_table:
            raise SqlError(f"A table cannot join the stream {self._alias}. Put the stream first.")
        if right.is_table and join.within:
            raise SqlError(f"WITHIN needs two streams, but {self._alias} is a table.", join.within.position)
        if not right.is_table and not join.within:
            raise SqlError("A join of two streams needs WITHIN, such as WITHIN 1 HOUR GRACE PERIOD 5 MINUTES.")
        if right.is_table and not left.is_table and join.kind in ("RIGHT", "OUTER"):
            raise SqlError("A stream joins a table only with INNER JOIN or LEFT JOIN.")
        if (left.window is None) != (right.window is None):
            raise SqlError("A source whose keys have windows cannot join one whose keys have none.")
        if left.window != right.window:
            raise SqlError("Sources whose keys have windows can join only if the windows have the same kind and size.")

    def _check_partitions(self, facts: Facts) -> None:
        first, new = (self._scope.sources[alias] for alias in (self._earlier[0], self._alias))
        one, other = facts.topics.get(first.topic), facts.topics.get(new.topic)
        if one and other and one.partitions != other.partitions:
            raise SqlError(
                f"A join needs the same number of partitions on both sides, but {first.name} has {one.partitions} "
                f"and {new.name} has {other.partitions}. Copy one side with AS SELECT and PARTITIONS first."
            )

    def _by_key(self, on_left: Expression, on_right: Expression, type: SqlType, silence: int | None) -> None:
        left, right = self._left, self._right
        sides = {"left": (left, on_left), "right": (right, on_right)}
        staying = [side for side, on in sides.values() if side.is_keyed_by(on) and self._can_stay(side)]
        placed_by = (staying[0] if left.is_table else staying[-1]).placed_by if staying else None
        field = Field("KEY", type)
        for name, (side, on) in sides.items():
            is_rekeyed = not side.is_keyed_by(on)
            if is_rekeyed:
                side.steps.append(Rekey((Computed(field.name, type, on),)))
                side.key = (KeyPart(field, (on,), ""),)
            if is_rekeyed or not self._can_stay(side) or not self._partition_alike(side.placed_by, placed_by):
                if side.window:
                    raise SqlError("Sources whose keys have windows can join only on their keys, in the same format.")
                side.steps.append(Repartition(f"{self._name}-{name}", placed_by))
        kind, right_key = self._join.kind, None
        if left.is_table and self._scope.dialect.has_standard_keys:  # the rows for NULL must not meet
            if kind == "OUTER":
                right_key = on_right
            else:
                side, on = sides["left" if kind == "RIGHT" else "right"]
                side.steps.append(Filter(IsNull(on, negated=True)))
        self._keep_tables()
        left.steps.append(Join(self._name, kind, tuple(right.steps), self._within(silence), right_key=right_key))
        left.key, left.placed_by, left.is_placed = (KeyPart(field, self._equal_to_key(on_right), ""),), placed_by, True
        left.may_lack_keys = kind != "INNER"

    def _equal_to_key(self, on_right: Expression) -> tuple[Expression, ...]:
        """An unmatched row has a key, while the columns of its partner are NULL."""
        kind, of_left = self._join.kind, self._left.key[0].equals
        if kind == "OUTER":
            return ()
        if kind == "INNER" or not self._scope.dialect.has_standard_outer_joins:
            return (*of_left, on_right)
        return of_left if kind == "LEFT" else (on_right,)

    def _by_foreign_key(self, on_left: Expression) -> None:
        left, right, text = self._left, self._right, self._scope.text(on_left)
        if len(self._earlier) > 1:
            raise SqlError(f"{text} is not the key of the tables so far. Only the first join can be by a foreign key.")
        if self._join.kind not in ("INNER", "LEFT"):
            raise SqlError(f"{text} is a foreign key, so the join must be an INNER JOIN or a LEFT JOIN.")
        if left.window:
            raise SqlError("Tables whose keys have windows cannot join by a foreign key.")
        if not self._can_stay(right) or right.has_state:
            right.steps.append(Repartition(f"{self._name}-right"))
        self._keep_tables()
        left.steps.append(Join(self._name, self._join.kind, tuple(right.steps), foreign_key=on_left))

    def _keep_tables(self) -> None:
        for name, side, aliases in ("left", self._left, self._earlier), ("right", self._right, [self._alias]):
            if side.is_table and not isinstance(side.steps[-1], Join):
                columns = tuple(field for alias in aliases for field in self._scope.fields_of(alias))
                side.steps.append(Keep(f"{self._name}-{name}-table", side.key_fields, columns))

    def _within(self, silence: int | None) -> Within | None:
        within = self._join.within
        if within is None:
            return None
        before, after = (checked_duration(one, "WITHIN", least=0) for one in (within.before_ms, within.after_ms))
        if self._join.kind == "RIGHT":  # the durations count from the row that the join keeps
            before, after = after, before
        if within.grace_ms is not None:
            grace = checked_duration(within.grace_ms, "GRACE PERIOD", least=0)
        elif self._scope.dialect.has_standard_outer_joins:
            grace = default_grace(before + after) if self._join.kind == "INNER" else DEFAULT_GRACE_MS
        else:
            return Within(before, after, default_grace(2 * within.before_ms, least=0), is_eager=True)
        return Within(before, after, grace, silence_ms=silence)

    @staticmethod
    def _can_stay(side: Pipeline) -> bool:
        return side.is_placed and (side.placed_by is None or not side.placed_by.needs_registry)

    def _partition_alike(self, one: Format | None, other: Format | None) -> bool:
        """A key of one column has no delimiter. In Protobuf, the form of nulls changes the bytes of 0 and ''."""
        if one and other and one.nullable != other.nullable and self._scope.dialect.has_standard_keys:
            return False
        return (one and one.name) == (other and other.name)
