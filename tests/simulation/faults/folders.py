"""Faults of folders: a broker finds what is not its own, or cannot look at what is. It must not destroy either."""

from __future__ import annotations

from typing import Final

import trio

from barnabas.storage.disk.checkpoint import PARTITION_METADATA, format_partition_metadata
from barnabas.storage.disk.folder_names import partition_of
from tests.simulation.faults.files import down
from tests.simulation.faults.restarts import is_ready, until
from tests.simulation.faults.schedule import Fault, Nemesis
from tests.simulation.world.cluster import Violation
from tests.simulation.world.disk import Folder, Inode, Platter

_TIMEOUT: Final = 20.0
"""Seconds in which a broker starts, or else nothing is looked at."""
_COPY, _UNKNOWN = "old.", "lost-0"
"""How folders are called that somebody left. A broker may set them aside."""


async def foreign_folders(nemesis: Nemesis) -> None:
    """Somebody keeps a copy of a partition beside it, notes, and a log of which the metadata know nothing."""
    node = nemesis.some_node(brokers_only=True)
    if node is None:
        return
    left: list[Inode] = []
    async with down(nemesis, node) as is_down:
        platter = nemesis.rng.choice(list(node.platters.values()))
        if is_down:
            left = _leave(nemesis, platter)
    life = node.lives
    await until(lambda: is_ready(node), _TIMEOUT)
    if left and is_ready(node) and node.lives == life:
        kept = {inode for _, inode in platter.files()}
        if lost := sum(inode not in kept for inode in left):
            raise Violation(f"{node} has removed {lost} files that nobody decided to delete")
        nemesis.counts["files of others that were kept"] += len(left)
        # Their owner takes them away again.
        for name, folder in list(platter.root.names.items()):
            if isinstance(folder, Folder) and any(inode in folder.names.values() for inode in left):
                del platter.root.names[name]


def _leave(nemesis: Nemesis, platter: Platter) -> list[Inode]:
    """Their files, which hold what was copied."""
    notes = Folder({"text": Inode()})
    platter.root.names["thesis-1"] = notes
    folders = [notes]
    if logs := _logs(platter):
        name = nemesis.rng.choice(sorted(logs))
        copy, unknown = (Folder({file: _copy(inode) for file, inode in _files(logs[name])}) for _ in range(2))
        metadata = Inode()
        metadata.data[:] = format_partition_metadata(nemesis.rng.randbytes(16))
        unknown.names[PARTITION_METADATA] = metadata
        platter.root.names[_COPY + name] = copy
        platter.root.names[_UNKNOWN] = unknown
        folders += [copy, unknown]
    nemesis.note(f"somebody leaves {len(folders)} folders in a log directory")
    return [inode for folder in folders for _, inode in _files(folder)]


def _logs(platter: Platter) -> dict[str, Folder]:
    """Those that the broker itself has made, but for internal topics."""
    return {
        name: folder
        for name, folder in platter.root.names.items()
        if isinstance(folder, Folder) and partition_of(name) and PARTITION_METADATA in folder.names
        if not name.startswith(("__", _COPY, _UNKNOWN))
    }


def _files(folder: Folder) -> list[tuple[str, Inode]]:
    return [(name, inode) for name, inode in folder.names.items() if isinstance(inode, Inode)]


def _copy(inode: Inode) -> Inode:
    copy = Inode()
    copy.data[:] = inode.data
    return copy


async def unplugged_segment(nemesis: Nemesis) -> None:
    """A segment is a link to a disk that is not there when a broker starts; later it is there again."""
    node = nemesis.some_node(brokers_only=True)
    if node is None or not nemesis.may_crash(node):
        return
    nemesis.busy.add(node.id)
    try:
        node.may_fail = True
        await node.kill()
        platter = nemesis.rng.choice(list(node.platters.values()))
        logs = [(name, folder) for name, folder in sorted(_logs(platter).items()) if _segments(folder)]
        if logs:
            name, folder = nemesis.rng.choice(logs)
            before = _segments(folder)
            file = nemesis.rng.choice(sorted(before))
            platter.unplugged.add(before[file])
            nemesis.note(f"{node}'s {name}/{file} is a link to a disk that is not there")
            await nemesis.start(node)
            await trio.sleep(nemesis.length())
            await node.kill()
            if platter.root.names.get(name) is not folder or _segments(folder) != before:
                raise Violation(f"{node} has made {name} anew because it could not look at {file}")
            nemesis.counts["segments that were unplugged"] += 1
            nemesis.mend_disks(node)
        node.may_fail = False
        await nemesis.start(node)
    finally:
        nemesis.busy.discard(node.id)


def _segments(folder: Folder) -> dict[str, Inode]:
    return {name: inode for name, inode in _files(folder) if name.endswith(".log") and inode.data}


KINDS: dict[str, Fault] = {"foreign folders": foreign_folders, "unplugged segment": unplugged_segment}
