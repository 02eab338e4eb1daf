"""The differences between Linux, macOS and Windows.

Nodes, services and streams applications need Unix. They call `require_unix` at their start, and then use POSIX freely.
The client and the other commands run anywhere. Every program imports this module, so it loads nothing slow.
"""

from __future__ import annotations

import errno
import io
import os
import signal
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import IO, TYPE_CHECKING, Any, Final

IS_UNIX: Final = hasattr(os, "fork")
IS_LINUX: Final = IS_UNIX and sys.platform == "linux"
IS_MACOS: Final = sys.platform == "darwin"

if TYPE_CHECKING or IS_UNIX:
    import fcntl
    import resource


class NeedsUnix(Exception):
    """This part does not run on Windows."""


def require_unix(what: str) -> None:
    if not IS_UNIX:
        raise NeedsUnix(f"{what} needs Linux or macOS; on Windows, use WSL or a container")


def boot_id() -> str:
    """Changes when the host restarts, and so may have lost its page cache. Empty where the system does not say."""
    try:
        with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as file:
            return file.read().strip()
    except OSError:
        return ""


# Files

SQLITE_FULL_SYNC: Final = "PRAGMA fullfsync = ON"
"""Makes SQLite sync as `sync_file` does. Only macOS heeds it."""
FOLDERS_IGNORE_CASE: Final = IS_MACOS
"""By default, on the disks of nodes."""
_NO_FULL_SYNC: Final = (errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOTTY, errno.EINVAL)
_OPEN_FILES: Final = "/proc/self/fd"


def sync_file(fd: int) -> None:
    """Make a file survive a power failure. On macOS, fsync leaves the data in the drive's cache."""
    if IS_MACOS:
        try:
            fcntl.fcntl(fd, vars(fcntl)["F_FULLFSYNC"])
            return
        except OSError as error:
            if error.errno not in _NO_FULL_SYNC:  # a network share may offer only fsync
                raise
    os.fsync(fd)


sync_data: Final[Callable[[int], None]] = os.fdatasync if IS_LINUX else sync_file
"""Like `sync_file`, but the file's times may be lost."""


def sync_folder(path: str | os.PathLike[str]) -> None:
    """Make a folder's names survive a power failure. Windows does not let Python open a folder."""
    if IS_UNIX:
        _call_on(path, sync_file)


def sync_tree(root: str) -> None:
    """Sync all that is below a folder, faster than file by file. Only Linux's sync() waits for the disks."""
    if IS_LINUX:
        os.sync()
        return
    drives: dict[int, str] = {}
    for folder, _, names in os.walk(root, onerror=_raise_unless_foreign, followlinks=True):
        for name in (*names, os.curdir):
            with suppress(FileNotFoundError):
                _call_on(os.path.join(folder, name), os.fsync)
                drives.setdefault(os.stat(folder).st_dev, folder)
    for folder in drives.values():
        sync_folder(folder)  # empties the whole cache of its drive


def _raise_unless_foreign(error: OSError) -> None:
    """A folder that is gone, or is closed to this user, holds none of our writes."""
    if not isinstance(error, FileNotFoundError | PermissionError):
        raise error


def _call_on(path: str | os.PathLike[str], call: Callable[[int], None]) -> None:
    fd = os.open(path, os.O_RDONLY)
    try:
        call(fd)
    finally:
        os.close(fd)


def owner_and_group(path: os.PathLike[str]) -> tuple[str, str]:
    """Their names, or their numbers if they have none. Only on Unix."""
    import grp  # noqa: PLC0415 - few commands need them
    import pwd  # noqa: PLC0415

    status = os.stat(path)
    owner, group = str(status.st_uid), str(status.st_gid)
    with suppress(KeyError):
        owner = pwd.getpwuid(status.st_uid).pw_name
    with suppress(KeyError):
        group = grp.getgrgid(status.st_gid).gr_name
    return owner, group


def lock_file(file: int | IO[Any], *, shared: bool = False, wait: bool = False) -> None:
    """Lock it until it is closed. Raises BlockingIOError if another holder has it. Unix only."""
    fcntl.flock(file, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | (0 if wait else fcntl.LOCK_NB))


def allocate(fd: int, size: int) -> None:
    """Take disk space for a file whose content does not matter. Unix only."""
    if IS_LINUX:
        os.posix_fallocate(fd, 0, size)
    else:
        os.pwrite(fd, bytes(size), 0)


