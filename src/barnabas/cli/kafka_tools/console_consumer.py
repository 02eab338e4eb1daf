"""`kafka-console-consumer`: prints records until it is stopped, or until no more come."""

from __future__ import annotations

import math
import signal
import sys
import uuid
from argparse import Namespace
from collections.abc import Sequence
from typing import Any, Final

import trio

from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import in_trio, telling
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.kafka_tools.formatter import Printer
from barnabas.cli.kafka_tools.options import Options
from barnabas.cli.kafka_tools.patterns import topic_pattern
from barnabas.cli.kafka_tools.properties import Known, boolean, client_of, pairs, read_file, seconds
from barnabas.cli.terminal.streams import leave_stdout, write_stdout
from barnabas.cli.terminal.wrapping import say
from barnabas.client.consumer import Consumer, Start
from barnabas.client.consumer.fetcher import ConsumerRecord

_MAX_POLL_RECORDS: Final = 500
"""The maximum number of records that are printed at once."""
_FORMATTERS: Final = ("org.apache.kafka.tools.consumer.DefaultMessageFormatter", "kafka.tools.DefaultMessageFormatter")
_ASSIGNORS: Final = {
    "RangeAssignor": "range",
    "RoundRobinAssignor": "roundrobin",
    "StickyAssignor": "sticky",
    "CooperativeStickyAssignor": "cooperative-sticky",
}


def _assignors(text: str) -> list[str]:
    names = (each.strip().removeprefix("org.apache.kafka.clients.consumer.") for each in text.split(","))
    return [_ASSIGNORS.get(name, name) for name in names]


_PROPERTIES: Final[Known] = {
    "group.id": ("group", str),
    "group.protocol": ("group_protocol", str.lower),
    "group.instance.id": ("group_instance_id", str),
    "group.remote.assignor": ("group_remote_assignor", str),
    "partition.assignment.strategy": ("partition_assignment_strategy", _assignors),
    "session.timeout.ms": ("session_timeout", seconds),
    "heartbeat.interval.ms": ("heartbeat_interval", seconds),
    "max.poll.interval.ms": ("max_poll_interval", seconds),
    "enable.auto.commit": ("enable_auto_commit", boolean),
    "auto.commit.interval.ms": ("auto_commit_interval", seconds),
    "auto.offset.reset": ("auto_offset_reset", str.lower),
    "isolation.level": ("isolation_level", str.lower),
    "fetch.min.bytes": ("fetch_min_bytes", int),
    "fetch.max.wait.ms": ("fetch_max_wait", seconds),
    "fetch.max.bytes": ("fetch_max_bytes", int),
    "max.partition.fetch.bytes": ("max_partition_fetch_bytes", int),
    "check.crcs": ("check_crcs", boolean),
    "request.timeout.ms": ("request_timeout", seconds),
    "client.rack": ("client_rack", str),
    "client.id": ("client_id", str),
    "exclude.internal.topics": ("exclude_internal", boolean),
}
_CLASSIC: Final = frozenset({"partition_assignment_strategy", "session_timeout", "heartbeat_interval"})


def console_consumer(arguments: Sequence[str]) -> None:
    """The program."""
    options = Options("kafka-console-consumer", "Print records.")
    options.connecting(config=["--consumer.config"])
    options.values("--topic", "--include", "--group", "--offset", "--formatter", "--formatter-config")
    options.values("--key-deserializer", "--value-deserializer")
    options.numbers("--partition", "--max-messages", "--timeout-ms")
    options.flags("--from-beginning", "--skip-message-on-error")
    options.add_argument("--isolation-level", choices=("read_committed", "read_uncommitted"))
    options.lists("--formatter-property", "--property")
    options.lists("--command-property", "--consumer-property")
    options.refuse("it is for Apache Kafka's own tests", "--enable-systest-events")
    found = options.read(arguments)
    if (found.topic is None) == (found.include is None):
        raise UsageError("give one of --topic and --include")
    if found.offset is not None and found.partition is None:
        raise UsageError("--offset needs --partition")
    options.at_most_one("--partition", "--include")
    options.at_most_one("--offset", "--from-beginning")
    access, settings = client_of(options, found, _PROPERTIES, ("interceptor.classes",), {})
    console = _Console(found, _printer(found))
    try:
        in_trio(console.run, access, _settings(found, settings))
    except* KeyboardInterrupt:
        pass
    except* BrokenPipeError:
        leave_stdout()
    print(f"Processed a total of {console.processed} messages", file=sys.stderr)
    if console.is_terminated:
        sys.exit(128 + signal.SIGTERM)


