"""What other programs have done to a mirror, as its snapshots show. Pure.

Snapshots expire, so each commit of the sink stores what it has seen in a property. Any compaction mixes the rows of
all writers, so the answer is one for the whole table.
"""

from __future__ import annotations

from typing import Final

import msgspec
from msgspec import Struct
from pyiceberg.table.metadata import TableMetadata
from pyiceberg.table.snapshots import Operation, Snapshot

from barnabas.connect.api.tables import Doubt

AUDIT: Final = "barnabas.connect.audit"


class Audit(Struct, frozen=True):
    sequence: int = 0
    """That of the sink's last commit. 0 if it has stored none."""
    has_others: bool = False
    """Whether the table may have rows that no sink has written."""
    doubt: Doubt | None = None
    counts: tuple[int, int] | None = None
    """The `counts_of` the sink's last commit."""


def audit_of(metadata: TableMetadata) -> Audit:
    """With the snapshots since the sink's last commit."""
    stored = msgspec.json.decode(metadata.properties.get(AUDIT, "{}"), type=Audit)
    later = [it for it in metadata.snapshots if (it.sequence_number or 0) > stored.sequence]
    has_gap = stored.sequence > 0 and len(later) < metadata.next_sequence_number() - 1 - stored.sequence
    current, doubt = metadata.current_snapshot(), stored.doubt
    has_others = stored.has_others or any(_adds_rows(it, is_known=stored.sequence > 0) for it in later)
    has_others |= has_gap and _may_have_grown(stored.counts, counts_of(current))
    is_rolled_back = ((current and current.sequence_number) or 0) < stored.sequence
    if is_rolled_back or (stored.sequence and any(map(_removes_rows, later))):
        doubt = Doubt("another program has removed rows from the target", str(stored.sequence))
    has_rows = current is not None and not is_empty(current)
    return Audit(stored.sequence, has_others and has_rows, doubt, stored.counts)


def counts_of(snapshot: Snapshot | None) -> tuple[int, int] | None:
    """The records in its data files, and those of them that are not deleted. None if its summary does not say."""
    if snapshot is None or snapshot.summary is None or (total := snapshot.summary["total-records"]) is None:
        return None
    return int(total), int(total) - int(snapshot.summary["total-position-deletes"] or 0)


def _may_have_grown(old: tuple[int, int] | None, new: tuple[int, int] | None) -> bool:
    """Maintenance adds no record. It may drop deleted ones, and then only the second count shows another's rows."""
    return old is None or new is None or new[0] > old[0] or new[1] > old[1]


def is_empty(snapshot: Snapshot) -> bool:
    return snapshot.summary is not None and snapshot.summary["total-records"] == "0"


def _adds_rows(snapshot: Snapshot, *, is_known: bool) -> bool:
    """Until the sink's last commit `is_known`, an overwrite that adds no more than it takes counts as its own."""
    if (summary := snapshot.summary) is None:
        return True
    if summary.operation == Operation.REPLACE or _is_of_a_sink(snapshot):
        return False
    return int(summary["added-records"] or 0) > (0 if is_known else int(summary["deleted-records"] or 0))


def _removes_rows(snapshot: Snapshot) -> bool:
    return snapshot.summary is not None and snapshot.summary.operation in (Operation.DELETE, Operation.OVERWRITE)


def _is_of_a_sink(snapshot: Snapshot) -> bool:
    names = snapshot.summary.additional_properties if snapshot.summary else {}
    return any(name.startswith("barnabas.connect.offset:") for name in names)
