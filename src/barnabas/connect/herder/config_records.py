"""The records of the config topic, in Kafka Connect's format: a key of text, and a value of JSON."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar, Final, Literal, TypeAlias

import msgspec

from barnabas.connect.herder.jobs import Job

Config: TypeAlias = Mapping[str, str]
Target: TypeAlias = Literal["STARTED", "PAUSED", "STOPPED"]
"""The state that a user wants a connector to be in."""


class ConnectorConfig(msgspec.Struct, frozen=True):
    PREFIX: ClassVar[str] = "connector-"
    properties: dict[str, str]


class TargetState(msgspec.Struct, frozen=True):
    """Old workers read only `state`, and know no STOPPED."""

    PREFIX: ClassVar[str] = "target-state-"
    state: Target
    newer: Target | None = msgspec.field(default=None, name="state.v2")

    @classmethod
    def of(cls, target: Target) -> TargetState:
        return cls("PAUSED" if target == "STOPPED" else target, target)


class TaskConfig(msgspec.Struct, frozen=True):
    """It counts only once a `TasksCommit` follows."""

    PREFIX: ClassVar[str] = "task-"
    properties: dict[str, str]


class TasksCommit(msgspec.Struct, frozen=True):
    """Begins a new generation of a connector's tasks."""

    PREFIX: ClassVar[str] = "commit-"
    tasks: int


class TaskCount(msgspec.Struct, frozen=True, rename="kebab"):
    """All earlier generations are fenced, and this many tasks may have producers from now on (KIP-618)."""

    PREFIX: ClassVar[str] = "tasks-fencing-"
    task_count: int


class Restart(msgspec.Struct, frozen=True, rename="kebab"):
    """Only workers that are running when it is written obey it."""

    PREFIX: ClassVar[str] = "restart-connector-"
    include_tasks: bool = False
    only_failed: bool = False
    task: int | msgspec.UnsetType = msgspec.UNSET
    """Restart only this task. Java's workers neither write nor read this field."""

    def covers(self, job: Job, *, has_failed: bool) -> bool:
        if self.task is not msgspec.UNSET:
            return job.task == self.task
        return (self.include_tasks or not job.is_task) and (has_failed or not self.only_failed)


class Signal(msgspec.Struct, frozen=True):
    """Only tasks that are running when it is written hear it. Java's workers skip it."""

    PREFIX: ClassVar[str] = "signal-connector-"
    message: str


class LoggerLevel(msgspec.Struct, frozen=True):
    """Only workers that are running when it is written obey it."""

    PREFIX: ClassVar[str] = "logger-cluster-"
    level: str


Value: TypeAlias = ConnectorConfig | TargetState | TaskConfig | TasksCommit | TaskCount | Restart | Signal | LoggerLevel


class Tombstone(msgspec.Struct, frozen=True):
    kind: type[Value]


class Record(msgspec.Struct, frozen=True):
    name: str
    """The key without its prefix: a connector, a task like `orders-3`, or a logger."""
    value: Value | Tombstone


_KINDS: Final = (ConnectorConfig, TargetState, TaskConfig, TasksCommit, TaskCount, Restart, Signal, LoggerLevel)
_SESSION_KEY: Final = b"session-key"
"""Java's workers sign their requests to each other with it. Ours send each other none."""


def encode(record: Record) -> tuple[bytes, bytes | None]:
    if isinstance(record.value, Tombstone):
        return f"{record.value.kind.PREFIX}{record.name}".encode(), None
    return f"{record.value.PREFIX}{record.name}".encode(), msgspec.json.encode(record.value)


def decode(key: bytes | None, value: bytes | None) -> Record | None:
    """None for a record that means nothing to us. Raises ValueError, whose text quotes no setting."""
    if key == _SESSION_KEY:
        return None
    text = (key or b"").decode()
    for kind in _KINDS:
        if text.startswith(kind.PREFIX):
            name = text.removeprefix(kind.PREFIX)
            return Record(name, Tombstone(kind) if value is None else _value(kind, value))
    raise ValueError("its key is of no known kind")


def _value(kind: type[Value], value: bytes) -> Value:
    fields = msgspec.json.decode(value)
    match fields:
        case {"properties": dict(properties)}:  # Java's connectors may give their tasks nulls
            fields["properties"] = {name: text for name, text in properties.items() if text is not None}
    found: Value = msgspec.convert(fields, kind)
    return found
