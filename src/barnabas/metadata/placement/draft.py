"""The replicas of all partitions while a plan changes them. The planner's steps share it.

Partitions are numbers here, in the order of their keys.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from barnabas.metadata.placement.hosts import Host


class PlacementDraft:
    """`takers` are the brokers that may get replicas, each with its relative disk size."""

    __slots__ = (
        "_copied",
        "_limit",
        "_racks_of_takers",
        "_rooms",
        "before",
        "changed",
        "fixed",
        "hosts",
        "racks",
        "rates",
        "replicas",
        "sizes",
        "staying",
        "takers",
    )

    def __init__(
        self,
        *,
        racks: Mapping[int, str | None],
        hosts: Mapping[int, Host],
        takers: Mapping[int, float],
        staying: frozenset[int],
        replicas: Sequence[tuple[int, ...]],
        sizes: Sequence[int],
        rates: Sequence[int],
        fixed: frozenset[int],
        limit: int | None,
        rooms: Mapping[int, Sequence[int]] | None = None,
    ) -> None:
        self._rooms: Final = {broker: list(each) for broker, each in (rooms or {}).items()}
        """The bytes that are left in each log directory of the brokers whose room is known."""
        self.racks: Final = racks
        self.hosts: Final = hosts
        self.takers: Final = takers
        self.staying: Final = staying
        """The brokers that are not to be emptied."""
        self.before: Final = replicas
        self.replicas: Final = list(replicas)
        self.sizes: Final = sizes
        self.rates: Final = rates
        self.fixed: Final = fixed
        self.changed: Final[dict[int, None]] = {}
        """The partitions that were changed, in this order."""
        self._copied: Final[set[int]] = set()
        self._limit = limit
        self._racks_of_takers: Final = {racks[broker] for broker in takers}

    def movable(self) -> Iterator[int]:
        """The partitions that may be changed."""
        return (number for number in range(len(self.replicas)) if number not in self.fixed)

    def has_room_for(self, number: int | None = None) -> bool:
        """Whether the limit allows copying another partition, or the plan already copies this one."""
        return self._limit is None or len(self._copied) < self._limit or number in self._copied

    def fits(self, number: int, broker: int) -> bool:
        """Whether one of the broker's log directories has room for a replica of the partition."""
        rooms = self._rooms.get(broker)
        return rooms is None or broker in self.before[number] or max(rooms) > self.sizes[number]

    def replace(self, number: int, old: int, new: int) -> None:
        """A replica moves to a broker that has none yet, and leads there if it led before."""
        if (rooms := self._rooms.get(new)) is not None and new not in self.before[number]:
            rooms[rooms.index(max(rooms))] -= self.sizes[number]
        self.replicas[number] = tuple(new if each == old else each for each in self.replicas[number])
        self.changed[number] = None
        self._copied.add(number)

    def lead(self, number: int, leader: int) -> None:
        """One of the replicas becomes the preferred leader."""
        self.replicas[number] = (leader, *(each for each in self.replicas[number] if each != leader))
        self.changed[number] = None

    def is_bound(self, number: int) -> bool:
        """Whether the partition has one replica in each rack. Then none of them may change its rack."""
        return len(self.replicas[number]) == len(self._racks_of_takers) and self._racks_of_takers == {
            self.racks.get(each) for each in self.replicas[number]
        }

    def may_replace(self, number: int, old: int, new: int) -> bool:
        """Whether the new broker has room and no replica of the partition, and that loses no rack or host."""
        replicas = self.replicas[number]
        if new in replicas or not self.fits(number, new):
            return False
        return _loses_none(self.racks, replicas, old, new) and _loses_none(self.hosts, replicas, old, new)


def _loses_none(places: Mapping[int, object], replicas: Sequence[int], old: int, new: int) -> bool:
    left, gained = places[old], places[new]
    if left == gained:
        return True
    others = [places.get(each) for each in replicas if each != old]
    return left in others or gained not in others
