"""The bridge's settings. They have Strimzi's names where Strimzi has them. This module needs no extra."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final

from barnabas.client.cluster import parse_bootstrap
from barnabas.client.errors import ConfigurationError
from barnabas.client.properties.security import security_settings
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.security import security_of
from barnabas.net.addresses import host_port_text
from barnabas.runtime.settings.settings import SettingsError, unknown_setting
from barnabas.service.access.credentials import Credentials, check_kafka_login
from barnabas.service.settings import Reader, defaults_of, setting, with_prefix
from barnabas.service.sources import OF_LISTENER, OF_PROCESS, Vocabulary
from barnabas.service.web.api_settings import ApiSettings
from barnabas.service.web.settings import WebSettings

PORT: Final = 8082
_OWN: Final = "barnabas.bridge."
_ORIGINS: Final = "access.control.allow.origin"
_METHODS: Final = "access.control.allow.methods"


@dataclass(frozen=True, kw_only=True)
class HttpSettings(ApiSettings):
    listeners: str = setting(
        "The address to listen on. With `https://` it has TLS, and also speaks HTTP/2.",
        default=f"http://127.0.0.1:{PORT}",
    )


@dataclass(frozen=True, kw_only=True)
class BridgeSettings:
    """Times are in seconds."""

    http: HttpSettings
    security: Mapping[str, Any] = field(repr=False)
    """The arguments for a `Cluster`."""
    registry: Mapping[str, Any] | None = field(repr=False)
    """The arguments for a `SchemaRegistry`."""

    bootstrap: str = setting("One or more brokers.", name="kafka.bootstrap.servers", default="localhost:9092")
    client_id: str = setting("The bridge's client ID.", name="kafka.client.id", default="barnabas-bridge")
    request_timeout: float = setting(
        "How long the bridge waits for a broker or the registry.",
        name="kafka.request.timeout.ms",
        default=30.0,
        minimum=1000,
    )
    registry_url: str = setting("The registry, for records with schemas.", name="schema.registry.url", default="")
    registry_source: str = setting(
        "With `SASL_INHERIT`, the registry gets each caller's Kafka credentials.",
        name="basic.auth.credentials.source",
        default="USER_INFO",
    )
    registry_user: str = setting(
        "Otherwise, `name:password` for the registry.", name="basic.auth.user.info", default="", secret=True
    )
    dialect: str = setting(
        "`strimzi`, `confluent` or `auto`, [where they differ](bridge.md#differences-from-other-proxies).",
        name=f"{_OWN}dialect",
        default="auto",
    )
    id: str = setting("The prefix of generated consumer names.", name="bridge.id", default="bridge")
    writes: bool = setting(
        "Whether callers may produce, and create topics.", name="http.producer.enabled", default=True
    )
    reads: bool = setting("Whether callers may read records.", name="http.consumer.enabled", default=True)
    acks: str = setting("`all`, or `1` for the leader alone.", name="kafka.producer.acks", default="all")
    compression: str = setting("The codec of batches.", name="kafka.producer.compression.type", default="none")
    linger: float = setting("How long a batch waits for more records.", name="kafka.producer.linger.ms", default=0.0)
    batch_size: int = setting("The bytes of a batch.", name="kafka.producer.batch.size", default=16384, minimum=1)
    delivery_timeout: float = setting(
        "After this time, a record that is not acknowledged fails.",
        name="kafka.producer.delivery.timeout.ms",
        default=30.0,
        minimum=1,
    )
    offset_reset: str = setting(
        "Where a consumer instance begins without a committed offset.",
        name="kafka.consumer.auto.offset.reset",
        default="earliest",
    )
    auto_commit: bool = setting(
        "Whether a poll commits the records of the poll before.", name="kafka.consumer.enable.auto.commit", default=True
    )
    isolation_level: str = setting(
        "`read_uncommitted` adds open and aborted transactions, also in pages and event streams.",
        name="kafka.consumer.isolation.level",
        default="read_committed",
    )
    max_poll_records: int = setting(
        "The most records in a poll.", name="kafka.consumer.max.poll.records", default=500, minimum=1
    )
    consumer_idle_seconds: int = setting(
        "The bridge deletes a consumer instance that is unused for so many seconds. -1 means never.",
        name="http.timeoutSeconds",
        default=300,
        minimum=-1,
    )
    max_consumers: int = setting("The most consumer instances.", name=f"{_OWN}max.consumers", default=1000)
    max_streams: int = setting("The most event streams.", name=f"{_OWN}max.streams", default=5000)
    max_users: int = setting(
        "The most users with open connections to the brokers.", name=f"{_OWN}max.users", default=1000, minimum=1
    )
    max_request_records: int = setting(
        "The most records in a produce request.", name=f"{_OWN}max.request.records", default=100_000, minimum=1
    )
    max_response_bytes: int = setting(
        "A poll or a page ends at this many bytes of records. It has at least one record.",
        name=f"{_OWN}max.response.bytes",
        default=4 << 20,
        minimum=1,
    )
    max_wait: float = setting("The longest `timeout` of a poll or a page.", name=f"{_OWN}max.wait.ms", default=60.0)
    cache_bytes: int = setting(
        "The memory for fetched records that pages and event streams share.",
        name=f"{_OWN}cache.bytes",
        default=32 << 20,
    )
    idle: float = setting(
        "How long an unused connection stays open, from a caller or to a broker.",
        name=f"{_OWN}connections.max.idle.ms",
        default=120.0,
        minimum=1000,
    )


DEFAULTS: Final[Mapping[str, str]] = {
    **defaults_of(HttpSettings, WebSettings, BridgeSettings),
    _METHODS: "GET,POST,DELETE",
    "barnabas.http.max.connections": "10000",
    "barnabas.http.max.request.bytes": str(10 << 20),
}
OF_STRIMZI: Final[Mapping[str, str]] = {
    "http.host": "The host of `listeners`.",
    "http.port": "The port of `listeners`.",
    "http.cors.enabled": "Whether the next two settings apply.",
    "http.cors.allowedOrigins": f"The same as `{_ORIGINS}`. These are exact origins, and not patterns.",
    "http.cors.allowedMethods": f"The same as `{_METHODS}`.",
}
_CHOICES: Final = {
    "basic.auth.credentials.source": ("USER_INFO", "SASL_INHERIT", "URL"),
    f"{_OWN}dialect": ("auto", "strimzi", "confluent"),
    "kafka.producer.acks": ("all", "-1", "1"),
    "kafka.producer.compression.type": ("none", "gzip", "snappy", "lz4", "zstd"),
    "kafka.consumer.auto.offset.reset": ("earliest", "latest", "none"),
    "kafka.consumer.isolation.level": ("read_uncommitted", "read_committed"),
}
_NAMES: Final = {name.lower(): name for name in (*DEFAULTS, *OF_STRIMZI)}
"""Environment variables cannot spell the capitals in Strimzi's names."""
_OF_CLIENTS: Final = ("kafka.security.", "kafka.sasl.", "kafka.ssl.")
_PREFIXES: Final = (*_OF_CLIENTS, *OF_PROCESS, OF_LISTENER, "ssl.", "schema.registry.ssl.", "config.providers")


