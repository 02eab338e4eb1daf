"""`kafka-console-consumer`: prints records until it is stopped, or until no more come."""

from __future__ import annotations

import os
import sys
from argparse import Namespace
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import trio

from barnabas.cli.access import Access
from barnabas.cli.failures import UsageError
from barnabas.cli.kafka_tools.options import Options, access_of, topic_pattern
from barnabas.cli.options import parse_pairs
from barnabas.cli.session import in_trio, telling
from barnabas.cli.streams import leave_stdout, write_stdout
from barnabas.client.consumer import Consumer
from barnabas.client.fetching import ConsumerRecord

_ENDS: Final = ("earliest", "latest")
_MOST: Final = 500
"""The maximum number of records that are printed at once."""
_COLUMNS: Final = ("print.timestamp", "print.partition", "print.offset", "print.headers", "print.key", "print.value")
_TEXTS: Final[Mapping[str, str]] = {
    "key.separator": "\t",
    "line.separator": "\n",
    "headers.separator": ",",
    "null.literal": "null",
}


def console_consumer(arguments: Sequence[str]) -> None:
    """The program."""
    options = Options("kafka-console-consumer", "Print records.")
    options.connecting(config=["--consumer.config"])
    options.values("--topic", "--include", "--group", "--offset")
    options.numbers("--partition", "--max-messages", "--timeout-ms")
    options.flags("--from-beginning", "--skip-message-on-error")
    options.add_argument("--isolation-level", choices=("read_committed", "read_uncommitted"))
    options.lists("--formatter-property", "--property")
    options.lists("--command-property", "--consumer-property")
    found = options.parse_args(arguments)
    if (found.topic is None) == (found.include is None):
        raise UsageError("give one of --topic and --include")
    if found.offset is not None and found.partition is None:
        raise UsageError("--offset needs --partition")
    printer = Printer(parse_pairs(found.formatter_property, "--formatter-property"))
    try:
        in_trio(_consume, access_of(found), found, _settings(found), printer)
    except* KeyboardInterrupt:
        pass
    except* BrokenPipeError:
        leave_stdout()
    print(f"Processed a total of {printer.printed} messages", file=sys.stderr)


def _settings(found: Namespace) -> dict[str, Any]:
    """The consumer's settings."""
    given = parse_pairs(found.command_property, "--command-property")
    group = found.group or given.pop("group.id", None)
    start = "earliest" if found.from_beginning else given.pop("auto.offset.reset", "latest")
    isolation = found.isolation_level or given.pop("isolation.level", "read_uncommitted")
    if given:
        raise UsageError(f"--command-property {next(iter(given))} does not work here; use --command-config")
    settings = {"auto_offset_reset": start, "isolation_level": isolation}
    if found.partition is not None:
        return settings
    settings["topics"] = found.topic if found.include is None else topic_pattern(found.include, "--include")
    if group:
        return {**settings, "group": group}
    # Like Kafka's program, use a private group that commits no offsets.
    own = f"console-consumer-{os.getpid()}"
    return {**settings, "group": own, "group_protocol": "consumer", "enable_auto_commit": False}


async def _consume(access: Access, found: Namespace, settings: dict[str, Any], printer: Printer) -> None:
    async with (
        Consumer(access.bootstrap, client_id="console-consumer", **settings, **access.security) as consumer,
        telling(consumer, access),
    ):
        if found.partition is not None:
            await consumer.assign({(found.topic, found.partition): _start(found)})
        patience = float("inf") if found.timeout_ms is None else found.timeout_ms / 1000
        while found.max_messages is None or printer.printed < found.max_messages:
            most = _MOST if found.max_messages is None else min(_MOST, found.max_messages - printer.printed)
            batch: list[ConsumerRecord] | None = None
            with trio.move_on_after(patience):
                batch = await consumer.next_batch(most)
            if batch is None:
                return
            await write_stdout([printer.line(record) for record in batch])


def _start(found: Namespace) -> Any:
    """Where to begin in a partition."""
    start = found.offset or ("earliest" if found.from_beginning else "latest")
    if start not in _ENDS and not start.isdecimal():
        raise UsageError(f"--offset {start!r} is neither earliest, latest nor a number")
    return start if start in _ENDS else int(start)


class Printer:
    """Formats records as lines, following the properties of Kafka's formatter."""

    def __init__(self, properties: Mapping[str, str]) -> None:
        if unknown := [name for name in properties if name not in (*_COLUMNS, *_TEXTS)]:
            raise UsageError(f"--formatter-property {unknown[0]} does not work here")
        shown = {"print.value": "true", **properties}
        self._columns: Final = [name for name in _COLUMNS if shown.get(name, "false").strip().lower() == "true"]
        texts = (properties.get(name, default).encode() for name, default in _TEXTS.items())
        self._separator, self._end, self._between_headers, self._null = texts
        self.printed = 0

    def line(self, record: ConsumerRecord) -> bytes:
        """The record with the text that separates it from the next one."""
        self.printed += 1
        return self._separator.join(self._cells(record)) + self._end

    def _cells(self, record: ConsumerRecord) -> Iterator[bytes]:
        for column in self._columns:
            match column:
                case "print.timestamp":
                    yield b"CreateTime:%d" % record.timestamp if record.timestamp >= 0 else b"NO_TIMESTAMP"
                case "print.partition":
                    yield b"Partition:%d" % record.partition
                case "print.offset":
                    yield b"Offset:%d" % record.offset
                case "print.headers":
                    yield self._between_headers.join(map(self._header, record.headers)) or b"NO_HEADERS"
                case "print.key":
                    yield self._text(record.key)
                case _:
                    yield self._text(record.value)

    def _header(self, header: tuple[str, bytes | None]) -> bytes:
        name, value = header
        return name.encode() + b":" + self._text(value)

    def _text(self, part: bytes | None) -> bytes:
        return self._null if part is None else part
