"""The settings of a running broker that requests may change, besides the defaults of topics (KIP-226).

Each part of the broker that has such settings checks new values before it applies them, so an unusable value does no
harm. A request is refused if its value is unusable or would have no effect. If an unusable value is in the metadata
anyway, the part keeps its previous settings, or after a restart those from the broker's file.

A value may refer to a config provider. The sender of the request must not learn what the provider gave, whatever a
part writes into its errors. So a reason is passed on only if the part gives the same one without the provided values.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Final

import msgspec

from barnabas.client.authentication.jaas import unescaped
from barnabas.metadata.configs import ConfigsImage
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.provided_values import hidden
from barnabas.runtime.settings.settings import CONFIG_PROVIDERS, Settings, SettingsError
from barnabas.server.listeners.refused_certificates import REFUSED_SERIALS
from barnabas.server.startup.security_checks import KERBEROS_RENEWAL, NO_KERBEROS_RENEWAL, check_security_values

log = get_logger(__name__)

Prepare = Callable[[Settings], Callable[[], None]]
"""Checks new settings, and returns a function that applies them. Raises SettingsError."""
Try = Callable[[Settings], Awaitable[None]]
"""Raises SettingsError if new settings that look right would fail now."""

OF_LISTENER: Final = "listener.name."
"""A listener's own settings begin with this prefix, followed by the listener's name."""

_OWN_LIMITS: Final = (".max.connection.creation.rate", ".max.connections", ".num.network.threads")
"""The suffixes of a listener's own limits. These may be set for all brokers."""
_LIMITS: Final = frozenset(
    {
        "max.connection.creation.rate",
        "max.connections",
        "max.connections.per.ip",
        "max.connections.per.ip.overrides",
    }
)
_CLEANER: Final = frozenset(
    {
        "log.cleaner.backoff.ms",
        "log.cleaner.dedupe.buffer.size",
        "log.cleaner.io.max.bytes.per.second",
        "log.cleaner.threads",
    }
)
_MAKE_USER_NAMES: Final = ("ssl.principal.mapping.rules", "sasl.kerberos.principal.to.local.rules")
BACKGROUND: Final = "background.threads"
LISTS_OF_LISTENERS: Final = frozenset({"advertised.listeners", "listeners"})
_OF_RENEWALS: Final = (
    *KERBEROS_RENEWAL,
    "sasl.login.refresh.buffer.seconds",
    "sasl.login.refresh.min.period.seconds",
    "sasl.login.refresh.window.factor",
    "sasl.login.refresh.window.jitter",
)
_SECURITY: Final = frozenset(
    {
        *_OF_RENEWALS,
        "principal.builder.class",
        "sasl.enabled.mechanisms",
        "sasl.jaas.config",
        "sasl.kerberos.principal.to.local.rules",
        "sasl.kerberos.service.name",
        "sasl.mechanism.inter.broker.protocol",
        "ssl.cipher.suites",
        "ssl.client.auth",
        "ssl.enabled.protocols",
        "ssl.endpoint.identification.algorithm",
        "ssl.engine.factory.class",
        "ssl.keymanager.algorithm",
        "ssl.protocol",
        "ssl.provider",
        "ssl.secure.random.implementation",
        "ssl.trustmanager.algorithm",
    }
)
"""As in Apache Kafka, these may change for all of a broker's listeners at once. Keys and stores need a prefix."""
_LISTENERS: Final = LISTS_OF_LISTENERS | _SECURITY | {"listener.security.protocol.map"}

PRODUCER_EXPIRATION: Final = "producer.id.expiration.ms"
VERIFICATION: Final = "transaction.partition.verification.enable"
ASSIGNMENT_INTERVAL: Final = "group.consumer.assignment.interval.ms"
SHARE_ASSIGNMENT_INTERVAL: Final = "group.share.assignment.interval.ms"
STREAMS_ASSIGNMENT_INTERVAL: Final = "group.streams.assignment.interval.ms"
DEAD_LETTER_CREATION: Final = "errors.deadletterqueue.auto.create.topics.enable"
DEAD_LETTER_PREFIX: Final = "errors.deadletterqueue.topic.name.prefix"
OF_BALANCER: Final = frozenset(
    {
        "barnabas.balancer.broker.absent.ms",
        "barnabas.balancer.cancelled.pause.ms",
        "barnabas.balancer.concurrent.moves",
        "barnabas.balancer.throttled.rate",
    }
)
"""The active controller reads these from the defaults of all brokers."""
OF_CLUSTER: Final = OF_BALANCER | {REFUSED_SERIALS}
"""Requests may set these only for all brokers."""

