"""The worker's own file, as far as tasks need it. A herder extends the class with its settings."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import count
from pathlib import Path
from typing import ClassVar, Final, Literal

from barnabas.backoff import pause_after
from barnabas.connect.api import SettingError, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.api.settings import with_prefix
from barnabas.connect.clients.guards import ALLOWED_PATHS
from barnabas.connect.clients.settings import CLIENTS, ClientSettings
from barnabas.runtime.settings.config_providers import ConfigProviders
from barnabas.schemas.change_headers import SECRETS, Seals
from barnabas.service.own_topics import is_service_topic

DENIED_PATHS: Final = "barnabas.connect.denied.paths"
LENDS_LOGIN: Final = "barnabas.connect.lend.cloud.login"
OPEN_TOPICS: Final = "barnabas.connect.open.topics"
_JSON: Final = "org.apache.kafka.connect.json.JsonConverter"
_REGISTRY: Final = "schema.registry."
_OF_REGISTRY_TRUST: Final = ("url", "ssl.truststore.location", "ssl.truststore.password")
_OF_REGISTRY_CERTIFICATE: Final = ("ssl.keystore.location", "ssl.keystore.password")
REGISTRY_LOGIN: Final = "basic.auth.user.info"
REGISTRY_URL: Final = f"{_REGISTRY}url"
_POLICIES: Final = ("All", "Allowlist", "Principal", "None")


def _addresses(urls: str) -> set[str]:
    return {url.strip().rstrip("/") for url in urls.split(",")}


class WorkerSettings(ClientSettings):
    without_effect: ClassVar[Mapping[str, tuple[str, ...]]] = {
        **ClientSettings.without_effect,
        "internal.key.converter": (_JSON,),
        "internal.key.converter.schemas.enable": ("false",),
        "internal.value.converter": (_JSON,),
        "internal.value.converter.schemas.enable": ("false",),
        "plugin.discovery": (),
        "plugin.path": (),
    }

    group_id: str | None = setting("The name of the cluster of workers.", default=None)
    config_storage_topic: str | None = setting("The topic with the connectors' configurations.", default=None)
    status_storage_topic: str | None = setting("The topic for statuses.", default=None)

    key_converter: str = setting("The converter for keys, unless a connector names one.", default=_JSON)
    value_converter: str = setting("The converter for values, unless a connector names one.", default=_JSON)
    header_converter: str = setting(
        "The converter for headers, unless a connector names one.",
        default="org.apache.kafka.connect.storage.SimpleHeaderConverter",
    )
    of_key_converter: dict[str, str] = setting("Its settings.", default={}, name="key.converter", secret=True)
    of_value_converter: dict[str, str] = setting("Its settings.", default={}, name="value.converter", secret=True)
    of_header_converter: dict[str, str] = setting("Its settings.", default={}, name="header.converter", secret=True)
    schema_registry: dict[str, str] = setting(
        "The registry for converters that name no other: `url`, `basic.auth.user.info` and `ssl.*`.",
        default={},
        secret=True,
    )

    producer: dict[str, str] = setting("Settings for the producers of tasks.", default={}, secret=True)
    consumer: dict[str, str] = setting("Settings for the consumers of tasks.", default={}, secret=True)
    admin: dict[str, str] = setting("Settings for the admin clients of tasks.", default={}, secret=True)
    connector_client_config_override_policy: str = setting(
        "Which client settings a connector may override: All, Allowlist, Principal or None.", default="All"
    )
    connector_client_config_override_allowlist: list[str] = setting("Those of the policy Allowlist.", default=[])

    offset_storage_file_filename: Path | None = setting("A standalone worker's file of source offsets.", default=None)
    offset_storage_topic: str | None = setting("The topic with source offsets.", default=None)
    offset_storage_partitions: int = setting("Its partitions, if the worker creates it.", default=25, minimum=-1)
    offset_storage_replication_factor: int | None = setting(
        "Its replicas. By default 3, or as many as a smaller cluster has brokers.", default=None, minimum=-1
    )
    of_offset_storage: dict[str, str] = setting("Its other settings.", default={}, name="offset.storage")
    offset_flush_interval_ms: int = setting("How often tasks commit offsets.", default=60_000, minimum=1)
    offset_flush_timeout_ms: int = setting("How long a task waits for a commit.", default=5000, minimum=1)
    exactly_once_source_support: Literal["auto", "disabled", "preparing", "enabled"] = setting(
        "Whether sources write records and offsets in transactions. With auto, each does if it can.", default="auto"
    )

    topic_creation_enable: bool = setting("Whether sources may create topics by `topic.creation.*`.", default=True)
    task_shutdown_graceful_timeout_ms: int = setting("How long a task may take to stop.", default=5000, minimum=0)
    restart: bool = setting("Whether failed tasks restart.", default=True, name="barnabas.connect.restart.enable")
    restart_backoff_ms: int = setting(
        "The wait before the first restart. It doubles with each failure in a row.",
        default=1000,
        minimum=1,
        name="barnabas.connect.restart.backoff.ms",
    )
    unhealthy_after_ms: int = setting(
        "A task that has been held back for so long is shown as FAILED, until it works again.",
        name="barnabas.connect.unhealthy.after.ms",
        default=30_000,
        minimum=1,
    )
    restart_backoff_max_ms: int = setting(
        "The longest wait before a restart.", default=60_000, minimum=1, name="barnabas.connect.restart.backoff.max.ms"
    )

    compares: bool = setting(
        "Whether the worker compares the tables of mirroring sinks with their sources, and has them repaired.",
        default=True,
        name="barnabas.connect.compare.enable",
    )
    compare_interval_ms: int = setting(
        "How long a table that is in sync waits for its next comparison.",
        default=86_400_000,
        minimum=1,
        name="barnabas.connect.compare.interval.ms",
    )
    compare_rows_per_second: int = setting(
        "How many rows these comparisons may read, from sources and copies together.",
        default=10_000,
        minimum=1,
        name="barnabas.connect.compare.rows.per.second",
    )

    allowed_paths: list[str] = setting("The files and folders that connectors may use.", default=[], name=ALLOWED_PATHS)
    denied_paths: list[str] = setting("The exceptions among the allowed paths.", default=[], name=DENIED_PATHS)
    open_topics: list[str] = setting(
        "Topics of services that connectors may use all the same, such as `_schemas`.", default=[], name=OPEN_TOPICS
    )
    lends_login: bool = setting(
        "Whether connectors without keys may use the worker's own AWS variables or role.",
        default=False,
        name=LENDS_LOGIN,
    )
    seal_secrets: list[str] = setting(
        "The first seals the headers of change events, and each opens them.", default=[], name=SECRETS, secret=True
    )
    config_providers: list[str] = setting("The names of providers, for `${name:path:key}`.", default=[])
    of_providers: dict[str, str] = setting("Their classes and parameters.", default={}, name="config.providers")

    def check(self) -> None:
        super().check()
        self.secured()
        self.providers()
        self.seals()
        for role, kind in CLIENTS.items():
            kind.parse_under(f"{role}.", self.of_client(role))
        known = (*_OF_REGISTRY_TRUST, REGISTRY_LOGIN, *_OF_REGISTRY_CERTIFICATE)
        for name in self.schema_registry:
            if name not in known:
                raise SettingError(_REGISTRY + name, f"after {_REGISTRY} comes one of {', '.join(known)}")
            if not self.schema_registry.get("url"):
                raise SettingError(_REGISTRY + name, f"it needs {REGISTRY_URL}")
        if "@" in self.schema_registry.get("url", ""):
            raise SettingError(REGISTRY_URL, f"the credentials belong in {_REGISTRY}basic.auth.user.info")
        if self.override_policy not in _POLICIES:
            raise SettingError("connector.client.config.override.policy", f"choose from {', '.join(_POLICIES)}")
        if self.exactly_once and not (self.group_id and self.offset_storage_topic):
            raise SettingError("exactly.once.source.support", "it needs a distributed worker")

    @classmethod
    def idle_in_file(cls, config: Mapping[str, str]) -> list[str]:
        """The names that are `without_effect`, also among those for the clients of tasks."""
        of_clients = (
            f"{role}.{name}" for role, kind in CLIENTS.items() for name in kind.idle_in(with_prefix(config, f"{role}."))
        )
        return [*cls.idle_in(config), *of_clients]

    @property
    def own_topics(self) -> set[str]:
        """No record of a connector may go there."""
        return {
            topic
            for topic in (self.config_storage_topic, self.offset_storage_topic, self.status_storage_topic)
            if topic
        }

    def why_closed(self, topic: str, *, to_write: bool, trusted: bool, is_recognised: bool = False) -> str | None:
        """None if a connector may use the topic. `trusted`: the operator wrote its configuration."""
        if topic in self.own_topics and to_write:
            return f"{topic} belongs to the workers, and connectors may not write to it"
        if topic == self.config_storage_topic:
            return f"{topic} holds the workers' configurations, and connectors may not use it"
        of_service = is_recognised or topic in self.own_topics or is_service_topic(topic)
        if of_service and not (trusted or topic in self.open_topics):
            return f"{topic} belongs to a service; to open it, add it to {OPEN_TOPICS} in the worker's file"
        return None

    @property
    def exactly_once(self) -> bool:
        return self.exactly_once_source_support == "enabled"

    @property
    def fences_tasks(self) -> bool:
        """Whether a source's new tasks wait until all earlier ones are fenced. That needs every worker of the group."""
        return self.exactly_once_source_support in ("preparing", "enabled")

    @property
    def override_policy(self) -> str:
        name = self.connector_client_config_override_policy
        return name.rpartition(".")[2].removesuffix("ConnectorClientConfigOverridePolicy")

    @property
    def offset_topic_configs(self) -> dict[str, str]:
        own = ("topic", "partitions", "replication.factor", "file.filename")
        return {name: value for name, value in self.of_offset_storage.items() if name not in own}

    def seals(self) -> Seals:
        with as_setting_error(SECRETS, ValueError):
            return Seals(self.seal_secrets)

    def restart_pauses(self) -> Iterator[float]:
        for retries in count() if self.restart else ():
            yield pause_after(retries, self.restart_backoff_ms, self.restart_backoff_max_ms) / 1000

    def converter(self, role: str) -> tuple[str, Mapping[str, str]]:
        """The class and the settings of the converter for "key", "value" or "header"."""
        return getattr(self, f"{role}_converter"), getattr(self, f"of_{role}_converter")

    def registry_for(self, converter: Mapping[str, str], *, with_certificate: bool = True) -> dict[str, str]:
        """What a converter with these settings gets of the worker's registry. The login goes to no other address, and
        to no converter that connects in its own way.
        """
        urls = self.schema_registry.get("url", "")
        if not _addresses(converter.get(REGISTRY_URL, urls)) <= _addresses(urls):
            return {}
        own = [name.removeprefix(_REGISTRY) for name in converter]
        lent: tuple[str, ...] = ("url",) if "ssl.truststore.location" in own else _OF_REGISTRY_TRUST
        if not any(name.startswith(("basic.auth.", "ssl.")) for name in own):
            lent += (REGISTRY_LOGIN, *(_OF_REGISTRY_CERTIFICATE if with_certificate else ()))
        return {_REGISTRY + name: value for name, value in self.schema_registry.items() if name in lent}

    def of_client(self, role: str) -> dict[str, str]:
        """The settings of tasks' clients in one of the `CLIENTS` roles. They add to the worker's own connection."""
        own = {name: value for name, value in getattr(self, role).items() if name != "listeners"}  # admin.listeners
        return {"bootstrap.servers": ",".join(self.bootstrap_servers), **self.security_properties(), **own}

    def providers(self) -> ConfigProviders:
        """A provider that has no `allowed.paths` of its own gets those of connectors, unless they have exceptions."""
        paths = "" if self.denied_paths else ",".join(self.allowed_paths)
        given = {f"{name}.param.allowed.paths": paths for name in self.config_providers}
        properties = {f"config.providers.{name}": value for name, value in (given | self.of_providers).items()}
        return _providers({"config.providers": ",".join(self.config_providers), **properties})


def resolved(properties: Mapping[str, str]) -> dict[str, str]:
    """A worker's properties, with the values of its `${provider:...}` references. Raises SettingError."""
    providers, values = _providers(properties), {}
    for name, text in properties.items():
        with as_setting_error(name, ValueError):
            values[name] = providers.resolve(text)
    return values


def _providers(properties: Mapping[str, str]) -> ConfigProviders:
    with as_setting_error("config.providers", ValueError):
        return ConfigProviders(properties)
