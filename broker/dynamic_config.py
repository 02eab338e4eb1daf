"""Derives each topic's `LogConfig` from the dynamic configuration, and checks cordoned log directories."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from typing import Any, Final

from msgspec.structs import replace

from barnabas.metadata.configs import CORDONED
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.replication_defaults import BY_REPLICAS, follows_replicas
from barnabas.metadata.setting_values import list_items
from barnabas.metadata.topic_configs import BrokerConfigs, effective_config, topic_configs
from barnabas.runtime.settings.settings import Settings
from barnabas.server.configs.node_configs import NodeConfigs
from barnabas.server.configs.reconfiguration import ChangeableSettings
from barnabas.server.settings.log_dirs import own_log_directories
from barnabas.server.settings.remote_storage import ENABLE, has_bucket
from barnabas.storage.config import LogConfig

_LOG_FIELDS: Final = {name.replace("_", "."): name for name in LogConfig.__struct_fields__}
"""The topic settings that logs use, and their fields."""


class ConfigView(NodeConfigs):
    """A node's configuration, with the parts that only a broker has."""

    def __init__(self, settings: Settings, broker_id: int, image: Callable[[], MetadataImage]) -> None:
        super().__init__(settings, broker_id, image)
        self.changeable: Final = ChangeableSettings(settings, broker_id)
        if has_bucket(settings):
            self._static.setdefault(ENABLE, "true")
        self._defaults: tuple[BrokerConfigs, LogConfig] | None = None

    def is_down(self, broker_id: int) -> bool:
        """Whether this is another broker, which is registered but fenced."""
        other = self._image().cluster.broker(broker_id)
        return broker_id != self.broker_id and other is not None and other.fenced

    def check_cordoned(self, name: str, value: str) -> None:
        """Raises ValueError if a directory to be cordoned is not one of this broker's log directories."""
        known = {"*", *map(os.path.abspath, own_log_directories(self._settings))}
        unknown = set(list_items(value)) - known if name == CORDONED else set()
        if unknown:
            raise ValueError(
                f"{', '.join(sorted(unknown))}: not in log.dirs, which has {', '.join(sorted(known - {'*'}))}"
            )

    def log_config(self, topic: str) -> LogConfig:
        """The configuration of a topic's logs on this broker."""
        image = self._image()
        values, defaults = image.configs.of_topic(topic), self._log_defaults()
        config = parse_log_config(values, defaults) if values else defaults
        is_unset = follows_replicas(image.features, image.configs, values)
        return replace(config, min_insync_replicas=BY_REPLICAS) if is_unset else config

    def _log_defaults(self) -> LogConfig:
        """The configuration of a topic without settings of its own. Computed again when a broker's configuration
        changes.
        """
        brokers = self.broker_configs()
        if self._defaults is None or self._defaults[0] != brokers:
            texts = {name: effective_config(name, {}, brokers).value for name in topic_configs()}
            self._defaults = (brokers, parse_log_config(texts))
        return self._defaults[1]


def parse_log_config(values: Mapping[str, str], defaults: LogConfig = LogConfig()) -> LogConfig:  # noqa: B008 - frozen
    """The configuration of a topic's logs from these values. Settings that logs do not use are skipped."""
    known = topic_configs()
    changes: dict[str, Any] = {
        field: known[name].parse(values[name]) for name, field in _LOG_FIELDS.items() if name in values
    }
    config = replace(defaults, **changes)
    if config.remote_storage_enable and config.compact:  # from this broker's file, which controllers do not know
        return replace(config, cleanup_policy=[each for each in config.cleanup_policy if each != "compact"])
    return config
