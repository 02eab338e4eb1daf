"""The configuration in effect on this node: its file, overridden by dynamic configuration (KIP-226).

The first of these that exists is the value in effect: set for the topic, set for this broker, set as the default of all
brokers, in this node's properties file, the built-in default. The cluster's image has the values that requests have
set.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import Final

from barnabas.metadata.configs import CORDONED, ConfigsDelta, ConfigsImage
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import ResourceType
from barnabas.metadata.replication_defaults import default_factor, default_minimum, follows_replicas
from barnabas.metadata.topic_configs import (
    MIN_INSYNC_REPLICAS,
    BrokerConfigs,
    ConfigSource,
    effective_config,
    topic_configs,
)
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.definitions import Definition, node_definitions, value_text
from barnabas.runtime.settings.settings import Settings
from barnabas.server.authorization.setup import ALLOW_WITHOUT_ACL, SUPER_USERS
from barnabas.server.configs.reconfiguration import CHANGEABLE, OF_LISTENER, is_listeners
from barnabas.server.configs.throttle_rates import RATES
from barnabas.server.settings.static_configs import static_configs

log = get_logger(__name__)

_ONLY_IF_SET: Final = (SUPER_USERS, ALLOW_WITHOUT_ACL, "producer.id.expiration.check.interval.ms")
_SYNONYMS: Final = (
    ("log.roll.ms", "log.roll.hours"),
    ("log.roll.jitter.ms", "log.roll.jitter.hours"),
    ("log.flush.interval.ms", "log.flush.scheduler.interval.ms"),
    ("log.retention.ms", "log.retention.minutes", "log.retention.hours"),
)
"""Several names of the same broker setting. The first one takes precedence."""

FACTORS: Final = frozenset(
    f"{each}.replication.factor"
    for each in ("default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
)
"""Settings whose default follows the number of brokers."""

_NO_WAY_BACK: Final = frozenset({"log.flush.scheduler.interval.ms"})
"""Settings that are a synonym of another setting, but have no synonym themselves."""

_BROKER_ID: Final = re.compile(r"[+-]?0*[0-9]{1,10}")

Synonym = tuple[str, str | None, ConfigSource]
"""A name, its value as text, and the place where it is set."""


def dynamic_broker_configs() -> frozenset[str]:
    """The broker settings that requests may change: the defaults for topics, which disks take new replicas, and those
    that the broker can apply while it runs.
    """
    defaults = {config.synonyms[0][0] for config in topic_configs().values() if config.synonyms}
    return frozenset({*defaults, CORDONED, *CHANGEABLE})


def fixed_settings() -> frozenset[str]:
    """The settings that would have no effect in the metadata. Every name of a topic's default has one."""
    defaults = {name for config in topic_configs().values() for name, _ in config.synonyms}
    return frozenset(node_definitions().keys() - dynamic_broker_configs() - defaults)


