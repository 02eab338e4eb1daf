"""The processing log: an entry for each record that a query could not read or process, in ksqlDB's format.

Entries are written beside the queries' transactions, so that trouble with this topic never stops a query.
"""

from __future__ import annotations

import base64
import threading
from collections import Counter, defaultdict
from contextlib import suppress
from functools import partial
from typing import Any, Final

import msgspec
import trio

from barnabas.client.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.positions import ConsumerRecord
from barnabas.client.producer import Producer
from barnabas.client.producer.producer import SupervisedProducer
from barnabas.runtime.logging import get_logger
from barnabas.service.topics import create_if_missing
from barnabas.sql.engine.settings import EngineSettings, Properties
from barnabas.sql.engine.stops import FAILS_ON_UNREADABLE
from barnabas.sql.engine.tally import Tally
from barnabas.sql.errors import Remark
from barnabas.sql.language.printing import string
from barnabas.streams.errors import RecordError, UndecodableInput
from barnabas.streams.policies import Policy, Reported
from barnabas.streams.runtime.environment import Environment

log = get_logger(__name__)

_MAX_WAITING: Final = 16 << 20
"""Bytes. Further entries are only counted."""
_LONGEST_TEXT: Final = 2000
_LONGEST_RECORD: Final = 256 << 10
_QUIET: Final = 10.0
_LAST_WORDS: Final = 2.0
_DESERIALIZATION, _PROCESSING, _PRODUCTION, _QUERY_FAILURE = 0, 1, 2, 4
_PLACE: Final = "`topic` STRING, `partition` INT, `offset` BIGINT"
_COLUMNS: Final = f"""logger STRING, level STRING, time BIGINT, message STRUCT<type INT, \
deserializationError STRUCT<target STRING, errorMessage STRING, recordB64 STRING, cause ARRAY<STRING>, {_PLACE}>, \
recordProcessingError STRUCT<errorMessage STRING, record STRING, cause ARRAY<STRING>, {_PLACE}>, \
productionError STRUCT<errorMessage STRING>, \
kafkaStreamsThreadError STRUCT<threadName STRING, errorMessage STRING, cause ARRAY<STRING>>>"""


