"""Reads `mm2.properties` into flows: for each pair of clusters, the settings of a worker and of three connectors.

A name in the file is for one flow (`a->b.topics`), for one cluster (`a.bootstrap.servers`), or for all.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from difflib import get_close_matches
from itertools import permutations
from typing import Final

from barnabas.connect.api import Settings
from barnabas.connect.api.settings import with_prefix
from barnabas.connect.clients.settings import CLIENTS, ClientSettings
from barnabas.connect.connectors.mirror.policy import keeps_names
from barnabas.connect.connectors.mirror.settings import (
    MirrorCheckpointSettings,
    MirrorHeartbeatSettings,
    MirrorSourceSettings,
)
from barnabas.connect.herder.settings import HerderSettings
from barnabas.connect.runtime.common_settings import SourceSettings
from barnabas.connect.runtime.settings import resolved
from barnabas.runtime.settings.properties import BACKSLASH_HINT, may_be_secret
from barnabas.runtime.settings.settings import SettingsError

Config = Mapping[str, str]
SOURCE: Final = "MirrorSourceConnector"
_CONNECTORS: Final[Mapping[str, type[Settings]]] = {
    SOURCE: MirrorSourceSettings,
    "MirrorCheckpointConnector": MirrorCheckpointSettings,
    "MirrorHeartbeatConnector": MirrorHeartbeatSettings,
}
_BYTES: Final = "org.apache.kafka.connect.converters.ByteArrayConverter"
_ROLES: Final = tuple(f"{role}." for role in CLIENTS)
_OVERRIDES: Final = tuple(f"{role}override." for role in _ROLES)
_ONLY_FOR_RECORDS: Final = ("transforms", "predicates", "topic.creation.", "exactly.once.support")
_OF_PROCESS: Final = ("barnabas.log.", "http.listener")
_IDLE: Final = ("dedicated.mode.enable.internal.rest", "listeners", "rest.", "name", "exclude.internal.topics")
"""Java's nodes need a listener to reach each other. The last is for subscriptions, and Java's tasks have none."""
_ALIASES: Final = ("source.cluster.alias", "target.cluster.alias")
"""For all flows, even in a file whose clusters are called `source` and `target`."""


@dataclass(frozen=True, slots=True)
class Flow:
    source: str
    target: str
    worker: HerderSettings
    connectors: Mapping[str, Config] = field(repr=False)
    """References to config providers are not resolved, since these go to a topic."""

    def __str__(self) -> str:
        return f"{self.source}->{self.target}"


class MirrorMakerFile:
    """Raises SettingsError with every mistake."""

    def __init__(self, given: Config) -> None:
        listed = given.get("clusters", "").split(",")
        self.clusters: Final = list(dict.fromkeys(filter(None, map(str.strip, listed))))
        if len(self.clusters) < 2:
            raise SettingsError(["clusters: name at least two, for example clusters = old, new"])
        self._given: Final = {name: value for name, value in given.items() if name not in _ALIASES}
        self._pairs: Final = list(permutations(self.clusters, 2))
        prefixes = (*(f"{each}." for each in self.clusters), *(f"{a}->{b}." for a, b in self._pairs))
        rest = {name: value for name, value in given.items() if name != "clusters" and not name.startswith(prefixes)}
        rest |= {name: given[name] for name in _ALIASES if name in given}
        self.of_process: Final = {name: value for name, value in rest.items() if name.startswith(_OF_PROCESS)}
        self.idle: Final = sorted(name for name in rest if name.startswith(_IDLE))
        """The settings that are accepted without effect."""
        self._shared: Final = {name: value for name, value in rest.items() if not name.startswith(_OF_PROCESS + _IDLE)}
        if mistakes := list(self._strays()):
            raise SettingsError(mistakes)

    def flows(self, targets: Sequence[str] = ()) -> list[Flow]:
        """Those that replicate or write heartbeats, into any cluster or into one of the `targets`."""
        if unknown := [each for each in targets if each not in self.clusters]:
            raise SettingsError([f"--clusters: {unknown[0]} is not one of {', '.join(self.clusters)}"])
        pairs = [pair for pair in self._pairs if self._is_enabled(*pair) or self._has_heartbeats(*pair)]
        if not any(self._is_enabled(*pair) for pair in pairs):
            raise SettingsError([f"no flow is enabled; add for example {'->'.join(self._pairs[0])}.enabled = true"])
        flows = [Flow(*pair, self._worker(*pair), self._connectors(*pair)) for pair in pairs]
        if mistakes := list(self._conflicts(flows)):
            raise SettingsError(mistakes)
        if not (chosen := [flow for flow in flows if not targets or flow.target in targets]):
            raise SettingsError([f"--clusters: no flow leads to {' or '.join(targets)}"])
        return chosen

    def _strays(self) -> Iterator[str]:
        for name in self._shared:
            if not _is_for_connector(name) and not HerderSettings.has(name):
                yield _unknown("", name, HerderSettings, SourceSettings, *_CONNECTORS.values())
        for cluster in self.clusters:
            if "bootstrap.servers" not in self._of_cluster(cluster):
                yield f"{cluster}.bootstrap.servers: give the cluster's brokers"
            for name in with_prefix(self._given, f"{cluster}."):
                if not HerderSettings.has(name):
                    yield _unknown(f"{cluster}.", name, HerderSettings)
        for source, target in self._pairs:
            for name in self._of_flow(source, target):
                if not _is_for_connector(name):
                    yield _unknown(f"{source}->{target}.", name, SourceSettings, *_CONNECTORS.values())

    def _conflicts(self, flows: Sequence[Flow]) -> Iterator[str]:
        for one, other in permutations(flows, 2):
            if one.source > other.source:
                continue
            shared = one.worker.own_topics & other.worker.own_topics
            if one.target == other.target and (shared or one.worker.group_id == other.worker.group_id):
                yield f"{one} and {other} need a group.id and storage topics of their own; leave those settings out"
            if (one.source, one.target) == (other.target, other.source) and _is_endless(one, other):
                yield f"{one} and {other} keep the names of the same topics, so records would circle without end"
            elif (one.source, one.target) == (other.target, other.source) and _hides_cycles(one, other):
                yield f"{one} and {other} have different aliases for one cluster, so records would circle without end"

    def _of_flow(self, source: str, target: str) -> dict[str, str]:
        return with_prefix(self._given, f"{source}->{target}.")

    def _of_cluster(self, cluster: str) -> dict[str, str]:
        """For its clients, and for the workers that write to it."""
        shared = {name: value for name, value in self._shared.items() if _is_for_worker(name)}
        return shared | with_prefix(self._given, f"{cluster}.")

    def _is_enabled(self, source: str, target: str) -> bool:
        return (self._shared | self._of_flow(source, target)).get("enabled", "false").strip().lower() != "false"

    def _has_heartbeats(self, source: str, target: str) -> bool:
        own = self._shared | self._of_flow(source, target)
        return own.get("emit.heartbeats.enabled", "true").strip().lower() != "false"

    def _worker(self, source: str, target: str) -> HerderSettings:
        topics = {"config": "configs", "offset": "offsets", "status": "status"}
        defaults = {
            "group.id": f"{source}-mm2",
            "exactly.once.source.support": "disabled",  # markers would keep a copy's offsets from being the original's
            **{f"{kind}.storage.topic": f"mm2-{name}.{source}.internal" for kind, name in topics.items()},
            **{f"{role}.converter": _BYTES for role in ("key", "value", "header")},
        }
        try:
            settings, problems = HerderSettings.examine(resolved(defaults | self._of_cluster(target)))
        except ValueError as error:
            raise SettingsError([f"{target}: {error}"]) from None
        if settings is None:
            raise SettingsError([f"{target}: {problem}" for problem in problems])
        return settings

    def _connectors(self, source: str, target: str) -> dict[str, Config]:
        config = {"enabled": "false", "source.cluster.alias": source, "target.cluster.alias": target}
        for side, cluster in (("source", source), ("target", target)):
            for name, value in self._of_cluster(cluster).items():
                if ClientSettings.has(name) or name.startswith(_ROLES):
                    config[f"{side}.cluster.{name}"] = value
        config |= {name: value for name, value in self._shared.items() if not _is_for_worker(name)}
        config |= self._of_flow(source, target)
        return {
            connector: {
                **{name: value for name, value in config.items() if _takes(connector, name)},
                "name": connector,
                "connector.class": f"org.apache.kafka.connect.mirror.{connector}",
            }
            for connector in _CONNECTORS
        }


def _takes(connector: str, name: str) -> bool:
    if name.startswith(_ONLY_FOR_RECORDS):
        return connector == SOURCE
    return SourceSettings.has(name) or _CONNECTORS[connector].has(name)


def _is_for_connector(name: str) -> bool:
    return any(_takes(connector, name) for connector in _CONNECTORS)


def _is_for_worker(name: str) -> bool:
    """Of the names without a prefix. A client's settings are for the clients of all clusters."""
    is_of_connector = name in ("admin.timeout.ms", "consumer.poll.timeout.ms") or name.startswith(_OVERRIDES)
    return HerderSettings.has(name) and not is_of_connector


