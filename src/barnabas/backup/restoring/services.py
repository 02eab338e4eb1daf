"""What a restore must know about the topics of the services and of streams applications. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final, TypeAlias

import msgspec

from barnabas.backup.format import Topic
from barnabas.connect.herder.config_records import ConnectorConfig, Record, TargetState, decode, encode
from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.operations.notify import settings as notify
from barnabas.protocol.records.batch import RecordBatch, end_txn_marker
from barnabas.service.own_topics import MARKS, witness_of
from barnabas.streams.status import SUFFIX, TOPOLOGY_KEY

Pair: TypeAlias = tuple[bytes, bytes | None]

_SQL_COMMANDS: Final = "_command_topic"
_OF_A_FIRST_START: Final = frozenset({*MARKS.values(), b"secret", b"session-key"})
_OF_AMENDMENTS: Final = (ConnectorConfig.PREFIX.encode(), TargetState.PREFIX.encode(), TOPOLOGY_KEY)
_PROCESSING_LOG: Final = b'"id":"stream/`KSQL_PROCESSING_LOG`/create"'


def describes_its_cluster(name: str) -> bool:
    """Whether the topic means nothing in another cluster.

    A checkpoint topic has the ids of the original topics, so a service would take the restored ones for a loss.
    """
    is_checkpoint = name.startswith(witness_of("")) or name == witness_of(name.removesuffix("_witness"))
    return is_checkpoint or name in INTERNAL_TOPICS or name == notify.TOPIC


def is_sql_command_topic(name: str) -> bool:
    return name.startswith("_barnabas-sql-") and name.endswith(_SQL_COMMANDS)


def is_unused(records: Iterable[tuple[bytes | None, bytes | None]]) -> bool:
    """Whether a service's topic has only what the service writes at its first start."""
    return all(
        key in _OF_A_FIRST_START or (key == b"command/0" and _PROCESSING_LOG in (value or b""))
        for key, value in records
    )


def may_need_amending(topic: Topic) -> bool:
    """Whether it has the form of Connect's config topic, or of a streams application's status topic."""
    keeps_all = topic.config("retention.ms") == "-1" or "compact" in (topic.config("cleanup.policy") or "")
    return len(topic.partitions) == 1 and keeps_all


def is_status_topic(name: str) -> bool:
    return name.endswith(SUFFIX)


class LatestValues:
    """The committed value of each key with one of the prefixes. `add` takes a partition's batches in order."""

    def __init__(self, start: int, prefixes: tuple[bytes, ...] = _OF_AMENDMENTS) -> None:
        self._start: Final = start
        self._prefixes: Final = prefixes
        self._latest: Final[dict[bytes, tuple[int, bytes | None]]] = {}
        self._open: Final[dict[int, dict[bytes, tuple[int, bytes | None]]]] = {}

    @property
    def values(self) -> dict[bytes, bytes]:
        return {key: value for key, (_, value) in self._latest.items() if value is not None}

    def add(self, batch: RecordBatch) -> None:
        if batch.is_control:
            written = self._open.pop(batch.producer_id, {})
            if any((marker := end_txn_marker(record)) and marker.commit for record in batch.records()):
                self._latest.update({key: max(new, self._latest.get(key, new)) for key, new in written.items()})
            return
        target = self._open.setdefault(batch.producer_id, {}) if batch.is_transactional else self._latest
        for record in batch.records():
            if record.offset >= self._start and (key := bytes(record.key or b"")).startswith(self._prefixes):
                target[key] = record.offset, None if record.value is None else bytes(record.value)


def running_connectors(values: Mapping[bytes, bytes]) -> list[str]:
    """The connectors of a config topic that are neither paused nor stopped."""
    connectors, resting = set[str](), set[str]()
    for key, value in values.items():
        try:
            record = decode(key, value)
        except ValueError:
            continue  # a worker skips it too
        match record:
            case Record(name, ConnectorConfig()):
                connectors.add(name)
            case Record(name, TargetState(state)) if state != "STARTED":
                resting.add(name)
            case _:
                pass
    return sorted(connectors - resting)


def pauses(connectors: Iterable[str]) -> list[Pair]:
    """The records of a config topic that pause these connectors."""
    return [encode(Record(name, TargetState.of("PAUSED"))) for name in connectors]


def without_topic_ids(values: Mapping[bytes, bytes]) -> list[Pair]:
    """The record that makes a streams application accept its restored topics, whose ids are new."""
    try:
        deployment = msgspec.json.decode(values.get(TOPOLOGY_KEY, b"{}"), type=dict[str, Any])
    except (msgspec.DecodeError, UnicodeDecodeError):
        return []  # the topic only has a similar name
    if not deployment.get("topic_ids") or "description" not in deployment:
        return []
    return [(TOPOLOGY_KEY, msgspec.json.encode(deployment | {"topic_ids": {}}))]
