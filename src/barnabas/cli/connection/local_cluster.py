"""Finds the cluster that `barnabas dev` runs in the current directory, or in one of its subdirectories."""

from __future__ import annotations

import json
from collections.abc import Mapping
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
    urls: Mapping[str, str]
    """Its services, by names such as `connect.url`."""


def find_local_cluster(default_bootstrap: str) -> LocalCluster | None:
    """The cluster that runs here, if any. A stopped one does not count, because its ports may be another's by now.

    If several run in subdirectories, only the one at the default address is an obvious choice.
    """
    if (here := cluster_here()) is not None:
        return here
    found = {directory: _read(directory) for directory in running_below()}
    usual = [cluster for cluster in found.values() if default_bootstrap in cluster.bootstrap.split(",")]
    if len(found) > 1 and not usual:
        listed = " and in ".join(f"{directory} ({cluster.bootstrap})" for directory, cluster in found.items())
        raise UsageError(f"`barnabas dev` runs in {listed}; choose one with --bootstrap")
    return next(iter(usual or found.values()), None)


def cluster_here() -> LocalCluster | None:
    """The cluster that runs in the default directory, or in the current one."""
    return next(map(_read, filter(is_running, _DIRECTORIES)), None)


def local_cluster_at(bootstrap: str) -> LocalCluster | None:
    """The cluster that runs here or in a subdirectory, and has all these brokers."""
    asked = {address.strip().replace("localhost:", "127.0.0.1:") for address in bootstrap.split(",")}
    running = (*filter(is_running, _DIRECTORIES), *running_below())
    started = (_read(directory) for directory in running if (directory / "cluster.json").exists())
    return next((cluster for cluster in started if asked <= set(cluster.bootstrap.split(","))), None)


def _read(directory: Path) -> LocalCluster:
    file = directory / "cluster.json"
    try:
        cluster = json.loads(file.read_text(encoding="utf-8"))
        client_file = directory / "secure" / "client.properties" if cluster.get("secure") else None
        urls = {name: url for name, url in cluster.items() if name.endswith(".url") and url.startswith("http")}
        return LocalCluster(cluster["bootstrap"], client_file, urls)
    except FileNotFoundError:
        raise UsageError(f"`barnabas dev` is still starting in {directory}; try again when it is ready") from None
    except (OSError, ValueError, KeyError, AttributeError) as error:
        raise UsageError(f"{file} cannot be read ({error}); name the cluster with --bootstrap") from None
