"""A bucket in a folder, which several processes may share.

Each object is a file. A writer fills a file in `.barnabas/new/`, syncs it, renames it into place, and syncs the folders
above it. It locks the new file meanwhile, so that any process can tell and remove what a dead writer left.

A segment is written past the page cache. Nobody reads it soon, and it would displace the logs' records.

A version is a hash of the content. A swap compares and renames while it holds one of the locks in `.barnabas/locks/`.

The first write creates the folder. If the folder vanishes later, as an unmounted one does, every request fails: an
empty folder in its place must not pass for an empty bucket.
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import mmap
import os
import time
from collections.abc import Generator, Iterable, Iterator, Sequence
from typing import BinaryIO, Final

import xxhash

from barnabas import system
from barnabas.storage.bucket.bucket import OWN_FOLDER, PAGE, PIECE, Listed, Sink, Source, Stored, check_name, pieces_of
from barnabas.storage.bucket.errors import BucketError, Conflict, Full, Missing, Refused, Unavailable

_LOCKS: Final = 256
_LOCK_WAIT: Final = 10.0
_SWEEP_EVERY: Final = 600.0
_LEFT_FOR: Final = 60.0
"""A younger file may belong to a writer that has not locked it yet."""
_RENAME_TRIES: Final = 20
_UNCACHED_BYTES: Final = 4 * PIECE
"""Each write past the page cache waits for the disk, so it should be large."""
_NOT_THERE: Final = (FileNotFoundError, NotADirectoryError, IsADirectoryError)
_BY_ERRNO: Final[dict[int | None, type[BucketError]]] = {
    **dict.fromkeys((errno.EACCES, errno.EPERM, errno.EROFS), Refused),
    **dict.fromkeys((errno.ENOSPC, errno.EDQUOT), Full),
}


class FolderBucket:
    """A `Bucket` for `file://` URLs."""

    def __init__(self, path: str | os.PathLike[str]) -> None:
        system.require_unix("a bucket in a folder")
        self._root = os.path.abspath(path)
        self._own = os.path.join(self._root, OWN_FOLDER)
        self._seen = False
        self._takes_writes = False
        self._next_sweep = 0.0
        self.url = f"file://{self._root}"

    def put(self, name: str, data: bytes) -> None:
        self._write(name, [data])

    def put_file(self, name: str, source: Source, size: int) -> None:
        self._write(name, pieces_of(source, size, self.url, name), uncached=size >= _UNCACHED_BYTES)

    def swap(self, name: str, data: bytes, version: str | None) -> str:
        with self._request(name), self._new_file([data]) as new:
            with self._locked(name):
                current = self._read(name)
                if (None if current is None else _version(current)) != version:
                    raise Conflict(self.url, name)
                self._rename(new, name)
            self._sync_above(name)
        return _version(data)

    def check_writes(self) -> None:
        if not self._takes_writes:
            with self._request(""), self._new_file([b"test"]):
                self._takes_writes = True

    def get(self, name: str) -> Stored:
        with self._request(name):
            data = self._read(name)
            if data is None:
                raise Missing(self.url, name)
            self._sync_above(name)  # its writer may not have got that far, and the reader will rely on it
        return Stored(data, _version(data))

    def get_range(self, name: str, start: int, size: int) -> bytes:
        return b"".join(self._pieces(name, start, size))

    def get_into(self, name: str, start: int, size: int, sink: Sink, position: int) -> int:
        written = 0
        with contextlib.closing(self._pieces(name, start, size)) as pieces:
            for piece in pieces:
                sink.pwritev([piece], position + written)
                written += len(piece)
        return written

    def objects(self, folder: str, after: str = "", limit: int = PAGE) -> list[Listed]:
        with self._request(folder):
            return list(itertools.islice(self._walk(_as_prefix(folder), after), limit))

    def folders(self, folder: str, after: str = "", limit: int = PAGE) -> list[str]:
        with self._request(folder):
            names = sorted(name[:-1] for name in self._scan(_as_prefix(folder)) if name.endswith("/"))
            filled = (name for name in names if name > after and any(self._walk(name + "/", "")))
            return list(itertools.islice(filled, limit))

    def copy(self, name: str, new_name: str) -> None:
        with contextlib.closing(self._pieces(name, 0, 1 << 62)) as pieces:
            self._write(new_name, pieces)

    def delete(self, names: Sequence[str]) -> None:
        for name in names:
            with self._request(name), contextlib.suppress(*_NOT_THERE):
                if os.path.isfile(self._path(name)):
                    self._prepare()
                    with self._locked(name):
                        os.unlink(self._path(name))
        for name in {os.path.dirname(name): name for name in names}.values():
            with self._request(name):
                self._remove_empty_folders(name)
                self._sync_above(name)

    def _path(self, name: str) -> str:
        return os.path.join(self._root, check_name(name))

    @contextlib.contextmanager
    def _request(self, name: str) -> Generator[None]:
        was_seen = self._seen  # another thread may create the folder meanwhile
        try:
            if os.path.isdir(self._own):
                self._seen = True
            elif was_seen:
                raise Unavailable(self.url, name, f"the folder has lost its {OWN_FOLDER} folder: is it still mounted?")
            yield
        except OSError as error:
            raise _BY_ERRNO.get(error.errno, Unavailable)(self.url, name, error.strerror or str(error)) from None

    def _read(self, name: str) -> bytes | None:
        try:
            with open(self._path(name), "rb") as file:
                return file.read()
        except _NOT_THERE:
            return None

    def _pieces(self, name: str, start: int, size: int) -> Generator[bytes]:
        with self._request(name):
            if not os.path.isdir(path := self._path(name)):
                with contextlib.suppress(*_NOT_THERE), open(path, "rb", buffering=0) as file:
                    file.seek(start)
                    while size > 0 and (piece := file.read(min(size, PIECE))):
                        size -= len(piece)
                        yield piece
                    return
            raise Missing(self.url, name)

    def _write(self, name: str, pieces: Iterable[bytes | memoryview], *, uncached: bool = False) -> None:
        with self._request(name), self._new_file(pieces, uncached=uncached) as new:
            with self._locked(name):
                self._rename(new, name)
            self._sync_above(name)

    def _prepare(self) -> None:
        if time.monotonic() < self._next_sweep:
            return
        for folder in ("new", "locks"):
            os.makedirs(os.path.join(self._own, folder), exist_ok=True)
        with contextlib.suppress(PermissionError):
            system.sync_folder(os.path.dirname(self._root))
        self._seen = True
        self._next_sweep = time.monotonic() + _SWEEP_EVERY
        self._remove_leftovers()

    def _remove_leftovers(self) -> None:
        folder = os.path.join(self._own, "new")
        for name in os.listdir(folder):
            path = os.path.join(folder, name)
            with contextlib.suppress(FileNotFoundError, BlockingIOError, PermissionError), open(path, "r+b") as file:
                if os.fstat(file.fileno()).st_mtime < time.time() - _LEFT_FOR:
                    system.lock_file(file)
                    os.unlink(path)

    @contextlib.contextmanager
    def _new_file(self, pieces: Iterable[bytes | memoryview], *, uncached: bool = False) -> Generator[str]:
        """The path of a file on disk with this content. It is removed afterwards, unless it was renamed."""
        self._prepare()
        path = os.path.join(self._own, "new", os.urandom(16).hex())
        with open(path, "xb") as file:
            try:
                system.lock_file(file, wait=True)
                if uncached:
                    _write_uncached(file, pieces)
                else:
                    file.writelines(pieces)
                file.flush()
                system.sync_file(file.fileno())
                yield path
            finally:
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(path)

    @contextlib.contextmanager
    def _locked(self, name: str) -> Generator[None]:
        number = xxhash.xxh32_intdigest(name.encode()) % _LOCKS
        deadline = time.monotonic() + _LOCK_WAIT
        with open(os.path.join(self._own, "locks", str(number)), "ab") as lock:
            while True:
                try:
                    system.lock_file(lock)
                    break
                except BlockingIOError:
                    if time.monotonic() > deadline:
                        raise Unavailable(self.url, name, "another process holds its lock, and stands still") from None
                    time.sleep(0.002)
            yield

    def _rename(self, new: str, name: str) -> None:
        path = self._path(name)
        for tries_left in reversed(range(_RENAME_TRIES)):
            try:
                os.makedirs(os.path.dirname(path), exist_ok=True)
                os.replace(new, path)
                return
            except (FileNotFoundError, FileExistsError):  # a delete may have removed the empty folder just now
                if not tries_left:
                    raise

    def _sync_above(self, name: str) -> None:
        while name:
            name = os.path.dirname(name)
            with contextlib.suppress(FileNotFoundError, NotADirectoryError):
                system.sync_folder(os.path.join(self._root, name))

    def _remove_empty_folders(self, name: str) -> None:
        with contextlib.suppress(OSError):  # at the first that is not empty
            while name := os.path.dirname(name):
                os.rmdir(self._path(name))

    def _scan(self, prefix: str) -> list[str]:
        """The names in a folder. Those of folders end with a slash, so that they sort as their objects do."""
        try:
            with os.scandir(os.path.join(self._root, prefix)) as entries:
                return [prefix + each.name + "/" * each.is_dir() for each in entries if not each.name.startswith(".")]
        except (FileNotFoundError, NotADirectoryError):
            return []

    def _walk(self, prefix: str, after: str) -> Iterator[Listed]:
        for name in sorted(name for name in self._scan(prefix) if name > after or after.startswith(name)):
            if name.endswith("/"):
                yield from self._walk(name, after)
            elif name > after:
                try:
                    status = os.stat(os.path.join(self._root, name))
                except FileNotFoundError:
                    continue
                yield Listed(name, status.st_size, status.st_mtime_ns // 1_000_000)


def _write_uncached(file: BinaryIO, pieces: Iterable[bytes | memoryview]) -> None:
    """All pieces but the last have `PIECE` bytes. The end is not aligned, so it goes through the page cache."""
    with mmap.mmap(-1, _UNCACHED_BYTES, mmap.MAP_PRIVATE) as aligned:
        system.bypass_cache(file.fileno(), on=True)
        for piece in pieces:
            aligned.write(piece)
            if aligned.tell() == _UNCACHED_BYTES:
                written = os.write(file.fileno(), aligned)
                while written < _UNCACHED_BYTES:  # the disk is probably full, and the next write says so
                    system.bypass_cache(file.fileno(), on=False)
                    written += os.write(file.fileno(), aligned[written:])
                aligned.seek(0)
        system.bypass_cache(file.fileno(), on=False)
        file.write(aligned[: aligned.tell()])


def _as_prefix(folder: str) -> str:
    return check_name(folder) + "/" if folder else ""


def _version(data: bytes) -> str:
    return xxhash.xxh3_128_hexdigest(data)