def _printer(found: Namespace) -> Printer:
    if found.formatter not in (None, *_FORMATTERS):
        raise UsageError(f"--formatter {found.formatter} is not supported; `barnabas log dump` decodes internal topics")
    properties = read_file(found.formatter_config) | pairs(found.formatter_property, "--formatter-property")
    named = {"key.deserializer": found.key_deserializer, "value.deserializer": found.value_deserializer}
    return Printer(properties | {name: value for name, value in named.items() if value})


def _settings(found: Namespace, given: dict[str, Any]) -> dict[str, Any]:
    """The consumer's arguments: those of the properties, and those of the options."""
    settings = {"client_id": "console-consumer", **given}
    if not settings.pop("exclude_internal", True) and found.include is not None:
        raise UsageError("--include never matches internal topics here; name one with --topic")
    if found.group and settings.setdefault("group", found.group) != found.group:
        raise UsageError(f"--group {found.group} and group.id={settings['group']} differ")
    if found.from_beginning and settings.setdefault("auto_offset_reset", "earliest") != "earliest":
        raise UsageError(f"--from-beginning contradicts auto.offset.reset={settings['auto_offset_reset']}")
    if found.isolation_level:
        settings["isolation_level"] = found.isolation_level
    if found.partition is not None:
        if "group" in settings:
            raise UsageError("--partition cannot be used with a group")
        return settings
    settings["topics"] = found.topic if found.include is None else topic_pattern(found.include, "--include")
    if settings.get("group"):
        return settings
    # Like Kafka's program, use a private group that commits no offsets. Process ids repeat between containers.
    protocol = "classic" if _CLASSIC & settings.keys() else "consumer"
    own = f"console-consumer-{uuid.uuid4().hex[:12]}"
    usual = {"group_protocol": protocol, "enable_auto_commit": False, "auto_offset_reset": "latest"}
    return {**usual, **settings, "group": own}


class _Console:
    """One run of the program."""

    def __init__(self, found: Namespace, printer: Printer) -> None:
        self._found: Final = found
        self._printer: Final = printer
        self._start: Final = _start(found)
        self._max_messages: Final[float] = math.inf if found.max_messages in (None, -1) else found.max_messages
        if self._max_messages < 0:
            raise UsageError("--max-messages is a number of records, or -1 for no limit")
        self._timeout_seconds: Final[float] = (
            math.inf if found.timeout_ms is None or found.timeout_ms < 0 else found.timeout_ms / 1000
        )
        self.processed = 0
        self.is_terminated = False

    async def run(self, access: Access, settings: dict[str, Any]) -> None:
        """SIGTERM ends the consumer in good order, so that it commits and leaves its group."""
        with trio.open_signal_receiver(signal.SIGTERM) as signals:
            async with trio.open_nursery() as nursery:

                async def consume() -> None:
                    await self._consume(access, settings)
                    nursery.cancel_scope.cancel()

                nursery.start_soon(consume)
                await anext(signals)
                self.is_terminated = True
                nursery.cancel_scope.cancel()

    async def _consume(self, access: Access, settings: dict[str, Any]) -> None:
        async with Consumer(access.bootstrap, **settings, **access.security) as consumer, telling(consumer, access):
            if self._found.partition is not None:
                await consumer.assign({(self._found.topic, self._found.partition): self._start})
            elif self._timeout_seconds < math.inf:
                await consumer.cluster.refresh()  # a cluster that does not respond must not look like an empty topic
            while self.processed < self._max_messages:
                batch: list[ConsumerRecord] | None = None
                with trio.move_on_after(self._timeout_seconds):
                    batch = await consumer.next_batch(int(min(_MAX_POLL_RECORDS, self._max_messages - self.processed)))
                if batch is None:
                    return
                await self._print(batch)

    async def _print(self, batch: Sequence[ConsumerRecord]) -> None:
        lines: list[bytes] = []
        for record in batch:
            try:
                lines.append(self._printer.line(record))
            except CommandError as error:
                if not self._found.skip_message_on_error:
                    await write_stdout(lines)
                    raise
                say(f"kafka-console-consumer: skipped: {error}", err=True)
        await write_stdout(lines)
        self.processed += len(batch)


def _start(found: Namespace) -> Start:
    """Where to begin in a partition."""
    start = (found.offset or ("earliest" if found.from_beginning else "latest")).lower()
    if start.isdecimal():
        return int(start)
    if start not in ("earliest", "latest"):
        raise UsageError(f"--offset {start!r} is neither earliest, latest nor a number")
    return "earliest" if start == "earliest" else "latest"
