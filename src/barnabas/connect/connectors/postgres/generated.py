"""Adds the generated columns that the stream lacks to its definitions and rows.

The server computes a column's expression again from the event's own values. That is exact, because such expressions are
immutable. If the log lacks an input, the value is read from the table instead. So is that of an expression with a
user's function or type, whose code must not run with the connector's permissions.
"""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace
from psycopg import errors, sql

from barnabas.connect.connectors.capture.definitions import Definition, Toast
from barnabas.connect.connectors.capture.repair.causes import Cause, Need
from barnabas.connect.connectors.postgres.catalog import FIRST_USER_OID, Catalog
from barnabas.connect.connectors.postgres.connection import Connection, listed
from barnabas.connect.connectors.postgres.events.changes import Reselect, Unreadable, completed
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.connectors.postgres.pgoutput import Begin, Change, Message, Relation, Row
from barnabas.runtime.logging import get_logger

_COLUMNS: Final = """
    SELECT attnum, attname, atttypid, format_type(atttypid, atttypmod),
        coalesce((SELECT format('COLLATE %%s.%%I', collnamespace::regnamespace, collname) FROM pg_collation
            WHERE oid = attcollation), ''),
        pg_get_expr(adbin, adrelid), adbin::text
    FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum AND attgenerated <> ''
    WHERE attrelid = %s::oid AND attnum > 0 AND NOT attisdropped
"""
_COMPUTE: Final = """
    SELECT json_agg(CASE WHEN num_nulls(value) = 0 THEN format('%s', value) END ORDER BY place)
    FROM json_array_elements({rows}) WITH ORDINALITY AS given(texts, place),
        LATERAL (SELECT ({expression})::{type} FROM (SELECT {inputs}) AS inputs) AS computed(value)
"""
_INPUT: Final = re.compile(r":varattno (-?\d+)")
_CODE: Final = re.compile(r":\w*(?:funcid|opno|type|typeid) (\d+)")
"""These two search the server's parse tree of an expression."""

_log: Final = get_logger(__name__)


class _Column(NamedTuple):
    """As the catalog has it now. Its type and collation are SQL."""

    name: str
    type_oid: int
    type: str
    collation: str
    expression: str | None
    tree: str | None


class _Formula(NamedTuple):
    inputs: list[int]
    """Their positions in the row."""
    parts: dict[str, sql.Composable]
    """Of the query."""


class _Table(NamedTuple):
    definition: Definition
    formulas: dict[int, _Formula | None]
    """By the positions of the added columns, in ascending order."""
    has_whole_old_rows: bool

    def widened(self, row: Row | None) -> list[str | Toast | None] | None:
        if row is None:
            return None
        cells = list(row)
        for index in self.formulas:
            cells.insert(index, None)
        return cells


class _Pending(NamedTuple):
    """A row whose added columns are still null."""

    cells: list[str | Toast | None]
    known: Row
    """With the large values that the old row has."""
    xid: int | None
    """None for an old row, which the table no longer has."""


