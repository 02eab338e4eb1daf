"""Runs the nodes of a directory in tests/cluster/formats with this release's code.

They run on a network in memory, so no stored address can reach anything but a node of the same test.
"""

from __future__ import annotations

import shutil
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Final

import trio

from barnabas.broker.process import run_broker
from barnabas.client import Cluster
from barnabas.controller.process import run_controller
from barnabas.local.both_roles import run_both_roles
from barnabas.net.memory import MemoryNetwork
from barnabas.protocol.records.batch import iter_batches
from barnabas.runtime.environment import Environment
from barnabas.runtime.process import StopRequest
from barnabas.runtime.settings.settings import Settings
from tests.support.clusters.in_process import until
from tests.support.releases.stored_parts import Site

_FORMATS: Final = Path(__file__).parents[2] / "cluster" / "formats"
_RUN: Final = {"source": run_both_roles, "controller": run_controller, "broker": run_broker}
_ANY_TIMESTAMP: Final = f"log.message.timestamp.after.max.ms={2**63 - 1}"


def formats(since: int = 1) -> list[int]:
    return sorted(number for path in _FORMATS.iterdir() if (number := int(path.name)) >= since)


def copy_of(number: int, home: Path) -> Site:
    """Its clock goes on from the controller's last record. By the real time, offsets and state may have expired."""
    shutil.copytree(_FORMATS / str(number), home)
    segments = home.glob("controller-*/data/__cluster_metadata-0/*.log")
    last_ms = max(batch.max_timestamp for segment in segments for batch in iter_batches(segment.read_bytes()))
    copied_at = time.monotonic()
    return Site(home, MemoryNetwork(), lambda: last_ms / 1000 + time.monotonic() - copied_at)


@asynccontextmanager
async def running(site: Site) -> AsyncIterator[Cluster]:
    environment, stop = Environment(network=site.network, clock_ms=lambda: int(1000 * site.clock())), StopRequest()
    async with trio.open_nursery() as nursery:
        handles = []
        for file in sorted(site.home.glob("*/*.properties"), reverse=True):
            overrides = [f"log.dirs={file.parent / 'data'}", "http.listener=none", _ANY_TIMESTAMP]
            if file.stem == "broker" and (site.home / "bucket").exists():
                overrides.append(f"barnabas.remote.storage.url={(site.home / 'bucket').as_uri()}")
            settings = Settings.load(file, environment={}, overrides=overrides)
            handles.append(await nursery.start(partial(_RUN[file.stem], settings, environment=environment, stop=stop)))
        await until(lambda: all(handle.ready() for handle in handles))
        async with site.cluster() as cluster:
            yield cluster
        stop.request("the test is over")
