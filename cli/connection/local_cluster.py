"""Finds the cluster that `barnabas dev` runs in the current directory, or in one of its subdirectories."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from barnabas.cli.failures import UsageError
from barnabas.local.discovery import is_running, running_below

_DIRECTORIES: Final = (Path(".barnabas"), Path())
"""The default of `dev --dir`, and the current directory itself."""


@dataclass(frozen=True, slots=True)
class LocalCluster:
    """The address of a development cluster, and its client properties file if it is secure."""

    bootstrap: str
    client_file: Path | None


def find_local_cluster(default_bootstrap: str) -> LocalCluster | None:
    """The cluster that runs here, if any. A stopped one does not count, because its ports may be another's by now.

    If several run in subdirectories, only the one at the default address is an obvious choice.
    """
    if (directory := next(filter(is_running, _DIRECTORIES), None)) is not None:
        return _read(directory)
    found = {directory: _read(directory) for directory in running_below()}
    usual = [cluster for cluster in found.values() if default_bootstrap in cluster.bootstrap.split(",")]
    if len(found) > 1 and not usual:
        listed = " and in ".join(f"{directory} ({cluster.bootstrap})" for directory, cluster in found.items())
        raise UsageError(f"`barnabas dev` runs in {listed}; choose one with --bootstrap")
    return next(iter(usual or found.values()), None)


def _read(directory: Path) -> LocalCluster:
    file = directory / "cluster.json"
    try:
        cluster = json.loads(file.read_text(encoding="utf-8"))
        client_file = directory / "secure" / "client.properties" if cluster.get("secure") else None
        return LocalCluster(cluster["bootstrap"], client_file)
    except FileNotFoundError:
        raise UsageError(f"`barnabas dev` is still starting in {directory}; try again when it is ready") from None
    except (OSError, ValueError, KeyError, AttributeError) as error:
        raise UsageError(f"{file} cannot be read ({error}); name the cluster with --bootstrap") from None
