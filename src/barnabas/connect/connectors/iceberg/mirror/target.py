"""A table that takes records as changes to the rows of their keys."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import groupby
from typing import Any, Final

import pyarrow
from msgspec.structs import replace
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.schema import Schema as TableSchema
from pyiceberg.table import Table
from pyiceberg.types import NestedField, StructType

from barnabas.connect.api import ConnectError, FatalError, TopicPartition
from barnabas.connect.api.tables import Doubt
from barnabas.connect.changes.decoder import Pattern, field_at
from barnabas.connect.changes.headers import COLUMNS, COPY, EPOCH, Epoch, LatestSnapshot
from barnabas.connect.changes.target_table_state import CannotFollow, Key, Rules, TargetTableState
from barnabas.connect.connectors.arrow_rows import Rejected
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.exact import known_schema, with_true_row
from barnabas.connect.connectors.iceberg import offsets
from barnabas.connect.connectors.iceberg.columns import arrow_schema, other_names
from barnabas.connect.connectors.iceberg.expiry import expire
from barnabas.connect.connectors.iceberg.mirror import defaults
from barnabas.connect.connectors.iceberg.mirror.audit import audit_of, is_empty
from barnabas.connect.connectors.iceberg.mirror.edits import Edit, Edits, with_value
from barnabas.connect.connectors.iceberg.mirror.files import optional
from barnabas.connect.connectors.iceberg.mirror.outcome import Mark
from barnabas.connect.connectors.iceberg.mirror.store import Store, Waiting, empties, ids_by_name, stored_key
from barnabas.connect.connectors.iceberg.rows import RowMaker, texts_of
from barnabas.connect.connectors.iceberg.settings import IcebergSettings
from barnabas.connect.connectors.iceberg.state import state_in
from barnabas.connect.connectors.iceberg.successors import present_column, present_id
from barnabas.connect.connectors.iceberg.target import Retype, Target
from barnabas.connect.connectors.target_tables import BEHIND, EMPTY, IN_SYNC, StallTimer, state_of
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.connect.data.errors import MissingKey

_MARK: Final = ""
"""The column with the number of a waiting row's mark. No table has one of this name."""
_UNORDERED: Final = "barnabas.connect.truncated-without-headers"
_PARTITIONS: Final = "barnabas.connect.partitions:"
_GROWN: Final = "the topic has got more partitions, so a key's changes from that time may be applied out of order"
_NO_KEY: Final = "records without a key are in several partitions, so a row's changes may be applied out of order"
_FEWEST_IN_COLUMNS: Final = 8
_TRIES: Final = 5
_REFRESH_SECONDS: Final = 15.0
_BYTES_FOR_A_KEY: Final = 200
"""What a commit needs for each row, beside its values."""
_DROPPED: Final = "the source has dropped or renamed a column; it stays in the table, and is null in changed rows"
_NO_DEFAULT: Final = (
    "the sink did not add this column, so older rows do not get the default that they have in the source"
)
_OTHER_KEY: Final = "a record's key is not its id column, so its changes may be out of order, and tombstones may miss"


def id_columns(named: Sequence[str], record: SinkRecord, columns: Iterable[str]) -> Sequence[str]:
    """Raises DataError."""
    names = named or (list(record.key) if isinstance(record.key, dict) else [])
    if not names:
        raise MissingKey("the record has no key with fields: name some in iceberg.tables.default-id-columns")
    if lacking := set(names).difference(columns):
        raise DataError(f"the id column {min(lacking)} is not among the table's columns")
    return names


