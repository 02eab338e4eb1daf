"""Writes the records that a share group has given up on to its dead-letter topic (KIP-1191).

Such a record is stored as ARCHIVING first. Its letter is then produced with acks=all, and only then is it archived. A
leader that takes over finds it still ARCHIVING, so a letter may be written twice, but a crash does not lose it.

A letter that cannot be written is retried for as long as the group names a topic, and `doctor` gets the reason. Only
removing that setting archives the waiting records without letters.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

import trio
from msgspec.structs import replace

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.channels.controller_channel import ControllerUnavailable
from barnabas.broker.channels.forwarding import Forwarder, Origin
from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.broker.partitions.remote_logs import NotDownloaded
from barnabas.broker.shares.letter_batches import Letters, Source, build_letters
from barnabas.broker.shares.retention import OPT_IN
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from barnabas.protocol.messages.produce import ProduceRequest, ProduceResponse
from barnabas.runtime.logging import get_logger
from barnabas.server.configs.reconfiguration import DEAD_LETTER_CREATION, DEAD_LETTER_PREFIX
from barnabas.storage.disk.disk import LogSlice, StorageError
from barnabas.storage.disk.waiting import WouldBlock

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.shares.share_partition import SharePartition
    from barnabas.broker.shares.spans import Span
    from barnabas.broker.shares.statistics import ShareStatistics
    from barnabas.metadata.share_settings import ShareGroupSettings
    from barnabas.runtime.environment import Threads

log = get_logger(__name__)

_FIRST_PAUSE: Final = 0.05
_LONGEST_PAUSE: Final = 2.0
_MAY_PASS: Final = (ErrorCode.INVALID_REPLICATION_FACTOR, ErrorCode.TOPIC_ALREADY_EXISTS, ErrorCode.INVALID_TIMESTAMP)
"""A letter has this broker's time, which the topic's leader refuses while their clocks are far apart."""


class _NotAllowed(Exception):
    """Trying again cannot help until somebody changes something, so the reason is shown at once."""


class DeadLetters:
    def __init__(
        self,
        context: BrokerContext,
        forwarder: Forwarder,
        settings_of: Callable[[str], ShareGroupSettings],
        statistics: ShareStatistics,
    ) -> None:
        self._context: Final = context
        self._forwarder: Final = forwarder
        self._settings_of: Final = settings_of
        self._statistics: Final = statistics
        self._peers: Final = context.channels_to_brokers("dead-letters")
        self._timeout_ms: Final = context.settings.int("request.timeout.ms")
        self._under_way: Final[set[SharePartition]] = set()
        self.obstacles: Final[dict[SharePartition, str]] = {}
        """Why letters wait. A failure that may pass is listed only after several attempts."""

    def send(self, share: SharePartition) -> None:
        """Write the share partition's dead letters until there are no more, unless that is under way."""
        if share not in self._under_way and share.ledger is not None and share.ledger.dead_letters():
            self._under_way.add(share)
            self._context.spawn(self._run, share)

    async def _run(self, share: SharePartition) -> None:
        ledger = share.ledger
        assert ledger is not None
        while share.is_open() and (spans := ledger.dead_letters()):
            if await self._write_all(share, spans):
                ledger.archive(spans)
                share.wake()
        self._under_way.remove(share)
        self.obstacles.pop(share, None)

    async def _write_all(self, share: SharePartition, spans: list[Span]) -> bool:
        """Returns False if the share partition has closed meanwhile."""
        backoff, offset, obstacles = ExponentialBackoff(_FIRST_PAUSE, _LONGEST_PAUSE), 0, self.obstacles
        while spans := [span for span in spans if span.end > offset]:
            offset = max(offset, spans[0].first)
            if not share.is_open():
                return False
            if not self._settings_of(share.key.group_id).dead_letter_topic:
                self._give_up(share, spans, offset)
                break
            try:
                offset = await self._write_some(share, spans, offset)
                backoff.reset()
                obstacles.pop(share, None)
            except (_NotAllowed, WireError, PeerUnavailable, ControllerUnavailable, StorageError) as error:
                if isinstance(error, StorageError):
                    self._context.replicas.storage_failed(error)
                if isinstance(error, _NotAllowed) or 2 * backoff.pause >= _LONGEST_PAUSE:
                    if share not in obstacles:
                        log.warning("dead letters wait", **_names(share), offset=offset, reason=str(error))
                    obstacles[share] = str(error)
                await trio.sleep(backoff.next())
        return True

    def _give_up(self, share: SharePartition, spans: list[Span], offset: int) -> None:
        self._statistics.lost_dead_letters += sum(span.end - max(offset, span.first) for span in spans)
        offsets = ", ".join(f"{max(offset, span.first)}-{span.end - 1}" for span in spans)
        reason = "the group has no errors.deadletterqueue.topic.name any more"
        log.error("records are archived without dead letters", **_names(share), offsets=offsets, reason=reason)

    async def _write_some(self, share: SharePartition, spans: list[Span], offset: int) -> int:
        """Write one batch, and return the offset at which to go on."""
        context, key = self._context, share.key
        settings = self._settings_of(key.group_id)
        name, copies = settings.dead_letter_topic, settings.dead_letter_copies_record
        self._check(name)
        topic = context.image().topics.by_name(name)
        if topic is None:
            await self._create(name)
            raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"{name} is being created")
        config = context.config_view.log_config(name)
        max_bytes = min(config.max_message_bytes, config.segment_bytes)
        spans, records = await _next_part(share, spans, offset, context.threads) if copies else (spans, None)
        build = partial(
            build_letters,
            Source(key.group_id, share.partition.topic, key.partition),
            spans,
            offset,
            records,
            copies=copies,
            max_bytes=max_bytes,
            now_ms=context.environment.clock_ms(),
        )
        built: list[Letters] = []
        await context.threads(lambda: built.append(build()))
        letters, index = built[0], key.partition % len(topic.partitions)
        if (size := len(letters.batch)) > max_bytes:
            raise _NotAllowed(f"a dead letter needs max.message.bytes and segment.bytes of at least {size} in {name}")
        await self._produce(topic.partitions[index].leader, name, topic.id, index, letters.batch)
        self._statistics.dead_letters += letters.count
        if letters.without_copy:
            log.warning("dead letters have no copy of their record", **_names(share), offsets=letters.without_copy)
        return letters.end

    def _check(self, name: str) -> None:
        image, value = self._context.image(), self._context.config_view.broker_value
        prefix = value(DEAD_LETTER_PREFIX) or ""
        if name.startswith("__"):
            raise _NotAllowed(f"{name} begins with __")
        if not name.startswith(prefix):
            raise _NotAllowed(f"{name} does not begin with {prefix}, as {DEAD_LETTER_PREFIX} demands")
        if image.topics.by_name(name) is None:
            if not _is_true(value(DEAD_LETTER_CREATION)):
                raise _NotAllowed(f"{name} does not exist, and {DEAD_LETTER_CREATION} is false")
        elif not _is_true(image.configs.of_topic(name).get(OPT_IN)):
            raise _NotAllowed(f"{name} does not have {OPT_IN}=true")

    async def _create(self, name: str) -> None:
        configs = {OPT_IN: "true", "message.timestamp.type": "CreateTime"}
        topic = CreateTopicsRequest.CreatableTopic(
            name=name,
            num_partitions=self._context.settings.int("num.partitions"),
            replication_factor=self._context.settings.chosen_int("default.replication.factor") or -1,
            configs=[CreateTopicsRequest.CreatableTopicConfig(name=key, value=value) for key, value in configs.items()],
        )
        response = await self._forwarder.forward(
            Origin.own(self._context.broker_id),
            CreateTopicsRequest(topics=[topic], timeout_ms=self._timeout_ms),
            CreateTopicsRequest.VERSIONS[1],
        )
        assert isinstance(response, CreateTopicsResponse)
        _raise_for(response.topics[0].error_code, response.topics[0].error_message)

    async def _produce(self, leader: int, name: str, topic_id: bytes, index: int, batch: bytearray) -> None:
        data = ProduceRequest.PartitionProduceData(index=index, records=memoryview(batch))
        topic = ProduceRequest.TopicProduceData(name=name, topic_id=topic_id, partition_data=[data])
        request = ProduceRequest(acks=-1, timeout_ms=self._timeout_ms, topic_data=[topic])
        response = await self._peers.request(leader, request)
        assert isinstance(response, ProduceResponse)
        part = response.responses[0].partition_responses[0]
        _raise_for(part.error_code, part.error_message)