class ProcessingLog:
    """Start `run`. Any thread may then report."""

    def __init__(self, settings: EngineSettings, environment: Environment, cluster: Cluster) -> None:
        self._settings: Final = settings
        self._clock: Final = environment.clock
        self._cluster: Final = cluster
        named = settings.properties["ksql.logging.processing.topic.name"]
        self.topic: Final[str] = named or f"{settings.service_id}ksql_processing_log"
        self.has_topic = False
        self.counts: Final = Counter[str]()
        """Entries that were `written` to the topic, or `dropped`."""
        self.tallies: Final = defaultdict[str, Tally](Tally)
        """Without a server there is no topic, so the shell shows these. By the id of the persistent query."""
        self._lock: Final = threading.Lock()
        self._waiting: list[bytes] = []
        self._waiting_bytes = 0
        self._quiet_until: Final[dict[str, float]] = {}
        self._news = trio.Event()
        self._token: Final = trio.lowlevel.current_trio_token()

    @property
    def declaration(self) -> str:
        """The statement that makes a stream of it."""
        name = self._settings.properties["ksql.logging.processing.stream.name"]
        properties = f"KAFKA_TOPIC={string(self.topic)}, KEY_FORMAT='KAFKA', VALUE_FORMAT='JSON'"
        return f"CREATE STREAM IF NOT EXISTS {name} ({_COLUMNS}) WITH ({properties});"

    def policies(self, query_id: str, properties: Properties, reads: list[str]) -> tuple[Policy, Policy]:
        """For records that cannot be read, and for those that cannot be processed.

        A query that `reads` the log itself only counts them: each entry could cause the next.
        """
        reported: Policy = "skip" if self.topic in reads else Reported(partial(self.report, query_id))
        return "stop" if properties[FAILS_ON_UNREADABLE] else reported, reported

    def report(self, query_id: str, error: RecordError, record: ConsumerRecord | None) -> None:
        if not self._settings.is_server:
            self.tallies[query_id].count(error)
        if isinstance(remark := error.__cause__, Remark):
            error = RecordError(str(remark), error.step, error.topic, error.partition, error.offset)
            error.__cause__ = remark
        details = _details(error) | {"topic": error.topic, "partition": error.partition, "offset": error.offset}
        is_key = error.why.startswith("cannot read the key")
        data = None
        if record is not None and self._settings.properties["ksql.logging.processing.rows.include"]:
            data = ((record.key if is_key else record.value) or b"")[:_LONGEST_RECORD]
        if isinstance(error, UndecodableInput):
            details |= {"target": "key" if is_key else "value", "recordB64": data and base64.b64encode(data).decode()}
            message = {"type": _DESERIALIZATION, "deserializationError": details}
        else:
            details["record"] = data and data[: _LONGEST_RECORD // 4].decode(errors="replace")
            message = {"type": _PROCESSING, "recordProcessingError": details}
        self._add(f"processing.{query_id}.{error.step}", message, error)

    def report_refusal(self, query_id: str, reads: list[str], error: ClientError) -> None:
        """A query has left out a row that its topic has refused. See `policies` for `reads`."""
        if not self._settings.is_server:
            self.tallies[query_id].skip(_text(error))
        elif self.topic in reads:
            log.warning("a query has skipped a record", query=query_id, reason=_text(error))
        else:
            message = {"type": _PRODUCTION, "productionError": {"errorMessage": _text(error)}}
            self._add(f"processing.{query_id}", message, error)

    def report_failure(self, query_id: str, instance: str, error: Exception) -> None:
        """A persistent query has stopped."""
        details = {"threadName": instance, **_details(error)}
        self._add(f"processing.{query_id}", {"type": _QUERY_FAILURE, "kafkaStreamsThreadError": details}, None)

    async def run(self, task_status: trio.TaskStatus[None]) -> None:
        self.has_topic = self._settings.is_server and await self._prepare_topic()
        task_status.started()
        if not self.has_topic:
            return
        async with SupervisedProducer[bytes, bytes](self._cluster, tracing=False) as producer:
            try:
                while True:
                    await self._news.wait()
                    self._news = trio.Event()
                    await self._write(producer)
            finally:
                with trio.move_on_after(_LAST_WORDS, shield=True):
                    await self._write(producer)

    async def _prepare_topic(self) -> bool:
        def setting(name: str) -> Any:
            return self._settings.properties[f"ksql.logging.processing.topic.{name}"]

        if setting("auto.create"):
            await create_if_missing(self._cluster, self.topic, setting("partitions"), setting("replication.factor"), {})
            await self._cluster.topic(self.topic)
            return True
        return not isinstance((await Admin(self._cluster).describe_topics([self.topic]))[self.topic], BrokerError)

    def _add(self, logger: str, message: dict[str, Any], error: Exception | None) -> None:
        now = self._clock()
        if error is not None and self._settings.is_server:
            event = "a query has a warning" if isinstance(error.__cause__, Remark) else "a query has skipped a record"
            if now >= self._quiet_until.get(event, 0.0):
                self._quiet_until[event] = now + _QUIET
                log.warning(event, step=logger, reason=_text(error))
        if not self.has_topic:
            return
        entry = msgspec.json.encode({"level": "ERROR", "logger": logger, "time": int(now * 1000), "message": message})
        with self._lock:
            if self._waiting_bytes >= _MAX_WAITING:
                self.counts["dropped"] += 1
                return
            self._waiting.append(entry)
            self._waiting_bytes += len(entry)
            if len(self._waiting) == 1:
                with suppress(trio.RunFinishedError):
                    self._token.run_sync_soon(lambda: self._news.set())

    async def _write(self, producer: Producer[bytes, bytes]) -> None:
        with self._lock:
            entries, self._waiting, self._waiting_bytes = self._waiting, [], 0
        if not entries:
            return
        try:
            await producer.send_columns(self.topic, entries)
            outcome = "written"
        except ClientError as error:
            log.warning("entries of the processing log were not written", topic=self.topic, reason=str(error))
            outcome = "dropped"
        with self._lock:
            self.counts[outcome] += len(entries)


def _details(error: Exception) -> dict[str, Any]:
    causes: list[str] = []
    cause = error.__cause__
    while cause is not None and len(causes) < 5:
        causes.append(_text(cause))
        cause = cause.__cause__
    return {"errorMessage": _text(error), "cause": causes}


def _text(error: BaseException) -> str:
    return (str(error) or repr(error))[:_LONGEST_TEXT].encode(errors="backslashreplace").decode()