def read_ahead(fd: int, position: int, size: int) -> None:
    if IS_LINUX:
        os.posix_fadvise(fd, position, size, os.POSIX_FADV_WILLNEED)


def drop_cached(fd: int) -> None:
    if IS_LINUX:
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)


def open_uncached(path: str) -> int:
    """Open a file to read past the page cache. A file system that cannot do that, such as tmpfs, uses the cache."""
    try:
        fd = os.open(path, os.O_RDONLY | getattr(os, "O_DIRECT", 0))
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        fd = os.open(path, os.O_RDONLY)
    if no_cache := getattr(fcntl, "F_NOCACHE", 0):
        fcntl.fcntl(fd, no_cache, 1)
    return fd


def bypass_cache(fd: int, *, on: bool) -> None:
    """Write past the page cache, or through it again. Only Linux does, and not on every file system.

    While this is on, the memory, size and position of each write must be aligned to the disk's blocks.
    """
    if IS_LINUX:
        flags = fcntl.fcntl(fd, fcntl.F_GETFL)
        try:
            fcntl.fcntl(fd, fcntl.F_SETFL, flags | os.O_DIRECT if on else flags & ~os.O_DIRECT)
        except OSError as error:
            if error.errno != errno.EINVAL:
                raise


def other_spelling(folder: str, relative: str) -> tuple[str, str] | None:
    """The first part of a path that a disk which ignores case stores under another name, and that name."""
    for part in relative.split("/"):
        if part != part.swapcase() and os.path.exists(os.path.join(folder, part.swapcase())):
            with suppress(FileNotFoundError, PermissionError):  # the folder may have been removed just now
                is_found = os.path.exists(os.path.join(folder, part))
                alike = [each for each in os.listdir(folder) if each.casefold() == part.casefold()]
                if is_found and alike and part not in alike:
                    return part, alike[0]
        folder = os.path.join(folder, part)
    return None


def path_of(fd: int) -> str | None:
    """The name of an open file, if the system reports it."""
    with suppress(OSError):
        return os.readlink(f"{_OPEN_FILES}/{fd}")
    return None


@contextmanager
def secret_file(text: str) -> Iterator[str]:
    """The path of a private file with this text. Where the system allows it, the file is never on a disk."""
    if hasattr(os, "memfd_create") and os.path.isdir(_OPEN_FILES):
        with open(os.memfd_create("key"), "wb") as file:
            file.write(text.encode())
            file.flush()
            yield f"{_OPEN_FILES}/{file.fileno()}"
        return
    from tempfile import TemporaryDirectory  # noqa: PLC0415 - 5 ms of each start

    with TemporaryDirectory() as folder:  # Windows cannot open a NamedTemporaryFile a second time
        path = os.path.join(folder, "key")
        with open(path, "wb") as file:
            file.write(text.encode())
        yield path


# Sockets

IOV_MAX: Final = min(1024, max(16, os.sysconf("SC_IOV_MAX"))) if IS_UNIX else 1
"""How many buffers one call takes. Windows has no sendmsg, so each buffer is sent alone."""
HAS_SENDFILE: Final = IS_LINUX
"""sendfile is for data that is known to be in memory, and only Linux can tell that."""
CONNECTING: Final = (errno.EINPROGRESS, errno.EWOULDBLOCK)
"""What `connect_ex` returns while a non-blocking socket connects: on Unix, and on Windows."""
_WINSOCK_TEXTS: Final = {
    errno.ECONNREFUSED: "Connection refused",
    errno.ETIMEDOUT: "Connection timed out",
    errno.EHOSTUNREACH: "No route to host",
    errno.ENETUNREACH: "Network is unreachable",
}


def socket_error(code: int) -> OSError:
    """On Windows, strerror does not know the codes of sockets."""
    return OSError(code, os.strerror(code) if IS_UNIX else _WINSOCK_TEXTS.get(code, f"Winsock error {code}"))


# Processes


def thread_state(thread_id: int) -> str:
    """Of a thread of this process: R if it runs, D if it waits for a disk, S if a signal would end its wait.

    Only Linux tells. Elsewhere it is always R.
    """
    with suppress(OSError), open(f"/proc/self/task/{thread_id}/stat", "rb") as status:
        return status.read().rpartition(b") ")[2][:1].decode()
    return "R"


