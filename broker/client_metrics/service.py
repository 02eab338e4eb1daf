"""Answers clients that ask for subscriptions and push metrics, and shows the pushed metrics on `/metrics`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from barnabas.broker.client_metrics.series import ClientSeries
from barnabas.broker.client_metrics.sessions import Session, Sessions, Wanted
from barnabas.metadata.client_metrics_configs import CLIENT_METRICS_CONFIGS
from barnabas.metadata.records import ResourceType
from barnabas.protocol.errors import ErrorCode, RemoteProtocolError, WireError
from barnabas.protocol.otlp import Point, read_points
from barnabas.protocol.records.compression import Compression, DecompressionLimitExceeded, decompress
from barnabas.protocol.types import uuid_text
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import family_of
from barnabas.server.settings.client_subscriptions import parse_subscription

if TYPE_CHECKING:
    from prometheus_client.metrics_core import Metric

    from barnabas.broker.metadata.cache import MetadataCache
    from barnabas.metadata.configs import ConfigsImage
    from barnabas.protocol.messages.push_telemetry import PushTelemetryRequest
    from barnabas.runtime.environment import Threads
    from barnabas.runtime.monitoring.metrics import Metrics
    from barnabas.runtime.settings.settings import Settings
    from barnabas.server.requests.dispatch import Request
    from barnabas.server.settings.client_subscriptions import Subscription

log = get_logger(__name__)

_SHORTEST_LIFE: Final = 60.0
_SILENT_INTERVALS: Final = 3
"""After this many intervals without a push, a client's values are dropped."""


class ClientMetrics:
    """Times are in seconds."""

    def __init__(self, settings: Settings, cache: MetadataCache, clock: Callable[[], float], threads: Threads) -> None:
        self.max_bytes: Final = settings.int("telemetry.max.bytes")
        """The size limit of a push, compressed or not."""
        self._cache = cache
        self._max_series = settings.int("barnabas.metrics.max.client.series")
        self._clock = clock
        self._threads = threads
        self._sessions = Sessions(self.max_bytes)
        self._series = ClientSeries(self._max_series)
        self._configs: ConfigsImage | None = None
        self._subscriptions: Sequence[Subscription] = ()

    @property
    def are_wanted(self) -> bool:
        """Whether there is a subscription."""
        return bool(self._current_subscriptions())

    def ask(self, request: Request[Any], instance_id: bytes) -> Session:
        """A client asks which metrics to push. WireError if it asks too early."""
        wanted = self._wanted(request, instance_id)
        return self._sessions.handle_question(instance_id, request.connection.peer, wanted, self._clock())

    async def push(self, request: Request[PushTelemetryRequest]) -> None:
        """A client has pushed metrics. WireError if they are refused."""
        body, now = request.body, self._clock()
        wanted = self._wanted(request, body.client_instance_id)
        session = self._sessions.handle_push(body, request.connection.peer, wanted, now)
        try:
            # Parsing a large push on the event loop would keep other clients waiting too long.
            points, left_out = await self._threads(partial(self._read, body, session.wanted))
        except DecompressionLimitExceeded:
            raise WireError(ErrorCode.TELEMETRY_TOO_LARGE) from None
        except RemoteProtocolError as error:
            log.info("client metrics cannot be read", client=request.header.client_id, reason=str(error))
            raise WireError(ErrorCode.INVALID_RECORD) from None
        lifetime = max(_SHORTEST_LIFE, _SILENT_INTERVALS * session.wanted.interval_ms / 1000)
        self._series.take(
            uuid_text(body.client_instance_id),
            request.header.client_id or "",
            points,
            now,
            _SHORTEST_LIFE if body.terminating else lifetime,
            left_out=left_out,
        )

    def _read(self, body: PushTelemetryRequest, wanted: Wanted) -> tuple[list[Point], int]:
        """The requested values, up to the limit, and the number of values left out."""
        data = decompress(Compression(body.compression_type), body.metrics, self.max_bytes)
        points = (point for point in read_points(data) if wanted.includes(point.name))
        return list(islice(points, self._max_series)), sum(1 for _ in points)

    def _wanted(self, request: Request[Any], instance_id: bytes) -> Wanted:
        return Wanted.of(_attributes(request, instance_id), self._current_subscriptions())

    def _current_subscriptions(self) -> Sequence[Subscription]:
        configs = self._cache.image.configs
        if configs is not self._configs:
            names = sorted(configs.names(ResourceType.CLIENT_METRICS))
            self._configs = configs
            self._subscriptions = [each for name in names if (each := _subscription(configs, name)) is not None]
        return self._subscriptions

    def add_to(self, metrics: Metrics) -> None:
        """Add all client metrics to the page."""
        metrics.gauge(
            "barnabas_clients_with_metrics", "Clients whose own metrics are on this page", lambda: len(self._series)
        )
        metrics.gauge(
            "barnabas_client_series_left_out",
            "Values of clients that the page leaves out, see barnabas.metrics.max.client.series",
            lambda: self._series.left_out,
        )
        metrics.add(self._families)

    def _families(self) -> Iterator[Metric]:
        self._series.drop_silent(self._clock())
        for (name, is_counter), values in self._series.by_name().items():
            samples = [(dict(series.labels), value) for series, value in values.items()]
            yield family_of("counter" if is_counter else "gauge", name, "Pushed by clients", samples)


def _attributes(request: Request[Any], instance_id: bytes) -> Mapping[str, str]:
    """The client's attributes that subscriptions can compare. The client's software name and version are optional."""
    connection = request.connection
    software, _, version = connection.software.partition(" ")
    found = {
        "client_instance_id": uuid_text(instance_id),
        "client_id": request.header.client_id,
        "client_software_name": software or None,
        "client_software_version": version or None,
        "client_source_address": request.host,
        "client_source_port": connection.peer.rpartition(":")[2],
    }
    return {name: value for name, value in found.items() if value is not None}


def _subscription(configs: ConfigsImage, name: str) -> Subscription | None:
    """None if another implementation has written a pattern that is invalid here."""
    settings = configs.of(ResourceType.CLIENT_METRICS, name)
    try:
        return parse_subscription({key: text for key, text in settings.items() if key in CLIENT_METRICS_CONFIGS})
    except WireError as error:
        log.warning("a subscription to client metrics asks nobody", subscription=name, reason=error.message)
        return None
