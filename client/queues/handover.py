"""Writes a failed job to the dead-letter topic, or a copy of a job to its queue. The job is acknowledged afterwards."""

from __future__ import annotations

import logging
import time
from collections.abc import Sequence
from dataclasses import replace
from math import ceil
from typing import Final

import trio

from barnabas.client.admin.configs import describe_configs
from barnabas.client.admin.queues import COPIES_RECORD, DEAD_LETTER_TOPIC, add_dead_letter_topic, dead_letter_topic
from barnabas.client.cluster import Cluster
from barnabas.client.config_kinds import BROKER, GROUP
from barnabas.client.dead_letters.headers import Stage, failure_headers, pointer_headers
from barnabas.client.dead_letters.retry import Retry
from barnabas.client.dead_letters.writer import write_dead_letter
from barnabas.client.delays.enabling import find_waiting_topic
from barnabas.client.delays.records import waiting_topic
from barnabas.client.errors import ClientError, ConfigurationError, DelaysNotEnabled
from barnabas.client.positions import ConsumerRecord
from barnabas.client.producer.producer import SupervisedProducer
from barnabas.client.queues.resending import LONGEST_HOLD, Resent, needs_delays, without_resent

_log: Final = logging.getLogger("barnabas.client")
_DELIVERY_LIMIT: Final = "share.delivery.count.limit"
_WINDOW: Final = "share.partition.max.record.locks"
_KAFKA_DEFAULTS: Final = "barnabas.kafka.defaults"
_TIMEOUT_AT_START: Final = 5.0


class Handover:
    """Knows the group's settings, and writes over the consumer's connections."""

    def __init__(self, cluster: Cluster, group: str, topics: Sequence[str]) -> None:
        self._cluster: Final = cluster
        self.group: Final = group
        self._topics: Final = topics
        self._nursery: trio.Nursery | None = None
        self._producer: SupervisedProducer | None = None
        self._opening: Final = trio.Lock()
        self._settings: dict[str, str] = {}
        """The group's, as last seen."""
        self._looking: Final = trio.Lock()
        self._has_window: bool | None = None

    def start(self, nursery: trio.Nursery) -> None:
        """The producer of the copies runs there, from the first copy until the nursery is cancelled."""
        self._nursery = nursery

    async def prepare(self, retry: Retry) -> tuple[int, int]:
        """Returns the group's delivery limit and window, or 0. Raises DelaysNotEnabled if the policy needs them."""
        if needs_delays(retry):
            for topic in self._topics:
                try:
                    await find_waiting_topic(self._cluster, waiting_topic(topic))
                except DelaysNotEnabled as error:
                    error.args = (f"retry lasts over {LONGEST_HOLD:g} s, so it sends jobs again later; but {error}",)
                    raise
        try:
            with trio.move_on_after(_TIMEOUT_AT_START):
                await self._read_settings()
        except ClientError as error:
            _log.warning("share group %s: run() cannot read its dead-letter topic's name: %s", self.group, error)
        self._check_source(self._topic)
        return int(self._settings.get(_DELIVERY_LIMIT) or 0), int(self._settings.get(_WINDOW) or 0)

    def is_queue(self, topic: str) -> bool:
        """Whether `create_queue` has made the topic for this group. Any other may have readers who know no copies."""
        return self._topic == dead_letter_topic(topic)

    async def has_window(self, broker: int) -> bool:
        """Whether finished records count against the limit on locks, as in Apache Kafka. True if that is unknown."""
        async with self._looking:
            if self._has_window is None:
                [found] = (await describe_configs(self._cluster, BROKER, [str(broker)], [_KAFKA_DEFAULTS])).values()
                self._has_window = isinstance(found, ClientError) or [each.value for each in found] != ["false"]
            return self._has_window

    async def secure_dead_letter_topic(self) -> str:
        """Returns the group's dead-letter topic. If it has none, it gets one. Raises ClientError if that fails."""
        async with self._looking:
            known = self._topic
            try:
                await self._read_settings()
            except ClientError as error:
                if not known:
                    raise
                _log.warning(
                    "share group %s: cannot check that %s is its dead-letter topic: %s", self.group, known, error
                )
            if DEAD_LETTER_TOPIC not in self._settings:
                raise ConfigurationError("these brokers have no dead-letter topics for share groups")
            self._check_source(self._topic or dead_letter_topic(self.group))
            if not self._topic:
                self._settings |= await add_dead_letter_topic(self._cluster, self.group, self._topics)
                _log.warning("share group %s had no dead-letter topic, and now has %s", self.group, self._topic)
            return self._topic

    async def write_dead_letter(
        self, topic: str, job: ConsumerRecord, error: BaseException, stage: Stage, by: object, attempts: int
    ) -> None:
        """Raises ClientError."""
        headers = failure_headers(job, error, stage=stage, by=by, group=self.group, attempts=attempts)
        if self._settings.get(COPIES_RECORD, "").lower() != "true":
            job, headers = replace(job, key=None, value=None), pointer_headers(headers)
        await write_dead_letter(self._cluster, topic, job, headers)

    async def resend(
        self, job: ConsumerRecord, delay: float | None, attempts: int, elapsed: float, pause: float = 0.0
    ) -> None:
        """Return when the brokers have the job's copy. Its next worker waits for `pause`. Raises ClientError."""
        first_failure_ms = round((time.time() - elapsed) * 1000)
        due_ms = round((time.time() + pause) * 1000) if pause > 0 else 0
        facts = Resent(self.group, attempts, first_failure_ms, ceil((elapsed + (delay or 0)) * 1000), due_ms)
        async with self._opening:
            assert self._nursery is not None
            producer: SupervisedProducer = self._producer or await self._nursery.start(self._keep_producer)
            self._producer = producer
        headers = [*without_resent(job.headers), *facts.headers()]
        await producer.send(job.topic, job.value, key=job.key, headers=headers, delay=delay)

    async def _keep_producer(self, task_status: trio.TaskStatus[SupervisedProducer]) -> None:
        """It is idempotent, so that a repeated request makes no twin. One for each copy would cost an id each time."""
        async with SupervisedProducer(self._cluster, compression="gzip") as producer:
            task_status.started(producer)
            await trio.sleep_forever()

    async def _read_settings(self) -> None:
        names = [_DELIVERY_LIMIT, _WINDOW, DEAD_LETTER_TOPIC, COPIES_RECORD]
        found = (await describe_configs(self._cluster, GROUP, [self.group], names))[self.group]
        if isinstance(found, ClientError):
            raise found
        self._settings = {each.name: (each.value or "").strip() for each in found}

    @property
    def _topic(self) -> str:
        return self._settings.get(DEAD_LETTER_TOPIC, "")

    def _check_source(self, topic: str) -> None:
        if topic in self._topics:
            raise ConfigurationError(f"this consumer reads {topic}, so its dead letters would come back forever")
