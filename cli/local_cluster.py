"""Finds the cluster that `barnabas dev` runs in the current directory."""

from __future__ import annotations

import fcntl
import json
from pathlib import Path
from typing import Final

from barnabas.cli.failures import UsageError
from barnabas.protocol.dataclass import dataclass

_DIRECTORIES: Final = (Path(".barnabas"), Path())
"""The default of `dev --dir`, and the current directory itself."""


@dataclass(frozen=True, slots=True)
class LocalCluster:
    """The address of a development cluster, and its client properties file if it is secure."""

    bootstrap: str
    client_file: Path | None


def find_local_cluster() -> LocalCluster | None:
    """The cluster that runs here, if any. A stopped one does not count, because its ports may be another's by now."""
    directory = next(filter(_is_running, _DIRECTORIES), None)
    if directory is None:
        return None
    file = directory / "cluster.json"
    try:
        cluster = json.loads(file.read_text(encoding="utf-8"))
        client_file = directory / "secure" / "client.properties" if cluster.get("secure") else None
        return LocalCluster(cluster["bootstrap"], client_file)
    except FileNotFoundError:
        raise UsageError(f"`barnabas dev` is still starting in {directory}; try again when it is ready") from None
    except (OSError, ValueError, KeyError, AttributeError) as error:
        raise UsageError(f"{file} cannot be read ({error}); name the cluster with --bootstrap") from None


def _is_running(directory: Path) -> bool:
    """`barnabas dev` and its nodes hold this lock until the last of them has exited."""
    try:
        with (directory / ".dev.lock").open("rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    except (FileNotFoundError, NotADirectoryError, PermissionError):
        return False
    return False
