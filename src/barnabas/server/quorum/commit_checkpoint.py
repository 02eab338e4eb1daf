"""A broker's note beside its copy of the metadata log: how far it is committed, and which replicas are in doubt.

At its next start, the broker uses the offset to detect whether the controllers went back to an older copy of their log.
If they did, the leaders of some replicas have to be found (`broker/restore/leader_claims.py`). The note lists the
replicas that are not settled yet. A broker that stops in the meantime resumes with these replicas, and doubts no
others.

    0
    2
    61234567 1204                                   the epoch of the last record, and the offset after it
    JaTH2JYK2ed2GzUapg8tgg 0                        a replica in doubt: the topic's id, and the partition
"""

from __future__ import annotations

from typing import NamedTuple

from barnabas.protocol.types import parse_uuid, uuid_text
from barnabas.raft.log_view import EpochOffset
from barnabas.storage.disk.checkpoint import CorruptCheckpoint, format_checkpoint, parse_checkpoint


class CommittedNote(NamedTuple):
    """See the module. `in_doubt`: topic ids and indexes."""

    end: EpochOffset
    in_doubt: frozenset[tuple[bytes, int]] = frozenset()

    def encode(self) -> bytes:
        doubtful = sorted(f"{uuid_text(topic_id)} {index}" for topic_id, index in self.in_doubt)
        return format_checkpoint([f"{self.end.epoch} {self.end.offset}", *doubtful])


def parse_note(data: bytes | None) -> CommittedNote | None:
    """The note, or None if it is missing or damaged."""
    try:
        (epoch, offset), *doubtful = [] if data is None else parse_checkpoint(data)
        in_doubt = frozenset((parse_uuid(topic_id), int(index)) for topic_id, index in doubtful)
        return CommittedNote(EpochOffset(int(epoch), int(offset)), in_doubt)
    except (CorruptCheckpoint, ValueError):
        return None
