"""Keeps a host's brokers running, and reports for all of them."""

from __future__ import annotations

import os
import signal
import socket
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import msgpack
import trio

from barnabas.backoff import ExponentialBackoff
from barnabas.local.cores.forker import Main, forker
from barnabas.local.cores.reports import Report, merged, stream_of
from barnabas.net.transport import TcpNetwork
from barnabas.runtime.environment import in_thread
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.http.node_listener import bind_pages
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.process import EXIT_SETTINGS, NodeProcess, StopRequest, run_process
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.runtime.systemd import keep_systemd_informed
from barnabas.server.startup.node_checks import warn_of_exposed_names

log = get_logger(__name__)

_DOWN: Final = Report(["its process"], {})
_FIRST_PAUSE, _LONGEST_PAUSE = 0.5, 30.0
_SILENCE: Final = 8.0
"""Seconds. By default, Prometheus waits for ten."""
_HUNG, _HUNG_AT_START, _HUNG_AT_STOP = 45, 600, 60
"""Seconds of silence after which a broker is killed."""


def run_host(settings: Settings, ids: Sequence[int], main: Main, when_ready: Callable[[], None] | None) -> int:
    """Returns the exit code."""
    with forker(main) as start:
        host = partial(_run, {id: partial(start, number) for number, id in enumerate(ids)}, when_ready)
        return run_process(host, settings, node=f"host-{ids[0]}")


class _Broker:
    def __init__(self, id: int, start: Callable[[], socket.socket], stop: StopRequest) -> None:
        self.id: Final = id
        self.report = _DOWN
        self.restarts = 0
        self.failure: NodeFailure | SettingsError | None = None
        self.has_started: Final = trio.Event()
        self.was_ready: Final = trio.Event()
        self._start: Final = start
        self._stop: Final = stop
        self._stream: trio.SocketStream | None = None
        self._silent_seconds = 0
        self._is_starting = True
        self._page = b""
        self._asked: trio.Event | None = None
        self._ended: Final = trio.Event()

    def missing(self) -> Sequence[str]:
        return ["a sign of life"] if self._is_silent_for(_SILENCE) else self.report.missing

    def _is_silent_for(self, seconds: float) -> bool:
        return self._stream is not None and self._silent_seconds > seconds

    def is_live(self) -> bool:
        return self._is_starting or not self._is_silent_for(_SILENCE)

    async def _watch(self) -> None:
        """Counts its own turns and reads no clock, so that time in which the host stood still too does not count."""
        while True:
            await trio.sleep(1)
            self._silent_seconds += 1
            limit = _HUNG_AT_START if self._is_starting else _HUNG
            if self._silent_seconds == limit and self.report.pid is not None and not self._stop.requested:
                log.error("a broker hangs, and is killed", broker=self.id, silent_seconds=limit)
                with suppress(ProcessLookupError):
                    os.kill(self.report.pid, signal.SIGKILL)

    async def keep_running(self) -> None:
        """A broker that cannot start at all stops the host, as it would stop a node."""
        backoff = ExponentialBackoff(_FIRST_PAUSE, _LONGEST_PAUSE)
        try:
            while not self._stop.requested:
                began = trio.current_time()
                code = await self._run_once()
                if self._stop.requested:
                    if code:
                        raise NodeFailure(f"broker {self.id} has failed; the lines above say why")
                    break
                if not self.has_started.is_set():
                    why = f"broker {self.id} could not start; the lines above say why"
                    raise SettingsError([why]) if code == EXIT_SETTINGS else NodeFailure(why)
                if trio.current_time() - began > _LONGEST_PAUSE:
                    backoff.reset()
                log.error("a broker has ended", broker=self.id, restart_in=backoff.pause)
                with trio.move_on_after(backoff.next()):
                    await self._stop.wait()
                self.restarts += 1
        except (NodeFailure, SettingsError) as failure:
            self.failure = failure
            self._stop.request(str(failure))
        self._ended.set()

    async def _run_once(self) -> int | None:
        """Returns the exit code, if the broker could report it."""
        code = None
        reports = msgpack.Unpacker(max_buffer_size=0)
        async with stream_of(self._start()) as stream, trio.open_nursery() as nursery:
            self._stream, self._silent_seconds, self._is_starting = stream, 0, True
            nursery.start_soon(self._watch)
            with suppress(trio.BrokenResourceError):
                async for data in stream:
                    reports.feed(data)
                    for each in reports:
                        if isinstance(each, int):
                            code = each
                        else:
                            self._heard(Report(*each))
            self._stream, self.report = None, _DOWN
            self._got_page(b"")
            nursery.cancel_scope.cancel()
        return code

    def _heard(self, report: Report) -> None:
        self.report, self._silent_seconds = report, 0
        if report.status:
            self.has_started.set()
        if not report.missing:
            self._is_starting = False
            self.was_ready.set()
        if report.metrics is not None:
            self._got_page(report.metrics)

    def _got_page(self, page: bytes) -> None:
        if self._asked is not None:
            self._asked.set()
        self._page, self._asked = page, None

    async def metrics(self) -> bytes:
        """Empty if the broker is down or silent."""
        if self._stream is not None and not self._is_silent_for(_SILENCE):
            with trio.move_on_after(_SILENCE), suppress(OSError):
                if self._asked is None:
                    os.write(self._stream.socket.fileno(), b"m")
                    self._asked = trio.Event()
                await self._asked.wait()
                return self._page
        return b""

    async def end(self) -> None:
        """After the host was asked to stop. It waits as long as the broker shows signs of life."""
        if self._stream is not None:
            with suppress(OSError):
                self._stream.socket.shutdown(socket.SHUT_WR)
        while self._stream is not None:
            if self._is_silent_for(_HUNG_AT_STOP):
                self.failure = NodeFailure(f"broker {self.id} hangs, and is killed")
                return
            with trio.move_on_after(1):
                await self._ended.wait()


