"""MirrorMaker as a process of its own."""

from __future__ import annotations

import os
import socket
import sys
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Final

import trio

from barnabas.client.background import Background
from barnabas.client.errors import AuthenticationFailed, BrokerError, ClientError
from barnabas.connect.api import ConnectError
from barnabas.connect.herder.herder import Herder
from barnabas.connect.mirror_maker.flows import Flow, MirrorMakerFile
from barnabas.connect.runtime.task import Task
from barnabas.connect.runtime.worker import Worker
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.process import NodeProcess, report, run_process
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.service.program import watched
from barnabas.service.sources import as_written

log = get_logger(__name__)
_RETRY_SECONDS: Final = 5.0


def run(config: Path, overrides: Sequence[str], targets: Sequence[str]) -> int:
    """Run the file's flows until a signal stops them. Returns the exit code."""
    repeated: list[str] = []
    try:
        file = MirrorMakerFile(as_written(config, overrides, repeated))
        flows, settings = file.flows(targets), Settings.of({"http.listener": "none", **file.of_process})
    except SettingsError as error:
        return report(error)
    settings.repeated.extend(repeated)
    return run_process(partial(_main, flows, file.idle), settings, node="mirrormaker")


class MirrorMaker:
    """The workers of some flows. Each goes on while the target of another is down."""

    def __init__(self, flows: Sequence[Flow]) -> None:
        self._workers: Final = {str(flow): (flow, Worker(flow.worker)) for flow in flows}
        self._herders: Final[dict[str, Herder]] = {}
        self.on_start: Callable[[], None] = lambda: None
        """Called whenever a flow has started."""

    def missing(self) -> list[str]:
        """The flows that do not run yet."""
        return [name for name in self._workers if name not in self._herders]

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """At the block's end the tasks stop in good order. Raises SettingsError and NodeFailure."""
        if mistakes := [mistake for each in self._workers.values() for mistake in await _mistakes(*each)]:
            raise SettingsError(list(dict.fromkeys(mistakes)))
        async with Background() as nursery:
            for flow, worker in self._workers.values():
                nursery.start_soon(self._keep_running, flow, worker)
            yield
            async with trio.open_nursery() as stopping:
                for herder in self._herders.values():
                    stopping.start_soon(herder.stop)

    async def _keep_running(self, flow: Flow, worker: Worker) -> None:
        while True:
            try:
                await self._run(flow, worker)
            except (ClientError, ConnectError) as error:
                if _needs_a_person(error):
                    raise NodeFailure(f"{flow} cannot run: {error}") from None
                log.warning("a flow waits for its target", flow=str(flow), reason=str(error))
            finally:
                self._herders.pop(str(flow), None)
            await trio.sleep(_RETRY_SECONDS)

    async def _run(self, flow: Flow, worker: Worker) -> None:
        async with worker, Herder.open(worker, flow.worker, f"{socket.gethostname()}:{os.getpid()}/{flow}") as herder:
            stored = (await herder.state()).connectors
            for name, config in flow.connectors.items():
                if name not in stored or stored[name].config != config:
                    await herder.put(name, config)
            self._herders[str(flow)] = herder
            log.info("flow ready", flow=str(flow))
            self.on_start()
            await trio.sleep_forever()

    def add_metrics(self, metrics: Metrics) -> None:
        def tasks() -> Mapping[tuple[str, ...], Task]:
            found = ((flow, task) for flow, (_, worker) in self._workers.items() for task in worker.tasks)
            return {(flow, task.connector, str(task.number)): task for flow, task in found}

        labels = ("flow", "connector", "task")
        metrics.gauge(
            "barnabas_mirrormaker_task_state",
            "1 for the state that a task of this process is in.",
            lambda: {(*key, task.state.lower()): 1 for key, task in tasks().items()},
            (*labels, "state"),
        )
        metrics.counter(
            "barnabas_mirrormaker_records_written",
            "Records that the target has acknowledged.",
            lambda: {key: task.statistics.records_written for key, task in tasks().items()},
            labels,
        )


def _needs_a_person(error: Exception) -> bool:
    is_refusal = isinstance(error, BrokerError) and error.code.name.endswith("AUTHORIZATION_FAILED")
    return is_refusal or isinstance(error, AuthenticationFailed | ConnectError)


async def _mistakes(flow: Flow, worker: Worker) -> list[str]:
    mistakes = []
    for config in flow.connectors.values():
        worker.trust(config)
        mistakes += [f"{flow}: {error}" for error in (await worker.validate(config)).errors]
    return mistakes


async def _main(flows: Sequence[Flow], idle: Sequence[str], process: NodeProcess) -> None:
    if idle:
        log.warning("settings have no effect", settings=idle)
    maker = MirrorMaker(flows)
    maker.add_metrics(process.metrics)
    process.may_end_at_once = lambda: len(maker.missing()) == len(flows)

    def maybe_announce() -> None:
        if not maker.missing():
            maker.on_start = lambda: None
            process.started()
            print(f"ready: {', '.join(map(str, flows))}", file=sys.__stdout__, flush=True)

    maker.on_start = maybe_announce
    async with watched(process, "mirrormaker", maker.missing), maker.running():
        await process.stop.wait()
