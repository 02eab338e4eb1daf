"""Creates, resets, deletes and reads the start offsets of share groups, which the share coordinators keep.

The group's coordinator decides each change and records its outcome (`replicated/groups/share/state_changes.py`). This
module carries it out in between, one change of a group at a time.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeAlias, TypeVar
from weakref import WeakValueDictionary

import msgspec
import trio
from msgspec.structs import replace

from barnabas.broker.groups.cut_offsets import CutOffsets, Position
from barnabas.broker.groups.partition_ends import ends_of
from barnabas.metadata.topic_names import SHARE_STATE_TOPIC
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.responses import OnceWaiter
from barnabas.replicated.share_state.finished import as_batches
from barnabas.replicated.share_state.values import NO_COUNT, NO_START_OFFSET, ShareKey, StateSummary
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.channels.peer_channels import PeerChannels
    from barnabas.broker.coordinators.coordinators import Coordinators
    from barnabas.broker.coordinators.shard import Shard
    from barnabas.broker.coordinators.share_states import ShareStates
    from barnabas.metadata.image import MetadataImage
    from barnabas.protocol.types import TopicIdPartition
    from barnabas.replicated.groups.draft import Draft
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.replicated.groups.share.groups import ShareGroups
    from barnabas.replicated.groups.share.state_changes import StateChange

    _Finished: TypeAlias = Mapping[TopicIdPartition, Sequence[int]]

log = get_logger(__name__)

K = TypeVar("K")
T = TypeVar("T")

UNKNOWN_LAG: Final = -1
_NONE_FINISHED: Final[_Finished] = {}


class Progress(msgspec.Struct, frozen=True):
    """How far a group is in a partition. `lag` counts the records that are neither acknowledged nor archived."""

    start_offset: int = NO_START_OFFSET
    leader_epoch: int = 0
    lag: int = UNKNOWN_LAG
    error: WireError | None = None
    waiting_letters: int = 0
    finished: Sequence[int] = ()


class ShareOffsets:
    """The async methods raise `WireError` if the group's coordinator refuses or has moved."""

    def __init__(
        self,
        groups: Coordinators[GroupCoordinator],
        states: ShareStates,
        image: Callable[[], MetadataImage],
        peers: PeerChannels,
        cuts: CutOffsets,
        spawn: Callable[..., None],
    ) -> None:
        self._groups: Final = groups
        self._states: Final = states
        self._image: Final = image
        self._peers: Final = peers
        self._cuts: Final = cuts
        self._spawn: Final = spawn
        self._turns: Final[WeakValueDictionary[str, trio.Lock]] = WeakValueDictionary()
        self._initializing: Final[dict[str, trio.Event]] = {}

    async def decide(self, group_id: str, decide: Callable[[ShareGroups, Draft], T]) -> T:
        """The response of the group's coordinator, once its decision is committed."""
        return await _decided(self._groups.shard(group_id), decide)

    # Changes

    def initialize(self, group_id: str) -> trio.Event:
        """Give state to the group's partitions that have none. The event is set when this attempt is over."""
        if (over := self._initializing.get(group_id)) is None:
            over = self._initializing[group_id] = trio.Event()
            self._spawn(self._initialize, group_id)
        return over

    async def _initialize(self, group_id: str) -> None:
        """Members may subscribe to more topics meanwhile. After a failure, the next heartbeat starts a new attempt."""
        try:
            async with self._turn(group_id) as shard:
                lost = await self._lost(shard, group_id)
                while outcomes := await self._change(shard, partial(_begin_initialize, group_id, lost)):
                    if (error := first_error(outcomes.values())) is not None:
                        raise error
                    lost = []
        except WireError as error:
            log.warning("share group waits for the state of its partitions", group=group_id, reason=str(error))
        finally:
            self._initializing.pop(group_id).set()

    async def _lost(self, shard: Shard[GroupCoordinator], group_id: str) -> list[TopicIdPartition]:
        partitions = await _decided(shard, lambda share, draft: share.handle_check(group_id, draft))
        found = await _gathered(
            partitions, lambda topic_partition, then: self._states.summarize(ShareKey(group_id, *topic_partition), then)
        )
        lost = [topic_partition for topic_partition in partitions if found[topic_partition] == StateSummary()]
        if lost:
            log.warning(
                "share group lost the state of partitions, and reads them again", group=group_id, count=len(lost)
            )
        return lost

    async def alter(
        self, group_id: str, offsets: Mapping[TopicIdPartition, int], finished: _Finished = _NONE_FINISHED
    ) -> Mapping[TopicIdPartition, WireError | None]:
        """Set start offsets, and forget what was delivered after them but `finished`. Returns each outcome."""
        for topic_partition, ranges in finished.items():
            as_batches(offsets[topic_partition], ranges)  # refuses them before the group changes
        async with self._turn(group_id) as shard:
            return await self._change(
                shard, lambda share, draft: share.handle_alter(group_id, offsets, draft), finished
            )

    async def delete(
        self, group_id: str, topics: Collection[bytes] | None
    ) -> Mapping[TopicIdPartition, WireError | None]:
        """Delete the state of these topics, or of all. Topics without state are missing from the outcomes."""
        async with self._turn(group_id) as shard:
            return await self._change(shard, lambda share, draft: share.handle_delete(group_id, topics, draft))

    @asynccontextmanager
    async def _turn(self, group_id: str) -> AsyncIterator[Shard[GroupCoordinator]]:
        """All steps of a change go to one shard. After it has closed, another broker may have changed the group."""
        async with self._turns.setdefault(group_id, trio.Lock()):
            yield self._groups.shard(group_id)

    async def _change(
        self,
        shard: Shard[GroupCoordinator],
        begin: Callable[[ShareGroups, Draft], StateChange],
        finished: _Finished = _NONE_FINISHED,
    ) -> Mapping[TopicIdPartition, WireError | None]:
        change = await _decided(shard, begin)
        outcomes = await _gathered([*change.initialize, *change.delete], partial(self._carry_out, change, finished))
        if outcomes:
            failed = {topic_partition for topic_partition, error in outcomes.items() if error is not None}
            await _decided(shard, lambda share, draft: share.handle_changed(change, failed, draft))
        return outcomes

    def _carry_out(
        self,
        change: StateChange,
        finished: _Finished,
        topic_partition: TopicIdPartition,
        then: Callable[[WireError | None], None],
    ) -> None:
        key = ShareKey(change.group_id, *topic_partition)
        if topic_partition in change.initialize:
            start, ranges = change.initialize[topic_partition], finished.get(topic_partition, ())
            self._states.initialize(key, change.state_epoch, start, then, ranges)
        else:
            self._states.delete(key, then)

    # Reading

    async def progress(self, keys: Iterable[ShareKey], *, include_finished: bool = False) -> dict[ShareKey, Progress]:
        """How far groups are in these partitions. Any broker can tell. Partitions that do not exist are left out."""
        image = self._image()
        topics = image.topics.by_id
        existing = [
            key
            for key in dict.fromkeys(keys)
            if key.topic_id in topics and 0 <= key.partition < len(topics[key.topic_id])
        ]
        if image.topics.by_name(SHARE_STATE_TOPIC) is None:  # a call would create it, for a user who may only look
            return dict.fromkeys(existing, Progress())
        summarize = partial(self._states.summarize, include_finished=include_finished)
        summaries: dict[ShareKey, StateSummary | WireError] = await _gathered(existing, summarize)
        await self._heed_cuts(summaries, image)
        named = {key: (topics[key.topic_id].name, key.partition) for key in existing if _has_lag(summaries[key])}
        ends = await ends_of(named.values(), image, self._peers)
        return {key: _progress(summaries[key], ends[named[key]] if key in named else None) for key in existing}

    async def _heed_cuts(self, summaries: dict[ShareKey, StateSummary | WireError], image: MetadataImage) -> None:
        """The stored state moves back only when a leader next reads it."""
        stored = {key: each for key, each in summaries.items() if isinstance(each, StateSummary)}
        older = {
            key: Position(partition, each.start_offset, each.leader_epoch)
            for key, each in stored.items()
            for partition in [image.topics.by_id[key.topic_id].partitions[key.partition]]
            if each.start_offset > 0 and partition.cut_epoch > each.leader_epoch
        }
        left = await self._cuts.left_of(older) if older else {}
        for key, position in older.items():
            if key not in left:
                summaries[key] = WireError(ErrorCode.LEADER_NOT_AVAILABLE)
            elif left[key] < position.offset:
                summaries[key] = replace(stored[key], start_offset=left[key], delivery_complete_count=0)