SCRUB_RATE: Final = "barnabas.log.scrub.bytes.per.second"
REMOTE_COPIERS: Final = "remote.log.manager.copier.thread.pool.size"
REMOTE_COPY_RATE: Final = "remote.log.manager.copy.max.bytes.per.second"
REMOTE_READS: Final = (
    "follower.fetch.last.tiered.offset.enable",
    "remote.fetch.max.wait.ms",
    "remote.list.offsets.request.timeout.ms",
    "remote.log.manager.fetch.max.bytes.per.second",
)
_OF_TIERED_STORAGE: Final = (
    "remote.log.index.file.cache.total.size.bytes",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.reader.threads",
)
_OTHER_THREADS: Final = "Barnabas has no such threads: one serves all connections, and those for disks come and go"
WITHOUT_EFFECT: Final = {
    **dict.fromkeys(_OF_TIERED_STORAGE, "tiered storage has no such threads, and one cache for records and indexes"),
    "group.coordinator.cached.buffer.max.bytes": "the group coordinator keeps no buffer between writes",
    "share.coordinator.cached.buffer.max.bytes": "the share coordinator keeps no buffer between writes",
    "metric.reporters": "Barnabas cannot load Java classes, and serves its metrics at /metrics",
    "log.cleaner.io.buffer.load.factor": "the cleaner's memory is set with log.cleaner.dedupe.buffer.size alone",
    "log.cleaner.io.buffer.size": "the cleaner's memory is set with log.cleaner.dedupe.buffer.size alone",
    "num.io.threads": _OTHER_THREADS,
    "num.network.threads": _OTHER_THREADS,
    "num.recovery.threads.per.data.dir": "it is read from the broker's file, and only at startup",
    "num.replica.fetchers": "a broker has one connection to each leader that it follows",
    **dict.fromkeys(KERBEROS_RENEWAL, NO_KERBEROS_RENEWAL),
}
"""Apache Kafka can change these at runtime. Here a change has no effect, for the reasons given."""

CHANGEABLE: Final = frozenset(
    {
        *_LIMITS,
        *_CLEANER,
        BACKGROUND,
        PRODUCER_EXPIRATION,
        VERIFICATION,
        ASSIGNMENT_INTERVAL,
        SHARE_ASSIGNMENT_INTERVAL,
        STREAMS_ASSIGNMENT_INTERVAL,
        DEAD_LETTER_CREATION,
        DEAD_LETTER_PREFIX,
        *OF_CLUSTER,
        SCRUB_RATE,
        REMOTE_COPIERS,
        REMOTE_COPY_RATE,
        *REMOTE_READS,
        *_LISTENERS,
        *WITHOUT_EFFECT,
    }
)


def is_changeable(name: str) -> bool:
    """Whether requests may set this, judging by its name."""
    return name in CHANGEABLE or name.startswith(OF_LISTENER)


def _is_spare(name: str) -> bool:
    """Whether a listener's setting may have no effect yet, because it only works together with other settings."""
    return ".ssl.truststore." in name or name.endswith(
        (".num.network.threads", ".sasl.kerberos.service.name", *_OF_RENEWALS)
    )


def _may_be_provided(name: str) -> bool:
    """Whether a request may take this setting from a config provider. Addresses and user names become public."""
    return (name.startswith(OF_LISTENER) or name == "sasl.jaas.config") and not name.endswith(_MAKE_USER_NAMES)


def named(name: str) -> Callable[[str], bool]:
    """For a part that has only this setting."""
    return lambda other: other == name


def is_limit(name: str) -> bool:
    """Whether this limits connections."""
    return name in _LIMITS or (name.startswith(OF_LISTENER) and name.endswith(_OWN_LIMITS))


def is_cleaners(name: str) -> bool:
    """Whether this is for the log cleaner."""
    return name in _CLEANER


def is_backgrounds(name: str) -> bool:
    """Whether this is for work in threads, such as deleting files."""
    return name == BACKGROUND


