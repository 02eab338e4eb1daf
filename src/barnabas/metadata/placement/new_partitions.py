"""Chooses the brokers for the replicas of new partitions.

The aims, the most important first: the replicas of a partition are in different racks, and on different hosts. Unfenced
brokers are preferred. Leaders and replicas are spread evenly over brokers. Partitions do not all share the same sets of
brokers. Two things are required: no broker has two replicas of a partition, and the first replica, which becomes the
leader, is on an unfenced broker. Brokers with full disks get no replicas if the others meet the first two aims as well.

The placement is striped. The brokers that may lead form a ring, with neighbours in different racks, and each partition
takes the next one as its leader. For the other replicas the racks form a ring that starts one rack later for each
partition. The racks supply one broker each, round-robin, with the leader's own rack last. The brokers of a rack form a
ring too, with the fenced ones last. The stripes would repeat after as many partitions as there are brokers that may
lead, so all rings except the leaders' are shuffled then. All rings start at random positions, which also spreads topics
with a single partition.

Neighbours in a rack's ring are on different hosts. A broker whose host has a replica already waits for all others.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, MutableSequence
from functools import partial
from itertools import chain, islice
from typing import Any, Generic, Protocol, TypeVar

import msgspec

from barnabas.metadata.placement.hosts import Host, host_of
from barnabas.protocol.errors import ErrorCode, WireError

_T = TypeVar("_T")


class Randomness(Protocol):
    """The part of `random.Random` that placement uses."""

    def randrange(self, stop: int, /) -> int:
        """A number from 0 to below `stop`."""
        ...

    def shuffle(self, items: MutableSequence[Any], /) -> None:
        """Puts the items in a random order."""
        ...


class UsableBroker(msgspec.Struct, frozen=True):
    """A broker that may get replicas."""

    id: int
    rack: str | None
    fenced: bool
    is_full: bool = False
    """Whether its disks have no room for another replica."""
    host: str | None = None


class _Circle(Generic[_T]):
    """A ring of items that starts one item later on each turn."""

    def __init__(self, items: Iterable[_T], random: Randomness) -> None:
        self._items: deque[_T] = deque(items)
        if self._items:
            self._items.rotate(random.randrange(len(self._items)))

    def __len__(self) -> int:
        return len(self._items)

    def turn(self) -> tuple[_T, ...]:
        """Every item once. The next turn starts one item later."""
        turned = tuple(self._items)
        self._items.rotate(-1)
        return turned

    def behind(self, item: _T) -> tuple[_T, ...]:
        """All other items, starting after this one. The ring does not turn."""
        place = self._items.index(item)
        items = tuple(self._items)
        return items[place + 1 :] + items[:place]

    def shuffle(self, random: Randomness) -> None:
        """A new order."""
        random.shuffle(self._items)

    def rearrange(self, order: Callable[[Iterable[_T]], Iterable[_T]]) -> None:
        self._items = deque(order(self._items))


def _hosts_apart(hosts: Mapping[int, Host], brokers: Iterable[int]) -> Iterator[int]:
    """The first broker of each host, then the second of each, and so on. Each round has the same order of hosts."""
    waiting: dict[Host, list[int]] = {}
    for broker in brokers:
        if (host := hosts[broker]) in waiting:
            waiting[host].append(broker)
        else:
            waiting[host] = []
            yield broker
    yield from _in_turns(waiting.values())


def _in_turns(groups: Iterable[Iterable[int]]) -> Iterator[int]:
    """One from each group, round after round. It reads no further than it must."""
    waiting = deque(map(iter, groups))
    while waiting:
        if (broker := next(waiting[0], None)) is None:
            waiting.popleft()
        else:
            yield broker
            waiting.rotate(-1)


class _Rack:
    """The brokers of one rack."""

    def __init__(self, brokers: Iterable[UsableBroker], hosts: Mapping[int, Host], random: Randomness) -> None:
        self._apart = partial(_hosts_apart, hosts)
        in_order = sorted(brokers, key=lambda broker: broker.id)
        self.unfenced = tuple(self._apart(broker.id for broker in in_order if not broker.fenced))
        self._unfenced = _Circle(self.unfenced, random)
        self._fenced = _Circle((broker.id for broker in in_order if broker.fenced), random)

    def turn(self) -> Iterator[int]:
        """The rack's brokers for this partition, the best first. A ring turns only if the iteration reaches it."""
        yield from self._unfenced.turn()
        yield from self._fenced.turn()

    def behind(self, leader: int) -> Iterator[int]:
        """The other brokers of the leader's rack. When each has led once, each has followed equally often."""
        yield from self._unfenced.behind(leader)
        yield from self._fenced.turn()

    def shuffle(self, random: Randomness) -> None:
        """A new order."""
        self._unfenced.shuffle(random)
        self._unfenced.rearrange(self._apart)
        self._fenced.shuffle(random)


