"""Runs one node of the registry: reads the schemas, then serves requests until it is stopped."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

import trio

import barnabas
from barnabas.client.admin import Admin
from barnabas.client.admin.growing import ENOUGH_REPLICAS
from barnabas.client.background import Background
from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError
from barnabas.net.addresses import host_port_text
from barnabas.net.transport import Network
from barnabas.registry.decisions.decision import Decision
from barnabas.registry.errors import store_failed
from barnabas.registry.formats.library import Library, Limits
from barnabas.registry.log.reader import LogReader
from barnabas.registry.log.writer import LogWriter
from barnabas.registry.rest.api import Api
from barnabas.registry.rest.front import guarded
from barnabas.registry.rest.http import handler
from barnabas.registry.rest.metrics import RequestStatistics, add_registry_metrics
from barnabas.registry.rest.response_cache import ResponseCache
from barnabas.registry.settings import RegistrySettings
from barnabas.registry.state import State
from barnabas.registry.workers import Workers
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.http.node_pages import probe_pages, show
from barnabas.runtime.http.server import Handler, HttpLimits, HttpRequest, HttpResponse, HttpServer
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.service.access.callers import Authority
from barnabas.service.topic_log import CompactedTopic
from barnabas.service.witness import Witness

if TYPE_CHECKING:
    from barnabas.runtime.tls import TlsListener

log = get_logger(__name__)

T = TypeVar("T")
CHARACTER_BYTES: Final = 6
"""The most bytes that JSON needs for a character."""
_USUAL_BYTES: Final = 1024 * 1024
"""The usual batch size limit. The topic's `max.message.bytes` is never set below it."""


@dataclass(frozen=True, slots=True)
class SchemaLog:
    """See `barnabas.registry.rest.api.Log`."""

    reader: LogReader
    writer: LogWriter

    @property
    def state(self) -> State:
        return self.reader.state

    async def catch_up(self) -> None:
        try:
            await self.reader.catch_up()
        except ClientError as error:
            raise store_failed(str(error)) from None

    async def write(self, decide: Callable[[State], Decision[T]]) -> T:
        return await self.writer.write(decide)


async def run_registry(
    settings: RegistrySettings,
    cluster: Cluster,
    network: Network,
    *,
    tls: TlsListener | None = None,
    metrics: Metrics | None = None,
    brokers: Authority | None = None,
    task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED,
) -> None:
    """Run until cancelled. Reports the registry's URL to `task_status` once clients can use it.

    `cluster` must be open. The registry's own clients connect through `network`, which `tls` encrypts. `metrics`
    receives the registry's metrics. With `brokers`, Kafka's users log in. Raises NodeFailure if it cannot start.
    """
    library = Library(Limits(settings.max_characters, settings.max_references))
    workers = Workers(settings.threads)
    reader = LogReader(
        cluster,
        settings.topic,
        State(settings.level, settings.min_id),
        settings.skips_corruption_before,
        settings.group,
    )
    writer = LogWriter(reader, settings.timeout, workers)
    api = Api(
        SchemaLog(reader, writer), library, lambda: cluster.view.cluster_id or "", lambda: barnabas.__version__, workers
    )
    most_bytes = settings.max_characters * CHARACTER_BYTES
    limits = HttpLimits(max_connections=settings.max_connections)
    pages = partial(handler, api, most_bytes, kept=ResponseCache(reader.state))
    requests = RequestStatistics()
    metrics, ready = metrics or Metrics(), trio.Event()
    add_registry_metrics(metrics, reader, requests)
    probed = with_probes(metrics, ready)
    measured = requests.measured(
        guarded(lambda rights, caller: partial(probed, pages(rights, caller)), settings, brokers)
    )
    http = HttpServer(network, settings.address, measured, limits, setting="listeners", tls=tls)
    await http.bind()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(http.serve)
        await nursery.start(_follow, cluster, settings, reader)
        ready.set()
        url = f"{'http' if tls is None else 'https'}://{host_port_text(http.host, http.port)}"
        log.info("registry ready", url=url, subjects=len(list(reader.state.subjects)), skipped=reader.skipped)
        task_status.started(url)


async def _follow(
    cluster: Cluster, settings: RegistrySettings, reader: LogReader, task_status: trio.TaskStatus[None]
) -> None:
    risk = "If records still use lost schemas, first set barnabas.schema.min.id above their ids"
    witness = Witness(cluster, settings.topic, risk=risk)
    reader.after_commit = witness.record
    try:
        async with Background() as nursery:
            await nursery.start(witness.watch)
            await ensure_topic(cluster, settings)
            await reader.run(task_status)
    except ClientError as error:
        raise NodeFailure(f"the registry cannot run: {error}") from None


def with_probes(metrics: Metrics, ready: trio.Event) -> Callable[[Handler, HttpRequest], Awaitable[HttpResponse]]:
    """Probes get a response at once. Other requests wait until the schemas are read."""
    pages = probe_pages(metrics, lambda: [] if ready.is_set() else ["the schemas"])
    probes = show(pages)

    async def handle(api: Handler, request: HttpRequest) -> HttpResponse:
        if request.path in pages:
            return await probes(request)
        if not ready.is_set():
            await ready.wait()
        return await api(request)

    return handle


async def ensure_topic(cluster: Cluster, settings: RegistrySettings) -> None:
    """Create the topic of the schemas, or check the one that exists. Raises ClientError."""
    brokers = len((await Admin(cluster).describe_cluster()).brokers)
    configs = {"max.message.bytes": str(max(_USUAL_BYTES, settings.max_characters * CHARACTER_BYTES))}
    replicas: int | None = min(settings.replication_factor, brokers)
    if brokers < settings.replication_factor == ENOUGH_REPLICAS:
        replicas = None  # the topic may grow with its cluster, and then so does the brokers' minimum
    elif settings.replication_factor != -1:  # the brokers' default goes with their replication factor
        # So that a schema on only one broker is not acknowledged.
        configs["min.insync.replicas"] = str(max(1, min(settings.replication_factor, brokers) - 1))
    # Any other name may be a mistake, and compaction would destroy that topic's records.
    may_change = settings.topic == "_schemas"
    await CompactedTopic(settings.topic, 1, replicas, configs).prepare(cluster, may_change=may_change, synced=True)
