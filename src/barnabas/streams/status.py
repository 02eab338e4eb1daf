"""The topic `<app>-status`, in which a streams application tells commands and the console what it is doing.

The topic is compacted and has one partition. Its values are JSON:

    topology           the application as it was last started. An edit of the code is checked against this.
    shape/<hash>       a type or class that a store or a repartition topic holds. Edits are checked against it too.
    misplaced          why the keys of some inputs have stopped it. Later starts stop too.
    instance/<name>    one process. It writes this every few seconds, and a tombstone when it ends.
    instance/          a mark that releases 0.4 to 0.6 wrote. It names no instance.

Readers ignore keys and fields that they do not know. An instance's name is also its client id in the group `<app>`.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final, Literal, TypeAlias

import msgspec

from barnabas.client.errors import BrokerError
from barnabas.protocol.errors import ErrorCode
from barnabas.streams.errors import StreamsError
from barnabas.streams.shapes.ledger import SHAPE_PREFIX, Shape
from barnabas.streams.topology.description import Description

if TYPE_CHECKING:
    from barnabas.client.admin import Admin
    from barnabas.client.cluster import Cluster

SUFFIX: Final = "-status"
TOPOLOGY_KEY: Final = b"topology"
MISPLACED_KEY: Final = b"misplaced"
_INSTANCE_PREFIX: Final = b"instance/"
_LAST_SECOND: Final = 253_402_300_799
_MISSED_REPORTS: Final = 3
_LATE_SHARE, _UNMATCHED_SHARE = 0.05, 0.5

Role: TypeAlias = Literal["active", "standby", "warmup", "global"]
InstanceState: TypeAlias = Literal["starting", "rebalancing", "restoring", "running", "stopped", "failed"]


class Restore(msgspec.Struct, frozen=True):
    """How far one partition of a store has read its changelog, in offsets. It began at `start`."""

    store: str
    start: int
    position: int
    end: int

    @property
    def remaining(self) -> int:
        """The offsets that are left to read."""
        return max(self.end - self.position, 0)


class TaskStatus(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One sub-topology on one partition, in one instance."""

    sub_topology: str
    partition: int
    role: Role
    is_restoring: bool = False
    waits_for: str = ""
    """Why it makes no progress, such as "an open transaction in shop-spent-changelog-0"."""
    lags: dict[str, int] = {}
    """The unprocessed offsets of each input topic, where they are known. Only for a task that runs."""
    restores: list[Restore] = []
    """For each store, unless the task runs."""
    stream_time: int = -1
    watermark: int = -1
    """The event time that it has come to."""
    held_by: str = ""
    """What keeps its records waiting or its windows open at this moment."""


