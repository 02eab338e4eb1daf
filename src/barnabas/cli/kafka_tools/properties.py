"""The properties of the console consumer and producer, from files and from the command line."""

from __future__ import annotations

import sys
from argparse import Namespace
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from barnabas.cli.connection.access import Access
from barnabas.cli.failures import UsageError
from barnabas.cli.kafka_tools.connection import access_of
from barnabas.cli.kafka_tools.options import Options
from barnabas.client.properties.security import security_settings
from barnabas.runtime.settings.properties import read_properties
from barnabas.runtime.settings.repeats import overridden_lines

Known = Mapping[str, tuple[str, Callable[[str], Any]]]
"""For each of Kafka's properties: our client's argument, and how to read its value."""

_SECURITY: Final = ("security.", "sasl.", "ssl.")
_OVERRIDDEN: Final = (
    "bootstrap.servers",
    "key.serializer",
    "value.serializer",
    "key.deserializer",
    "value.deserializer",
)
"""Kafka's programs set these themselves."""
_OF_ALL_COMMANDS: Final = ("default.api.timeout.ms",)
"""In a file, these are read by `access_of`."""
_TUNING: Final = (
    *("connections.max.idle.ms", "max.in.flight.requests.per.connection", "max.poll.records", "max.request.size"),
    *("metadata.max.age.ms", "receive.buffer.bytes", "reconnect.backoff.max.ms", "reconnect.backoff.ms", "retries"),
    *("retry.backoff.max.ms", "retry.backoff.ms", "send.buffer.bytes"),
    *("client.dns.lookup", "compression.gzip.level", "compression.lz4.level", "compression.zstd.level"),
    *("default.api.timeout.ms", "enable.metrics.push", "metadata.max.idle.ms", "metadata.recovery.strategy"),
    *("metadata.recovery.rebootstrap.trigger.ms", "metric.reporters", "metrics.num.samples", "metrics.recording.level"),
    *("metrics.sample.window.ms", "partitioner.adaptive.partitioning.enable", "partitioner.availability.timeout.ms"),
    *("socket.connection.setup.timeout.max.ms", "socket.connection.setup.timeout.ms", "transaction.timeout.ms"),
)
"""These tune Java's client. They do not choose which records are read or written, or where."""


def seconds(text: str) -> float:
    """From milliseconds."""
    return int(text) / 1000


def boolean(text: str) -> bool:
    """`true` or `false`, in any case."""
    if text.strip().lower() not in ("true", "false"):
        raise ValueError(text)
    return text.strip().lower() == "true"


def read_file(path: Path | str | None, *, warns: bool = True) -> dict[str, str]:
    """The properties in a file, or none without a file. `warns`: of names that the file repeats."""
    if path is None:
        return {}
    try:
        properties, malformed = read_properties(Path(path))
    except OSError as error:
        raise UsageError(f"{path} cannot be read: {error.strerror}") from None
    if malformed:
        raise UsageError(f"{path}, line {malformed[0].line}: {malformed[0].reason}")
    for warning in overridden_lines(properties) if warns else ():
        print(f"barnabas: {path}: {warning}", file=sys.stderr)
    return {entry.name: entry.value for entry in properties}


def pairs(texts: Sequence[str], option: str) -> dict[str, str]:
    """Properties from `name=value`. As in Kafka's programs, the last value of a name counts."""
    if wrong := [text for text in texts if "=" not in text]:
        raise UsageError(f"{option} {wrong[0]!r} is not name=value")
    return {name.strip(): value for name, _, value in (text.partition("=") for text in texts)}


def switch(properties: Mapping[str, str], name: str, *, default: bool = False) -> bool:
    """A property that is true or false."""
    try:
        return boolean(properties[name]) if name in properties else default
    except ValueError:
        raise UsageError(f"{name}={properties[name]} is neither true nor false") from None


def client_of(
    options: Options, found: Namespace, known: Known, unsupported: Collection[str], more: Mapping[str, str]
) -> tuple[Access, dict[str, Any]]:
    """The cluster, and the client's arguments, from --command-config, --command-property and `more`. The last wins.

    A file may also hold the settings of other clients. So a name in the file is refused only if it is `unsupported`.
    """
    given = {**pairs(found.command_property, "--command-property"), **more}
    properties = {**read_file(found.command_config, warns=False), **given}  # `access_of` warns
    settings: dict[str, Any] = {}
    for name, text in properties.items():
        if name in known:
            argument, parse = known[name]
            try:
                settings[argument] = parse(text.strip())
            except ValueError:
                raise UsageError(f"{name}={text} is not a value that works here") from None
        elif name in _TUNING and (name in given or name not in _OF_ALL_COMMANDS):
            options.warn(f"{name} tunes Java's client, and has no effect here")
        elif (name in unsupported and text.strip()) or (
            name in given and name not in _OVERRIDDEN and not name.startswith(_SECURITY)
        ):
            raise UsageError(f"the property {name} is not supported; these are: {', '.join(known)}")
    access = access_of(found)
    if security := {name: text for name, text in given.items() if name.startswith(_SECURITY)}:
        access = replace(access, security=access.security | security_settings(Path("--command-property"), security))
    return access, settings