async def _next_part(
    share: SharePartition, spans: list[Span], offset: int, threads: Threads
) -> tuple[list[Span], LogSlice | None]:
    """The spans for the next batch of letters, and the part of the log that has their records."""
    while offset >= (start := share.log.start):
        end, downloaded = share.log.latest(), trio.Event()
        try:
            return spans, share.log.locate(offset, end, downloaded.set) if offset < end else None
        except WouldBlock as cold:
            await threads(cold.work)
            continue
        except NotDownloaded as missing:
            if missing.failure is not None:
                raise WireError(ErrorCode.KAFKA_STORAGE_ERROR, missing.failure) from None
        await downloaded.wait()
    return [replace(span, end=min(span.end, start)) for span in spans if span.first < start], None


def _raise_for(error_code: int, message: str | None) -> None:
    """The error gets no name here. It would refer to itself through its traceback, and keep segments open."""
    code = ErrorCode.of(error_code)
    if code.retriable or code in _MAY_PASS:
        raise WireError(code, message)
    if code:
        raise _NotAllowed(str(WireError(code, message)))


def _is_true(text: str | None) -> bool:
    return text is not None and text.strip().lower() == "true"


def _names(share: SharePartition) -> dict[str, object]:
    return {"group": share.key.group_id, "topic": share.partition.topic, "partition": share.key.partition}
