"""Turns waiting changes into a snapshot, and keeps the table's files few."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec
import pyarrow
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.manifest import DataFile
from pyiceberg.schema import Schema
from pyiceberg.table import Table
from pyiceberg.table.metadata import TableMetadata
from pyiceberg.table.snapshots import Operation

from barnabas.connect.api import ConnectError, FatalError
from barnabas.connect.api.tables import Doubt
from barnabas.connect.changes.epochs import Epochs
from barnabas.connect.changes.headers import Epoch, LatestSnapshot
from barnabas.connect.changes.target_table_state import Chore, Rules, TargetTableState, after_all
from barnabas.connect.connectors.cautions import Warn
from barnabas.connect.connectors.iceberg.columns import aliases_in, other_names
from barnabas.connect.connectors.iceberg.mirror import written_keys
from barnabas.connect.connectors.iceberg.mirror.audit import audit_of
from barnabas.connect.connectors.iceberg.mirror.compaction import by_partition, crowded, data_to_merge, one_round
from barnabas.connect.connectors.iceberg.mirror.files import Files, projected, taken, with_column
from barnabas.connect.connectors.iceberg.mirror.index import Index, keys_of
from barnabas.connect.connectors.iceberg.mirror.outcome import STORED, Mark, Outcome
from barnabas.connect.connectors.iceberg.mirror.snapshots import Snapshots
from barnabas.connect.connectors.iceberg.state import state_in
from barnabas.connect.connectors.iceberg.successors import present_id
from barnabas.connect.connectors.target_tables import digest

_KEY: Final = "barnabas.connect.id-columns"
STALE_AT_ONCE = 200_000
_EPOCHS: Final = "barnabas.connect.truncations"
_NO_OLDER_ROW: Final = (
    "an update lacks a large value, and the table lacks its row, so the value is null; take a snapshot of the source"
)


class Waiting(NamedTuple):
    """Changes in their order. A delete is a row that has only its key."""

    rows: pyarrow.RecordBatch
    schema: Schema
    marks: Sequence[Mark]


class Store:
    """Each method raises CommitFailedException if another writer was first."""

    def __init__(self, warn: Warn, rules: Rules) -> None:
        self._rules: Final = rules
        self._warn: Final = warn
        self._snapshots: Final = Snapshots()
        self._index: Index | None = None
        self.key: Sequence[int] = ()
        """The ids of its columns. It is empty while only truncate events have come."""
        self._columns_in: dict[str, frozenset[int]] = {}
        self._full: Final[set[str]] = set()
        """Files that look small only because they compress well."""

    def close(self) -> None:
        if self._index is not None:
            self._index.close()

    def doubt(self, doubt: Doubt) -> None:
        """The next commit stores it."""
        self._snapshots.doubt = doubt

    def latest_doubt(self, table: Table) -> Doubt | None:
        return self._snapshots.doubt or audit_of(table.metadata).doubt

    def key_in(self, metadata: TableMetadata) -> Sequence[int]:
        """A column gets another id with another type."""
        return tuple(present_id(metadata, id) for id in self.key)

    def _indexed(self, files: Files, state: TargetTableState | None = None) -> Index:
        """`state` is for a commit that changes the table's."""
        state = state or state_in(files.metadata.properties)
        key = self._key_of(files.metadata, state)
        if self._index is not None and self._index.key != key:
            self._index.close()
            self._index = None
        self._index = self._index or Index(key)
        self._index.allows_null = bool(state and state.former_key)
        self._index.follow(self._snapshots.live, files)
        return self._index

    def _key_of(self, metadata: TableMetadata, state: TargetTableState | None) -> Sequence[int]:
        if state is not None and state.former_key:
            ids = ids_by_name(metadata)
            if lacking := set(state.key) - ids.keys():
                raise FatalError(f"{metadata.location} has lost the id column {min(lacking)}: add it again")
            self.key = tuple(sorted(ids[name] for name in state.key))
        return self.key_in(metadata)

    def _with_written_keys(self, table: Table, files: Files, state: TargetTableState, last: str) -> TargetTableState:
        """Bring the index up to date."""
        if state.is_noting and self.key:
            if last and set(self._key_of(table.metadata, state)) != set(
                stored_key(table)
            ):  # the settings name other columns
                return state.without_written_keys()
            try:
                self._indexed(files, state).follow_written_keys(table, last)
            except FileNotFoundError:
                if state_in(table.catalog.load_table(table.name()).properties) != state_in(table.properties):
                    raise CommitFailedException("another task has ended the removal of stale rows") from None
                return state.without_written_keys()
        return state

    def apply(self, table: Table, waiting: Waiting, offsets: Mapping[str, str], properties: Mapping[str, str]) -> None:
        self._snapshots.follow(table)
        files, live = Files(table), self._snapshots.live
        rows = _with_all_columns(waiting, table, files)
        stored, older = state_in(table.properties), table.properties.get(written_keys.LAST, "")
        state = self.after(table, waiting.marks, stored)
        last = older if stored and state and stored.key_set == state.key_set else ""
        state = state and self._with_written_keys(table, files, state, last)
        key = self._key_of(table.metadata, state)
        columns = rows.select([files.schema.find_field(id).name for id in key])
        outcome = self._outcome(table, columns, waiting.marks, state)
        if outcome.empties and self._rules.policy != "remove" and audit_of(table.metadata).has_others:
            raise ConnectError(
                f"another program has just written to {'.'.join(table.name())}, which is to be truncated"
            )
        replaced = self._indexed(files, state).find(outcome.last) if outcome.last and not outcome.empties else {}
        added = list(files.write_rows(self._new_rows(files, rows, outcome, replaced)))
        added += self._write_deletes(files, replaced)
        removed = set(live if outcome.empties else ())
        operation = Operation.OVERWRITE if replaced or removed else Operation.APPEND
        properties = {**properties, _EPOCHS: msgspec.json.encode(outcome.epochs).decode()}
        if key:
            properties[_KEY] = ",".join(map(str, key))
        written = []
        if state is not None:
            if outcome.recorded:
                index, (numbers, are_read) = self._indexed(files, state), zip(*outcome.recorded.values(), strict=True)
                read = (it for it, (_, is_read) in outcome.recorded.items() if is_read)
                state = state.having_read(sum(not index.is_recorded(it, as_read=True) for it in read))
                written = [written_keys.write(table, taken(columns, numbers), are_read, last)]
            if state.is_noting and any(it.latest and state.spares_recorded(it.latest) for it in set(waiting.marks)):
                state = state.having_lagged()
            state = _with_holes(state, outcome, replaced, waiting.marks)
            properties |= written_keys.as_properties(state, written[0] if written else last)
        self._snapshots.commit(table, operation, added, removed, offsets, properties, written, owns_all=outcome.empties)
        if not (last and state and state.is_noting):
            written_keys.delete(table, older)

    def after(self, table: Table, marks: Iterable[Mark], state: TargetTableState | None) -> TargetTableState | None:
        """The state that has taken these marks in. None as long as no record was a captured one."""
        events = dict.fromkeys((it.latest, it.key) for it in marks)
        if state is None and (first := next((it for it, _ in events if it), None)):
            state = TargetTableState.first(first, _epochs_in(table), has_rows=table.current_snapshot() is not None)
        return state and after_all(state, events, self._rules)

    def _outcome(
        self, table: Table, key: pyarrow.Table, marks: Sequence[Mark], state: TargetTableState | None
    ) -> Outcome:
        def is_recorded(key: bytes) -> bool:
            return self._index is not None and self._index.is_recorded(key)

        name = ".".join(table.name())
        if state is not None:
            others = {it for it in set(marks) if it.key and it.latest and not state.skips(it.latest, it.key)}
            if state.former_key and any(it.key != state.key for it in others):
                raise ConnectError(f"another task has given {name} a new key, so this one must read its records again")
        outcome = Outcome(name, _epochs_in(table), state, is_recorded, has_rows=bool(self._snapshots.live))
        keys = keys_of(key) if key.num_columns else itertools.repeat(b"")
        for number, (each, mark) in enumerate(zip(keys, marks, strict=False)):
            outcome.apply(number, each, mark)
        return outcome

    def sweep(self, table: Table, whole: LatestSnapshot | None, *, is_overdue: bool) -> None:
        """Do the chore of the table's state, if it has one. A removal takes several commits."""
        if (state := state_in(table.properties)) is None:
            return
        new = state.having_all(whole, self._rules).under(self._rules)
        if (chore := new.chore(self._rules, is_overdue=is_overdue)) is None and new.rows == state.rows:
            return
        self.key = self.key or stored_key(table)
        self._do_chore(table, chore, state, new)

    def _do_chore(self, table: Table, chore: Chore | None, state: TargetTableState, new: TargetTableState) -> None:
        reached = -1
        while True:
            self._snapshots.follow(table)
            if state_in(table.properties) != state:
                raise CommitFailedException("another task has written meanwhile")
            files, stale, older = Files(table), dict[str, list[int]](), table.properties.get(written_keys.LAST, "")
            last = older if new.key_set == state.key_set else ""
            new = self._with_written_keys(table, files, new, last)
            if new.is_noting and not self.key and self._snapshots.live:
                return  # only a record with a key can name the id columns
            spares_all = audit_of(table.metadata).has_others and not new.removes_any_row(self._rules)
            was_noting = new.is_noting
            if new.is_noting and chore == "count":
                new = new.counted(*self._indexed(files).count()) if self.key and not spares_all else new.removing()
                chore = "remove" if new.floor == new.snapshot else None
            if new.is_noting and chore:
                if self.key:
                    stale, reached = self._indexed(files).stale(reached, STALE_AT_ONCE if chore == "remove" else 1)
                if chore == "check":
                    new = new.blocked("found") if stale else new.clean()
                else:
                    new = new.removing() if stale and not spares_all else new.removed(has_others=bool(stale))
            added = list(self._write_deletes(files, stale)) if chore == "remove" and not spares_all else []
            if added or new != state:
                operation = Operation.DELETE if added else Operation.APPEND
                properties, is_clean = written_keys.as_properties(new, last), was_noting and not new.is_noting
                self._snapshots.commit(table, operation, added, set(), {}, properties, owns_all=is_clean)
            if not (last and new.is_noting):
                written_keys.delete(table, older)
            if not added:
                return
            state = new

    def _write_deletes(self, files: Files, positions: Mapping[str, Iterable[int]]) -> Iterator[DataFile]:
        for group in by_partition(self._snapshots.live[path] for path in positions):
            yield files.write_deletes(group[0], {it.file_path: positions[it.file_path] for it in group})

    def _new_rows(
        self, files: Files, rows: pyarrow.Table, outcome: Outcome, replaced: Mapping[str, Mapping[int, bytes]]
    ) -> Iterator[pyarrow.Table]:
        """Large values come from their files piece by piece, because a small event can stand for a huge row."""
        left = dict(outcome.borrowed)
        yield taken(rows, [at for key, at in outcome.last.items() if at is not None and key not in left])
        for path, found in replaced.items():
            positions = {key: at for at, key in found.items() if STORED in left.get(key, {}).values()}
            keys = sorted(positions, key=positions.__getitem__)
            if columns := sorted({id for key in keys for id in left.pop(key)} & files.schema.field_ids):
                for older in files.rows(self._snapshots.live[path], columns, sorted(positions.values())):
                    yield self._completed(files, rows, outcome, keys[: len(older)], older)
                    del keys[: len(older)]
            elif keys:
                yield self._completed(files, rows, outcome, keys, None)
        yield self._completed(files, rows, outcome, list(left), None)

    def _completed(
        self, files: Files, rows: pyarrow.Table, outcome: Outcome, keys: list[bytes], older: pyarrow.Table | None
    ) -> pyarrow.Table:
        """The last rows of these keys. `older` has their rows in the table."""
        result = taken(rows, [outcome.last[key] for key in keys])
        lacking = {id for key in keys for id in outcome.borrowed[key]}
        for index, field in enumerate(files.schema.fields):
            if field.field_id not in lacking:
                continue
            lenders = [outcome.borrowed[key].get(field.field_id, outcome.last[key]) for key in keys]
            values = taken(rows.column(index), [None if it == STORED else it for it in lenders])
            if older is not None:
                both = pyarrow.chunked_array([*values.chunks, *older[field.name].chunks])
                values = taken(both, [at + len(keys) * (it == STORED) for at, it in enumerate(lenders)])
            if None in lenders or (older is None and STORED in lenders):
                if field.required:
                    raise FatalError(f"make the column {field.name} optional: {_NO_OLDER_ROW}")
                self._warn(_NO_OLDER_ROW, field.name)
            result = with_column(result, index, values)
        return result

    def fill_defaults(self, table: Table) -> bool:
        """Rewrite some of the files that are older than a column with a default. Returns whether there were any."""
        files = Files(table)
        if not (files.defaults and self.key):
            return False
        self._snapshots.follow(table)
        index, live, known = self._indexed(files), self._snapshots.live, self._columns_in
        self._columns_in = {it: known.get(it) or files.columns_in(live[it]) for it in live if it not in index.deleted}
        groups = [[live[path]] for path, columns in self._columns_in.items() if files.defaults.keys() - columns]
        if groups:
            self._rewrite(table, Operation.OVERWRITE, files, index, groups)
        return bool(groups)

    def wrote_last(self, table: Table) -> bool:
        return table.metadata.current_snapshot_id == self._snapshots.last_id

    def compact(self, table: Table) -> None:
        if self.key:
            self._snapshots.follow(table)
            index, live = self._indexed(files := Files(table)), self._snapshots.live
            self._full.intersection_update(live)
            self._rewrite(table, Operation.REPLACE, files, index, data_to_merge(live, index.deleted, self._full))

    def _rewrite(
        self, table: Table, operation: Operation, files: Files, index: Index, groups: Iterable[list[DataFile]]
    ) -> None:
        live, columns = self._snapshots.live, [field.field_id for field in files.schema.fields]
        added, removed = list[DataFile](), set[str]()
        for group in one_round(groups):
            parts = (rows for it in group for rows in files.rows(it, columns, index.live_positions(it.file_path)))
            written = list(files.write_rows(parts))
            self._full.update(file.file_path for file in written[:-1])
            added += written
            removed.update(file.file_path for file in group)
        staying = live.keys() - removed
        removed.update(path for path, targets in index.deleted.items() if staying.isdisjoint(targets))
        for group in one_round(crowded(live[path] for path in index.deleted.keys() - removed)):
            positions = defaultdict[str, list[int]](list)
            for path, own in itertools.chain.from_iterable(map(files.deletes, group)):
                if path in staying:
                    positions[path] += own
            added += self._write_deletes(files, positions)
            removed.update(file.file_path for file in group)
        if removed:
            self._snapshots.commit(table, operation, added, removed, {}, {})


