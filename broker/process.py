"""Runs a broker: opens its log directories, and makes its logs durable at shutdown (`broker.py`)."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial
from typing import TypeAlias

import trio
from msgspec.structs import replace

from barnabas.broker.broker import Broker
from barnabas.broker.handle import BrokerHandle
from barnabas.broker.log_directories import LogDirectories
from barnabas.broker.parts import BrokerParts
from barnabas.runtime.environment import Environment, MovableClock
from barnabas.runtime.failure import NodeFailure, cause_of
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.process import StopRequest
from barnabas.runtime.settings.settings import Settings
from barnabas.server.quorum.driver import Quorum
from barnabas.server.quorum.metadata_log import MetadataLog
from barnabas.server.startup.corrupt_metadata import open_metadata_log
from barnabas.storage.disk.disk import StorageError

__all__ = ["BrokerHandle", "OwnController", "run_broker"]

OwnController: TypeAlias = Callable[[LogDirectories], AbstractAsyncContextManager[Quorum]]
"""A context manager that runs a controller in the broker's process and directories. The broker follows its quorum."""


async def run_broker(
    settings: Settings,
    *,
    environment: Environment | None = None,
    stop: StopRequest | None = None,
    metrics: Metrics | None = None,
    controller: OwnController | None = None,
    task_status: trio.TaskStatus[BrokerHandle] = trio.TASK_STATUS_IGNORED,
) -> None:
    """Run a broker until `stop` is requested, or for ever. `task_status` gets its handle once the listeners are bound.

    Raises SettingsError or NodeFailure if it cannot start or cannot go on.
    """
    environment = environment or Environment()
    if settings.bool("barnabas.test.controls"):
        clock, moved_ms = MovableClock(environment.clock_ms), environment.moved_ms
        environment = replace(environment, clock_ms=clock, moved_ms=lambda: moved_ms() + clock.ahead_ms())
    directories = LogDirectories(
        settings, environment.disk, has_controller=controller is not None, journal_bytes=environment.journal_bytes
    )
    await environment.threads(directories.open)
    broker: Broker | None = None
    try:
        source = _own_copy(settings, environment, directories) if controller is None else controller(directories)
        async with source as metadata, trio.open_nursery() as nursery:
            broker = Broker(BrokerParts(settings, environment, directories, metadata, metrics or Metrics(), nursery))
            await broker.run(stop or StopRequest(), task_status)
            nursery.cancel_scope.cancel()
        await broker.make_durable()
    except (StorageError, ExceptionGroup) as error:
        cause = cause_of(error)
        raise (NodeFailure(str(cause)) if isinstance(cause, StorageError) else cause) from None
    finally:
        with trio.CancelScope(shield=True):
            await environment.threads(partial(directories.release, -1 if broker is None else broker.epoch))


@asynccontextmanager
async def _own_copy(
    settings: Settings, environment: Environment, directories: LogDirectories
) -> AsyncIterator[MetadataLog]:
    """This broker's copy of the metadata log. Its quorum closes it."""
    yield await open_metadata_log(settings, environment, directories.metadata_directory, directories.cluster_id)