def first_error(outcomes: Iterable[WireError | None]) -> WireError | None:
    """The first of these that is an error."""
    return next((error for error in outcomes if error is not None), None)


def _begin_initialize(
    group_id: str, lost: Collection[TopicIdPartition], share: ShareGroups, draft: Draft
) -> StateChange:
    return share.handle_initialize(group_id, lost, draft)


def _has_lag(summary: StateSummary | WireError) -> bool:
    return (
        isinstance(summary, StateSummary)
        and summary.start_offset != NO_START_OFFSET
        and summary.delivery_complete_count != NO_COUNT
    )


def _progress(summary: StateSummary | WireError, end: int | WireError | None) -> Progress:
    if isinstance(summary, WireError):
        return Progress() if summary.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION else Progress(error=summary)
    if not isinstance(end, int):
        return Progress(summary.start_offset, summary.leader_epoch, error=end, waiting_letters=summary.waiting_letters)
    lag = end - max(summary.start_offset, 0) - summary.delivery_complete_count  # a start may be set beyond the end
    return Progress(
        summary.start_offset, summary.leader_epoch, max(lag, 0), None, summary.waiting_letters, summary.finished
    )


async def _decided(shard: Shard[GroupCoordinator], decide: Callable[[ShareGroups, Draft], T]) -> T:
    def ask(_: None, then: Callable[[Any], None]) -> None:
        waiter = OnceWaiter(then, then)
        shard.submit(lambda machine, now, now_ms: machine.handle_share(decide, waiter, now, now_ms), waiter)

    response: T | WireError = (await _gathered([None], ask))[None]
    if isinstance(response, WireError):
        raise WireError(response.code, response.message)  # the same error would form a cycle with this frame
    return response


async def _gathered(keys: Collection[K], ask: Callable[[K, Callable[[Any], None]], None]) -> dict[K, Any]:
    """Ask about all these distinct keys at once, and wait until each has called back."""
    responses: dict[K, Any] = {}
    complete = trio.Event()

    def on_result(key: K, response: Any) -> None:
        responses[key] = response
        if len(responses) == len(keys):
            complete.set()

    for key in keys:
        ask(key, partial(on_result, key))
    if keys:
        await complete.wait()
    return responses
