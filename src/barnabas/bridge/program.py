"""Runs a bridge, as a process of its own or inside another program."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any

import trio

from barnabas.bridge.api.app import Api
from barnabas.bridge.api.call import Bridge
from barnabas.bridge.settings import VOCABULARY, BridgeSettings, read_settings
from barnabas.client.background import Background
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.tls import TlsListener
from barnabas.service.program import Service, check_service, run_service
from barnabas.service.sources import process_settings, refuse_two_spellings
from barnabas.service.web.server import WebServer


def run(config: Path | None, overrides: Sequence[str], *, channel: int | None = None) -> int:
    """Run a bridge until a signal stops it. Returns the exit code. For `channel`, see `server.supervised`."""
    return run_service(VOCABULARY, _prepare, config, overrides, channel)


def check(config: Path) -> None:
    """Raises SettingsError."""
    check_service(VOCABULARY, _prepare, config)


def _prepare(given: Mapping[str, str]) -> Service:
    settings = read_settings(given)
    refuse_two_spellings(given)
    http = settings.http
    return Service(
        "bridge.url",
        process_settings(given, encrypts=http.listener.encrypts),
        partial(running_bridge, settings),
        encrypts=http.listener.encrypts,
        exposes_passwords=(http.has_kafka_login or bool(http.users)) and http.listener.is_overheard,
        public_url=http.listener.public_url,
        waits_for="the listener",
    )


@asynccontextmanager
async def running_bridge(settings: BridgeSettings, metrics: Metrics, tls: TlsListener | None) -> AsyncIterator[str]:
    """The block gets the URL. The listener closes before the clients, so that no request meets a closed one."""
    async with Background() as clients, Background() as requests:
        api = Api(Bridge(settings, clients, metrics))
        server = WebServer(api.application(), settings.http.listener, tls=tls, metrics=metrics, gate=api.gate)
        yield await requests.start(server.serve)


async def serve_locally(
    given: Mapping[str, str], task_status: trio.TaskStatus[str], security: Mapping[str, Any] | None = None
) -> None:
    """Run a bridge inside another program, until cancelled."""
    async with running_bridge(read_settings(given, security), Metrics(), None) as url:
        task_status.started(url)
        await trio.sleep_forever()
