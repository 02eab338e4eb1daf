"""The parts of a worker's responses on which the commands and the console rely. A response may have more."""

from typing import Any, NotRequired, TypedDict


class Info(TypedDict):
    config: dict[str, str | None]


class Table(TypedDict):
    table: str
    state: str
    reason: str
    command: str


class State(TypedDict):
    state: str
    worker_id: str | None
    trace: NotRequired[str | None]
    table_counts: NotRequired[dict[str, int]]
    tables: NotRequired[list[Table]]
    last_equal: NotRequired[dict[str, int]]


class Status(TypedDict):
    type: str
    connector: State
    tasks: list[State]


class Expanded(TypedDict, total=False):
    info: Info
    status: Status


class Topics(TypedDict):
    topics: list[str]


class Offset(TypedDict):
    partition: dict[str, Any] | None
    offset: dict[str, Any] | None


class Offsets(TypedDict):
    offsets: list[Offset]


Plugin = TypedDict("Plugin", {"class": str, "type": str})


class Definition(TypedDict):
    name: str
    type: str
    required: bool
    importance: str
    default_value: str | None
    documentation: str | None


class Value(TypedDict):
    name: str
    errors: list[str | None]


class Judged(TypedDict):
    value: Value | None
    """Java's worker gives null for a setting that the connector has not judged."""


class Validation(TypedDict):
    configs: list[Judged]