def disk_bytes() -> tuple[int, int] | None:
    """The bytes that this process has read from disks and written to them. Only Linux tells."""
    with suppress(OSError), open("/proc/self/io", "rb") as lines:
        counts = dict(line.split(b": ") for line in lines)
        return int(counts[b"read_bytes"]), int(counts[b"write_bytes"])
    return None


FORK_NEEDS_EXEC: Final = IS_MACOS
"""Apple's libraries may crash in a forked child, for example when it looks up a host or a proxy."""
STOP_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM, *((signal.SIGHUP,) if IS_UNIX else ()))
LONGEST_WAIT: Final = 0.1
"""The timeout for a wait that Ctrl-C must end. See `wait_for`."""
_LOWER_LIMITS: Final = (1 << 20, 1 << 16, 10_240)
"""Some systems call the hard limit of open files infinite and refuse to set it. macOS takes the last one."""


def block_signals(numbers: Iterable[int]) -> None:
    if IS_UNIX:
        signal.pthread_sigmask(signal.SIG_BLOCK, numbers)


def unblock_signals(numbers: Iterable[int]) -> None:
    if IS_UNIX:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, numbers)


def wait_for(wait: Callable[..., bool]) -> None:
    """Call a lock's `acquire` or an event's `wait`, and let signal handlers run meanwhile.

    A signal does not end a wait on Windows, nor if it arrives just before the wait or in another thread.
    """
    while not wait(timeout=LONGEST_WAIT):
        pass


def after_fork(in_child: Callable[[], object]) -> None:
    if IS_UNIX:
        os.register_at_fork(after_in_child=in_child)


def cpu_count() -> int:
    """The processors on which this process may run."""
    return len(os.sched_getaffinity(0)) if IS_LINUX else os.cpu_count() or 1


def open_files_limit() -> int:
    if not IS_UNIX:
        return 1 << 20
    soft = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    return 1 << 30 if soft == resource.RLIM_INFINITY else soft


def raise_open_files_limit() -> None:
    """As far as the system allows."""
    if IS_UNIX and (before := open_files_limit()) != (hard := resource.getrlimit(resource.RLIMIT_NOFILE)[1]):
        for limit in (hard, *(lower for lower in _LOWER_LIMITS if lower > before)):
            with suppress(ValueError, OSError):
                resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
                break


def limit_cpu(seconds: int) -> None:
    """The kernel ends this process after so much processor time. Unix only."""
    resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds))


def limit_memory(size: int) -> None:
    """Only Linux has a limit that counts all allocations."""
    if IS_LINUX and not 0 <= resource.getrlimit(resource.RLIMIT_DATA)[0] <= size:
        resource.setrlimit(resource.RLIMIT_DATA, (size, size))


# Standard input and output


def use_utf8() -> None:
    """Windows gives redirected streams a legacy code page, but all files of Barnabas are in UTF-8."""
    if not IS_UNIX and not os.environ.get("PYTHONIOENCODING"):
        for stream in sys.stdin, sys.stdout, sys.stderr:
            if isinstance(stream, io.TextIOWrapper) and stream.encoding != "utf-8":
                stream.reconfigure(encoding="utf-8", errors=stream.errors)


def read_input(fd: int, size: int) -> bytes:
    """`os.read`, which gives UTF-8 from Windows' console too."""
    if IS_UNIX:
        return os.read(fd, size)
    with open(fd, "rb", buffering=0, closefd=False) as stream:
        return stream.read(size)


def write_output(fd: int, data: memoryview) -> int:
    """`os.write`, which takes UTF-8 for Windows' console too. Raises BrokenPipeError if the reader has gone."""
    if IS_UNIX:
        return os.write(fd, data)
    try:
        with open(fd, "wb", buffering=0, closefd=False) as stream:
            return stream.write(data)
    except OSError as error:
        if error.errno == errno.EINVAL:
            raise BrokenPipeError(errno.EPIPE, "Broken pipe") from error
        raise


@contextmanager
def single_keys(fd: int) -> Iterator[None]:
    """The terminal passes on each key at once. Unix only."""
    import termios  # noqa: PLC0415 - few commands read keys
    import tty  # noqa: PLC0415 - few commands read keys

    before = termios.tcgetattr(fd)
    try:
        tty.setcbreak(fd, termios.TCSANOW)
        yield
    finally:
        if os.isatty(fd):
            termios.tcsetattr(fd, termios.TCSANOW, before)
