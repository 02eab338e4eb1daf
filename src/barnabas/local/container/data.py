"""Chooses the log directory of a container whose settings name none: the one with the node's data, or else a volume."""

from __future__ import annotations

import os
import re
import sys
from pathlib import Path
from typing import Final, NamedTuple

from barnabas.runtime.settings.bitnami_variables import BITNAMI_PREFIX
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.settings.log_dirs import own_log_directories
from barnabas.server.startup.auto_format import NO_DATA
from barnabas.storage.disk.checkpoint import META_PROPERTIES
from barnabas.storage.disk.folder_names import is_claimed

_VOLUME: Final = "/var/lib/kafka/data"
_OLD: Final = "/tmp/kafka-logs"
_OLD_WITHOUT_SETTINGS: Final = "/tmp/kraft-combined-logs"
_DATA_DIRECTORIES: Final = (_VOLUME, "/bitnami/kafka/data", _OLD, _OLD_WITHOUT_SETTINGS)
_ANONYMOUS: Final = re.compile(r".*/[0-9a-f]{64}/(_data|volumes/[0-9a-f]{64}|userdata/mounts/\w+)")
"""The source of a volume that Docker, Podman, containerd or CRI-O has made because the image declares it."""


class Choice(NamedTuple):
    path: str
    warnings: list[str]


def log_directory(settings: Settings, *, is_built_in: bool, root: Path = Path("/")) -> str | None:
    """None if the directory in the settings applies. `is_built_in`: the settings come from the image's own file."""
    old = _OLD_WITHOUT_SETTINGS if is_built_in else _OLD
    places = [settings.place(name) for name in ("log.dirs", "log.dir") if settings.is_set(name)]
    path: str | None
    if not places:
        path, warnings = choose_directory(old, root)
    elif all(place.startswith(BITNAMI_PREFIX) for place in places):
        path, warnings = _named_for_bitnami(own_log_directories(settings), places[0], old, root)
    else:
        path, warnings = None, _beside_the_volume(own_log_directories(settings), places[0], root)
    for warning in warnings:
        print(f"warning: {warning}", file=sys.stderr)
    return path


def _beside_the_volume(named: list[str], place: str, root: Path) -> list[str]:
    """Warnings for the directories that are in no volume, although the user has mounted one for the data."""
    volumes = [each for each in (*_DATA_DIRECTORIES[:2], os.path.dirname(_VOLUME)) if _is_mounted(each, root)]
    return [
        f"{place}: {path} is not in a volume, so its data is lost with the container. The volume is at {volumes[0]}"
        for path in (named if volumes else ())
        if not _is_mounted(os.path.realpath(path), root)
    ]


def _named_for_bitnami(named: list[str], variable: str, old: str, root: Path) -> Choice:
    """Release 0.4 did not read the variable, so the node's data may be in the old place."""
    if old not in named and _has_own_data(root / old[1:]):
        return Choice(old, [f"{variable} is not used, because the node's data is in {old}. Move the data to use it"])
    if obstacles := [_of_kafka(place) for place in named if _is_of_kafka(root / place.lstrip("/"))]:
        raise SettingsError(obstacles)
    return Choice(",".join(named), _beside_the_volume(named, variable, root))


def choose_directory(old: str, root: Path = Path("/")) -> Choice:
    """`old` is the directory that release 0.4 used. Raises SettingsError if the node's directory cannot be used."""
    mounted = [place for place in _DATA_DIRECTORIES if _is_mounted(place, root)]
    with_data = [place for place in dict.fromkeys((old, *_DATA_DIRECTORIES)) if _has_own_data(root / place[1:])]
    candidates = with_data[:1] or mounted or [_VOLUME]
    obstacles: list[str] = []
    # Files for Apache Kafka's image often have a volume that it never uses, beside the one for its data.
    for path in candidates:
        if (obstacle := _obstacle(path, root)) is None:
            break
        obstacles.append(obstacle)
    else:
        raise SettingsError(obstacles)
    warnings = obstacles + [
        f"{other} also has a node's data, but {path} is used. To change that, set KAFKA_LOG_DIRS={other}"
        for other in with_data[1:]
    ]
    if path != _VOLUME and path not in mounted:
        warnings.append(f"{path} is not in a volume, so its data is lost with the container. {_VOLUME} is not used")
    elif path == _VOLUME:
        warnings += _beside_the_volume([path], "KAFKA_LOG_DIRS is not set", root)
    return Choice(path, warnings)


def _is_mounted(place: str, root: Path) -> bool:
    """Whether the place is in lasting storage that the user has given to the container."""
    covering = []
    for number, line in enumerate((root / "proc/self/mountinfo").read_text("utf-8", "replace").splitlines()):
        source, target = line.split()[3:5]
        if Path(place).is_relative_to(target):
            covering.append((target, number, source, line.partition(" - ")[2].split()[0]))
    target, _, source, kind = max(covering, default=("/", 0, "", ""))
    if target == "/" or _ANONYMOUS.fullmatch(source):
        return False
    return target == place or source != "/" or kind not in ("tmpfs", "overlay")


def _names(directory: Path) -> list[str]:
    return sorted(os.listdir(directory)) if os.path.isdir(directory) and os.access(directory, os.R_OK) else []


def _has_own_data(directory: Path) -> bool:
    has_data = any(name == META_PROPERTIES or is_claimed(name) for name in _names(directory))
    return has_data and not _is_of_kafka(directory)


def _is_of_kafka(directory: Path) -> bool:
    """Java begins each properties file with a comment. Barnabas writes none."""
    file = directory / META_PROPERTIES
    return os.path.isfile(file) and os.access(file, os.R_OK) and file.read_bytes().startswith(b"#")


def _of_kafka(place: str) -> str:
    return (
        f"{place} has the data of Apache Kafka, which Barnabas cannot start from and leaves as it is. "
        "Mount a new volume there. To keep the topics, copy them from the running Kafka with `barnabas mirror`"
    )


def _obstacle(place: str, root: Path) -> str | None:
    """Why a node cannot keep its data in the place, and what to change."""
    directory = root / place[1:]
    if _is_of_kafka(directory):
        return _of_kafka(place)
    names = [name for name in _names(directory) if not name.startswith(NO_DATA)]
    nearest = next(path for path in (directory, *directory.parents) if os.path.exists(path))
    if os.statvfs(nearest).f_flag & os.ST_RDONLY:
        return f"{place} is read-only. Mount a volume there, without `:ro`"
    for path in (nearest, *(directory / name for name in names if is_claimed(name))):
        if not os.access(path, os.R_OK | os.W_OK | os.X_OK):
            return (
                f"the user {os.getuid()} cannot write to /{path.relative_to(root)}, which belongs to the user "
                f"{os.lstat(path).st_uid}. Run `chown -R {os.getuid()}` on the volume, or set the service's `user:` "
                "to its owner"
            )
    if names and not _has_own_data(directory):
        return f"{place} has other files, such as {names[0]}. Set KAFKA_LOG_DIRS={place}/logs, or mount an empty volume"
    return None