class _AllMetrics(Metrics):
    def __init__(self, brokers: Sequence[_Broker]) -> None:
        super().__init__()
        self._brokers: Final = brokers
        self.gauge(
            "barnabas_host_broker_ready",
            "1 if this broker of the host runs and is ready.",
            lambda: {(str(each.id),): int(not each.missing()) for each in brokers},
            ["node_id"],
        )
        self.counter(
            "barnabas_host_broker_restarts",
            "How often the host has started this broker again.",
            lambda: {(str(each.id),): each.restarts for each in brokers},
            ["node_id"],
        )

    async def page(self, *, with_names: bool = False) -> bytes:
        pages: dict[int | None, bytes] = {None: await super().page()}

        async def ask(broker: _Broker) -> None:
            pages[broker.id] = await broker.metrics()

        async with trio.open_nursery() as nursery:
            for each in self._brokers:
                nursery.start_soon(ask, each)
        return await in_thread(partial(merged, pages))


async def _run(
    starters: Mapping[int, Callable[[], socket.socket]], when_ready: Callable[[], None] | None, process: NodeProcess
) -> None:
    """The first broker starts first and stops last: it owns the directories, and may also be a controller."""
    first, *others = brokers = [_Broker(id, start, process.stop) for id, start in starters.items()]

    def missing() -> list[str]:
        return [f"broker {each.id}: {what}" for each in brokers for what in each.missing()]

    def is_live() -> bool:
        return all(each.is_live() for each in brokers)

    def status() -> dict[str, object]:
        states = {str(each.id): {**each.report.status, "ready": not each.missing()} for each in brokers}
        return {"role": "host", "ready": not missing(), "brokers": states}

    async def start_all(nursery: trio.Nursery) -> None:
        nursery.start_soon(first.keep_running)
        await first.has_started.wait()
        for each in others:
            nursery.start_soon(each.keep_running)
        for each in brokers:
            await each.was_ready.wait()
        log.info("host ready", brokers=list(starters))
        if when_ready is not None:
            when_ready()

    pages = await bind_pages(process.settings, TcpNetwork(), _AllMetrics(brokers), missing, status, is_live=is_live)
    warn_of_exposed_names(process.settings)
    async with trio.open_nursery() as nursery:
        if pages is not None:
            nursery.start_soon(pages.serve)
        nursery.start_soon(keep_systemd_informed, missing, process.stop)
        nursery.start_soon(start_all, nursery)
        await process.stop.wait()
        async with trio.open_nursery() as ending:
            for each in others:
                ending.start_soon(each.end)
        await first.end()
        nursery.cancel_scope.cancel()
    for each in brokers:
        if each.failure is not None:
            raise each.failure
