"""What the status topic says, and its records in Kafka Connect's format. No I/O.

The last record of a key counts. A late record from a job's earlier worker does no lasting harm, because the job's
worker writes its status again whenever the topic says something else.
"""

from __future__ import annotations

from typing import Final, Literal, TypeAlias

import msgspec

from barnabas.connect.api.tables import TableSummary
from barnabas.connect.herder.jobs import Job
from barnabas.connect.runtime.verify.standing import Standing

State: TypeAlias = Literal["UNASSIGNED", "RUNNING", "PAUSED", "STOPPED", "FAILED", "RESTARTING"]
Pair: TypeAlias = tuple[bytes, bytes | None]
"""A record's key and value."""

_CONNECTOR: Final = "status-connector-"
_TASK: Final = "status-task-"
_TOPIC: Final = "status-topic-"
_TABLE: Final = "status-table-"
"""Workers that do not compare, such as Java's, skip these records."""
_OF_CONNECTOR: Final = ":connector-"


class Status(msgspec.Struct, frozen=True, kw_only=True):
    state: State
    trace: str | None = None
    worker_id: str
    generation: int
    """Of the workers' group."""
    version: str | None = None
    """Of the plugin."""
    tables: TableSummary | msgspec.UnsetType = msgspec.UNSET


class Statuses:
    def __init__(self) -> None:
        self.jobs: Final[dict[Job, Status]] = {}
        self.topics: Final[dict[str, set[str]]] = {}
        """The topics that each connector has used."""
        self.standings: Final[dict[str, dict[str, Standing]]] = {}
        """By sink and table."""
        self.version = 0
        """It rises whenever `jobs` or `topics` may have changed."""

    def replay(self, key: bytes | None, value: bytes | None) -> None:
        """Raises ValueError for a record that makes no sense, and then changes nothing."""
        text = (key or b"").decode()
        if text.startswith(_TABLE):
            self._replay_standing(*msgspec.json.decode(text.removeprefix(_TABLE), type=tuple[str, str]), value)
            return
        self.version += 1
        if text.startswith(_CONNECTOR):
            self._replay_status(Job(text.removeprefix(_CONNECTOR)), value)
        elif text.startswith(_TASK):
            self._replay_status(Job.of_task(text.removeprefix(_TASK)), value)
        elif text.startswith(_TOPIC) and _OF_CONNECTOR in text:
            topic, _, connector = text.removeprefix(_TOPIC).partition(_OF_CONNECTOR)
            topics = self.topics.pop(connector, set())
            (topics.discard if value is None else topics.add)(topic)
            if topics:
                self.topics[connector] = topics
        else:
            raise ValueError("its key is of no known kind")

    def _replay_standing(self, sink: str, table: str, value: bytes | None) -> None:
        if value is not None:
            standing = msgspec.json.decode(value, type=Standing)
            self.standings.setdefault(sink, {})[table] = standing
        elif self.standings.get(sink, {}).pop(table, None) and not self.standings[sink]:
            del self.standings[sink]

    def _replay_status(self, job: Job, value: bytes | None) -> None:
        if value is None:
            self.jobs.pop(job, None)
        else:
            self.jobs[job] = msgspec.json.decode(value, type=Status)


def status_record(job: Job, status: Status | None) -> Pair:
    """None removes the job's status."""
    key = f"{_TASK if job.is_task else _CONNECTOR}{job}".encode()
    return key, None if status is None else msgspec.json.encode(status)


def standing_record(sink: str, table: str, standing: Standing | None) -> Pair:
    key = _TABLE.encode() + msgspec.json.encode([sink, table])
    return key, None if standing is None else msgspec.json.encode(standing)


def topic_used(topic: str, job: Job, now_ms: int) -> Pair:
    fields = {"name": topic, "connector": job.connector, "task": job.task, "discoverTimestamp": now_ms}
    return _topic_key(topic, job.connector), msgspec.json.encode({"topic": fields})


def topic_forgotten(topic: str, connector: str) -> Pair:
    return _topic_key(topic, connector), None


def _topic_key(topic: str, connector: str) -> bytes:
    return f"{_TOPIC}{topic}{_OF_CONNECTOR}{connector}".encode()
