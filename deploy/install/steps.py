"""Decides what a host needs, to run the node, the services and the timers of its folder under systemd. Pure.

The steps first test the new files, while the old ones are in use. Only then do they write files and restart units.
"""

from __future__ import annotations

import hashlib
import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from barnabas.deploy.install.units import (
    NODE,
    NODE_USER,
    PARTS,
    TIMERS,
    Wanted,
    certificate_of,
    file_of,
    service_of,
    service_text,
    stamp_of,
    unit_of,
    user_of,
)
from barnabas.deploy.secure.plan import REMOVED
from barnabas.local.secure.protection import AUTHORITY_FILE
from barnabas.operations.errors import OperationError
from barnabas.runtime.settings.paths import Use

USERS_TEMPLATE: Final = "barnabas.conf"

_USERS_FILE: Final = Path("/etc/sysusers.d") / USERS_TEMPLATE
_OF_SYSTEM: Final = ("/media", "/mnt", "/opt", "/srv", "/var/lib", "/var/log")
"""These stay root's, even if they are empty."""


@dataclass(frozen=True, slots=True)
class Directory:
    path: Path
    owner: str
    mode: int

    def __str__(self) -> str:
        return f"make {self.path} a directory of {self.owner}, mode {self.mode:o}"


@dataclass(frozen=True, slots=True)
class File:
    """Belongs to root, so that no node or service can change its own settings."""

    path: Path
    content: bytes = field(repr=False)
    group: str = "root"
    mode: int = 0o644

    def __str__(self) -> str:
        return f"write {self.path}, for root:{self.group}, mode {self.mode:o}"


@dataclass(frozen=True, slots=True)
class Delete:
    path: Path

    def __str__(self) -> str:
        return f"delete {self.path}"


@dataclass(frozen=True, slots=True)
class Run:
    words: Sequence[str]

    def __str__(self) -> str:
        return f"run {shlex.join(self.words)}"


@dataclass(frozen=True, slots=True)
class Check:
    part: str

    def __str__(self) -> str:
        return f"check {self.part}.properties, as {user_of(self.part)} in the unit's sandbox"


@dataclass(frozen=True, slots=True)
class AskCluster:
    """Finds out whether the cluster is up. If the node is to stop, it also waits until the others can spare it."""

    stops_node: bool

    def __str__(self) -> str:
        return "ask whether the other nodes can spare this one" if self.stops_node else "ask whether the cluster is up"


@dataclass(frozen=True, slots=True)
class Format:
    directories: Sequence[Path]

    def __str__(self) -> str:
        return f"format {', '.join(map(str, self.directories))}, as {NODE_USER}"


@dataclass(frozen=True, slots=True)
class Start:
    """A unit that was ready is awaited, and so is a node whose cluster is up. Any other may need more hosts."""

    part: str
    verb: str

    def __str__(self) -> str:
        return f"{self.verb} {unit_of(self.part)}"


@dataclass(frozen=True, slots=True)
class Retire:
    """Also deletes the part's settings and its certificate, which hold its password or its key."""

    part: str
    files: Sequence[Path]

    def __str__(self) -> str:
        return f"stop and disable {unit_of(self.part)}, and keep its data"


Step = Directory | File | Delete | Run | Check | AskCluster | Format | Start | Retire


@dataclass(frozen=True, slots=True)
class Found:
    """The state of the host."""

    files: Mapping[Path, File] = field(default_factory=dict)
    """Those of `paths_to_read` that exist."""
    directories: Mapping[Path, str] = field(default_factory=dict)
    """The owners of the config directory and of the written folders that exist."""
    empty: Collection[Path] = ()
    formatted: Collection[Path] = ()
    known_disks: Collection[Path] | None = None
    """The log directories in the node's installed settings, if it has any."""
    active: Collection[str] = ()
    """The units that have started and are ready."""
    enabled: Collection[str] = ()


def paths_to_read(wanted: Wanted) -> list[Path]:
    own = [wanted.config_directory / f".{part}.{kind}" for part in PARTS for kind in ("started", "folder")]
    return [_USERS_FILE, *own, *(file.path for part in wanted.parts for file in files_of(wanted, part))]