def _has(name: str) -> bool:
    return name.lower() in _NAMES or name.startswith(_PREFIXES)


VOCABULARY: Final = Vocabulary("bridge", list(_NAMES.values()), _has, client_prefix="kafka.")


def read_settings(given: Mapping[str, str], security: Mapping[str, Any] | None = None) -> BridgeSettings:
    """`security` replaces the clients' settings in `given`. Raises SettingsError with every mistake."""
    given = {_NAMES.get(name.lower(), name): text.strip() for name, text in given.items()}
    reader = Reader({**DEFAULTS, **given})
    mistakes = reader.mistakes
    mistakes += [unknown_setting(name, VOCABULARY.names) for name in given if not _has(name)]
    mistakes += [
        f"{name}: {reader.text(name)!r} is none of {', '.join(choices)}"
        for name, choices in _CHOICES.items()
        if reader.text(name) not in choices
    ]
    protocol = {"security.protocol": given.get("kafka.security.protocol", "")}
    http = HttpSettings.read({**DEFAULTS, **given, **protocol, **_from_strimzi(given, mistakes)}, mistakes)
    if not http.listener.encrypts and (needless := [name for name in given if name.startswith("ssl.")]):
        mistakes.append(f"{needless[0]} is for the bridge's own listener, which must then begin with https://")
    declared = reader.declared(BridgeSettings)
    if declared["consumer_idle_seconds"] == 0:
        mistakes.append("http.timeoutSeconds: it is at least 1, or -1 for no limit")
    try:
        parse_bootstrap(declared["bootstrap"])
        security = _security(given, http) if security is None else security
        registry = _registry(given, security)
    except (ConfigurationError, ValueError) as error:
        raise SettingsError([*mistakes, str(error)]) from None
    if mistakes:
        raise SettingsError(mistakes)
    endless = ("*/v3/clusters/*/records",)
    listener = replace(http.listener, idle_seconds=declared["idle"], endless_paths=endless, refuses_in_json=True)
    listener = replace(listener, http2=listener.encrypts)  # browsers speak it only over TLS
    return BridgeSettings(http=replace(http, listener=listener), security=security, registry=registry, **declared)


