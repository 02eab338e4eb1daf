"""A node with both roles (`process.roles=broker,controller`): a controller and a broker in one process.

As in Apache Kafka, they have one id, one set of log directories and one metadata log: the broker follows the quorum
through its own controller. The controller starts first and stops last, because the broker needs it for its own stop. If
one of them fails, both stop.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Final

import trio
from msgspec.structs import replace

from barnabas.broker.log_directories import LogDirectories
from barnabas.broker.process import BrokerHandle, run_broker
from barnabas.controller.process import ControllerHandle, MetadataHome, run_controller
from barnabas.runtime.environment import Environment
from barnabas.runtime.failure import cause_of
from barnabas.runtime.http.node_listener import bind_pages
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.process import StopRequest
from barnabas.runtime.settings.settings import Settings
from barnabas.server.quorum.driver import Quorum
from barnabas.server.settings.roles import parts_of


async def run_both_roles(
    settings: Settings,
    *,
    environment: Environment | None = None,
    stop: StopRequest | None = None,
    metrics: Metrics | None = None,
    task_status: trio.TaskStatus[BrokerHandle] = trio.TASK_STATUS_IGNORED,
) -> None:
    """Run both until `stop` is requested, or forever. `task_status` gets the broker's handle once all listeners are
    bound.

    Raises SettingsError or NodeFailure if one of them cannot start or cannot continue.
    """
    environment, metrics = environment or Environment(), metrics or Metrics()
    parts = parts_of(settings)
    controller = _Controller(parts["controller"], environment, metrics)
    try:
        async with trio.open_nursery() as companions:
            async with trio.open_nursery() as nodes:
                run = partial(run_broker, parts["broker"], environment=environment, stop=stop, metrics=metrics)
                broker: BrokerHandle = await nodes.start(partial(run, controller=controller.running))
                both = _both(broker, controller.handle)
                http = await bind_pages(settings, environment.network, metrics, both.missing, both.status)
                if http is not None:
                    companions.start_soon(http.serve)
                task_status.started(replace(both, http_port=None if http is None else http.port))
            companions.cancel_scope.cancel()
    except ExceptionGroup as error:
        raise cause_of(error) from None


class _Controller:
    """The controller beside the broker. `handle` is set before the broker starts."""

    handle: ControllerHandle

    def __init__(self, settings: Settings, environment: Environment, metrics: Metrics) -> None:
        self._settings: Final = settings
        self._environment: Final = environment
        self._metrics: Final = Metrics()
        metrics.include(self._metrics, role="controller")

    @asynccontextmanager
    async def running(self, directories: LogDirectories) -> AsyncIterator[Quorum]:
        """Run the controller on the broker's directories for the duration of the `with` block."""
        run = partial(run_controller, self._settings, environment=self._environment, metrics=self._metrics)
        stop = StopRequest()
        async with trio.open_nursery() as nursery:
            home = MetadataHome(directories.metadata_directory, directories.cluster_id)
            self.handle = await nursery.start(partial(run, stop=stop, home=home))
            yield self.handle.quorum
            stop.request("the broker has stopped")


def _both(broker: BrokerHandle, controller: ControllerHandle) -> BrokerHandle:
    """The broker's handle, with the state of both."""

    def missing() -> list[str]:
        return [*controller.missing(), *broker.missing()]

    def status() -> dict[str, object]:
        both = {"role": "broker,controller", "ready": not missing(), "controller": controller.status()}
        return {**broker.status(), **both}

    return replace(broker, missing=missing, status=status)