def _with_all_columns(waiting: Waiting, table: Table, files: Files) -> pyarrow.Table:
    """Another task may have added some. A row that is older than a column gets its default."""
    rows = projected(waiting.rows, waiting.schema, files.schema)
    aliases = aliases_in(list(table.name_mapping() or ()))
    for index, field in enumerate(files.schema.fields):
        if (default := files.defaults.get(field.field_id)) is not None:
            names = {field.name, *aliases.get(field.field_id, ())}
            numbers = [0 if it.known and names.isdisjoint(it.known) else at for at, it in enumerate(waiting.marks, 1)]
            rows = with_column(
                rows, index, taken(pyarrow.chunked_array([default, *rows.column(index).chunks]), numbers)
            )
    return rows


def stored_key(table: Table) -> tuple[int, ...]:
    """The ids of the columns by which the last commit has identified rows."""
    return tuple(present_id(table.metadata, int(id)) for id in table.properties.get(_KEY, "").split(",") if id)


def ids_by_name(metadata: TableMetadata) -> dict[str, int]:
    """Also by the names that the columns had before."""
    columns, aliases = metadata.schema().as_struct(), aliases_in(list(metadata.name_mapping() or ()))
    return {name: it.field_id for it in columns.fields for name in (it.name, *other_names(it, columns, aliases))}


def empties(table: Table, epoch: Epoch | None, *, is_truncate: bool) -> bool:
    """Whether an event would truncate the table as it is stored."""
    if epoch is None:
        return is_truncate
    epochs = _epochs_in(table) or Epochs.first(epoch, is_truncate=is_truncate, has_rows=True)
    return epochs.after(epoch, is_truncate=is_truncate)[1] == "empty"


def _epochs_in(table: Table) -> Epochs | None:
    epochs: Epochs | None = msgspec.json.decode(table.properties.get(_EPOCHS, "null"), type=Epochs | None)
    return epochs


def _with_holes(
    state: TargetTableState, outcome: Outcome, replaced: Mapping[str, Mapping[int, bytes]], marks: Sequence[Mark]
) -> TargetTableState:
    if not (state.holes or outcome.borrowed):
        return state
    stored = {key for found in replaced.values() for key in found.values()}
    for key, at in outcome.last.items():
        lenders = outcome.borrowed.get(key, {}).values()
        if at is None or not lenders:
            state = state.without_hole(digest(key)) if state.holes else state
        elif (latest := marks[at].latest) and (None in lenders or (STORED in lenders and key not in stored)):
            state = state.with_hole(latest, digest(key))
    return state
