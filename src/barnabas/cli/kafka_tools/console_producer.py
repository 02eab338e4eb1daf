"""`kafka-console-producer`: writes each line of standard input as a record."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

import trio

from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import in_trio, telling
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.kafka_tools.options import Options
from barnabas.cli.kafka_tools.properties import Known, boolean, client_of, pairs, read_file, seconds, switch
from barnabas.cli.records.produce import Target, write_lines
from barnabas.cli.records.record_lines import BadLine, Header, LineRecord
from barnabas.client.cluster import Cluster
from barnabas.client.producer import Producer

_READERS: Final = ("org.apache.kafka.tools.LineMessageReader", "kafka.tools.ConsoleProducer$LineMessageReader")
_PROPERTIES: Final[Known] = {
    "acks": ("acks", lambda text: "all" if text.lower() in ("all", "-1") else int(text)),
    "compression.type": ("compression", str.lower),
    "linger.ms": ("linger", seconds),
    "batch.size": ("batch_size", lambda text: int(text) or 1),
    "buffer.memory": ("buffer_memory", int),
    "enable.idempotence": ("enable_idempotence", boolean),
    "delivery.timeout.ms": ("delivery_timeout", seconds),
    "request.timeout.ms": ("request_timeout", seconds),
    "metadata.max.age.ms": ("metadata_max_age", seconds),
    "max.block.ms": ("max_block", seconds),
    "client.id": ("client_id", str),
    "partitioner": ("partitioner", str),
}
_UNSUPPORTED: Final = ("interceptor.classes", "partitioner.class", "partitioner.ignore.keys", "transactional.id")
_OPTIONS: Final[Mapping[str, str]] = {
    "--request-required-acks": "acks",
    "--timeout": "linger.ms",
    "--batch-size": "batch.size",
    "--max-partition-memory-bytes": "batch.size",
    "--max-memory-bytes": "buffer.memory",
    "--request-timeout-ms": "request.timeout.ms",
    "--metadata-expiry-ms": "metadata.max.age.ms",
    "--max-block-ms": "max.block.ms",
    "--message-send-max-retries": "retries",
    "--retry-backoff-ms": "retry.backoff.ms",
    "--socket-buffer-size": "send.buffer.bytes",
}
"""The options that set a property."""
_SEPARATORS: Final[Mapping[str, str]] = {
    "key.separator": "\t",
    "headers.delimiter": "\t",
    "headers.separator": ",",
    "headers.key.separator": ":",
}
_SWITCHES: Final = ("parse.key", "parse.headers", "ignore.error")


def console_producer(arguments: Sequence[str]) -> None:
    """The program."""
    options = Options("kafka-console-producer", "Write each line of standard input as a record.")
    options.connecting(servers=["--broker-list"], config=["--producer.config"])
    options.add_argument("--topic", required=True, metavar="TOPIC")
    options.lists("--reader-property", "--property")
    options.lists("--command-property", "--producer-property")
    options.add_argument("--compression-codec", nargs="?", const="gzip", metavar="CODEC")
    options.values("--line-reader", "--reader-config", *_OPTIONS)
    options.flags("--sync")
    found = options.read(arguments)
    if found.line_reader not in (None, *_READERS):
        raise UsageError(
            f"--line-reader {found.line_reader} is not supported; `barnabas produce --json` reads any record"
        )
    reader = Reader(read_file(found.reader_config) | pairs(found.reader_property, "--reader-property"))
    more = {
        name: value
        for option, name in {**_OPTIONS, "--compression-codec": "compression.type"}.items()
        if (value := getattr(found, option.removeprefix("--").replace("-", "_"))) is not None
    }
    access, settings = client_of(options, found, _PROPERTIES, _UNSUPPORTED, more)
    in_trio(_produce, access, settings, Target(found.topic, reader.parse, (), None, one_by_one=found.sync))


async def _produce(access: Access, settings: dict[str, Any], target: Target) -> None:
    connecting: dict[str, Any] = {"client_id": "console-producer", "request_timeout": access.timeout}
    shared = {name: settings.pop(name) for name in (*connecting, "metadata_max_age") if name in settings}
    if access.partitioner is not None:
        settings.setdefault("partitioner", access.partitioner)
    max_block = settings.pop("max_block", math.inf)
    cluster = Cluster(access.bootstrap, **(connecting | shared), **access.security)
    settings.setdefault("delivery_timeout", max(access.timeout, cluster.request_timeout) + settings.get("linger", 0))
    async with cluster, Producer(cluster, **settings) as producer, telling(producer, access):
        if max_block < math.inf:
            with trio.move_on_after(max_block) as waiting:
                await cluster.topic(target.topic, create=True)
            if waiting.cancelled_caught:
                raise CommandError(f"Topic {target.topic} not present in metadata after {max_block * 1000:.0f} ms")
        await write_lines(producer, target, lambda _: None)


def _separator_pattern(text: bytes) -> re.Pattern[bytes]:
    """Kafka reads this one separator as a regular expression. A single character, such as `|`, stands for itself."""
    try:
        pattern = re.compile(re.escape(text) if len(text) == 1 else text)
    except re.error as error:
        raise UsageError(f"--reader-property headers.separator is not a regular expression: {error.msg}") from None
    if pattern.groups or pattern.match(b""):
        raise UsageError("--reader-property headers.separator must match some text, and have no groups")
    return pattern


class Reader:
    """Cuts lines into headers, key and value, following the properties of Kafka's LineMessageReader."""

    def __init__(self, properties: Mapping[str, str]) -> None:
        if unknown := [name for name in properties if name not in (*_SEPARATORS, *_SWITCHES, "null.marker")]:
            raise UsageError(f"--reader-property {unknown[0]} is not supported")
        texts = [properties.get(name, default).replace("\\t", "\t").encode() for name, default in _SEPARATORS.items()]
        if not all(texts):
            raise UsageError("--reader-property: a separator is empty")
        self._after_key, self._after_headers, between_headers, self._after_name = texts
        self._between_headers: Final = _separator_pattern(between_headers)
        self._has_key, self._has_headers, self._is_lenient = (switch(properties, name) for name in _SWITCHES)
        self._null: Final = properties["null.marker"].encode() if "null.marker" in properties else None

    def parse(self, line: bytes) -> LineRecord:
        """Raises BadLine if a separator is missing, unless `ignore.error` is set."""
        headers, line = self._cut(line, self._after_headers, "headers delimiter") if self._has_headers else (None, line)
        key, value = self._cut(line, self._after_key, "key separator") if self._has_key else (None, line)
        parts = [] if headers is None or headers == self._null else self._between_headers.split(headers)
        while len(parts) > 1 and not parts[-1]:  # as Java splits
            parts.pop()
        return LineRecord(self._content(value), self._content(key), [self._header(part) for part in parts])

    def _header(self, part: bytes) -> Header:
        name, value = self._cut(part, self._after_name, "header key separator")
        if name is None:
            return part.decode(errors="replace"), None
        return name.decode(errors="replace"), self._content(value)

    def _cut(self, text: bytes, separator: bytes, what: str) -> tuple[bytes | None, bytes]:
        before, found, after = text.partition(separator)
        if not found and not self._is_lenient:
            raise BadLine(f"no {what} {separator.decode()!r}")
        return (before, after) if found else (None, text)

    def _content(self, part: bytes | None) -> bytes | None:
        return None if part == self._null else part
