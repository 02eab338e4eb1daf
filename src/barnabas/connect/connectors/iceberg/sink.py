"""The task: it routes records to tables, creates and widens those, and decides when to commit."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import closing, suppress
from functools import cached_property, partial
from math import inf
from pathlib import Path
from typing import Final

from pyiceberg.catalog import Catalog
from pyiceberg.exceptions import ForbiddenError, NoSuchNamespaceError, NoSuchTableError
from pyiceberg.schema import Schema as TableSchema
from pyiceberg.table import Table
from sqlalchemy.exc import IntegrityError

from barnabas.connect.api import ConnectError, Sink, TopicPartition
from barnabas.connect.api.tables import Doubt
from barnabas.connect.changes.decoder import field_at
from barnabas.connect.changes.events import is_change_event
from barnabas.connect.changes.headers import COPY
from barnabas.connect.changes.target_table_state import CannotFollow, is_empty_snapshot
from barnabas.connect.connectors.arrow_rows import Rejected
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.iceberg.catalogs import asking_the_catalog, open_catalog
from barnabas.connect.connectors.iceberg.columns import Types, check_names, row_schema
from barnabas.connect.connectors.iceberg.mirror import defaults
from barnabas.connect.connectors.iceberg.mirror.edits import Edits
from barnabas.connect.connectors.iceberg.mirror.target import Mirror, id_columns
from barnabas.connect.connectors.iceberg.offsets import Position, key_of, keys_in
from barnabas.connect.connectors.iceberg.partitions import partition_spec
from barnabas.connect.connectors.iceberg.patches import patch_pyiceberg
from barnabas.connect.connectors.iceberg.readiness import lacks_for_copy
from barnabas.connect.connectors.iceberg.retyping import retype
from barnabas.connect.connectors.iceberg.settings import TABLE_NAME, IcebergSettings
from barnabas.connect.connectors.iceberg.target import Target
from barnabas.connect.connectors.target_tables import EMPTY, REPLACED, TargetTableSink, TargetTableStates
from barnabas.connect.data import DataError, SinkRecord
from barnabas.connect.data.errors import MissingKey
from barnabas.connect.data.text import scalar_text

_SNAPSHOT_SECONDS: Final = 15.0


class IcebergSink(TargetTableSink, Sink[IcebergSettings]):
    """Appends topics to Apache Iceberg tables, or applies them as changes, exactly once."""

    _catalog: Catalog | None = None

    @cached_property
    def _states(self) -> TargetTableStates:
        return TargetTableStates(self.settings.name, self.settings.stale_rows)

    @property
    def applies_changes(self) -> bool:
        return self.settings.mirrors

    @property
    def ignores_tombstones(self) -> bool:
        return bool(self.settings.route_field)

    def reopen(self, topic: str, tables: Collection[str]) -> None:
        assigned = (it for it in self.context.assignment if it[0] == topic and it not in self._taken)
        committed = {it: at for it in assigned if (at := self._states.expected.get(it))}
        for name in tables:
            with asking_the_catalog():
                found = self._targets.get(name) or self._reopened(name)
                if isinstance(found, Mirror):
                    self._targets[name] = found
                    found.check_offsets(committed)
                elif isinstance(found, str) and (self.settings.dynamic or name in self.settings.tables):
                    self._states.doubt(name, Doubt(found, str(sorted(committed.values()))))
                else:
                    continue
                self._states.route(topic, name, is_written=False)

    def _reopened(self, name: str) -> Mirror | str:
        """Or why the table that the sink has written to is not there."""
        assert self._catalog is not None
        try:
            table = self._catalog.load_table(name)
        except NoSuchTableError:
            return EMPTY
        if not keys_in(table.properties, self.settings.name):
            return REPLACED
        return Mirror(table, self.settings, retype, self.settings.id_columns_of(name))

    def check_offsets(self, offsets: Mapping[TopicPartition, int | None]) -> None:
        """A task skips what a table's offsets say that it has, so those must follow."""
        if self.settings.dynamic:
            raise ValueError("the offsets of dynamic tables cannot be changed; create a connector with a new name")
        positions = {key_of(self.settings.name, partition): str(Position(at or 0)) for partition, at in offsets.items()}
        try:
            with asking_the_catalog(), closing(open_catalog(self.settings, self._named_in_settings)) as catalog:
                for name in self.settings.tables:
                    with suppress(NoSuchTableError), catalog.load_table(name).transaction() as transaction:
                        transaction.set_properties(positions)
        except ConnectError as error:
            raise ValueError(f"the offsets in the tables cannot be changed: {error}") from None

    def _named_in_settings(self, path: Path) -> Path:
        """Without a context, only the folders are known to be allowed that the worker has seen in the settings."""
        if not any(path.resolve().is_relative_to(named.resolve()) for _, named in self.settings.paths()):
            raise ConnectError(f"{path} is outside iceberg.catalog.warehouse")
        return path

    def lacks_for_copy(self) -> list[str]:
        return lacks_for_copy(self.settings)

    def start(self) -> None:
        patch_pyiceberg()
        self._warn = once_a_field(self.settings.name)
        self._routes = self.settings.routes()
        self._targets: dict[str, Target] = {}
        self._needs_tombstones: dict[str, bool] = {}
        """By topic: whether it has no other way to delete a row."""
        self._commit_at: float = inf
        """Never, while no rows wait."""
        self._taken: dict[TopicPartition, int] = {}
        self._written: dict[TopicPartition, int] = {}
        """What was taken up to the tables' last commit. The group's offsets follow it, also while newer rows wait."""
        with asking_the_catalog():
            self._catalog = open_catalog(self.settings, self.context.allowed_path)

    def stop(self) -> None:
        if self._catalog is not None:
            for target in self._targets.values():
                target.close()
            self._catalog.close()

    def _drop(self, partition: TopicPartition) -> None:
        self._taken.pop(partition, None)
        self._written.pop(partition, None)
        self._states.expected.pop(partition, None)
        for target in self._targets.values():
            target.drop(partition)

    def close(self, partitions: Sequence[TopicPartition]) -> None:
        for partition in partitions:
            self._drop(partition)
        self._states.keep_only(topic for topic, _ in self.context.assignment.difference(partitions))

    def put(self, records: Sequence[SinkRecord]) -> None:
        partition = records[0].original_topic, records[0].original_partition
        rejected: Rejected = []
        with asking_the_catalog():  # all that can fail comes first, because the same records are then offered again
            self._commit_if_due()
            routed = self._route(records, rejected)
            for name, own in routed.items():
                if own[-1].header(COPY.key):
                    self._states.route(partition[0], name)
            ready = {name: self._prepare(name, partition, own, rejected) for name, own in routed.items()}
        for name, fitting in ready.items():
            if fitting:
                rejected += [(it, _in_table(name, error)) for it, error in self._targets[name].add(partition, fitting)]
                self._commit_at = min(self._commit_at, self.now() + self._timeout_seconds(fitting))
        self._taken[partition] = records[-1].offset + 1
        if rejected and not self.context.tolerant:  # the worker may go on with the other tables
            self._drop(partition)
        for record, error in {record.offset: (record, error) for record, error in rejected}.values():
            self.context.report(record, error)
        if self._is_due():
            self.context.request_commit()

    def _timeout_seconds(self, records: Sequence[SinkRecord]) -> float:
        """Stale rows go only when all tasks have committed the same snapshot's rows, so those do not wait for long."""
        seconds, last = self.settings.commit_interval_ms / 1000, COPY.read(records[-1])
        if (
            self.settings.mirrors
            and last
            and last.removal
            and any((it := COPY.read(each)) and it.is_read for each in records)
        ):
            return min(seconds, _SNAPSHOT_SECONDS)
        return seconds

    def _route(self, records: Sequence[SinkRecord], rejected: Rejected) -> dict[str, list[SinkRecord]]:
        """The records for each table."""
        routed = defaultdict(list)
        for record in records:
            is_news = False
            try:
                is_news = is_empty_snapshot(record)
                for name in self._tables_for(record) if self.settings.mirrors or not is_news else ():
                    routed[name].append(record)
            except DataError as error:
                if not is_news:  # it has no row, so it may lack the route field
                    rejected.append((record, error.with_traceback(None)))
        return routed

    def _tables_for_tombstone(self, topic: str) -> Sequence[str]:
        settings = self.settings
        if not settings.mirrors:
            self._warn("tombstones are skipped: the sink only appends, so deleted rows stay", "value")
        elif not settings.route_field:
            return settings.tables
        elif self._needs_tombstones.get(topic):
            raise DataError(
                f"a tombstone has no field {settings.route_field}, which chooses its table: "
                "send whole change events, or use iceberg.tables.cdc-field"
            )
        elif topic not in self._needs_tombstones:
            self._warn("tombstones cannot be routed, so only delete events remove rows", settings.route_field)
        return ()

    def _tables_for(self, record: SinkRecord) -> Sequence[str]:
        if (value := record.value) is None:
            return self._tables_for_tombstone(record.original_topic)
        if not isinstance(value, dict):
            raise DataError(f"a row needs fields, but this is a {type(value).__name__}")
        if not self.settings.route_field:
            return self.settings.tables
        if self.settings.mirrors and not self.settings.cdc_field:
            is_bare = "__deleted" not in value and not is_change_event(record.value_schema, value)
            self._needs_tombstones[record.original_topic] = is_bare
        if (value := field_at(value, self.settings.route_field)) is None:
            raise DataError(f"the record has no field {self.settings.route_field}, which chooses its table")
        text = scalar_text(value)
        if self.settings.mirrors and _may_move(record, self.settings.route_field, text):
            self._warn("a row stays in its old table too if its route field changes", self.settings.route_field)
        if not self.settings.dynamic:
            tables = [name for name, pattern in self._routes.items() if pattern.rewrite(text) is not None]
            if not tables:
                self._warn("records that match no route-regex are skipped", self.settings.route_field)
            return tables
        if not TABLE_NAME.fullmatch(text):
            raise DataError(f"{text[:80]!r} is not of the form namespace.table")
        return [text.lower()]

    def _prepare(
        self, name: str, partition: TopicPartition, records: list[SinkRecord], rejected: Rejected
    ) -> list[SinkRecord]:
        """Make the table ready, and return the records that it is to get."""
        while name not in self._targets and records:
            try:
                if (table := self._table(name, records[0])) is None:
                    records.pop(0)
                elif self.settings.mirrors:
                    self._targets[name] = Mirror(table, self.settings, retype, self.settings.id_columns_of(name))
                else:
                    self._targets[name] = Target(table, self.settings, retype)
            except DataError as error:
                rejected.append((records.pop(0), _in_table(name, error)))
        records = records and self._targets[name].unwritten(
            partition, self.context.topic_id(partition[0]).hex(), records
        )
        if records and isinstance(target := self._targets[name], Mirror):
            target.check_placement(records, self.context.partition_count(partition[0]))
        ready = []
        for record in records:
            try:
                self._targets[name].prepare(record)
                ready.append(record)
            except CannotFollow:
                self._drop(partition)
                raise
            except DataError as error:
                rejected.append((record, _in_table(name, error)))
        return ready

    def _table(self, name: str, first: SinkRecord) -> Table | None:
        """None if it is missing, and this record needs none."""
        catalog, settings = self._catalog, self.settings
        assert catalog is not None
        with suppress(NoSuchTableError):
            return catalog.load_table(name)
        if not settings.creates:
            missing = DataError if settings.dynamic else ConnectError
            raise missing(f"the table {name} does not exist, and iceberg.tables.auto-create-enabled is off")
        edit = Edits(settings).of(first) if settings.mirrors else None
        if edit and edit.action in ("delete", "skip", "tell"):
            return None
        fields = Types(all_optional=settings.all_optional or settings.mirrors).fields(
            row_schema(edit.row if edit else first)
        )
        properties = dict(settings.table_properties)
        if edit:  # a catalog numbers the outer columns first
            properties |= defaults.as_properties(first, enumerate(fields, 1), settings.round_fields, self._warn)
            if edit.action == "write":
                id_columns(settings.id_columns_of(name), first, (it.name for it in fields))
        check_names(fields)
        schema = TableSchema(*fields)
        try:
            spec = partition_spec(settings.partitions_of(name), schema)
        except ValueError as error:
            raise ConnectError(f"the table {name} cannot be created with its partitions: {error}") from None
        create = partial(catalog.create_table_if_not_exists, name, schema, partition_spec=spec, properties=properties)
        with suppress(NoSuchNamespaceError):  # a user who may create tables may lack the permission for namespaces
            return create()
        namespace = name.rpartition(".")[0]
        try:
            with suppress(IntegrityError):  # in a JDBC catalog, another task may be quicker
                catalog.create_namespace_if_not_exists(namespace)
        except ForbiddenError as error:
            why = f"the namespace {namespace} does not exist, and the catalog refuses to create it: {error}"
            raise ConnectError(why) from None
        return create()

    def tick(self) -> None:
        if self._is_due():
            self.context.request_commit()
        self._states.keep_only(topic for topic, _ in self.context.assignment)
        self._tend()

    def _tend(self) -> None:
        with asking_the_catalog():
            for name, target in self._targets.items():
                target.tend(self.now(), self._states.whole(name, target.table_state))
                if state := target.table_state:
                    self._states.set(name, state)
                    if isinstance(target, Mirror) and (doubt := target.doubt):
                        self._states.doubt(name, doubt)

    def flush(self, offsets: Mapping[TopicPartition, int]) -> Mapping[TopicPartition, int]:
        for target in self._targets.values() if self._is_due() else ():
            if isinstance(target, Mirror):
                target.pass_over(offsets)
        with asking_the_catalog():
            self._commit_if_due()
        self._tend()
        waiting = {it for it, at in self._taken.items() if self._commit_at < inf and at != self._written.get(it)}
        ahead = {it: at for it, at in self._written.items() if it in offsets and at > self.context.committed.get(it, 0)}
        return ahead | {it: at for it, at in offsets.items() if it not in waiting}

    def _is_due(self) -> bool:
        return self._commit_at < inf and (
            self.now() >= self._commit_at
            or self.context.stopping
            or sum(target.size for target in self._targets.values()) > self.settings.buffer_memory
        )

    def _commit_if_due(self) -> None:
        """Never in the call that added the rows: the worker must first write that call's dead letters."""
        if self._is_due():
            self._commit_at = -inf  # it stays due until every table has its commit
            for target in self._targets.values():
                target.commit()
            self._commit_at, self._written = inf, dict(self._taken)


def _in_table(name: str, error: Exception) -> DataError:
    return (MissingKey if isinstance(error, MissingKey) else DataError)(f"table {name}: {error}")


def _may_move(record: SinkRecord, field: str, route: str) -> bool:
    """Whether a later record of this key may choose another table."""
    return not (route == record.topic or field.startswith(("source.", "__")) or field_at(record.key, field) is not None)