class GeneratedColumns:
    def __init__(self, connection: Connection, envelopes: Envelopes, reselect: Reselect | None) -> None:
        self._connection: Final = connection
        self._catalog: Final = Catalog(connection)
        self._settings: Final = envelopes.settings
        self._ledger: Final = envelopes.ledger
        self._reselect: Final = reselect
        self._tables: Final[dict[int, _Table]] = {}
        self._warned: Final[set[int]] = set()
        self._xid = 0

    def forget(self, oid: int) -> None:
        self._tables.pop(oid, None)

    def define(self, relation: Relation, definition: Definition) -> Definition:
        """With the columns that a snapshot has. From now on, `fill` adds them to the relation's rows."""
        sent = {each.name: each.type for each in relation.attributes}
        lacking = set(definition.generated) - sent.keys()
        if not lacking:
            return definition
        published = [it for it in self._catalog.published(self._settings.publication_name) if it.oid == relation.oid]
        added = [it for entry in published for it in self._catalog.define(entry).columns if it.name in lacking]
        columns = list(definition.columns)
        for column in added:
            later = (index for index, it in enumerate(columns) if (it.number or 0) > (column.number or 0))
            columns.insert(next(later, len(columns)), replace(column, in_identity=relation.identity == "f"))
        definition = replace(definition, columns=tuple(columns))
        indexes = {column.name: index for index, column in enumerate(columns)}
        current = {number: _Column(*rest) for number, *rest in self._connection.query(_COLUMNS, relation.oid)}
        formulas = {
            index: _formula(column.name, current, sent, indexes)
            for index, column in enumerate(columns)
            if column.name in lacking
        }
        self._tables[relation.oid] = _Table(definition, formulas, relation.identity == "f")
        return definition

    def fill(self, messages: Iterable[Message]) -> Iterator[Message]:
        """The caller must `define` each Relation before it takes the next message."""
        run: list[Message] = []
        for message in messages:
            run.append(message)
            if isinstance(message, Relation):
                yield from self._filled(run)
                run = []
        yield from self._filled(run)

    def _filled(self, messages: list[Message]) -> list[Message]:
        """It takes one query for each generated column."""
        pending = defaultdict[int, list[_Pending]](list)
        for index, message in enumerate(messages):
            if isinstance(message, Begin):
                self._xid = message.xid
            elif self._tables and isinstance(message, Change) and (table := self._tables.get(message.table)):
                old, new = table.widened(message.old), table.widened(message.new)
                if old is not None and table.has_whole_old_rows:
                    pending[message.table].append(_Pending(old, old, None))
                if new is not None:
                    pending[message.table].append(_Pending(new, completed(new, old) if old else new, self._xid))
                messages[index] = replace(message, old=old, new=new)
        for oid, rows in pending.items():
            self._fill_table(oid, rows)
        return messages

    def _fill_table(self, oid: int, rows: Sequence[_Pending]) -> None:
        definition, formulas, _ = self._tables[oid]
        unknown = defaultdict[int, list[int]](list)
        for position, formula in formulas.items():
            if self._settings.includes("column", f"{definition}.{definition.columns[position].name}"):
                values = self._compute(formula, rows) if formula else {}
                for index, row in enumerate(rows):
                    row.cells[position] = values.get(index)
                    if index not in values:
                        unknown[index].append(position)
        for index, indexes in unknown.items():
            if (xid := rows[index].xid) is not None:
                self._read(xid, oid, rows[index], indexes)

    def _compute(self, formula: _Formula, rows: Sequence[_Pending]) -> dict[int, str | None]:
        """By index, for those rows whose inputs are known."""
        inputs = {index: [row.known[position] for position in formula.inputs] for index, row in enumerate(rows)}
        if not (inputs := {index: texts for index, texts in inputs.items() if Toast.UNCHANGED not in texts}):
            return {}
        given = json.dumps(list(inputs.values()), ensure_ascii=False)
        try:
            [values] = self._connection.run(sql.SQL(_COMPUTE).format(rows=given, **formula.parts))
        except (errors.DataError, errors.ProgrammingError):
            return {}  # the expression is newer than a row, and does not take it
        return dict(zip(inputs, json.loads(str(values)), strict=True))

    def _read(self, xid: int, oid: int, row: _Pending, indexes: list[int]) -> None:
        """The values stay null if the row has left its key, because a later event tells of that."""
        definition, why = self._tables[oid].definition, ""
        if self._reselect is None:
            why = "reselect.enabled is false"
        elif not definition.key:
            why = "the table has no key"
        else:
            try:
                found = self._reselect(xid, oid, definition, row.known, indexes)
            except Unreadable as error:
                why = str(error)
            else:
                for index in indexes:
                    row.cells[index] = None if found is None else found[index]
        if why:
            reason = f"the generated column {definition.columns[indexes[0]].name} cannot be computed or read: {why}"
            self._ledger.add_cause(str(definition), Cause(reason, Need.SNAPSHOT, adds_rows=True, recurs=True))
            if oid not in self._warned:
                self._warned.add(oid)
                _log.warning("events have null for a generated column", table=str(definition), reason=reason)


def _formula(name: str, current: dict[int, _Column], sent: dict[str, int], indexes: dict[str, int]) -> _Formula | None:
    """None if the server cannot or must not compute the column. `sent` has the types of the stream's columns."""
    column = next((each for each in current.values() if each.name == name), None)
    if column is None or column.tree is None:
        return None
    numbers = set(map(int, _INPUT.findall(column.tree)))
    inputs = [current[number] for number in numbers & current.keys()]
    has_inputs = len(inputs) == len(numbers) and all(sent.get(each.name) == each.type_oid for each in inputs)
    if not has_inputs or max([column.type_oid, *map(int, _CODE.findall(column.tree))]) >= FIRST_USER_OID:
        return None
    casts = [
        _raw(f"(texts ->> {index})::{each.type} {each.collation} AS ") + sql.Identifier(each.name)
        for index, each in enumerate(inputs)
    ]
    parts = {"expression": _raw(str(column.expression)), "type": _raw(column.type), "inputs": listed(casts)}
    return _Formula([indexes[each.name] for each in inputs], parts)


def _raw(text: str) -> sql.Composable:
    """SQL that the server has written."""
    return sql.SQL(text)  # pyright: ignore[reportArgumentType]
