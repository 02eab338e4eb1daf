"""A broker's checkpoint beside its copy of the metadata log: how far it is committed, and which replicas are in doubt.

At its next start, the broker uses the offset to detect whether the controllers went back to an older copy of their log.
If they did, the leaders of some replicas have to be found (`broker/metadata_restore/leader_claims.py`). The checkpoint
lists the replicas that are not settled yet. A broker that stops in the meantime resumes with these replicas, and doubts
no others.

    0
    3
    61234567 1204                                   the epoch of the last record, and the offset after it
    JaTH2JYK2ed2GzUapg8tgg 0                        a replica in doubt: the topic's id, and the partition
    AAAAAAAAAAAAAAAAAAAAAA 0                        the broker knew no newer metadata than the backup's
"""

from __future__ import annotations

from typing import Final, NamedTuple

from barnabas.protocol.types import ZERO_UUID, parse_uuid, uuid_text
from barnabas.raft.log_view import EpochOffset
from barnabas.storage.disk.checkpoint import CorruptCheckpoint, format_checkpoint, parse_checkpoint

_KNEW_NO_MORE: Final = (ZERO_UUID, 0)
"""It has the form of a replica, so that 0.3 can read the checkpoint."""


class CommitCheckpoint(NamedTuple):
    """`in_doubt`: topic ids and indexes."""

    end: EpochOffset
    in_doubt: frozenset[tuple[bytes, int]] = frozenset()
    knew_more: bool = True

    def encode(self) -> bytes:
        keys = self.in_doubt | {_KNEW_NO_MORE} if self.in_doubt and not self.knew_more else self.in_doubt
        doubtful = sorted(f"{uuid_text(topic_id)} {index}" for topic_id, index in keys)
        return format_checkpoint([f"{self.end.epoch} {self.end.offset}", *doubtful])


def parse_commit_checkpoint(data: bytes | None) -> CommitCheckpoint | None:
    """The checkpoint, or None if it is missing or corrupt."""
    try:
        (epoch, offset), *doubtful = [] if data is None else parse_checkpoint(data)
        in_doubt = frozenset((parse_uuid(topic_id), int(index)) for topic_id, index in doubtful)
        return CommitCheckpoint(
            EpochOffset(int(epoch), int(offset)), in_doubt - {_KNEW_NO_MORE}, _KNEW_NO_MORE not in in_doubt
        )
    except (CorruptCheckpoint, ValueError):
        return None
