"""The kinds of a segment's files, and what becomes of ours when another program has written to the log."""

from __future__ import annotations

from typing import Final

from barnabas.storage.disk.checkpoint import INHERITED, RECENT_EPOCHS
from barnabas.storage.disk.disk import Disk
from barnabas.storage.disk.folder_names import is_segment

LOG_SUFFIX: Final = ".log"
INDEX_SUFFIX: Final = ".index"
TIME_INDEX_SUFFIX: Final = ".timeindex"
TXN_INDEX_SUFFIX: Final = ".txnindex"
GAP_INDEX_SUFFIX: Final = ".gaps"
ABORTS_SUFFIX: Final = ".aborts"
SUFFIXES: Final = (LOG_SUFFIX, INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX, GAP_INDEX_SUFFIX, ABORTS_SUFFIX)


def take_over(disk: Disk, folder: str) -> None:
    """Apache Kafka and earlier releases leave our notes about batches outdated. Syncs nothing.

    The folder keeps the file `inherited` until a start has checked its log.
    """
    names = [entry.name for entry in disk.scan(folder)]
    for name in names:
        if name.endswith((GAP_INDEX_SUFFIX, ABORTS_SUFFIX, RECENT_EPOCHS)):
            disk.remove(f"{folder}/{name}")
    if any(map(is_segment, names)):
        disk.open(f"{folder}/{INHERITED}", create=True)
