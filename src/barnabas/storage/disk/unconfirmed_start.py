"""The file `unconfirmed-start` of a log whose start has no checksum, and that nothing on its disk confirms.

Such a start hides records, but removes none, until another replica or the bucket has shown its own start. The log keeps
its leader epochs from the last confirmed start on, so that it can go back that far.
"""

from __future__ import annotations

from typing import Final

import msgspec

from barnabas.storage.disk.checkpoint import CorruptCheckpoint, format_checkpoint, parse_checkpoint
from barnabas.storage.disk.disk import Disk

UNCONFIRMED_START: Final = "unconfirmed-start"


class UnconfirmedStart(msgspec.Struct):
    offset: int
    originals: list[int]
    """The lower starts that one flipped bit turns into this one."""
    heard: dict[str, int] = msgspec.field(default_factory=dict[str, int])

    def judge(self, witness: str, start: int, *, confirmed: int, may_lag: bool) -> int | None:
        """The right start, or None if the witness's `start` proves nothing. The log has reached `confirmed`.

        A witness that may lag may have missed a deletion. Only its first start counts, because it then copies this one.
        """
        is_first = self.heard.setdefault(witness, start) == start
        if may_lag and not (is_first and start in (self.offset, *self.originals)):
            return None
        return start if confirmed <= start <= self.offset else None

    def write(self, disk: Disk, folder: str) -> None:
        """Syncs nothing."""
        line = " ".join(map(str, (self.offset, *self.originals)))
        disk.write_file(f"{folder}/{UNCONFIRMED_START}", format_checkpoint([line]), sync=False)

    @classmethod
    def read(cls, disk: Disk, folder: str) -> UnconfirmedStart | None:
        try:
            [[offset, *originals]] = parse_checkpoint(disk.read_file(f"{folder}/{UNCONFIRMED_START}") or b"")
            return cls(int(offset), [*map(int, originals)])
        except (CorruptCheckpoint, ValueError):
            return None