def is_listeners(name: str) -> bool:
    """Whether this is about listeners, and not a limit. Such settings are per broker."""
    return name in _LISTENERS or (name.startswith(OF_LISTENER) and not is_limit(name))


class _Part(msgspec.Struct):
    concerns: Callable[[str], bool]
    prepare: Prepare
    attempt: Try | None
    values: dict[str, str] = msgspec.field(default_factory=dict)
    """The values in effect that requests have set."""


class ChangeableSettings:
    def __init__(self, settings: Settings, broker_id: int) -> None:
        """`settings` come from the properties file."""
        self._settings: Final = settings
        self._broker_id: Final = broker_id
        self._parts: Final[list[_Part]] = []

    def add(self, concerns: Callable[[str], bool], prepare: Prepare, attempt: Try | None = None) -> None:
        """Register a part that owns the named settings. It was created with the values from the properties file."""
        self._parts.append(_Part(concerns, prepare, attempt))

    async def check(self, configs: ConfigsImage, changed: Iterable[str]) -> None:
        """Raises ValueError if the broker could not apply this configuration, in which these settings are new."""
        wanted, changed = self._wanted(configs), set(changed)
        for name in changed & {*configs.of_all_brokers(), *configs.of_broker(self._broker_id)}:
            if name.startswith(CONFIG_PROVIDERS):
                raise ValueError(f"{name} can be set only in the broker's own file")
        for part in self._parts:
            if not any(map(part.concerns, changed)):
                continue
            try:
                settings, _ = self._prepare(part, wanted, apart=True)
                if part.attempt is not None:
                    await part.attempt(settings)
            except SettingsError as error:
                sent = " ".join(f"{name} {value} {unescaped(value)}" for name, value in wanted.items())
                raise ValueError(hidden("; ".join(error.unhidden), known=sent)) from None
            for given in settings.unread():
                if given.name in changed and given.name.startswith(OF_LISTENER) and not _is_spare(given.name):
                    raise ValueError(f"{given.name} would have no effect: no listener of this broker uses it")

    def configure(self, configs: ConfigsImage) -> None:
        """The cluster has this configuration now."""
        wanted = self._wanted(configs)
        for part in self._parts:
            values = {name: value for name, value in wanted.items() if part.concerns(name)}
            if values == part.values:
                continue
            try:
                _, take_over = self._prepare(part, wanted)
            except SettingsError as error:
                log.error("settings cannot be used; those from before stay", reasons=error.mistakes)
                continue
            take_over()
            part.values = values

    def _wanted(self, configs: ConfigsImage) -> dict[str, str]:
        defaults = {name: value for name, value in configs.of_all_brokers().items() if not is_listeners(name)}
        values = {**defaults, **configs.of_broker(self._broker_id)}
        return {name: value for name, value in values.items() if is_changeable(name)}

    def _prepare(
        self, part: _Part, wanted: Mapping[str, str], *, apart: bool = False
    ) -> tuple[Settings, Callable[[], None]]:
        """The settings with this part's wanted values and the other parts' current values, and the function that
        applies them. Raises SettingsError.
        """
        values = {name: value for other in self._parts if other is not part for name, value in other.values.items()}
        values.update((name, value) for name, value in wanted.items() if part.concerns(name))
        provided = sorted(name for name, value in values.items() if self._settings.has_reference(value))
        if public := [name for name in provided if not _may_be_provided(name)]:
            raise SettingsError([f"{name}: a request cannot take this from a config provider" for name in public])
        settings = self._settings.requested(values, apart=apart)
        check_security_values(settings)
        if not provided:
            return settings, part.prepare(settings)
        try:
            return settings, part.prepare(settings)
        except Exception as error:  # noqa: BLE001 - raised again below, because any error may quote a value
            reasons = error.unhidden if isinstance(error, SettingsError) else []
        harmless = self._mistakes_without_providers(part, values)
        withheld = f"{', '.join(provided)}: not usable; the reason is left out, because it may quote a config provider"
        raise SettingsError([reason for reason in reasons if reason in harmless] or [withheld])

    def _mistakes_without_providers(self, part: _Part, values: Mapping[str, str]) -> list[str]:
        try:
            part.prepare(self._settings.requested(values, apart=True, resolve=False))
        except SettingsError as error:
            return error.unhidden
        return []
