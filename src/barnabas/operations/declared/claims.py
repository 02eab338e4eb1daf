"""Finds the topics that programs have made or rely on, and whose names do not show that.

Operations cannot import streams or SQL. So this reads the few fields of their stored records that it needs.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from typing import Final

import msgspec
import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError
from barnabas.operations.declared.state import Claims
from barnabas.operations.declared.topics import observe_topics
from barnabas.operations.errors import OperationError
from barnabas.protocol.errors import ErrorCode

_COMMAND_TOPIC: Final = re.compile("_barnabas-sql-.*_command_topic")
_STATUS_KEY: Final = re.compile(b"topology$|instance/")
_STATUS_CONFIG: Final = {"segment.bytes": "1048576", "delete.retention.ms": "600000"}
_UNSEEN: Final = (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
_TIMEOUT: Final = 60


class _Source(msgspec.Struct):
    name: str
    kind: str
    topic: str


class _Change(msgspec.Struct):
    source: _Source | None = None
    dropped_source: str | None = None


class _Command(msgspec.Struct):
    change: _Change
    clears: bool = False


async def observe_claims(admin: Admin, every: Collection[str], candidates: Collection[str]) -> Claims:
    """What streams applications and SQL servers have to do with the `candidates`."""
    reasons = dict.fromkeys(await status_topics(admin, candidates), "a streams application reports to it")
    unread = []
    for topic in sorted(filter(_COMMAND_TOPIC.fullmatch, every)):
        if (records := await _records(admin, topic, whole=True)) is None:
            unread.append(topic)
            continue
        try:
            reasons |= topics_of_sql(records)
        except msgspec.DecodeError as error:
            raise OperationError(f"the topic {topic} does not tell which topics SQL uses: {error}") from None
    return Claims(reasons, unread)


async def status_topics(admin: Admin, names: Iterable[str]) -> set[str]:
    """The settings that an application gives its topic tell it from `order-status`. Or else its first key does."""
    found = set()
    for name, topic in (await observe_topics(admin, sorted(n for n in names if n.endswith("-status")))).items():
        if isinstance(topic, BrokerError) and topic.code not in _UNSEEN:
            raise topic
        if isinstance(topic, BrokerError) or len(topic.replicas) > 1 or topic.config.get("cleanup.policy") != "compact":
            continue
        if _STATUS_CONFIG.items() <= topic.config.items() or (
            (records := await _records(admin, name, whole=False)) and _STATUS_KEY.match(records[0][0])
        ):
            found.add(name)
    return found


def topics_of_sql(records: Iterable[tuple[bytes, bytes]]) -> dict[str, str]:
    """The topic of each stream and table that is left after these commands, with the reason to keep it."""
    sources: dict[str | None, _Source] = {}
    for command in (msgspec.json.decode(value, type=_Command) for key, value in records if key.startswith(b"command/")):
        sources.pop(command.change.dropped_source, None)
        if source := command.change.source:
            sources[source.name] = source
        if command.clears:
            sources.clear()
    return {each.topic: f"the SQL {each.kind.lower()} {each.name} uses it" for each in sources.values()}


async def _records(admin: Admin, topic: str, *, whole: bool) -> list[tuple[bytes, bytes]] | None:
    """All keys and values, or the first few. None if the caller may not read them."""
    from barnabas.client.consumer import Consumer  # noqa: PLC0415 - most runs read no records

    found: list[tuple[bytes, bytes]] = []
    with trio.move_on_after(_TIMEOUT):
        try:
            async with Consumer(admin.cluster, tracing=False) as consumer:
                await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
                async for batch in consumer.columns():
                    found += [(key or b"", value or b"") for key, value in zip(batch.keys, batch.values, strict=True)]
                    if found and not whole:
                        break
        except BrokerError as error:
            if error.code != ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                raise
            return None
        return found
    raise OperationError(f"the topic {topic} tells what programs use, and could not be read within {_TIMEOUT} s")