def files_of(wanted: Wanted, part: str) -> list[File]:
    """The CA, the part's settings, each file of the folder that they name, its variables and its units."""
    config = wanted.config_directory
    files = [File(config / AUTHORITY_FILE, wanted.files[AUTHORITY_FILE])]
    for name in (*_names_read(wanted, part), f"{part}.properties"):
        users = {user_of(each) for each in wanted.parts if name in _names_read(wanted, each)}
        if len(users) < 2:
            files.append(File(config / name, wanted.files[name], user_of(part), 0o640))
        elif b"-----BEGIN CERTIFICATE" in wanted.files[name] and b"PRIVATE KEY" not in wanted.files[name]:
            files.append(File(config / name, wanted.files[name]))
        else:
            raise OperationError(f"{' and '.join(sorted(users))} both read {name}: give each of them a file of its own")
    if (variables := wanted.files.get(f"{part}.env")) is not None:
        files.append(File(config / f"{part}.env", variables, mode=0o600))
    files.append(File(file_of(service_of(part)), service_text(wanted, part).encode()))
    if part in TIMERS:
        files.append(File(file_of(unit_of(part)), wanted.templates[unit_of(part)].encode()))
    return files


def steps_for(wanted: Wanted, found: Found) -> list[Step]:
    """After an interruption at any step, the same call does the rest. Raises OperationError."""
    users = File(_USERS_FILE, wanted.templates[USERS_TEMPLATE].encode())
    files = {part: files_of(wanted, part) for part in wanted.parts}
    outdated = [part for part in wanted.parts if found.files.get(_stamp(wanted, part).path) != _stamp(wanted, part)]
    unformatted, retired = _to_format(wanted, found), _retired(wanted, found)
    steps: list[Step] = [*_writing(users, found), Run(["systemd-sysusers", str(users.path)])]
    steps += _directories(wanted, found)
    steps += [
        Check(part)
        for part in wanted.parts
        if part in outdated or any(found.files.get(file.path) != file for file in files[part])
    ]
    stopping = [part for part in (*outdated, *retired) if unit_of(part) in found.active and part not in TIMERS]
    if stopping and unit_of(NODE) in found.active:
        steps.append(AskCluster(stops_node=NODE in stopping))
    if unformatted:
        steps.append(Format(unformatted))
    for file in dict.fromkeys(file for own in files.values() for file in own):
        steps += _writing(file, found)
    steps += [Delete(path) for path in obsolete_files(wanted, found, wanted.parts)]
    steps.append(Run(["systemctl", "daemon-reload"]))
    if wanted.parts:
        steps.append(Run(["systemctl", "enable", *map(unit_of, wanted.parts)]))
    for part in wanted.parts:
        steps += _writing(_origin(wanted, part), found)
        if part in outdated:
            steps += [Start(part, "restart"), _stamp(wanted, part)]
        elif unit_of(part) not in found.active:
            steps.append(Start(part, "start"))
    for part in reversed(retired):
        own = (certificate_of(part), *(f"{part}.{kind}" for kind in ("properties", "properties.old", "env")))
        names = [*filter(None, own), f".{part}.started", f".{part}.folder"]
        paths = [*obsolete_files(wanted, found, [part]), *(wanted.config_directory / name for name in names)]
        steps.append(Retire(part, paths))
    return steps


def obsolete_files(wanted: Wanted, found: Found, parts: Sequence[str]) -> list[Path]:
    """Those that an installation has copied for these parts, and that none needs now. Files made by hand stay."""
    copied = {name for part in parts for name in _installed_origin(wanted, found, part)[1:]}
    needed = {name for part in wanted.parts for name in _extra_names(wanted, part)}
    return [wanted.config_directory / name for name in sorted(copied - needed)]


def notes_for(wanted: Wanted, found: Found) -> list[str]:
    """What the installation leaves alone, although the operator may expect otherwise."""
    installed = {file.path for part in wanted.parts for file in files_of(wanted, part)}
    notes = [
        f"{wanted.folder / name} is not installed, because no setting names {wanted.config_directory / name}"
        for name in wanted.files
        if wanted.config_directory / name not in installed and name not in (AUTHORITY_FILE, REMOVED)
    ]
    for part in PARTS:
        if unit_of(part) in found.enabled and part not in (*wanted.parts, *_retired(wanted, found)):
            unit = unit_of(part)
            notes.append(f"{unit} is not from this folder, so it stays. To end it: systemctl disable --now {unit}")
    return notes


