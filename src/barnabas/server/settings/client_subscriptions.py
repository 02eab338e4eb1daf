"""Subscriptions to clients' metrics (KIP-714): controllers check their settings, and brokers ask clients accordingly.

For example, `metrics=org.apache.kafka.producer.`, `interval.ms=60000` and `match=client_id=billing-.*` ask all clients
with such an id once a minute for everything that producers measure. The pattern must match the whole value. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final

import msgspec

from barnabas.metadata.client_metrics_configs import (
    CLIENT_METRICS_CONFIGS,
    INTERVAL,
    MATCH,
    METRICS,
    parse_client_metrics,
)
from barnabas.protocol.errors import ErrorCode, WireError

if TYPE_CHECKING:
    from barnabas.replicated.patterns import Pattern

ATTRIBUTES: Final = (
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
)
"""The attributes that `match` can compare."""


class Subscription(msgspec.Struct, frozen=True):
    """The parsed settings of one resource."""

    metrics: tuple[str, ...]
    interval_ms: int
    match: Mapping[str, Pattern]

    def is_for(self, client: Mapping[str, str]) -> bool:
        """Whether this subscription applies to a client with these attributes."""
        return all(name in client and pattern.matches(client[name]) for name, pattern in self.match.items())


def parse_subscription(settings: Mapping[str, str]) -> Subscription:
    """Raises `WireError` if a resource may not have these settings."""
    for name in settings:
        if name not in CLIENT_METRICS_CONFIGS:
            raise WireError(ErrorCode.INVALID_REQUEST, f"Unknown client metrics configuration: {name}")
    values = {
        name: parse_client_metrics(name, settings.get(name, config.default))
        for name, config in CLIENT_METRICS_CONFIGS.items()
    }
    interval, match, metrics = values[INTERVAL], values[MATCH], values[METRICS]
    assert isinstance(interval, int)
    assert isinstance(match, list)
    assert isinstance(metrics, list)
    return Subscription(tuple(metrics), interval, _parse_match(match))


def _parse_match(items: Iterable[str]) -> dict[str, Pattern]:
    from barnabas.replicated.patterns import Pattern, PatternError  # noqa: PLC0415 - saves 7 ms at start

    match: dict[str, Pattern] = {}
    for item in items:
        name, *texts = item.rstrip("=").split("=")
        try:
            if name.strip() not in ATTRIBUTES or len(texts) != 1:
                raise PatternError(item)
            match[name.strip()] = Pattern(texts[0].strip())
        except PatternError:
            raise WireError(ErrorCode.INVALID_CONFIG, f"Illegal client matching pattern: {item}") from None
    return match
