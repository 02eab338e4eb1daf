"""The settings of MirrorMaker's connectors, under Java's names."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import ClassVar, Final, Literal, TypeVar

from barnabas.connect.api import SettingError, Settings, setting
from barnabas.connect.api.settings import with_prefix
from barnabas.connect.clients.guards import JAAS, files_in, has_login, without_fallback
from barnabas.connect.clients.settings import CLIENTS, ClientSettings
from barnabas.connect.connectors.mirror.policy import Policy, keeps_names
from barnabas.connect.transforms.patterns import TopicPattern

Side = Literal["source", "target"]
C = TypeVar("C", bound=ClientSettings)
SIDES: Final[tuple[Side, Side]] = ("source", "target")
_JAVA: Final = "org.apache.kafka.connect.mirror"
_POLICIES: Final = ("DefaultReplicationPolicy", "IdentityReplicationPolicy")
_STRIMZI: Final = "io.strimzi.kafka.connect.mirror.IdentityReplicationPolicy"
_ROLES: Final = {kind: role for role, kind in CLIENTS.items()}
_OWN_CONFIGS: Final = [
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
    "message.timestamp.difference.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.after.max.ms",
    "message.timestamp.type",
    "unclean.leader.election.enable",
    "min.insync.replicas",
    "write.caching",
]


def _replicas(of: str, name: str, most: int) -> int | None:
    doc = f"The replicas of {of}. By default {most}, or as many as a smaller cluster has brokers."
    found: int | None = setting(doc, default=None, minimum=-1, name=name)
    return found


@contextmanager
def _under(prefix: str) -> Iterator[None]:
    try:
        yield
    except SettingError as error:
        raise SettingError(prefix + error.name, error.problem) from None


class Choice:
    """The names that match one list of regular expressions, and not another."""

    def __init__(self, name: str, included: Sequence[str], excluded: Sequence[str]) -> None:
        self._included: Final = [TopicPattern(name, each) for each in included]
        self._excluded: Final = [TopicPattern(f"{name}.exclude", each) for each in excluded]

    def __contains__(self, name: str) -> bool:
        def matches(pattern: TopicPattern) -> bool:
            return pattern.rewrite(name) is not None

        return any(map(matches, self._included)) and not any(map(matches, self._excluded))


class FlowSettings(Settings):
    """What all three connectors have."""

    without_effect: ClassVar[Mapping[str, tuple[str, ...]]] = {
        "config.property.filter.class": (f"{_JAVA}.DefaultConfigPropertyFilter",),
        "forwarding.admin.class": ("org.apache.kafka.clients.admin.ForwardingAdmin",),
        "group.filter.class": (f"{_JAVA}.DefaultGroupFilter",),
        "metric.names.formats": (),
        "topic.filter.class": (f"{_JAVA}.DefaultTopicFilter",),
    }
    sides: ClassVar[tuple[Side, ...]] = SIDES
    """The clusters to which the connector connects."""

    enabled: bool = setting("Whether to copy from the source to the target.", default=True)
    source_cluster_alias: str = setting(
        "The source's name, with which the names of copies begin.", default="", importance="high"
    )
    target_cluster_alias: str = setting("The target's name.", default="target")
    replication_policy_class: str = setting(f"{' or '.join(_POLICIES)}.", default=f"{_JAVA}.{_POLICIES[0]}")
    replication_policy_separator: str = setting("What stands between an alias and a topic's name.", default=".")
    replication_policy_internal_topic_separator_enabled: bool = setting(
        "Whether the names of MirrorMaker's own topics have that separator too.", default=True
    )
    admin_timeout_ms: int = setting(
        "How long one round of looking at the clusters may take.", default=60_000, minimum=1
    )

    source_cluster: dict[str, str] = setting("The connection to the source.", default={})
    target_cluster: dict[str, str] = setting("The connection to the target.", default={})
    consumer: dict[str, str] = setting("Settings for the connector's consumers.", default={})
    producer: dict[str, str] = setting("Settings for its producer of offset syncs.", default={})
    admin: dict[str, str] = setting("Settings for its admin clients.", default={})
    source_consumer: dict[str, str] = setting("The same, only for the source.", default={})
    source_producer: dict[str, str] = setting("The same, only for the source.", default={})
    source_admin: dict[str, str] = setting("The same, only for the source.", default={})
    target_consumer: dict[str, str] = setting("The same, only for the target.", default={})
    target_producer: dict[str, str] = setting("The same, only for the target.", default={})
    target_admin: dict[str, str] = setting("The same, only for the target.", default={})

    def check(self) -> None:
        if self.replication_policy_class.removeprefix(f"{_JAVA}.") not in (*_POLICIES, _STRIMZI):
            raise SettingError(
                "replication.policy.class", f"Java's classes cannot run here; use {' or '.join(_POLICIES)}"
            )
        if self.source_cluster_alias and not self.policy.separator and not self.policy.keeps_names:
            raise SettingError("replication.policy.separator", "it may be empty only if source.cluster.alias is too")
        if not self.source_cluster_alias and self.policy.separator:
            raise SettingError("source.cluster.alias", "give the source a name")
        if self.source_cluster_alias and self.source_cluster_alias == self.target_cluster_alias:
            raise SettingError("target.cluster.alias", "it must differ from source.cluster.alias")
        for name, alias in (("source", self.source_cluster_alias), ("target", self.target_cluster_alias)):
            if self.replication_policy_separator in alias and not self.policy.keeps_names:
                raise SettingError(f"{name}.cluster.alias", "with the separator in an alias, cycles would go unnoticed")
        for side, kind in self._clients():
            if "bootstrap.servers" not in self._merged(side, kind):
                raise SettingError(f"{side}.cluster.bootstrap.servers", f"give the brokers of the {side}")
            self.client(side, kind)

    def paths(self) -> Iterator[tuple[str, Path]]:
        for side, kind in self._clients():
            for prefix, layer in self._layers(side, kind).items():
                for name, value in layer.items():
                    try:
                        yield from ((prefix + name, Path(file)) for file in files_in(name, value))
                    except ValueError as error:
                        raise SettingError(prefix + name, str(error)) from None

    def borrowed_logins(self) -> Iterator[str]:
        for side in self.sides:
            with _under(f"{side}.cluster."):
                if not all(has_login(kind.parse(without_fallback(self._merged(side, kind)))) for kind in _ROLES):
                    yield f"{side}.cluster.{JAAS}"

    def check_security(self) -> None:
        """It reads certificates, so the worker must have allowed the `paths`. Raises SettingError."""
        for side, kind in self._clients():
            with _under(f"{side}.cluster."):
                self.client(side, kind).secured()

    @property
    def policy(self) -> Policy:
        separator = self.replication_policy_separator
        return Policy(
            self.source_cluster_alias,
            self.target_cluster_alias,
            keeps_names=keeps_names(self.replication_policy_class, self.source_cluster_alias, separator),
            separator=separator,
            internal_separator=separator if self.replication_policy_internal_topic_separator_enabled else ".",
        )

    def client(self, side: Side, kind: type[C]) -> C:
        """The settings of one kind of client for one cluster. It reads no file. Raises SettingError."""
        try:
            return kind.parse(self._merged(side, kind))
        except SettingError as error:
            given = [prefix for prefix, layer in self._layers(side, kind).items() if error.name in layer]
            raise SettingError((given or [f"{side}.cluster."])[-1] + error.name, error.problem) from None

    def _clients(self) -> Iterator[tuple[Side, type[ClientSettings]]]:
        return ((side, kind) for side in self.sides for kind in CLIENTS.values())

    def _merged(self, side: Side, kind: type[ClientSettings]) -> dict[str, str]:
        return {name: value for layer in self._layers(side, kind).values() for name, value in layer.items()}

    def _layers(self, side: Side, kind: type[ClientSettings]) -> dict[str, dict[str, str]]:
        """By their prefixes. A later one wins."""
        role, cluster = _ROLES[kind], getattr(self, f"{side}_cluster")
        others = ("alias", *(f"{each}." for each in CLIENTS))
        not_for_role = ("override.", "timeout.ms", "poll.timeout.ms")
        return {
            f"{side}.cluster.": {name: value for name, value in cluster.items() if not name.startswith(others)},
            f"{side}.cluster.{role}.": with_prefix(cluster, f"{role}."),
            f"{role}.": {
                name: value for name, value in getattr(self, role).items() if not name.startswith(not_for_role)
            },
            f"{side}.{role}.": getattr(self, f"{side}_{role}"),
        }


class TopicFlowSettings(FlowSettings):
    """What the connectors for records and for checkpoints share."""

    topics: list[str] = setting("Regular expressions for the topics to copy.", default=[".*"], importance="high")
    topics_exclude: list[str] = setting(
        "The exceptions.", default=[r"mm2.*\.internal", r".*\.replica", "__.*"], aliases=("topics.blacklist",)
    )
    emit_offset_syncs_enabled: bool = setting(
        "Whether to publish where records land. Checkpoints need that.", default=True, name="emit.offset-syncs.enabled"
    )
    offset_syncs_location: Side = setting(
        "The cluster with the topic for offset syncs.", default="source", name="offset-syncs.topic.location"
    )
    offset_syncs_replicas: int | None = _replicas("that topic", "offset-syncs.topic.replication.factor", 3)
    consumer_poll_timeout_ms: int = setting("How long a task waits for records at a time.", default=1000, minimum=1)

    def check(self) -> None:
        super().check()
        self.chosen_topics()

    def chosen_topics(self) -> Choice:
        return Choice("topics", self.topics, self.topics_exclude)

    @property
    def offset_syncs_topic(self) -> str:
        return self.policy.offset_syncs(in_source=self.offset_syncs_location == "source")


class MirrorSourceSettings(TopicFlowSettings):
    replication_factor: int | None = _replicas("new copies", "replication.factor", 2)
    refresh_topics_enabled: bool = setting("Whether to look for new topics and partitions.", default=True)
    refresh_topics_interval_seconds: int = setting("How often.", default=600)
    sync_topic_configs_enabled: bool = setting("Whether copies follow the settings of their topics.", default=True)
    sync_topic_configs_interval_seconds: int = setting("How often.", default=600)
    config_properties_exclude: list[str] = setting(
        "Expressions for settings that are not copied.", default=_OWN_CONFIGS, aliases=("config.properties.blacklist",)
    )
    use_defaults_from: Side = setting("Whose defaults a copy has where its topic sets nothing.", default="target")
    sync_topic_acls_enabled: bool = setting("Whether copies get the ACLs of their topics.", default=True)
    sync_topic_acls_interval_seconds: int = setting("How often.", default=600)
    heartbeats_replication_enabled: bool = setting("Whether to copy heartbeats, whatever `topics` says.", default=True)
    offset_lag_max: int = setting("The most offsets between two offset syncs.", default=100, minimum=0)

    def check(self) -> None:
        super().check()
        self.chosen_configs()

    def chosen_configs(self) -> Choice:
        return Choice("config.properties", [".*"], self.config_properties_exclude)


class MirrorCheckpointSettings(TopicFlowSettings):
    groups: list[str] = setting("Regular expressions for the groups to follow.", default=[".*"], importance="high")
    groups_exclude: list[str] = setting(
        "The exceptions.", default=["console-consumer-.*", "connect-.*", "__.*"], aliases=("groups.blacklist",)
    )
    refresh_groups_enabled: bool = setting("Whether to look for new groups.", default=True)
    refresh_groups_interval_seconds: int = setting("How often.", default=600)
    emit_checkpoints_enabled: bool = setting("Whether to write checkpoints.", default=True)
    emit_checkpoints_interval_seconds: int = setting("How often.", default=60)
    checkpoints_replicas: int | None = _replicas("their topic", "checkpoints.topic.replication.factor", 3)
    sync_group_offsets_enabled: bool = setting("Whether to commit the offsets in the target too.", default=False)
    sync_group_offsets_interval_seconds: int = setting("How often.", default=60)

    def check(self) -> None:
        super().check()
        self.chosen_groups()
        if not self.enabled:
            return
        if self.emit_checkpoints_enabled and not self.emit_offset_syncs_enabled:
            raise SettingError("emit.offset-syncs.enabled", "checkpoints need it; set emit.checkpoints.enabled=false")
        if self.sync_group_offsets_enabled and not self.emit_checkpoints_enabled:
            raise SettingError("emit.checkpoints.enabled", "sync.group.offsets.enabled needs checkpoints")

    def chosen_groups(self) -> Choice:
        return Choice("groups", self.groups, self.groups_exclude)


class MirrorHeartbeatSettings(FlowSettings):
    sides: ClassVar[tuple[Side, ...]] = ("target",)

    emit_heartbeats_enabled: bool = setting("Whether to write heartbeats.", default=True)
    emit_heartbeats_interval_seconds: int = setting("How often.", default=1)
    heartbeats_replicas: int | None = _replicas("their topic", "heartbeats.topic.replication.factor", 3)