class _Stripes:
    """The rings, and the partitions placed so far."""

    def __init__(self, brokers: list[UsableBroker], random: Randomness) -> None:
        names = sorted({broker.rack for broker in brokers}, key=lambda rack: (rack is not None, rack or ""))
        self._hosts = {each.id: host_of(each.id, each.rack, each.host) for each in brokers}
        racks = [_Rack((broker for broker in brokers if broker.rack == name), self._hosts, random) for name in names]
        self._rack_of = {broker_id: rack for rack in racks for broker_id in rack.unfenced}
        self._leaders = _Circle(_in_turns(rack.unfenced for rack in racks), random)
        self._racks = _Circle(racks, random)
        self._random = random
        self._placed = 0

    def place(self, replication_factor: int) -> tuple[int, ...]:
        """The replicas of the next partition."""
        if self._placed == len(self._leaders):
            self._shuffle()
        self._placed += 1
        leader, *_ = self._leaders.turn()
        leading = self._rack_of[leader]
        others = [rack.turn() for rack in self._racks.turn() if rack is not leading]
        candidates = chain([leader], _in_turns([*others, leading.behind(leader)]))
        return tuple(islice(_hosts_apart(self._hosts, candidates), replication_factor))

    def _shuffle(self) -> None:
        self._placed = 0
        self._racks.shuffle(self._random)
        for rack in self._racks.turn():
            rack.shuffle(self._random)


def place_replicas(
    brokers: Iterable[UsableBroker], partitions: int, replication_factor: int, random: Randomness
) -> list[tuple[int, ...]]:
    """The replicas of each of this many new partitions, the preferred leader first.

    Raises `WireError` INVALID_REPLICATION_FACTOR if there are too few brokers.
    """
    usable = list(brokers)
    _check(usable, replication_factor)
    usable = _with_room(usable, replication_factor)
    stripes = _Stripes(usable, random)
    return [stripes.place(replication_factor) for _ in range(partitions)]


def _with_room(brokers: list[UsableBroker], replication_factor: int) -> list[UsableBroker]:
    """Leave out full brokers, unless that costs a partition a rack, a host or an unfenced replica."""
    roomy = [broker for broker in brokers if not broker.is_full]

    def spread(among: list[UsableBroker]) -> list[int]:
        hosts = {host_of(each.id, each.rack, each.host) for each in among}
        counts = (len(among), len(hosts), sum(not each.fenced for each in among), len({each.rack for each in among}))
        return [min(count, replication_factor) for count in counts]

    return roomy if spread(roomy) == spread(brokers) else brokers


def _check(brokers: list[UsableBroker], replication_factor: int) -> None:
    reason = None
    if replication_factor <= 0:
        reason = f"Invalid replication factor {replication_factor}: the replication factor must be positive."
    elif all(broker.fenced for broker in brokers):
        reason = "All brokers are currently fenced."
    elif replication_factor > len(brokers):
        reason = (
            f"The target replication factor of {replication_factor} cannot be reached because only "
            f"{len(brokers)} broker(s) are registered."
        )
    if reason is not None:
        raise WireError(ErrorCode.INVALID_REPLICATION_FACTOR, reason)
