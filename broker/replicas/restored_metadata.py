"""Handles logs that are newer than the metadata, because the controllers were restored from a backup.

Each broker records how far the metadata log was committed. When it starts, the controllers may no longer have all of
that, or they may say that they were restored since, or one of its logs may know a later leader epoch than the metadata.
Then the broker logs a warning and holds back all its replicas, until it is known which broker has the best log of each
(`broker/metadata_restore/leader_claims.py`).

A leader commits without a follower only once the checkpoint covers the change that allows it. So a broker that has
acknowledged records which an older ISR lacks notices the restore. If the checkpoint is late, it warns and commits.

The list of held replicas is written to disk before the first of them takes a role, and updated before each further
one. So if the broker stops meanwhile, it does not hold back the replicas that have already resumed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final, cast

import trio

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.channels.controller_channel import ControllerChannel, ControllerUnavailable
from barnabas.broker.channels.peer_channels import PeerChannels, PeerUnavailable
from barnabas.broker.metadata_restore.agreed_offsets import decode, encode
from barnabas.broker.metadata_restore.leader_claims import LogEnd, Verdict, epoch_to_claim, judge
from barnabas.broker.replicas.metadata_changes import ReplicaChanges
from barnabas.metadata.delta import MetadataDelta
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_partition import AlterPartitionRequest, AlterPartitionResponse
from barnabas.protocol.messages.list_offsets import ListOffsetsRequest, ListOffsetsResponse
from barnabas.protocol.types import ANY_REPLICA, TopicIdPartition
from barnabas.raft.log_view import EpochOffset
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.server.quorum.commit_checkpoint import CommitCheckpoint
from barnabas.server.quorum.driver import OLDER_COPY

if TYPE_CHECKING:
    from barnabas.broker.metadata.cache import MetadataCache
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.metadata.image import MetadataImage
    from barnabas.metadata.topics import PartitionImage
    from barnabas.runtime.environment import Threads
    from barnabas.server.quorum.metadata_log import MetadataLog

log = get_logger(__name__)

_LATEST: Final = -1
_NO_EPOCH: Final = -1
_FIRST_EPOCH: Final = 0
_ALTER_PARTITION_VERSION: Final = 3
_FIRST_PAUSE: Final = 0.05
_LONGEST_PAUSE: Final = 1.0
_WRITE_INTERVAL: Final = 1.0
"""Seconds between two checkpoints of the committed offset, unless a leader may wait for the next one."""
_WARNING_INTERVAL: Final = 60.0
_NAMED: Final = 3

_LogEnds = dict[TopicIdPartition, dict[int, LogEnd | None]]
"""The responses for each partition, by broker id, in the form that `judge` takes."""


class RestoredMetadata:
    def __init__(
        self,
        metadata_log: MetadataLog,
        cache: MetadataCache,
        replicas: ReplicaManager,
        *,
        committed: Callable[[], int | None],
        channel: ControllerChannel,
        peers: PeerChannels,
        broker_epoch: Callable[[], int],
        apply: Callable[[MetadataImage, MetadataDelta], None],
        give_up: Callable[[Sequence[TopicIdPartition]], Awaitable[None]],
        threads: Threads,
    ) -> None:
        """`committed`: the end of the committed part of this broker's own metadata log. `apply` applies a change of the
        image to this broker. `give_up` returns when the controller knows that these replicas have lost their records.
        """
        self._metadata_log = metadata_log
        self._cache = cache
        self._replicas = replicas
        self._committed = committed
        self._channel = channel
        self._peers = peers
        self._broker_epoch = broker_epoch
        self._apply = apply
        self._give_up = give_up
        self._threads = threads
        self._broker_id: Final = replicas.config.broker_id
        self.certain_ends: dict[TopicIdPartition, int] = {}
        self._in_doubt: frozenset[TopicIdPartition] | None = None
        """None until the metadata is checked."""
        self._known = EpochOffset(0, 0)
        """The end of the last change in the metadata that this broker has acted on."""
        self._knew_more = False
        self._writing: Final = trio.Lock()
        self._urgent = trio.Event()

    # Notice the restore

    async def log_is_up_to_date(self) -> None:
        """Wait until this broker's own metadata log has everything that is in the image.

        After a power cut the log may end earlier, while other brokers have sent the rest.
        """
        while (self._committed() or 0) <= self._cache.image.offset:  # noqa: ASYNC110 - the image may not change
            await trio.sleep(_FIRST_PAUSE)

    def is_heir(self) -> bool:
        """Whether the metadata continues the history that this broker knew. Only then may the broker delete logs."""
        before = self._metadata_log.checkpoint_at_start
        return before is not None and self._is_continued(before.end)

    def is_suspected(self) -> bool:
        """Whether the checkpoint from before this start shows a restore."""
        before = self._metadata_log.checkpoint_at_start
        return before is not None and (not self.is_heir() or _is_restored_since(before.end, self._cache.image))

    def _is_continued(self, end: EpochOffset) -> bool:
        """Whether the metadata log still has everything that was committed up to `end`."""
        if end.offset < self._metadata_log.start_offset:
            # If this process is also a controller, its snapshots do not change the broker's image.
            return self._cache.image.log_epochs.then(self._metadata_log.epochs(), end.offset).has(*end)
        return self._metadata_log.has(end)

    def doubtful(self) -> frozenset[TopicIdPartition]:
        """The partitions whose log on this broker may be newer than the metadata."""
        before, image = self._metadata_log.checkpoint_at_start, self._cache.image
        hosted = frozenset(state.key for state in image.topics.hosted_by(self._broker_id))
        if before is None:
            logs = self._replicas.logs
            is_restored = image.restored_end > 0 and (len(logs) > 0 or logs.online != logs.directories)
        else:
            is_forgotten = not self._is_continued(before.end)
            self._knew_more = is_forgotten or (bool(before.in_doubt) and before.knew_more)
            is_restored = is_forgotten or _is_restored_since(before.end, image)
        if is_restored:
            log.warning(
                "the controllers' metadata may be older than this broker's logs: they were restored from a backup;"
                " until all partitions have leaders with the best logs, some cannot be used",
                committed_before=before and str(before.end),
                metadata_offset=image.offset,
            )
            self._in_doubt = hosted
            return hosted
        found = frozenset(self._ahead())
        self._knew_more |= bool(found)
        if before is not None and before.in_doubt:
            found = hosted & (found | before.in_doubt)
            log.warning("still looking for the best logs after the controllers were restored", partitions=len(found))
        elif found:
            found = hosted
        self._in_doubt = found
        return found

    def follow(self, image: MetadataImage, delta: MetadataDelta) -> None:
        """Raises NodeFailure at a restore, because only a broker that starts can hold its replicas back."""
        if self._in_doubt is not None and _is_restored_since(self._known, image):
            raise NodeFailure(OLDER_COPY)
        if delta:  # the quorum's own records come before the one that tells of a restore
            self._known = EpochOffset(image.epoch, image.offset + 1)
        for _, state in delta.topics.changes():
            if self._broker_id in state.isr and len(state.isr) < len(state.replicas):
                self._urgent.set()

    def _ahead(self) -> Iterator[TopicIdPartition]:
        """The partitions whose log has a later leader epoch than the metadata."""
        for state in self._cache.image.topics.hosted_by(self._broker_id):
            topic = self._cache.image.topics.by_id[state.topic_id].name
            found = self._replicas.logs.get(topic, state.index)
            if found is not None and found.topic_id == state.topic_id and found.latest_epoch > state.leader_epoch:
                log.warning(
                    "a log knows a later leader epoch than the controllers' metadata: they were restored from a backup;"
                    " until all partitions have leaders with the best logs, some cannot be used",
                    topic=topic,
                    partition=state.index,
                    log_epoch=found.latest_epoch,
                    metadata_epoch=state.leader_epoch,
                )
                yield state.key

    async def read_certain_ends(self) -> None:
        """Read how much of each log is certain. At the first start everything is, which is recorded before any
        change.
        """
        checkpointed = await self._threads(lambda: decode(self._metadata_log.read_certain_ends()))
        if checkpointed is None:
            logs, topics = self._replicas.logs, self._cache.image.topics
            checkpointed = {}
            for state in topics.hosted_by(self._broker_id):
                found = logs.get(topics.by_id[state.topic_id].name, state.index)
                checkpointed[state.key] = 0 if found is None else found.log_end_offset
            await self._threads(partial(self._metadata_log.write_certain_ends, encode(checkpointed)))
        self.certain_ends = checkpointed

    def write_certain_ends(self) -> None:
        """Called in a thread at shutdown, when the logs no longer change."""
        if self._in_doubt is not None:
            self._metadata_log.write_certain_ends(self._replicas.encode_certain_ends())

    # Checkpoints on disk

    async def run(self) -> None:
        """Settle the replicas in doubt, and record the committed offset, for ever."""
        async with trio.open_nursery() as nursery:
            written = await self._checkpoint()
            if self._in_doubt:
                nursery.start_soon(self._settle)
            while True:
                with trio.move_on_after(_WRITE_INTERVAL):
                    await self._urgent.wait()
                self._urgent = trio.Event()
                await self._cache.wait_until(partial(_is_newer, written))
                written = await self._checkpoint()

    async def _checkpoint(self) -> int:
        """Returns the offset of the metadata that the checkpoint covers."""
        async with self._writing:
            image = self._cache.image
            await self._threads(self.write_checkpoint)
            self._replicas.checkpointed(image.topics)
        return image.offset

    def write_checkpoint(self) -> None:
        """Called in a thread."""
        if self._in_doubt is not None:
            self._metadata_log.write_commit_checkpoint(CommitCheckpoint(self._known, self._in_doubt, self._knew_more))

    # Settle the replicas in doubt

    async def _settle(self) -> None:
        """Returns when no replica is in doubt any more, not even one on a failed disk."""
        began = deadline = warn_at = trio.current_time()
        backoff, seen = ExponentialBackoff(_FIRST_PAUSE, _LONGEST_PAUSE), set["Partition"]()
        while self._hold_back(state.key for state in self._cache.image.topics.hosted_by(self._broker_id)):
            doubtful = [partition for partition in self._replicas if partition.held_back and not partition.error]
            if not seen.issuperset(doubtful):  # also when a disk comes back
                seen, deadline = set(doubtful), trio.current_time() + self._replicas.config.replica_lag_time_max
            may_wait = trio.current_time() < deadline
            responses = await self._ask_others(doubtful)
            if await self._settle_some(doubtful, responses, may_wait):
                continue
            if not may_wait and trio.current_time() >= warn_at and (silent := self._silent(responses)):
                warn_at = trio.current_time() + _WARNING_INTERVAL
                log.warning(
                    "partitions cannot be used until more of their replicas are online: the controllers were restored",
                    partitions=len(doubtful),
                    first=[f"{partition.topic}-{partition.index}" for partition in doubtful[:_NAMED]],
                    brokers=silent,
                    advice="start these brokers with all their disks. To give up the records that only they have, take"
                    " a lost disk out of log.dirs, or run `barnabas cluster forget-broker --force` for a lost broker",
                )
            await trio.sleep(backoff.next())
        log.warning("all partitions have leaders with the best logs", seconds=round(trio.current_time() - began, 3))

    def _silent(self, responses: _LogEnds) -> list[int]:
        states = filter(None, (self._cache.image.topics.partition(*key) for key in responses))
        silent = {each for state in states for each in state.replicas if each not in responses[state.key]}
        return sorted(silent - {self._broker_id})

    def _hold_back(self, keys: Iterable[TopicIdPartition]) -> bool:
        """Only these replicas stay in doubt. Returns whether any do."""
        self._in_doubt = self._replicas.held_back = self._replicas.held_back.intersection(keys)
        return bool(self._in_doubt)

    async def _settle_some(self, doubtful: Sequence[Partition], responses: _LogEnds, may_wait: bool) -> bool:
        """One round. Returns whether it settled any replica."""
        image, believed, outdone, claims = self._cache.image, [], [], []
        for partition in doubtful:
            state = image.topics.partition(*partition.key)
            if state is None or partition.error:
                continue
            own_end, others = _end_of(partition), responses[partition.key]
            verdict = judge(
                state,
                self._broker_id,
                own_end,
                others,
                awaited=image.cluster.brokers,
                may_wait=may_wait,
                knew_more=self._knew_more,
                restored_epoch=image.restored_epoch,
            )
            if verdict is Verdict.BELIEVE:
                believed.append(partition)
            elif verdict is Verdict.BEGIN_ANEW:
                outdone.append(partition)
            elif verdict is Verdict.CLAIM:
                claims.append((state, epoch_to_claim(state, own_end, others, image.restored_epoch)))
                log.warning(
                    "claiming a partition",
                    topic=partition.topic,
                    partition=partition.index,
                    log_ends_at=str(own_end),
                    others={broker_id: str(end or "not in doubt") for broker_id, end in others.items()},
                    given_up=sorted(set(state.replicas) - {self._broker_id, *others}),
                )
        if believed:
            await self._believe(believed)
        if claims:
            await self._claim(claims)
        if outdone:
            await self._begin_anew(outdone)
        return bool(believed or outdone or claims)

    async def _begin_anew(self, outdone: Sequence[Partition]) -> None:
        """Copy the leaders' logs again, once the controller no longer relies on these replicas."""
        await self._give_up([partition.key for partition in outdone])
        image = self._cache.image
        for partition in outdone:
            state = image.topics.partition(*partition.key)
            if state is None or partition.error:
                continue
            log.warning(
                "a log is quarantined: the other replicas went on without it, and may lack acknowledged records",
                topic=partition.topic,
                partition=partition.index,
                log_ended_at=str(_end_of(partition)),
            )
            ReplicaChanges(self._replicas, MetadataDelta(image), image).begin_anew(state)
        await self._replicas.backlog.caught_up()
        old = {partition.key: partition for partition in outdone}
        await self._believe([each for each in self._replicas if old.get(each.key, each) is not each])

    async def _believe(self, believed: Sequence[Partition]) -> None:
        """Take the roles that the metadata names now."""
        self._hold_back(self._replicas.held_back.difference(each.key for each in believed if not each.error))
        await self._checkpoint()
        image = self._cache.image
        delta = MetadataDelta(image)
        for partition in believed:
            partition.held_back = False
            state = image.topics.partition(*partition.key)
            if state is not None and not partition.error:
                delta.replay(state.to_record())
        if delta.topics:
            self._apply(image, delta)

    async def _claim(self, claims: Iterable[tuple[PartitionImage, int]]) -> None:
        """Ask the controller for the leadership. The result comes with the metadata log."""
        me = AlterPartitionRequest.BrokerState(broker_id=self._broker_id, broker_epoch=self._broker_epoch())
        topics: dict[bytes, AlterPartitionRequest.TopicData] = {}
        for state, leader_epoch in claims:
            topic = topics.setdefault(state.topic_id, AlterPartitionRequest.TopicData(topic_id=state.topic_id))
            topic.partitions.append(
                AlterPartitionRequest.PartitionData(
                    partition_index=state.index,
                    leader_epoch=leader_epoch,
                    new_isr_with_epochs=[me],
                    partition_epoch=state.partition_epoch,
                )
            )
        request = AlterPartitionRequest(
            broker_id=self._broker_id, broker_epoch=self._broker_epoch(), topics=list(topics.values())
        )
        try:
            response = cast(AlterPartitionResponse, await self._channel.send(request, _ALTER_PARTITION_VERSION))
        except ControllerUnavailable as error:
            log.warning("claims could not be sent", reason=str(error))
            return
        errors = [part.error_code for topic in response.topics for part in topic.partitions if part.error_code]
        for code in {response.error_code, *errors} - {0}:
            log.info("claims were refused, and are looked at again", error=ErrorCode.of(code).name)

    # The other replicas

    async def _ask_others(self, doubtful: Sequence[Partition]) -> _LogEnds:
        """Ask the other available replicas where their logs end."""
        responses: _LogEnds = {partition.key: {} for partition in doubtful}
        by_broker: dict[int, list[Partition]] = defaultdict(list)
        for partition in doubtful:
            state = self._cache.image.topics.partition(*partition.key)
            for broker_id in () if state is None else state.replicas:
                if broker_id != self._broker_id:
                    by_broker[broker_id].append(partition)
        async with trio.open_nursery() as nursery:
            for broker_id, partitions in by_broker.items():
                nursery.start_soon(self._ask, broker_id, partitions, responses)
        return responses

    async def _ask(self, broker_id: int, partitions: Sequence[Partition], responses: _LogEnds) -> None:
        """A replica in doubt has no leader epoch, and says so if a request names one."""
        try:
            by_epoch = await self._ends(broker_id, partitions, _FIRST_EPOCH)
            in_doubt = [each for each in partitions if by_epoch.get(each.key) is ErrorCode.UNKNOWN_LEADER_EPOCH]
            ends = await self._ends(broker_id, in_doubt, _NO_EPOCH) if in_doubt else {}
        except PeerUnavailable as error:
            log.info("a replica does not say where its logs end", reason=str(error))
            return
        for partition in partitions:
            first, end = by_epoch.get(partition.key), ends.get(partition.key)
            if isinstance(end, LogEnd):
                responses[partition.key][broker_id] = end
            elif isinstance(first, LogEnd) or first is ErrorCode.FENCED_LEADER_EPOCH:
                responses[partition.key][broker_id] = None

    async def _ends(
        self, broker_id: int, partitions: Sequence[Partition], leader_epoch: int
    ) -> Mapping[TopicIdPartition, LogEnd | ErrorCode]:
        topics: dict[str, ListOffsetsRequest.ListOffsetsTopic] = {}
        for partition in partitions:
            topic = topics.setdefault(partition.topic, ListOffsetsRequest.ListOffsetsTopic(name=partition.topic))
            topic.partitions.append(
                ListOffsetsRequest.ListOffsetsPartition(
                    partition_index=partition.index, current_leader_epoch=leader_epoch, timestamp=_LATEST
                )
            )
        request = ListOffsetsRequest(replica_id=ANY_REPLICA, topics=list(topics.values()))
        response = cast(ListOffsetsResponse, await self._peers.request(broker_id, request))
        keys = {(partition.topic, partition.index): partition.key for partition in partitions}
        return {
            keys[topic.name, part.partition_index]: (
                ErrorCode.of(part.error_code) if part.error_code else LogEnd(part.leader_epoch, part.offset)
            )
            for topic in response.topics
            for part in topic.partitions
        }


def _is_restored_since(end: EpochOffset, image: MetadataImage) -> bool:
    return 0 < end.offset <= image.restored_end


def _is_newer(offset: int, image: MetadataImage) -> bool:
    return image.offset > offset


def _end_of(partition: Partition) -> LogEnd:
    return LogEnd(partition.log.latest_epoch, partition.log.log_end_offset)
