"""Lists a table's files, and commits snapshots with delete files, which pyiceberg can read but not write."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence, Set
from typing import Final
from uuid import uuid4

import msgspec
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.manifest import (
    DataFile,
    DataFileContent,
    FileFormat,
    ManifestContent,
    ManifestEntry,
    ManifestEntryStatus,
    ManifestFile,
    ManifestWriterV2,
    write_manifest_list,
)
from pyiceberg.partitioning import PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table import Table, update
from pyiceberg.table.refs import MAIN_BRANCH, SnapshotRefType
from pyiceberg.table.snapshots import Operation, Snapshot, SnapshotSummaryCollector, Summary, update_snapshot_summaries

from barnabas.connect.api import FatalError
from barnabas.connect.api.tables import Doubt
from barnabas.connect.connectors.iceberg.mirror.audit import AUDIT, Audit, audit_of, counts_of

_FEW_ENTRIES: Final = 100
_SMALL_MANIFESTS: Final = 8
"""So many manifests with few entries become one."""


class _DeletesWriter(ManifestWriterV2):
    def content(self) -> ManifestContent:
        return ManifestContent.DELETES

    @property
    def _meta(self) -> dict[str, str]:
        return super()._meta | {"content": "deletes"}


class Snapshots:
    def __init__(self) -> None:
        self._manifests: dict[ManifestFile, list[ManifestEntry]] = {}
        self.last_id: int | None = None
        self.live: dict[str, DataFile] = {}
        """By path, the data files and the delete files."""
        self.doubt: Doubt | None = None
        """The next commit stores it."""

    def follow(self, table: Table) -> None:
        if table.format_version != 2:
            raise FatalError(f"upserts need format-version 2, but {'.'.join(table.name())} has {table.format_version}")
        snapshot, known = table.current_snapshot(), self._manifests
        manifests = snapshot.manifests(table.io) if snapshot else []
        self._manifests = {it: known[it] if it in known else it.fetch_manifest_entry(table.io) for it in manifests}
        self.live = {it.data_file.file_path: it.data_file for entries in self._manifests.values() for it in entries}
        for path, file in self.live.items():
            if file.content == DataFileContent.EQUALITY_DELETES or file.file_format != FileFormat.PARQUET:
                raise FatalError(
                    f"upserts need Parquet files without equality deletes, unlike {path}: rewrite the table"
                )

    def commit(
        self,
        table: Table,
        operation: Operation,
        added: Sequence[DataFile],
        removed: Set[str],
        offsets: Mapping[str, str],
        properties: Mapping[str, str],
        others: Sequence[str] = (),
        *,
        owns_all: bool = False,
    ) -> None:
        """`others` are more files that are of no use without this commit. `owns_all` says that the sink has written
        all rows that the commit leaves.

        Raises CommitFailedException if the table has another snapshot or schema than at `follow`.
        """
        metadata = table.metadata
        id, parent, sequence = metadata.new_snapshot_id(), metadata.current_snapshot_id, metadata.next_sequence_number()
        manifests = list(self._next_manifests(table, id, added, removed))
        location = table.location_provider().new_metadata_location(f"snap-{id}-0-{uuid4()}.avro")
        with write_manifest_list(2, table.io.new_output(location), id, parent, sequence, "deflate") as writer:
            writer.add_manifests(manifests)
        snapshot = Snapshot.model_validate(
            {
                "snapshot-id": id,
                "parent-snapshot-id": parent,
                "sequence-number": sequence,
                "manifest-list": location,
                "summary": Summary(operation, **self._counts(table, added, removed), **offsets),
                "schema-id": metadata.current_schema_id,
            }
        )
        found = audit_of(metadata)
        has_others = found.has_others and not owns_all
        audit = msgspec.json.encode(Audit(sequence, has_others, self.doubt or found.doubt, counts_of(snapshot)))
        head = {"ref-name": MAIN_BRANCH, "type": SnapshotRefType.BRANCH, "snapshot-id": id}
        retention = metadata.refs[MAIN_BRANCH].model_dump() if MAIN_BRANCH in metadata.refs else {}
        updates = (
            update.AddSnapshotUpdate(snapshot=snapshot),
            update.SetSnapshotRefUpdate.model_validate(retention | head),
            update.SetPropertiesUpdate(updates={**offsets, **properties, AUDIT: audit.decode()}),
        )
        requirements = (
            update.AssertTableUUID(uuid=metadata.table_uuid),
            update.AssertRefSnapshotId.model_validate({"ref": MAIN_BRANCH, "snapshot-id": parent}),
            update.AssertCurrentSchemaId.model_validate({"current-schema-id": metadata.current_schema_id}),
        )
        self.last_id = id
        try:
            table._do_commit(updates, requirements)
        except CommitFailedException:
            now = table.catalog.load_table(table.name())
            # A proxy may have sent the request twice. So the files go only if another snapshot has won.
            if any(it.sequence_number == sequence and it.snapshot_id != id for it in now.snapshots()):
                written = (it.manifest_path for it in manifests if it not in self._manifests)
                for path in (location, *written, *others, *(it.file_path for it in added)):
                    table.io.delete(path)
            raise
        self.doubt = None

    def _next_manifests(
        self, table: Table, id: int, added: Sequence[DataFile], removed: Set[str]
    ) -> Iterator[ManifestFile]:
        new, old = defaultdict(list), defaultdict(list)
        for file in added:
            new[file.content != DataFileContent.DATA, file.spec_id].append(file)
        for manifest, entries in self._manifests.items():
            if entries:
                old[manifest.content != ManifestContent.DATA, manifest.partition_spec_id].append(manifest)
        for kind in sorted({*new, *old}):
            small = [it for it in old[kind] if len(self._manifests[it]) < _FEW_ENTRIES]
            merged = small if len(small) >= _SMALL_MANIFESTS else []
            for manifest in (it for it in old[kind] if it not in merged):
                entries = self._manifests[manifest]
                if not any(it.data_file.file_path in removed for it in entries):
                    yield manifest
                elif manifest in small:
                    merged.append(manifest)
                else:
                    yield _manifest(table, id, kind, [], entries, removed)
            if merged or new[kind]:
                yield _manifest(table, id, kind, new[kind], [e for it in merged for e in self._manifests[it]], removed)

    def _counts(self, table: Table, added: Sequence[DataFile], removed: Set[str]) -> dict[str, str]:
        collector, specs, parent = SnapshotSummaryCollector(), table.specs(), table.current_snapshot()
        schemas = {id: _schema_for(table, spec) for id, spec in specs.items()}
        for file in added:
            collector.add_file(file, schemas[file.spec_id], specs[file.spec_id])
        for file in (self.live[path] for path in removed):
            collector.remove_file(file, schemas[file.spec_id], specs[file.spec_id])
        summary = Summary(Operation.OVERWRITE, **collector.build())  # pyiceberg adds up no totals for a replace
        return update_snapshot_summaries(summary, parent.summary if parent else None).additional_properties


def _schema_for(table: Table, spec: PartitionSpec) -> Schema:
    """The newest that has the spec's columns, which may have been dropped since."""
    schemas = table.schema(), *reversed(table.metadata.schemas)
    return max(schemas, key=lambda it: sum(it.find_column_name(own.source_id) is not None for own in spec.fields))


def _manifest(
    table: Table, id: int, kind: tuple[bool, int], added: list[DataFile], older: list[ManifestEntry], removed: Set[str]
) -> ManifestFile:
    has_deletes, spec = kind[0], table.specs()[kind[1]]
    output = table.io.new_output(table.location_provider().new_metadata_location(f"{uuid4()}-m0.avro"))
    make = _DeletesWriter if has_deletes else ManifestWriterV2
    with make(spec, _schema_for(table, spec), output, id, "deflate") as writer:
        for file in added:
            writer.add(ManifestEntry.from_args(status=ManifestEntryStatus.ADDED, data_file=file))
        for entry in older:
            (writer.delete if entry.data_file.file_path in removed else writer.existing)(entry)
    return writer.to_manifest_file()
