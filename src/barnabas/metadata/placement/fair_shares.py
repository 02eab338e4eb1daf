"""Computes each broker's fair share of a cluster's data.

Without racks, each broker's share is proportional to the size of its disks. Racks set limits. With two brokers in rack
a, one in rack b, and two replicas of each partition, the one in rack b has a replica of everything. It then has twice
as much as the others, and nothing can be evened out. Hosts set the same limits.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from math import ceil, floor
from typing import Final, NamedTuple, TypeAlias

import msgspec

_Weights: TypeAlias = Mapping[int, float]

_HALVINGS: Final = 60
_DECIMALS: Final = 6


class Tolerance(msgspec.Struct, frozen=True):
    """How far a broker may be from its fair share, as a fraction of that share: 0.1 allows 90 % to 110 %.

    Differences below `ignored_bytes` and `ignored_rate` (bytes per second) cause no moves.
    """

    leaders: float = 0.1
    replicas: float = 0.1
    bytes: float = 0.2
    rate: float = 0.3
    ignored_bytes: int = 1_000_000
    ignored_rate: int = 10_000


class Band(NamedTuple):
    """A broker's share of something, and how far from it the broker may be. `unit` is the average of all brokers."""

    fair: float
    least: float
    most: float
    unit: float


def count_band(fair: float, tolerance: float, unit: float) -> Band:
    """The band for a count. The whole numbers next to the fair share are always inside it."""
    return Band(
        fair,
        min(floor(fair), ceil(fair * (1 - tolerance))),
        max(ceil(fair), floor(fair * (1 + tolerance))),
        unit or 1.0,
    )


def amount_band(fair: float, tolerance: float, unit: float, ignored: float) -> Band:
    """The band for bytes. Differences up to `ignored` are always inside it."""
    return Band(fair, fair * (1 - tolerance) - ignored, fair * (1 + tolerance) + ignored, unit or 1.0)


def fair_shares(
    amounts: Mapping[int, float], racks: Sequence[_Weights], hosts: Mapping[int, object]
) -> dict[int, float]:
    """The share of each broker, if the partitions are in as many racks and on as many hosts as possible.

    `amounts`: the total amount of all partitions, by replication factor. `racks`: the brokers of each rack, with their
    relative weights.
    """
    brokers = sum(map(len, racks))
    placed = [(min(factor, brokers), amount) for factor, amount in amounts.items()]
    host_count = len({hosts[broker] for rack in racks for broker in rack})

    def bounds(group: _Weights, groups: int) -> _Bounds:
        """For one of so many racks, hosts or brokers."""
        own, least, most = len({hosts[broker] for broker in group}), 0.0, 0.0
        for factor, amount in placed:
            doubled = max(0, factor - host_count)
            on_own_hosts = min(factor, host_count) - (host_count - own) if groups <= host_count else 0
            least += amount * max(factor >= groups, on_own_hosts)
            most += amount * min(len(group), max(1, factor - groups + 1), own + doubled)
        return _Bounds(sum(group.values()), least, most)

    def shares(total: float, among: Sequence[_Weights], groups: int) -> Iterator[tuple[_Weights, float]]:
        return zip(among, _divide(total, [bounds(each, groups) for each in among]), strict=True)

    return {
        broker: round(share, _DECIMALS)
        for rack, of_rack in shares(sum(factor * amount for factor, amount in placed), racks, len(racks))
        for host, of_host in shares(of_rack, _grouped(rack, hosts), host_count)
        for (broker,), share in shares(of_host, [{id: weight} for id, weight in host.items()], brokers)
    }


def _grouped(brokers: _Weights, hosts: Mapping[int, object]) -> Sequence[_Weights]:
    groups: dict[object, dict[int, float]] = {}
    for broker, weight in brokers.items():
        groups.setdefault(hosts[broker], {})[broker] = weight
    return list(groups.values())


class _Bounds(NamedTuple):
    weight: float
    least: float
    most: float


def _divide(total: float, among: Sequence[_Bounds]) -> list[float]:
    """Parts in proportion to the weights, as far as their bounds allow."""
    if len(among) == 1:
        return [total]

    def parts(level: float) -> list[float]:
        return [min(max(level * weight, least), most) for weight, least, most in among]

    low, high = 0.0, max(each.most / each.weight for each in among)
    for _ in range(_HALVINGS):
        middle = (low + high) / 2
        if sum(parts(middle)) < total:
            low = middle
        else:
            high = middle
    return parts(high)