class Mirror(Target):
    def __init__(self, table: Table, settings: IcebergSettings, retype: Retype, named: Sequence[str]) -> None:
        """`named` are the id columns that the settings give."""
        self._rules: Final = Rules(settings.name, settings.stale_rows, settings.stale_rows_confirmed)
        self._store: Final = Store(once_a_field(settings.name, table=".".join(table.name())), self._rules)
        self._prepared: Final[dict[int, tuple[Edit, LatestSnapshot | None, Key]]] = {}
        self._followers: Final[dict[int, dict[str, Any]]] = {}
        """By offset, the rows that are like the one before them, and share what was prepared for that."""
        super().__init__(table, settings, retype)
        self._named: Final = named or sorted(table.schema().identifier_field_names())
        self._edits: Final = Edits(settings)
        self._stall_timer: Final = StallTimer(settings.commit_interval_ms / 1000)
        self._refresh_at = 0.0
        self._whole: LatestSnapshot | None = None
        self._fields: Key = ()
        """Those of the present record's key, if it is a captured one and no setting names the id columns."""
        self._last_said: object = None
        self._last_epoch: Epoch | None = None
        self._partitions: Final[dict[str, str]] = {}
        self._passed: dict[str, str] = {}
        self._owes_defaults = False
        self._suspected: Final[set[tuple[str, str]]] = set()

    def _read_columns(self) -> None:
        super()._read_columns()
        fields = self._columns.fields
        self._arrow_schema = arrow_schema(optional(fields)).append(pyarrow.field(_MARK, pyarrow.int32()))
        self._ids = ids_by_name(self._table.metadata)
        self._names = {it.field_id: it.name for it in fields}
        self._store.key = self._store.key_in(self._table.metadata)
        self._marks: dict[Mark, int] = {}
        prepared = (Mark("write", None, latest, fields) for _, latest, fields in self._prepared.values())
        self._ahead = self._store.after(self._table, prepared, state_in(self._table.properties))
        """With the records that were prepared since."""
        self._last_event: object = None
        self._pattern: tuple[Pattern, tuple[Edit, LatestSnapshot | None, Key]] | None = None
        self._ids_of = lru_cache(100)(self._find_ids)
        self._part_maker = lru_cache(100)(self._new_part_maker)

    def close(self) -> None:
        self._store.close()

    @property
    def size(self) -> int:
        return super().size + _BYTES_FOR_A_KEY * sum(it.rows.count for it in self._stretches.values() if it.rows)

    @property
    def doubt(self) -> Doubt | None:
        return self._store.latest_doubt(self._table)

    def check_offsets(self, committed: Mapping[TopicPartition, int]) -> None:
        """Doubt the table unless it has what the group has committed."""
        table, mark = self._table.refresh(), str(sorted(committed.values()))
        if (snapshot := table.current_snapshot()) is None or is_empty(snapshot):
            self._store.doubt(Doubt(EMPTY, mark))
        for partition, offset in sorted(committed.items()):
            key = offsets.key_of(self._connector, partition)
            if max(offsets.stored(table, it).offset for it in (key, offsets.passed_key(key))) < offset:
                self._store.doubt(Doubt(BEHIND, f"{partition[1]}:{offset}"))

    def pass_over(self, reached: Mapping[TopicPartition, int]) -> None:
        """The group will have these offsets after the next commit."""
        topics = {topic for topic, _ in self._stretches}
        keys = ((offsets.key_of(self._connector, it), at) for it, at in reached.items() if it[0] in topics)
        self._passed = {offsets.passed_key(key): str(at) for key, at in keys}

    def drop(self, partition: TopicPartition) -> None:
        super().drop(partition)
        self._passed.pop(offsets.passed_key(offsets.key_of(self._connector, partition)), None)

    def check_placement(self, records: Sequence[SinkRecord], partitions: int) -> None:
        """Only one partition keeps the order of a key's changes."""
        name = _PARTITIONS + (topic := records[0].original_topic)
        if 0 < int(self._partitions.get(name) or self._table.properties.get(name, "0")) < partitions:
            self._warn(_GROWN, f"{topic} ({partitions})")
        if partitions:
            self._partitions[name] = str(partitions)
        if partitions > 1 and any(it.key is None and field_at(it.value, "op") != "t" for it in records):
            self._suspect(_NO_KEY, topic)

    def prepare(self, record: SinkRecord) -> None:
        if self._pattern and (row := self._pattern[0].row_of(record)):
            self._prepared[record.offset], self._followers[record.offset] = self._pattern[1], row
            return
        self._pattern = None
        self._followers.pop(record.offset, None)
        edit, latest = self._edits.of(record), COPY.read(record)
        is_keyed = latest is not None and not self._named and isinstance(record.key, dict)
        self._fields = tuple(sorted(record.key)) if is_keyed else ()
        if latest and edit.action != "skip" and not self._still_counts(edit, latest):
            edit = Edit("skip", record)
        if edit.action not in ("skip", "tell"):
            self._check_truncation(EPOCH.read(record), is_truncate=edit.action == "truncate")
        if edit.action == "write":
            super().prepare(edit.row)
            self._record_columns(record)
        if edit.action in ("write", "delete"):
            self._check_key(edit, latest)
        while self._owes_defaults:  # at once, because another program's compaction would make them nulls
            self._owes_defaults = self._store.fill_defaults(self._table.refresh())
        if edit.action == "delete":
            self._key_in(self._deleted(edit))  # it may read the table, which `add` must not
        self._prepared[record.offset] = edit, latest, self._fields
        if edit.action == "write" and self._is_key(record.key) and not self._may_retype(edit.row):
            pattern = self._edits.pattern(record)
            self._pattern = (pattern, self._prepared[record.offset]) if pattern else None

    def _check_truncation(self, epoch: Epoch | None, *, is_truncate: bool) -> None:
        is_new = (is_truncate or epoch != self._last_epoch) and self._rules.policy != "remove"
        if (
            is_new
            and empties(self._table, epoch, is_truncate=is_truncate)
            and audit_of(self._table.refresh().metadata).has_others
        ):
            raise CannotFollow(
                f"{'.'.join(self._table.name())} cannot be truncated, because another program has written to it: "
                "empty it yourself, or set stale.rows=remove"
            )
        self._last_epoch = epoch

    def _suspect(self, warning: str, field: str) -> None:
        self._warn(warning, field)
        if (warning, field) not in self._suspected:
            self._suspected.add((warning, field))
            self._store.doubt(Doubt(warning, field))

    def _looking_ahead(self, latest: LatestSnapshot) -> TargetTableState:
        if (event := (latest, self._fields)) != self._last_event:
            self._ahead = self._store.after(self._table, [Mark("write", None, *event)], self._ahead)
            self._last_event = event
        assert self._ahead is not None
        return self._ahead

    def _still_counts(self, edit: Edit, latest: LatestSnapshot) -> bool:
        """No row can have a new key while the table lacks its columns."""
        ahead = self._looking_ahead(latest)
        is_needless = edit.action == "delete" and ahead.former_key and self._fields and not self._ids_of(self._fields)
        return not (is_needless or ahead.skips(latest, self._fields))

    @property
    def _key(self) -> Sequence[int]:
        """The ids of the present record's id columns."""
        return self._ids_of(self._fields) or self._store.key

    def _find_ids(self, fields: Key) -> Sequence[int]:
        return tuple(sorted(self._ids[name] for name in fields)) if self._ids.keys() >= set(fields) else ()

    @property
    def table_state(self) -> TargetTableState | None:
        state = state_in(self._table.properties)
        return state and state.under(self._rules)

    def tend(self, now: float, whole: LatestSnapshot | None) -> None:
        if (state := self.table_state) is None or state_of(state.having_all(whole, self._rules)) == state_of(
            state
        ) == IN_SYNC:
            return
        if now >= self._refresh_at or whole != self._whole:  # other tasks have the other partitions
            self._refresh_at, self._whole = now + _REFRESH_SECONDS, whole
            self._table.refresh()
        is_overdue = self._stall_timer.is_over(self.table_state or state, now)
        for _ in range(_TRIES):
            try:
                self._store.sweep(self._table, whole, is_overdue=is_overdue)
            except CommitFailedException:
                self._table.refresh()
                is_overdue = self._stall_timer.is_over(self.table_state or state, now)
            else:
                if is_overdue:
                    self._stall_timer.renew()
                return

    def _record_columns(self, record: SinkRecord) -> None:
        if (said := COLUMNS.read(record)) is not self._last_said:
            self._last_said = said
            for name, column in (said or {}).items():
                if name not in self._ids:
                    continue
                if column.role == "dropped":
                    self._warn(_DROPPED, name)
                elif column.earlier and f"{defaults.PROPERTY}{self._ids[name]}" not in self._table.properties:
                    self._suspect(_NO_DEFAULT, name)

    def _properties_for(self, record: SinkRecord, new: Sequence[NestedField]) -> dict[str, str]:
        self._owes_defaults = True
        return defaults.as_properties(record, ((it.field_id, it) for it in new), self._rounded, self._warn)

    def _check_key(self, edit: Edit, latest: LatestSnapshot | None) -> None:
        """The old row of an event may have made-up values outside its key, so no other columns can identify it."""
        store, key = self._store, edit.row.key
        if not store.key:
            if not self._evolves and (lacking := set(self._named).difference(self._ids)):
                problem = f"the id column {min(lacking)} is not among the table's columns"
                raise ConnectError(problem) from DataError(problem)  # it would meet any record
            if not self._named and (stored := stored_key(self._table)):
                store.key = stored
            else:
                store.key = tuple(sorted({self._ids[name] for name in id_columns(self._named, edit.row, self._ids)}))
        if latest and self._fields and (ahead := self._looking_ahead(latest)).former_key and ahead.key == self._fields:
            if not (self._evolves and ahead.may_change_key(self._rules)) and self._key != store.key:
                cure = "stale.rows=remove" if self._evolves else "iceberg.tables.evolve-schema-enabled=true"
                raise DataError(f"the source has the new primary key ({', '.join(self._fields)}): set {cure}")
            id_columns((), edit.row, self._ids)
            return
        fields, self._fields = self._fields, ()
        if not all(id in self._names for id in store.key):
            raise FatalError(f"{'.'.join(self._table.name())} has lost an id column: name others in id-columns")
        if isinstance(key, dict) and (edit.is_event or not self._named) and not self._is_key(key):
            raise DataError(
                f"the record's key has the fields {', '.join(map(str, key))}, but the id columns are "
                f"{self._key_names()}: change id-columns, or the source's message.key.columns"
            )
        self._fields = fields

    def _is_key(self, key: Any) -> bool:
        return isinstance(key, dict) and set(map(self._ids.get, key)) == set(self._key)

    def _key_names(self) -> str:
        return ", ".join(self._names[id] for id in self._key)

    def add(self, partition: TopicPartition, records: Sequence[SinkRecord]) -> Rejected:
        rejected: Rejected = []
        single: list[SinkRecord] = []
        for _, group in groupby(records, lambda it: it.offset in self._followers and id(self._prepared[it.offset])):
            alike = list(group)
            if len(alike) >= _FEWEST_IN_COLUMNS and (columns := self._as_columns(alike)):
                rejected += super().add(partition, single)
                single = [] if self._waiting(partition, alike[-1]).add_columns(columns) else alike
            else:
                single += alike
        rejected += super().add(partition, single)
        self._prepared.clear()
        self._followers.clear()
        self._pattern = None
        return rejected

    def _as_columns(self, records: Sequence[SinkRecord]) -> list[list[Any]] | None:
        """What `_rows` gives for records of one pattern. None if it has to look at each."""
        edit, latest, self._fields = self._prepared[records[0].offset]
        if records[0].offset not in self._followers or self._partitioning.checks_rows or not self._is_key(edit.row.key):
            return None
        maker = self._row_maker(known_schema(edit.row), texts_of(edit.row))
        try:
            columns = maker.columns([self._followers[it.offset] for it in records])
        except DataError:
            return None
        said = COLUMNS.read(edit.row)
        mark = Mark("write", EPOCH.read(edit.row), latest, self._fields, (), (*said, *edit.row.value) if said else None)
        return columns and [*columns, [self._marks.setdefault(mark, len(self._marks))] * len(records)]

    def _rows(self, record: SinkRecord) -> list[dict[str, Any]]:
        (edit, latest, self._fields), epoch = self._prepared[record.offset], EPOCH.read(record)
        if record.offset in self._followers:
            edit = self._edits.of(record)
        if edit.action == "skip":
            return []
        if edit.action != "write":
            key = self._key_in(self._deleted(edit)) if edit.action == "delete" else {}
            return [self._marked(key, Mark(edit.action, epoch, latest, self._fields))]
        missing = tuple(self._ids[name] for name in edit.missing if name in self._ids)
        columns = tuple(id for id in self._names if id not in missing) if missing else None
        row = self._partitioning.fitted(self._made(edit.row, columns))
        key, said = self._key_of(row), COLUMNS.read(record)
        known = (*said, *edit.row.value) if said else None
        rows = [self._marked(row, Mark("write", epoch, latest, self._fields, missing, known))]
        if self._is_key(record.key):
            is_alike = all(edit.row.value.get(name) == value for name, value in record.key.items())
            if not is_alike and repr(self._key_in(self._own_key(record))) != repr(key):
                raise DataError(f"the record's key and its row differ in {self._key_names()}, so a delete would miss")
        elif record.key is None:
            if record.original_partition:
                self._suspect(_OTHER_KEY, self._key_names())
        elif [str(record.key)] != [str(edit.row.value.get(name)) for name in key]:
            self._suspect(_OTHER_KEY, self._key_names())
        if edit.before and not self._is_key(record.key):
            old = self._key_in(with_value(record, edit.row.value_schema, edit.before))
            if old != key:
                rows.insert(
                    0, self._marked(old, Mark("delete", epoch, latest and replace(latest, is_read=False), self._fields))
                )
        return rows

    def _marked(self, row: dict[str, Any], mark: Mark) -> dict[str, Any]:
        row[_MARK] = self._marks.setdefault(mark, len(self._marks))
        return row

    def _deleted(self, edit: Edit) -> SinkRecord:
        """A record whose value has the id columns."""
        return self._own_key(edit.row) if edit.row.value is None or self._is_key(edit.row.key) else edit.row

    def _own_key(self, record: SinkRecord) -> SinkRecord:
        if isinstance(record.key, dict):
            return with_value(record, record.key_schema, record.key)
        name = self._names[self._key[0]]
        return with_value(record, record.key_schema and Schema.struct({name: record.key_schema}), {name: record.key})

    def _key_in(self, record: SinkRecord) -> dict[str, Any]:
        own = {name: value for name, value in record.value.items() if self._ids.get(name) in self._key}
        return self._key_of(self._made(with_value(record, record.value_schema, own), tuple(self._key)))

    def _key_of(self, row: dict[str, Any]) -> dict[str, Any]:
        key = {self._names[id]: row.get(self._names[id]) for id in self._key}
        for name, value in key.items():
            if value is None:
                raise DataError(f"the record has no value for the id column {name}")
        return key

    def _made(self, record: SinkRecord, columns: tuple[int, ...] | None) -> dict[str, Any]:
        forms = known_schema(record), texts_of(record)
        maker = self._row_maker(*forms) if columns is None else self._part_maker(columns, *forms)
        true = with_true_row(record, self._rounded, self._warn, takes_text=True, merges=True)
        row: dict[str, Any] = maker.make(true.value)
        return row

    def _new_part_maker(
        self, ids: tuple[int, ...], schema: Schema | None, texts: tuple[tuple[str, str], ...]
    ) -> RowMaker:
        columns = StructType(*(it for it in self._columns.fields if it.field_id in ids))
        aliases = {
            **self._aliases,
            **{it.field_id: other_names(it, self._columns, self._aliases) for it in columns.fields},
        }

        def needs_column(path: str) -> bool:
            return path not in self._ids and self._needs_column(path)

        return RowMaker(columns, aliases, self, self._rounded, self._warn, schema, texts, needs_column)

    def _write(self, table: Table, rows: pyarrow.Table, reached: Mapping[str, str], more: Mapping[str, str]) -> None:
        known = [it._replace(missing=tuple(present_id(table.metadata, id) for id in it.missing)) for it in self._marks]
        marks = [known[number] for number in rows[_MARK].to_pylist()]
        [batch] = rows.drop_columns([_MARK]).combine_chunks().to_batches()
        waiting = Waiting(
            batch, TableSchema(*(present_column(table.metadata, it) for it in self._columns.fields)), marks
        )
        more = {**more, **self._partitions, **self._passed}
        if any(it.action == "truncate" and it.epoch is None for it in set(marks)):
            more = {**more, _UNORDERED: "true"}
        for tries_left in reversed(range(_TRIES)):
            try:
                while self._store.fill_defaults(table):
                    table.refresh()
                self._check_order({**table.properties, **reached, **more})
                self._store.apply(table, waiting, reached, more)
            except CommitFailedException:
                if not tries_left:
                    raise
                table.refresh()
            except CannotFollow as error:  # it is new since the records were prepared, so they must be read again
                raise ConnectError(str(error)) from None
            else:
                return

    def _check_order(self, properties: Mapping[str, str]) -> None:
        if _UNORDERED in properties and len(offsets.keys_in(properties, self._connector)) > 1:
            raise FatalError(
                f"a truncate event without the headers of Barnabas's sources needs {'.'.join(self._table.name())} "
                "to be filled from one partition: filter such events out, delete the older rows yourself, "
                f"and remove the table's property {_UNORDERED}"
            )

    def _tidy(self) -> None:
        with suppress(CommitFailedException):  # the next commit tries again
            if self._store.wrote_last(self._table):  # or two tasks would do the same work
                self._store.compact(self._table)
                expire(self._table, self._warn)
