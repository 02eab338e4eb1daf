"""Copies simulated disks, and restores them with the code of `barnabas metadata restore`."""

from __future__ import annotations

import random
from copy import deepcopy
from pathlib import Path
from tempfile import TemporaryDirectory

from barnabas.operations.metadata_backup.archive import Backup
from tests.simulation.world.cluster import Node
from tests.simulation.world.disk import Folder, Platter, SimulatedDisk


def copy_of(platter: Platter) -> Platter:
    """As a backup of a disk that is in use has it: all files at one moment."""
    copy = Platter(random.Random(0))
    copy.root = deepcopy(platter.root)
    assert isinstance(copy.root, Folder)
    for _, inode in copy.files():
        inode.undo.clear()
    return copy


def restore_by_command(node: Node, copy: Platter) -> None:
    [(path, platter)] = node.platters.items()
    node.platters[path] = Platter(random.Random(0))
    disk = SimulatedDisk(node.platters[path], path)
    with TemporaryDirectory() as source, TemporaryDirectory() as target:
        for folder, each in (source, copy), (target, platter):
            for name, inode in each.files():
                Path(folder, name).parent.mkdir(exist_ok=True)
                Path(folder, name).write_bytes(inode.data)
        Backup.take(source).restore(Path(target), node.id, is_broker=node.is_broker)
        for file in sorted(Path(target).rglob("[!.]*")):
            if file.is_dir():
                disk.make_directory(file.name)
            else:
                disk.write_file(str(file.relative_to(target)), file.read_bytes())
    disk.sync()
