"""The settings of client metrics (CLIENT_METRICS resources, KIP-714): what clients send to their broker, and how often.

`metrics` lists name prefixes, or `*` for everything. `match` selects the clients that are asked, by default all
(`server/settings/client_subscriptions.py`).
"""

from __future__ import annotations

from typing import Final

from barnabas.metadata.setting_values import Value
from barnabas.metadata.topic_configs import TopicConfig
from barnabas.protocol.errors import ErrorCode, WireError

INTERVAL, MATCH, METRICS = "interval.ms", "match", "metrics"
DEFAULT_INTERVAL_MS: Final = 300_000
_SHORTEST_MS, _LONGEST_MS = 100, 3_600_000

CLIENT_METRICS_CONFIGS: Final = {
    INTERVAL: TopicConfig(INTERVAL, "INT", str(DEFAULT_INTERVAL_MS)),
    MATCH: TopicConfig(MATCH, "LIST", ""),
    METRICS: TopicConfig(METRICS, "LIST", ""),
}


def parse_client_metrics(name: str, text: str) -> Value:
    """The value of one of these settings. Raises `WireError` if the text is not legal."""
    value = CLIENT_METRICS_CONFIGS[name].parse(text)
    if isinstance(value, int) and not _SHORTEST_MS <= value <= _LONGEST_MS:
        raise WireError(
            ErrorCode.INVALID_REQUEST,
            f"Invalid value {value} for {name}, interval must be between {_SHORTEST_MS} and {_LONGEST_MS} (1 hour)",
        )
    return value
