"""A log directory that is removed when its node has stopped.

It is never read after a machine crash, so syncs are skipped. On some machines they take longer than the rest of
startup. A process crash is still safe, because the operating system keeps the files.
"""

from __future__ import annotations

from barnabas.protocol.types import Buffer
from barnabas.storage.disk.real_disk import RealDisk, RealFile


class _ScratchFile(RealFile):
    __slots__ = ()

    def fdatasync(self) -> None:
        if self.fd < 0:
            super().fdatasync()  # raises the error for a closed file


class ScratchDisk(RealDisk):
    __slots__ = ()
    _file = _ScratchFile

    def write_file(self, path: str, data: Buffer, *, sync: bool = True) -> None:
        super().write_file(path, data, sync=False)

    def fsync_directory(self, path: str = "") -> None:
        pass

    def sync(self) -> None:
        pass
