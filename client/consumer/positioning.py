"""The consumer's methods that choose partitions by hand, and where to read in them."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final, Literal

from barnabas.client.arguments import nouns
from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.consumer.parts import ConsumerParts
from barnabas.client.errors import ClientError, ConfigurationError, TimedOut
from barnabas.client.offsets import OffsetSpec, list_offsets
from barnabas.client.positions import UNKNOWN, K, Place, Position, V

if TYPE_CHECKING:
    pass

_log: Final = logging.getLogger("barnabas.client")
Start = int | Literal["earliest", "latest"]
"""The place to begin: an offset, or the start or end of the log at the time of the call."""


def _flat(groups: Iterable[Place | Iterable[Place]]) -> set[Place]:
    return {place for group in groups for place in nouns.places(group, "places")}


@checked_arguments
class Positioning(ConsumerParts[K, V]):
    """A part of `Consumer`."""

    async def assign(self, starts: Mapping[Place, Start] | Iterable[Place], *, stop_at_end: bool = False) -> None:
        """Read these partitions, each (topic, number) from its start, and no others.

        Partitions in a list begin at the group's committed offsets, or else where `auto_offset_reset` says.
        With `stop_at_end` the iteration ends where the partitions end now. Raises ClientError if one does not exist.
        """
        self._check_by_hand("assign")
        chosen: Any = starts if isinstance(starts, Mapping) else await self._default_starts(starts)
        await self._assign(chosen, stop_at_end)

    async def _assign(self, starts: Mapping[Place, Start], stop_at_end: bool) -> None:
        wrong = [
            start for start in starts.values() if not isinstance(start, int) and start not in ("earliest", "latest")
        ]
        if wrong:
            raise ConfigurationError(f'a start of {wrong[0]!r}; it is an offset, "earliest" or "latest"')
        # `offsets` returns -1 for a time after the last record.
        starts = {place: "latest" if start == -1 else start for place, start in starts.items()}
        asked: dict[Place, OffsetSpec] = {place: start for place, start in starts.items() if isinstance(start, str)}
        for place in starts:
            if place not in asked:
                await self.cluster.check_partition(*place)
        offsets = {place: start for place, start in starts.items() if isinstance(start, int)}
        ends = await self.offsets(dict.fromkeys(starts, "latest")) if stop_at_end else {}
        offsets |= await self.offsets(asked)
        self._read_by_hand(Position(*place, offsets[place], ends.get(place)) for place in starts)

    async def _default_starts(self, places: Iterable[Place]) -> Mapping[Place, Start]:
        if self._membership is not None:
            return {place: at.offset for place, at in (await self._membership.starts(places)).items()}
        if self._offset_reset == "none":
            raise ConfigurationError('with auto_offset_reset="none", give each partition a start: {("orders", 0): 42}')
        return dict.fromkeys(places, self._offset_reset)

    async def assign_committed(self, places: Iterable[Place]) -> None:
        """Read these partitions from the group's committed offsets, without being a member."""
        self._check_by_hand("assign_committed")
        starts = await self._group().starts(places)
        self._read_by_hand(Position(*place, at.offset, epoch=at.leader_epoch) for place, at in starts.items())

    def _read_by_hand(self, positions: Iterable[Position]) -> None:
        self._check_by_hand("assign")  # another task may have subscribed meanwhile
        self._fetching.assign(positions)
        self._reading.hands.keep_only(())
        self._reading.changed()
        self._reading.by_hand = True
        self._fetch_task.wake()

    def _check_by_hand(self, what: str) -> None:
        if self._reading.subscribed:
            raise ConfigurationError(f"{what}() cannot be used with topics: the group assigns the partitions")

    @property
    def assignment(self) -> set[Place]:
        """The partitions that are read."""
        return self._fetching.assigned

    def position(self, topic: str, partition: int) -> int:
        """The offset of the next record from this partition. ConfigurationError if it is not assigned.

        TimedOut if the position is not known yet because no leader has said where "earliest" or "latest" is.
        """
        offset = self._fetching.position(topic, partition)
        if offset is None:
            raise ConfigurationError(f"{topic}-{partition} is not assigned")
        if offset == UNKNOWN:
            raise TimedOut(f"{topic}-{partition}: no leader has said yet where its log begins or ends")
        return offset

    def seek(self, topic: str, partition: int, offset: Start) -> None:
        """Continue reading at this offset. ConfigurationError if the partition is not assigned.

        "earliest" and "latest" are looked up in the background, as soon as the partition is not paused.
        """
        if (topic, partition) not in self.assignment:
            raise ConfigurationError(f"{topic}-{partition} is not assigned")
        if isinstance(offset, str):
            self._seek((topic, partition), UNKNOWN).reset_to = offset
        else:
            self._seek((topic, partition), offset)

    def pause(self, *places: Place | Iterable[Place]) -> None:
        """Stop returning records of these partitions until `resume`."""
        chosen = _flat(places)
        for place in sorted(chosen - self.assignment):
            _log.warning("%s-%d is not assigned, so it is not paused", *place)
        self._fetching.pause(chosen, paused=True)
        self._reading.changed()
        self._fetch_task.wake()

    def resume(self, *places: Place | Iterable[Place]) -> None:
        """Return records of these partitions again."""
        self._fetching.pause(_flat(places) - self._reading.leaving, paused=False)
        self._something_arrived()
        self._fetch_task.wake()

    async def offsets(self, points: Mapping[Place, OffsetSpec]) -> dict[Place, int]:
        """Find the offset of "earliest", "latest", "max_timestamp" or a time in ms in each partition.

        The offset is -1 if no record is that late, and `assign` then starts at the end. Raises ClientError if a
        partition fails.
        """
        offsets: dict[Place, int] = {}
        for place, found in (await list_offsets(self.cluster, points, read_committed=self._read_committed)).items():
            if isinstance(found, ClientError):
                raise found
            offsets[place] = found.offset
        return offsets

    async def lag(self) -> dict[Place, int]:
        """The number of offsets between this consumer's position and the end of each assigned partition."""
        read = self._fetching.offsets
        ends = await self.offsets(dict.fromkeys(read, "latest"))
        return {place: max(ends[place] - offset, 0) for place, offset in read.items()}