def _from_strimzi(given: Mapping[str, str], mistakes: list[str]) -> dict[str, str]:
    """The shared settings for which Strimzi has other names."""
    reader = Reader({"http.port": str(PORT), "http.cors.enabled": "false", **given})
    found: dict[str, str] = {}
    if "http.host" in given or "http.port" in given:
        found["listeners"] = host_port_text(given.get("http.host", "127.0.0.1"), reader.number("http.port", 0))
    if reader.flag("http.cors.enabled"):
        found[_ORIGINS] = given.get("http.cors.allowedOrigins", "")
        found[_METHODS] = given.get("http.cors.allowedMethods", DEFAULTS[_METHODS])
        if not found[_ORIGINS]:
            mistakes.append("http.cors.enabled: it needs http.cors.allowedOrigins")
    mistakes += reader.mistakes
    mistakes += [f"{name}: set either this or Strimzi's http. settings for it" for name in found if name in given]
    return found


def _security(given: Mapping[str, str], http: HttpSettings) -> Mapping[str, Any]:
    """A bridge that takes only Kafka's users needs no credentials of its own."""
    own = {name: text for name, text in given.items() if name.startswith(_OF_CLIENTS)}
    security: Any = security_settings(Path("kafka"), with_prefix(own, "kafka."))
    if http.has_kafka_login:
        check_kafka_login(security)
        if not http.users:
            security = Credentials("nobody", "", security["sasl_mechanism"] == "OAUTHBEARER").for_kafka(security)
    security_of(security)
    return dict(security)


def _registry(given: Mapping[str, str], security: Mapping[str, Any]) -> Mapping[str, Any] | None:
    if not (url := given.get("schema.registry.url")):
        if needless := [name for name in given if name.startswith(("schema.registry.", "basic.auth.")) and given[name]]:
            raise ValueError(f"{needless[0]}: it needs schema.registry.url")
        return None
    tls = security_settings(Path("schema.registry"), with_prefix(given, "schema.registry."))
    registry: dict[str, Any] = {"url": url, **tls}
    if given.get("basic.auth.credentials.source") == "SASL_INHERIT":
        if "sasl_username" in security:
            registry["basic_auth_user_info"] = f"{security['sasl_username']}:{security.get('sasl_password', '')}"
    elif login := given.get("basic.auth.user.info"):
        registry["basic_auth_user_info"] = login
    SchemaRegistry(**registry)
    return registry
