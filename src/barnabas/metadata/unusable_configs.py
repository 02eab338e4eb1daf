"""Values in the metadata log that no node can use.

Requests with such a value are refused. But an older release may have accepted it, or another implementation may have
written it. Then the last good value stays in effect (see `ConfigsDelta`). This is the same on every node and after
every restart, because it depends only on the log.
"""

from __future__ import annotations

from typing import Final

from barnabas.metadata.client_metrics_configs import CLIENT_METRICS_CONFIGS, parse_client_metrics
from barnabas.metadata.group_configs import group_configs
from barnabas.metadata.records import ResourceType
from barnabas.metadata.setting_values import InvalidValue
from barnabas.metadata.topic_configs import check_broker_value, topic_configs
from barnabas.protocol.errors import WireError

_KEEPS_EVERYTHING: Final = {"cleanup.policy": "", "retention.bytes": "-1", "retention.ms": "-1"}


def reason_unusable(resource_type: int, name: str, text: str) -> str | None:
    """The reason why this value cannot be used. None if it can, or if the key has no effect here."""
    try:
        match resource_type:
            case ResourceType.TOPIC if name in topic_configs():
                topic_configs()[name].parse(text)
            case ResourceType.GROUP if name in group_configs():
                group_configs()[name].parse(text)
            case ResourceType.CLIENT_METRICS if name in CLIENT_METRICS_CONFIGS:
                parse_client_metrics(name, text)
            case ResourceType.BROKER:
                check_broker_value(name, text)
    except WireError as error:
        return error.message
    except InvalidValue as error:
        return f"Invalid value {error.value} for configuration {name}: {error.reason}"
    return None


def stand_in(resource_type: int, name: str) -> str | None:
    """The replacement for an unusable value if there was no good one before. None for the usual default.

    If the unknown value says how a topic keeps its records, the topic keeps all of them.
    """
    return _KEEPS_EVERYTHING.get(name) if resource_type == ResourceType.TOPIC else None
