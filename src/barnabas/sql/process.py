"""Runs a server on trio: the engine and the REST API."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

import trio

from barnabas.client.background import Background
from barnabas.client.errors import ClientError
from barnabas.client.security import SecuritySettings
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.service.web.server import WebServer
from barnabas.sql.engine.engine import Engine
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.engine.users import brokers_of
from barnabas.sql.errors import SqlError
from barnabas.sql.properties import ServerSettings, read_settings
from barnabas.sql.rest.app import Api

if TYPE_CHECKING:
    from barnabas.runtime.tls import TlsListener


@asynccontextmanager
async def running_server(
    settings: ServerSettings, metrics: Metrics, tls: TlsListener | None = None
) -> AsyncIterator[str]:
    """The block gets the API's URL once the server is ready. Raises NodeFailure.

    The listener opens first, so that a port in use is reported at once. It also closes first, so that no request meets
    an engine that is half closed.
    """
    api, serving, has_stopped = Api(settings.rest, brokers_of(settings.engine)), trio.CancelScope(), trio.Event()

    def missing() -> list[str]:
        return ["the brokers"] if api.engine is None else []

    server = WebServer(
        api.application(), settings.rest.listener, tls=tls, metrics=metrics, missing=missing, gate=api.gate
    )
    if settings.rest.has_kafka_login:
        metrics.private_labels = ("query", "topic", "store", "step", "sub_topology")

    async def serve(task_status: trio.TaskStatus[str]) -> None:
        try:
            with serving:
                await server.serve(task_status=task_status)
        finally:
            has_stopped.set()

    try:
        async with Background() as nursery:
            url = await nursery.start(serve)
            async with Engine(settings.engine, metrics=metrics) as api.engine:
                try:
                    yield url
                finally:
                    serving.cancel()
                    with trio.CancelScope(shield=True):
                        await has_stopped.wait()
    except (ClientError, Refused, SqlError) as error:
        raise NodeFailure(f"the SQL server cannot run: {error}") from None


async def serve_locally(
    given: Mapping[str, str], task_status: trio.TaskStatus[str], *, security: SecuritySettings | None = None
) -> None:
    """Run a server inside another program, until cancelled."""
    async with running_server(read_settings(given, security), Metrics()) as url:
        task_status.started(url)
        await trio.sleep_forever()