class NodeConfigs:
    def __init__(self, settings: Settings, broker_id: int, image: Callable[[], MetadataImage]) -> None:
        """`image` returns the newest image. As in Kafka's requests, a controller's id counts as a broker's id."""
        self.broker_id: Final = broker_id
        self._settings = settings
        self._image = image
        self._static = static_configs(settings)
        if "node.id" in self._static:
            self._static.setdefault("broker.id", self._static["node.id"])

    @property
    def configs(self) -> ConfigsImage:
        """The values that requests have set, in the newest image."""
        return self._image().configs

    def broker_configs(self) -> BrokerConfigs:
        """The settings for this broker, for all brokers, and in the node's properties file."""
        configs = self.configs
        return BrokerConfigs(configs.of_broker(self.broker_id), configs.of_all_brokers(), self._static)

    def topic_default(self, name: str) -> str:
        """The value of a topic setting, as text, if the topic itself does not set it."""
        return effective_config(name, {}, self.broker_configs()).value

    def broker_value(self, name: str) -> str | None:
        """The value of this broker's setting, as text, or None if it has none."""
        for values, _ in self.broker_configs().layers():
            if name in values:
                return values[name]
        definition = node_definitions().get(name)
        if definition is None:
            return None
        return self._default_text(definition)

    def reference(self, name: str) -> str | None:
        """The text in the node's file, if a config provider gave the value there."""
        given = self._settings.given.get(name)
        return None if given is None else given.reference

    def broker_synonyms(self, name: str) -> list[Synonym]:
        """All places where this broker's setting has a value, as DescribeConfigs lists them. The one in effect comes
        first.

        If the value in effect is set under another name of the setting, it is left out, as in Kafka.
        """
        found = list(self._synonyms(name))
        while found and found[0][0] != name:
            found.pop(0)
        return found

    def _synonyms(self, name: str) -> Iterator[Synonym]:
        groups = () if name in _NO_WAY_BACK else _SYNONYMS
        names = next((group for group in groups if name in group), (name,))
        if name.startswith(OF_LISTENER) and (general := definition_of(name)) is not None:
            names = (name, general.name)
        for values, source in self.broker_configs().layers():
            for synonym in names:
                if synonym in values:
                    yield synonym, values[synonym], source
        definitions = node_definitions()
        for synonym in names:
            definition = definitions.get(synonym)
            if definition is not None and definition.default is not None:
                yield synonym, self._default_text(definition), ConfigSource.DEFAULT_CONFIG

    def _default_text(self, definition: Definition) -> str | None:
        if definition.name in FACTORS and not self._settings.kafka_defaults:
            return str(default_factor(self._image().cluster))
        if definition.name == MIN_INSYNC_REPLICAS and follows_replicas(self._image().features, self.configs, ()):
            return str(default_minimum(default_factor(self._image().cluster)))
        text = value_text(self._settings.default(definition))
        return text.removeprefix("class ") if text is not None and definition.type == "CLASS" else text

    def broker_names(self) -> Iterator[str]:
        """All known settings of a node, and all others that are set. As in Apache Kafka, the authorizer's
        settings and an internal one are only listed if they are set.
        """
        definitions = node_definitions()
        yield from (name for name in definitions if name in self._static or name not in _ONLY_IF_SET)
        yield from (name for name in self._static if name not in definitions)
        configs = self.broker_configs()
        requested = {*configs.own, *(name for name in configs.default if not is_listeners(name))}
        yield from sorted(name for name in requested if name not in definitions and name not in self._static)

    def log_unknown(self, delta: ConfigsDelta) -> None:
        """Warn of the unknown names that this change sets for this broker. Their values may be secrets."""
        changes = [delta.changed.get((ResourceType.BROKER, owner), {}) for owner in ("", str(self.broker_id))]
        names = {name for each in changes for name, value in each.items() if value is not None and is_unknown(name)}
        if names:
            log.warning("unknown dynamic settings have no effect", settings=sorted(names))


def parse_broker_id(name: str) -> int | None:
    """The broker id that a request names. None if it is not a number by Java's rules."""
    return int(name) if _BROKER_ID.fullmatch(name) else None


def definition_of(name: str) -> Definition | None:
    """The definition of a broker's setting, including per-listener settings. None if it is unknown."""
    definitions = node_definitions()
    if not name.startswith(OF_LISTENER):
        return definitions.get(name)
    _, _, own = name.removeprefix(OF_LISTENER).partition(".")
    return definitions.get(own) or definitions.get(own.partition(".")[2])  # or after a SASL mechanism's name


def is_unknown(name: str) -> bool:
    """Whether no broker reads a dynamic setting of this name. Requests may set it, as for a plugin of Apache Kafka."""
    return name not in node_definitions() and name not in RATES and not name.startswith(OF_LISTENER)


def is_secret(name: str) -> bool:
    """Whether a broker's setting must not be shown. Unknown settings are secret too, because they may hold anything."""
    definition = definition_of(name)
    return name not in RATES and (definition is None or definition.secret)