def _names_read(wanted: Wanted, part: str) -> list[str]:
    config = wanted.config_directory
    read = (each.path for each in wanted.paths(part) if each.use is Use.READ and each.path.is_relative_to(config))
    names = dict.fromkeys([certificate_of(part), *(str(path.relative_to(config)) for path in read)])
    return [name for name in names if name and name in wanted.files and name != AUTHORITY_FILE]


def _writing(file: File, found: Found) -> list[Step]:
    before = found.files.get(file.path)
    if before is None or before.content == file.content or file.path.suffix not in (".properties", ".service"):
        return [] if before == file else [file]
    return [File(file.path.with_name(f"{file.path.name}.old"), before.content, mode=0o600), file]


def _directories(wanted: Wanted, found: Found) -> list[Directory]:
    """A unit gets a folder that is missing, or that is root's and empty, as a new disk is. It gets no other."""
    made = {}
    if wanted.config_directory not in found.directories:
        made[wanted.config_directory] = Directory(wanted.config_directory, "root", 0o755)
    for part in wanted.parts:
        for path in wanted.written_folders(part):
            owner = found.directories.get(path)
            is_free = owner == "root" and path in found.empty
            if owner is None or (is_free and (path in wanted.data_directories or str(path) not in _OF_SYSTEM)):
                made.setdefault(path, Directory(path, user_of(part), 0o750))
            elif owner != NODE_USER and path in wanted.data_directories:
                raise OperationError(f"{path} belongs to {owner}: stop the node, and give it to {NODE_USER}")
    return list(made.values())


def _to_format(wanted: Wanted, found: Found) -> list[Path]:
    """Those of a new node, or one that is new in the settings. Any other may be a disk that is not mounted."""
    unformatted = [path for path in wanted.data_directories if path not in found.formatted]
    if not unformatted or (not found.formatted and _stamp(wanted, NODE).path not in found.files):
        return unformatted
    for path in unformatted:
        if not found.formatted or found.known_disks is None or path in found.known_disks:
            words = [str(wanted.program), "format", "--config", str(wanted.config_directory / f"{NODE}.properties")]
            raise OperationError(
                f"this node has run before, but {path} is not formatted. Mount its disk. If the disk is lost, run "
                f"this first: sudo chown {NODE_USER}: {path} && "
                f"sudo -u {NODE_USER} {shlex.join(words)} --no-initial-controllers --ignore-formatted"
            )
    return unformatted


def _retired(wanted: Wanted, found: Found) -> list[str]:
    """The parts that came from this folder, and have left it. A host may have a second folder, for another port."""

    def is_own(part: str) -> bool:
        if origin := _installed_origin(wanted, found, part):
            return origin[0] == wanted.folder.name
        # A host that release 0.5 has installed does not know from which folder.
        return REMOVED in wanted.files and wanted.config_directory / f".{part}.started" in found.files

    return [part for part in PARTS if part not in wanted.parts and is_own(part)]


def _origin(wanted: Wanted, part: str) -> File:
    """Has the folder's name, and then those of the part's extra files."""
    text = "".join(f"{line}\n" for line in (wanted.folder.name, *_extra_names(wanted, part)))
    return File(wanted.config_directory / f".{part}.folder", text.encode(), mode=0o600)


def _installed_origin(wanted: Wanted, found: Found, part: str) -> list[str]:
    file = found.files.get(wanted.config_directory / f".{part}.folder")
    return [] if file is None else file.content.decode().splitlines()


def _extra_names(wanted: Wanted, part: str) -> list[str]:
    return [name for name in (*_names_read(wanted, part), f"{part}.env") if name in wanted.files]


def _stamp(wanted: Wanted, part: str) -> File:
    """Says what the unit was last started with. A renewed certificate needs no restart, so it does not count."""
    files = [file for file in files_of(wanted, part) if file.path.name not in (AUTHORITY_FILE, certificate_of(part))]
    digest = hashlib.sha256(b"\0".join([wanted.version.encode(), *(file.content for file in files)])).hexdigest()
    return File(stamp_of(wanted.config_directory, part), f"{digest}\n".encode(), mode=0o600)
