"""Reads a host's folder, and what is installed on this host. Changes nothing."""

from __future__ import annotations

import json
import os
import re
import stat
import subprocess
import sys
import sysconfig
from collections.abc import Mapping
from importlib import metadata, resources
from pathlib import Path
from typing import Final

from barnabas import system
from barnabas.deploy.install.steps import File, Found, paths_to_read
from barnabas.deploy.install.units import NODE, PARTS, Wanted, certificate_of, check_path, file_of, service_of, unit_of
from barnabas.deploy.secure.plan import REMOVED, ROLES
from barnabas.deploy.secure.texts import settings_in
from barnabas.local.secure.protection import AUTHORITY_FILE
from barnabas.operations.errors import OperationError
from barnabas.runtime.settings.paths import Use, paths_in, use_of
from barnabas.runtime.settings.settings import Settings, from_file
from barnabas.server.startup.format import check_owner, disks_of, owner_of
from barnabas.storage.disk.real_disk import RealDisk

_SYSTEMD_RUNS: Final = Path("/run/systemd/system")
_STORES: Final = ("ssl.keystore.location", "listeners.https.ssl.keystore.location", "ssl.truststore.location")
_OF_OWNER: Final = ("process.roles", "node.id", "broker.id", "barnabas.cluster.id")


def examine(folder: Path) -> tuple[Wanted, Found]:
    """Raises OperationError, SettingsError, or NodeFailure for the data of another node or cluster."""
    parts = [part for part in PARTS if (folder / f"{part}.properties").is_file()]
    if not parts and not (folder / REMOVED).is_file():
        raise OperationError(f"{folder} is not a host's folder from `barnabas secure init`, such as secure/HOST")
    if os.geteuid() != 0:
        raise OperationError("only root can read and change what this command installs: run it with sudo")
    for role in (part for part in parts if part in ROLES):
        ROLES[role].check_extra()
    disks = _disks(folder / f"{NODE}.properties") if NODE in parts else {}
    wanted = _wanted(folder, parts, list(disks))
    config = wanted.config_directory
    if {*parts} - {NODE} and config.is_dir() and not config.stat().st_mode & stat.S_IXOTH:
        raise OperationError(f"the services' users cannot enter {config}: protect its files, and run `chmod 755` on it")
    return wanted, _found(wanted, parts, disks)


def _found(wanted: Wanted, parts: list[str], disks: dict[Path, bool]) -> Found:
    folders = [wanted.config_directory, *(path for part in parts for path in wanted.written_folders(part))]
    directories = [path for path in folders if path.is_dir()]
    units = [unit_of(part) for part in PARTS]
    return Found(
        {path: read_file(path) for path in paths_to_read(wanted) if path.exists()},
        {path: system.owner_and_group(path)[0] for path in directories},
        [path for path in directories if all(each.name == "lost+found" for each in path.iterdir())],
        [path for path, is_formatted in disks.items() if is_formatted],
        _known_disks(wanted.config_directory / f"{NODE}.properties"),
        [unit for unit in units if holds("is-active", unit)],
        [unit for unit in units if holds("is-enabled", unit)],
    )


def has_systemd() -> bool:
    return _SYSTEMD_RUNS.is_dir()


def holds(question: str, unit: str) -> bool:
    """`question` is is-active or is-enabled."""
    return has_systemd() and not subprocess.run(["systemctl", question, unit], capture_output=True).returncode


def read_file(path: Path) -> File:
    status = path.stat()
    group = system.owner_and_group(path)[1] if status.st_uid == 0 else "a file that is not root's"
    return File(path, path.read_bytes(), group, stat.S_IMODE(status.st_mode))


def _disks(file: Path) -> dict[Path, bool]:
    """Whether each is formatted. The other settings may need files and variables that only the unit has."""
    node = Settings(
        each
        for each in from_file(file)
        if each.problem or each.name in _OF_OWNER or use_of(each.name) is Use.LOG_DIRECTORY
    )
    found = {}
    for disk in disks_of(node, RealDisk):
        owner, cluster_id = owner_of(disk), node.optional_str("barnabas.cluster.id") or ""
        check_owner(disk, owner, cluster_id, node.int("node.id"), ignore_formatted=True)
        found[Path(disk.directory)] = owner is not None
    return found


def _known_disks(file: Path) -> list[Path] | None:
    if not file.exists():
        return None
    named = paths_in({each.name: each.text for each in from_file(file)})
    return [each.path for each in named if each.use is Use.LOG_DIRECTORY]


def _wanted(folder: Path, parts: list[str], data_directories: list[Path]) -> Wanted:
    files = {str(file.relative_to(folder)): file.read_bytes() for file in sorted(folder.rglob("*")) if file.is_file()}
    for name in filter(None, (AUTHORITY_FILE, *map(certificate_of, parts)) if parts else ()):
        if name not in files:
            raise OperationError(f"{folder / name} is missing: copy the host's whole folder")
    program = Path(sysconfig.get_path("scripts")) / "barnabas"
    check_path(program, "the program")
    check_path(Path(sys.executable).resolve(), "its Python")
    if not program.exists():
        raise OperationError(f"{program} is missing: install Barnabas in a virtual environment, such as /opt/barnabas")
    config = _config_directory(folder / f"{parts[0]}.properties", files) if parts else _installed_config_directory()
    check_path(config, "the directory for the settings")
    for path in data_directories:
        check_path(path, "a data directory")
    units = resources.files("barnabas.deploy") / "systemd"
    templates = {each.name: each.read_text(encoding="utf-8") for each in units.iterdir()}
    return Wanted(folder.resolve(), files, templates, config, data_directories, program, _version())


def _version() -> str:
    """With the hash of its wheel, because two wheels of one version may differ."""
    installed = metadata.distribution("barnabas")
    origin = json.loads(installed.read_text("direct_url.json") or "{}")
    return installed.version + str(origin.get("archive_info", {}).get("hash", ""))


def _config_directory(first: Path, files: Mapping[str, bytes]) -> Path:
    settings = settings_in(files[first.name].decode(errors="replace"), first)
    store = next(filter(None, map(settings.get, _STORES)), None)
    if store is None:
        raise OperationError(f"{first} names no keystore, so it is not from `barnabas secure init`")
    return Path(store).parent


def _installed_config_directory() -> Path:
    units = [file.read_text(encoding="utf-8") for part in PARTS if (file := file_of(service_of(part))).exists()]
    found = re.search(r"^EnvironmentFile=-(.*)/", "".join(units), re.MULTILINE)
    return Path("/etc/barnabas" if found is None else found[1])