def _is_endless(one: Flow, other: Flow) -> bool:
    def choice(flow: Flow) -> tuple[str, str | None] | None:
        config = flow.connectors[SOURCE]
        return (
            (config.get("topics", ".*"), config.get("topics.exclude", config.get("topics.blacklist")))
            if _is_on(config) and _keeps_names(config)
            else None
        )

    return choice(one) is not None and choice(one) == choice(other)


def _hides_cycles(one: Flow, other: Flow) -> bool:
    there, back = one.connectors[SOURCE], other.connectors[SOURCE]
    if not all(_is_on(config) and not _keeps_names(config) for config in (there, back)):
        return False
    return [there[name].strip() for name in _ALIASES] != [back[name].strip() for name in reversed(_ALIASES)]


def _is_on(config: Config) -> bool:
    return config["enabled"].strip().lower() == "true"


def _keeps_names(config: Config) -> bool:
    separator = config.get("replication.policy.separator", ".")
    return keeps_names(config.get("replication.policy.class", ""), config["source.cluster.alias"], separator)


def _unknown(prefix: str, name: str, *kinds: type[Settings]) -> str:
    if may_be_secret(name.replace("->", ".")):
        return f"a line is not a setting; {BACKSLASH_HINT}"
    if "->" in name:
        return f"{prefix}{name}: a flow leads from one of `clusters` to another"
    known = [each.name for kind in kinds for each in kind.definitions()]
    meant = [f"{role}.{name}" for role, kind in CLIENTS.items() if kind.has(name) and not ClientSettings.has(name)]
    advice = "".join(f"; did you mean {prefix}{each}?" for each in meant[:1] or get_close_matches(name, known, 1, 0.8))
    return f"{prefix}{name}: there is no such setting{advice}"
