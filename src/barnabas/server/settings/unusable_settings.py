"""Settings in the metadata that this node cannot use: an error in its log for each, a metric, a line in `/status`."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from barnabas.metadata.configs import ConfigsImage, ResourceKey
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import ResourceType
from barnabas.metadata.unusable_configs import reason_unusable
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Metrics

log = get_logger(__name__)


def unusable_settings(configs: ConfigsImage) -> Iterator[str]:
    """A line for each such setting, with the value that is in effect instead."""
    for resource in sorted(configs.unusable):
        for name, text in sorted(configs.unusable[resource].items()):
            yield f"{_owner(resource)}: {explain(configs, resource, name, text)}"


def explain(configs: ConfigsImage, resource: ResourceKey, name: str, text: str) -> str:
    """The reason why the value cannot be used, and the value in effect."""
    good = configs.of(*resource).get(name)
    instead = "the value of brokers or the default" if good is None else f"{name}={good}"
    return f"{reason_unusable(resource[0], name, text)}. The node uses {instead}; set {name} again"


def log_unusable_settings(image: MetadataImage, delta: MetadataDelta) -> None:
    """Log the unusable settings that this delta adds."""
    for resource, changes in delta.configs.unusable.items():
        for name, text in changes.items():
            if text is not None:
                reason = explain(image.configs, resource, name, text)
                log.error("setting cannot be used", resource=_owner(resource), setting=name, reason=reason)


def add_unusable_settings_metric(metrics: Metrics, configs: Callable[[], ConfigsImage]) -> None:
    """The number of such settings now."""
    metrics.gauge(
        "barnabas_unusable_settings",
        "Settings in the cluster's metadata that this node cannot use; the last good values stay in effect",
        lambda: sum(map(len, configs().unusable.values())),
    )


def _owner(resource: ResourceKey) -> str:
    kind, name = resource
    return f"{ResourceType(kind).name.lower()} {name}" if name else "all brokers"
