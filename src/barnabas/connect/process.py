"""Runs a worker on trio: the runtime, the herder and the REST API."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

import trio

from barnabas.client.background import Background
from barnabas.client.errors import ClientError
from barnabas.client.security import SecuritySettings
from barnabas.connect.api import ConnectError, SettingError
from barnabas.connect.connector_files import ConnectorFile
from barnabas.connect.herder.herder import Herder
from barnabas.connect.herder.refusals import Refusal
from barnabas.connect.properties import ConnectSettings, read_settings
from barnabas.connect.rest.app import Api
from barnabas.connect.rest.connectors import initial_target
from barnabas.connect.runtime.plugins import PluginError, Plugins
from barnabas.connect.runtime.worker import Worker
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.settings.settings import SettingsError
from barnabas.service.access.brokers import Brokers
from barnabas.service.access.credentials import check_kafka_login
from barnabas.service.web.server import WebServer

if TYPE_CHECKING:
    from barnabas.runtime.tls import TlsListener

log = get_logger(__name__)


@asynccontextmanager
async def running_worker(
    settings: ConnectSettings,
    worker: Worker,
    metrics: Metrics,
    connectors: Sequence[ConnectorFile] = (),
    tls: TlsListener | None = None,
    security: SecuritySettings | None = None,
) -> AsyncIterator[str]:
    """The block gets the API's URL once the worker is ready. At its end the tasks stop in good order.

    `worker` is not open yet. Raises NodeFailure, or SettingsError for a connector that is not valid.
    """
    if settings.idle:
        log.warning("settings have no effect", settings=sorted(settings.idle))
    brokers = _brokers(settings, security) if settings.rest.has_kafka_login else None
    api = Api(settings.rest, brokers)
    if brokers is not None:
        metrics.private_labels = ("connector",)

    def missing() -> list[str]:
        return ["the brokers"] if api.herder is None else []

    try:
        async with Background() as nursery:
            url = await nursery.start(
                WebServer(
                    api.application(), settings.rest.listener, tls=tls, metrics=metrics, missing=missing, gate=api.gate
                ).serve
            )
            async with worker, Herder.open(worker, settings.worker, settings.rest.worker_id(url)) as herder:
                _add_metrics(metrics, herder)
                try:
                    if brokers is not None and not await brokers.have_authorizer():
                        log.warning(
                            "the brokers have no authorizer, so every Kafka user is an administrator of Connect, and "
                            "may use its files and config providers",
                            advice="set authorizer.class.name on all nodes, or let in only the users of a file",
                        )
                    for connector in connectors:
                        await _create(herder, connector)
                    api.herder = herder
                    yield url
                finally:
                    with trio.CancelScope(shield=True):
                        await herder.stop()
    except SettingError as error:
        raise SettingsError([str(error)]) from None
    except (ClientError, ConnectError) as error:
        raise NodeFailure(f"the worker cannot run: {error}") from None


async def serve_locally(
    given: Mapping[str, str],
    task_status: trio.TaskStatus[str],
    *,
    security: SecuritySettings | None = None,
    plugins: Plugins | None = None,
) -> None:
    """Run a worker inside another program, until cancelled. Without a `group.id` it is standalone."""
    settings, metrics = read_settings(given, standalone="group.id" not in given), Metrics()
    worker = Worker(settings.worker, plugins=plugins, metrics=metrics, security=security)
    async with running_worker(settings, worker, metrics, security=security) as url:
        task_status.started(url)
        await trio.sleep_forever()


def _brokers(settings: ConnectSettings, security: SecuritySettings | None) -> Brokers:
    try:
        security = security or settings.worker.secured()
        check_kafka_login(security)
    except (SettingError, ValueError) as error:
        raise SettingsError([str(error)]) from None
    return Brokers(settings.worker.bootstrap_servers, {"client_id": "barnabas-connect", **security})


async def _create(herder: Herder, connector: ConnectorFile) -> None:
    name = connector.config["name"]
    herder.worker.trust(connector.config)
    try:
        await herder.create(name, connector.config, initial_target(connector.initial_state))
    except (Refusal, PluginError) as error:
        raise SettingsError([f"connector {name}: {error}"]) from None


def _add_metrics(metrics: Metrics, herder: Herder) -> None:
    def states() -> Mapping[tuple[str, ...], int]:
        own = herder.own_jobs.items()
        return {(job.connector, status.state.lower()): 1 for job, status in own if not job.is_task}

    metrics.gauge("barnabas_connect_connector_state", "1 for its state.", states, ["connector", "state"])
    metrics.gauge(
        "barnabas_connect_member",
        "1 while the worker is in its group.",
        lambda: int(herder.group.assignment is not None),
    )
    metrics.gauge("barnabas_connect_leader", "1 while the worker leads its group.", lambda: int(herder.group.is_leader))
    metrics.gauge("barnabas_connect_generation", "Grows with each rebalance.", lambda: herder.group.generation)
