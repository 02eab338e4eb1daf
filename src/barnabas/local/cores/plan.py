"""Derives the settings and the folders of each broker. The first one is the node as its file describes it."""

from __future__ import annotations

import math
import os
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from barnabas import system
from barnabas.protocol.types import random_uuid
from barnabas.runtime.settings.endpoints import http_address, listeners
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.quorum.metadata_log import METADATA_FOLDER
from barnabas.server.settings.log_dirs import log_directories, own_log_directories
from barnabas.server.settings.roles import parts_of
from barnabas.server.startup.format import format_directory, owner_of
from barnabas.storage.disk.checkpoint import META_PROPERTIES
from barnabas.storage.disk.folder_names import partition_of
from barnabas.storage.disk.real_disk import RealDisk

CORES: Final = "barnabas.cores"
_ID_STEP: Final = "barnabas.cores.id.step"
_PORT_STEP: Final = "barnabas.cores.port.step"
_MAX_AUTOMATIC: Final = 20
"""From port 9092, one more would take the usual port for HTTP."""
_FOLDER: Final = "core."
_FOLDERS: Final = ("metadata.log.dir", "barnabas.remote.storage.cache.dir")
_ONLY_FOR_FIRST: Final = ("broker.id", "log.dir", "barnabas.auto.format", "barnabas.first.users", "barnabas.first.acls")


def brokers_of(settings: Settings, *, may_be_several: bool) -> list[Settings]:
    """The settings of each process, from those of a node that has passed its checks. Raises SettingsError."""
    count, first = _count(settings), settings.int("node.id")
    brokers = [settings]
    if count > 1:
        if not may_be_several:
            raise _mistake(settings, CORES, "is only for brokers, and not for those of `barnabas dev`")
        if system.FORK_NEEDS_EXEC:
            raise _mistake(settings, CORES, "must be 1 on macOS; `barnabas dev --brokers N` runs several brokers")
        if first >= settings.int(_ID_STEP):
            raise _mistake(settings, _ID_STEP, f"must be above every node.id of the cluster's files, such as {first}")
        settings.value("barnabas.metrics.password")  # the host uses it, so no broker may call it unused
        brokers = [settings.changed({"http.listener": "none"}), *(_further(settings, at) for at in range(1, count))]
        _check_ports(settings, brokers)
    if left := sorted(_left_with_partitions(settings, {each.int("node.id") for each in brokers})):
        raise _mistake(
            settings,
            CORES,
            f"leaves out broker {left[0][0]}, which still has partitions in {left[0][1]}. Start with the earlier "
            "settings, and drain it first. If it was drained while it was down, remove that folder",
        )
    return brokers


def automatic_count(cpus: int) -> int:
    """A quarter of the cores stays free for the kernel's work."""
    return max(1, min(cpus * 3 // 4, _MAX_AUTOMATIC))


def usable_cpus(cgroups: Path = Path("/sys/fs/cgroup"), own: Path = Path("/proc/self/cgroup")) -> int:
    """The quotas of this process's control group and of those above it count, in both versions of cgroups."""
    count = system.cpu_count()
    for line in own.read_text().splitlines() if own.exists() else ():
        _, controllers, path = line.split(":", 2)
        names, group = ["cpu.cfs_quota_us", "cpu.cfs_period_us"] if controllers else ["cpu.max"], Path(path[1:])
        for folder in group, *group.parents:
            with suppress(OSError, ValueError):  # it has no quota, or that is "max"
                text = " ".join((cgroups / controllers / folder / name).read_text() for name in names)
                quota, period = map(int, text.split())
                if quota > 0:
                    count = min(count, math.ceil(quota / period))
    return count


def format_new_folders(broker: Settings) -> None:
    """Those of a further broker. An unformatted directory gets none, because its disk may not be mounted."""
    for folder in log_directories(broker):
        outer = os.path.dirname(folder)
        if _is_formatted(outer) and not _is_formatted(folder) and (owner := owner_of(RealDisk(outer))):
            alone = broker.changed({"log.dirs": folder, "metadata.log.dir": None}, apart=True)
            format_directory(alone, cluster_id=owner.cluster_id, new_uuid=partial(random_uuid, os.urandom))


def _is_formatted(folder: str) -> bool:
    return os.path.exists(os.path.join(folder, META_PROPERTIES))


def _count(settings: Settings) -> int:
    text = settings.str(CORES)
    if text == "auto":
        return 1 if system.FORK_NEEDS_EXEC else automatic_count(usable_cpus())
    if not re.fullmatch("[1-9][0-9]{0,2}", text):
        raise _mistake(settings, CORES, "must be auto, or a number from 1 to 999")
    return int(text)


def _further(node: Settings, number: int) -> Settings:
    broker = parts_of(node).get("broker", node)
    id, shift = node.int("node.id") + number * node.int(_ID_STEP), number * node.int(_PORT_STEP)

    def inside(folders: Sequence[str]) -> str:
        return ",".join(each if each == "*" else os.path.join(each, f"{_FOLDER}{id}") for each in folders)

    def shifted(name: str) -> str:
        addresses = (each.rpartition(":") for each in broker.list(name))
        return ",".join(f"{start}:{int(port) and int(port) + shift}" for start, _, port in addresses)

    changes: dict[str, str | None] = {
        **dict.fromkeys(_ONLY_FOR_FIRST),
        "node.id": str(id),
        "http.listener": "none",
        "listeners": shifted("listeners"),
        "advertised.listeners": shifted("advertised.listeners") or None,
        "log.dirs": inside(own_log_directories(node)),
        "cordoned.log.dirs": inside(node.list("cordoned.log.dirs")) or None,
        **{name: inside([folder]) for name in _FOLDERS if (folder := node.optional_str(name))},
    }
    return broker.changed(changes)


def _check_ports(node: Settings, brokers: Sequence[Settings]) -> None:
    uses = Counter(port for broker in brokers for port in {each.port for each in listeners(broker)})
    if address := http_address(node):
        uses[int(address.rpartition(":")[2])] += 1
    if doubled := sorted(port for port, count in uses.items() if port and count > 1):
        raise _mistake(node, _PORT_STEP, f"gives the port {doubled[0]} to two listeners")


def _left_with_partitions(node: Settings, running: Collection[int]) -> Iterator[tuple[int, Path]]:
    for directory in log_directories(node):
        with suppress(OSError):  # the node itself reports a directory that it cannot read
            for folder in Path(directory).glob(f"{_FOLDER}*"):
                id = folder.name.removeprefix(_FOLDER)
                if id.isdecimal() and int(id) not in running and folder.is_dir() and _has_partitions(folder):
                    yield int(id), folder


def _has_partitions(folder: Path) -> bool:
    return any(partition_of(each.name) and each.name != METADATA_FOLDER for each in folder.iterdir())


def _mistake(settings: Settings, name: str, reason: str) -> SettingsError:
    return SettingsError([f"{settings.place(name, CORES)}: {name}: {reason}"])