class StepStatus(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What one step has done in one instance, in records since the instance started."""

    received: int = 0
    rate: float = 0.0
    """Records received per second, since the last report."""
    undecodable: int = 0
    failed: int = 0
    late: int = 0
    null: int = 0
    dead_letters: int = 0
    out_of_order: int = 0
    missed: int = 0
    """The offsets of a source that were deleted before it read them."""
    unmatched: int = 0
    """The records that have found no row in a table."""
    timed_lookups: int = 0
    """The records that have looked for the row of their own time."""
    overtaken: int = 0
    """The records that have reached a join more than a second too late for the right result."""


class InstanceStatus(msgspec.Struct, frozen=True, kw_only=True):
    """One process. Times are in seconds since 1970, by its own clock."""

    name: str
    host: str
    state: InstanceState
    started_at: float
    reported_at: float
    interval: float
    """Seconds until its next report."""
    address: str | None = None
    """Where it serves queries on its state."""
    waits_for: str = ""
    error: str = ""
    """Why it has failed."""
    warning: str = ""
    """Why its results may be wrong."""
    tasks: list[TaskStatus] = []
    steps: dict[str, StepStatus] = {}
    """By the step's name."""
    commits: int = 0
    failed_commits: int = 0

    def is_silent(self, now: float) -> bool:
        """Whether its reports have stopped, so that it may be dead."""
        return now - self.reported_at > _MISSED_REPORTS * self.interval


class Deployment(msgspec.Struct, frozen=True, kw_only=True):
    """The application as it was last started."""

    description: Description
    guarantee: str
    topic_ids: dict[str, str] = {}
    """Those of its inputs and internal topics, by name."""
    first_counts: dict[str, int] = {}
    """How many partitions each input had when the application first read it."""
    filters: dict[str, int] = {}
    """See `filters_by_result`."""
    keys: dict[str, int] = {}
    """See `keys_by_store`."""
    edited: tuple[str, ...] = ()
    """The results whose checksum has ever changed."""
    with_none: tuple[str, ...] = ()
    """The aggregates of tables that have always had the group None. Others would subtract rows that they lack."""
    dead_letters: tuple[str, ...] = ()
    """The topics of its policies."""


class Misplaced(msgspec.Struct, frozen=True):
    """The fields of a `MisplacedKeys`."""

    why: str
    topics: tuple[str, ...]


class Status(msgspec.Struct):
    """The contents of the topic."""

    deployment: Deployment | None = None
    instances: dict[str, InstanceStatus] = {}
    """By name. An instance that was killed or has failed stays until the next rebalance."""
    shapes: dict[bytes, Shape] = {}
    misplaced: Misplaced | None = None

    def replay(self, records: Iterable[tuple[bytes | None, bytes | None]]) -> None:
        """Apply keys and values. Raises msgspec.DecodeError, UnicodeError or RecursionError if one cannot be read."""
        for key, value in dict(records).items():
            if key == TOPOLOGY_KEY:
                self.deployment = None if value is None else msgspec.json.decode(value, type=Deployment)
            elif key == MISPLACED_KEY:
                self.misplaced = None if value is None else msgspec.json.decode(value, type=Misplaced)
            elif key is not None and key.startswith(SHAPE_PREFIX):
                self.shapes.pop(key, None)
                if value is not None:
                    self.shapes[key] = msgspec.json.decode(value, type=Shape)
            elif key is not None and key.startswith(_INSTANCE_PREFIX) and key != _INSTANCE_PREFIX:
                name = key.removeprefix(_INSTANCE_PREFIX).decode(errors="replace")
                self.instances.pop(name, None)
                if value is not None:
                    self.instances[name] = msgspec.json.decode(value, type=InstanceStatus)


def time_text(ms: int | None) -> str:
    """A watermark in UTC, or nothing if there is none."""
    if ms is None or ms < 0:
        return ""
    return f"{datetime.fromtimestamp(min(ms // 1000, _LAST_SECOND), UTC):%Y-%m-%dT%H:%M:%SZ}"


def status_topic(application: str) -> str:
    """The name of an application's status topic."""
    return application + SUFFIX


def instance_key(name: str) -> bytes:
    """The key of an instance's records."""
    return _INSTANCE_PREFIX + name.encode()


def _is_known(key: bytes | None) -> bool:
    return key is not None and (
        key in (TOPOLOGY_KEY, MISPLACED_KEY) or key.startswith((_INSTANCE_PREFIX, SHAPE_PREFIX))
    )


async def possible_applications(admin: Admin) -> list[str]:
    """The names for which there is a topic that looks like a status topic."""
    topics = await admin.list_topics()
    return [it.name.removesuffix(SUFFIX) for it in topics if it.name.endswith(SUFFIX) and len(it.partitions) == 1]


async def read_status(cluster: Cluster, application: str) -> Status | None:
    """Read the whole topic. None if it does not exist. Raises ClientError, and StreamsError for foreign records."""
    from barnabas.client.consumer import Consumer  # noqa: PLC0415 - the command's help does not need it

    topic, status = status_topic(application), Status()
    if code := (await cluster.refresh([topic])).topics[topic].error:
        if code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            return None
        raise BrokerError(code, f"topic {topic}")
    latest: dict[bytes | None, bytes | None] = {}
    async with Consumer(cluster, tracing=False) as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
        async for columns in consumer.columns():
            latest.update(row for row in zip(columns.keys, columns.values, strict=True) if _is_known(row[0]))
            if not latest:  # a user's topic such as order-status may be huge
                raise StreamsError(f"the topic {topic} does not hold the status of a streams application")
    try:
        status.replay(latest.items())
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise StreamsError(f"the topic {topic} does not hold the status of a streams application: {error}") from None
    return status
