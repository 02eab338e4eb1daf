"""Reads a worker's file, and gives each part of the worker its settings. This module needs no extra."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from barnabas.connect.herder.settings import HerderSettings
from barnabas.connect.rest import settings as rest
from barnabas.runtime.settings.settings import Settings, SettingsError, unknown_setting
from barnabas.service.sources import OF_LISTENER, OF_PROCESS, Vocabulary, process_settings
from barnabas.service.web.api_settings import USERS

_OF_GROUPS: Final = (
    "group.id",
    "config.storage.",
    "status.storage.",
    "offset.storage.topic",
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "rebalance.timeout.ms",
    "scheduled.rebalance.",
)
_NEEDLESS: Final[Mapping[str, str]] = {
    "inter.worker.": "workers speak only to the brokers, never to each other; remove it",
    "rest.advertised.listener": "workers speak only to the brokers, never to each other; remove it",
    "connect.protocol": "workers always rebalance cooperatively; remove it",
    "rest.extension.classes": f"Java's extensions cannot run here; {USERS} turns on authentication for the API",
    "metric.reporters": "Java's reporters cannot run here, and /metrics has the metrics; remove it",
    "admin.listeners": "the routes below /admin are on the one listener; remove it",
}
"""Settings of Java's workers, by the beginning of their names."""


@dataclass(frozen=True, slots=True)
class ConnectSettings:
    worker: HerderSettings
    rest: rest.RestSettings
    process: Settings
    """Those that every kind of node has: for logging, its status pages, and the listener's TLS."""
    idle: Sequence[str] = ()
    """The settings that are accepted without effect."""


def _has(name: str) -> bool:
    return name in rest.DEFAULTS or name.startswith((*OF_PROCESS, OF_LISTENER, *_NEEDLESS)) or HerderSettings.has(name)


VOCABULARY: Final = Vocabulary("connect", [*rest.DEFAULTS, *(each.name for each in HerderSettings.definitions())], _has)


def read_settings(given: Mapping[str, str], *, standalone: bool) -> ConnectSettings:
    """Raises SettingsError with every mistake."""
    refused = {name: reason for name in given if (reason := _refusal(name, standalone=standalone))}
    mistakes = list(refused.values())
    if not standalone and not given.get("group.id"):
        mistakes.append("group.id: a worker in a group needs it; `barnabas connect standalone` runs one alone")
    api = rest.read_rest_settings(given, mistakes)
    others = (
        refused.keys() | rest.DEFAULTS.keys() | {name for name in given if name.startswith((*OF_PROCESS, OF_LISTENER))}
    )
    worker, problems = HerderSettings.examine({name: value for name, value in given.items() if name not in others})
    if mistakes or worker is None:
        raise SettingsError([*mistakes, *map(str, problems)])
    process = process_settings(given, encrypts=api.listener.encrypts)
    return ConnectSettings(worker, api, process, HerderSettings.idle_in_file(given))


def _refusal(name: str, *, standalone: bool) -> str | None:
    if standalone and name.startswith(_OF_GROUPS):
        return f"{name}: a standalone worker has no group; `barnabas connect worker` runs one that has"
    if not standalone and name == "offset.storage.file.filename":
        return f"{name}: a worker in a group keeps offsets in offset.storage.topic; remove it"
    if not _has(name):
        return unknown_setting(name, VOCABULARY.names)
    return next((f"{name}: {reason}" for start, reason in _NEEDLESS.items() if name.startswith(start)), None)
