"""Computes each broker's fair share of a cluster's data.

Without racks, each broker's share is proportional to the size of its disks. Racks set limits. With two brokers in rack
a, one in rack b, and two replicas of each partition, the one in rack b has a replica of everything. It then has twice
as much as the others, and nothing can be evened out.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import ceil, floor
from typing import Final, NamedTuple

import msgspec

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


def fair_shares(amounts: Mapping[int, float], racks: Sequence[Mapping[int, float]]) -> dict[int, float]:
    """The share of each broker, if the partitions are in as many racks as possible.

    `amounts`: the total amount of all partitions, by replication factor. `racks`: the brokers of each rack, with their
    relative weights.
    """
    brokers = sum(map(len, racks))
    placed = {min(factor, brokers): 0.0 for factor in amounts}
    for factor, amount in amounts.items():
        placed[min(factor, brokers)] += amount
    everything = sum(placed.values())
    in_each_rack = sum(amount for factor, amount in placed.items() if factor >= len(racks))
    rack_shares = _divide(
        sum(factor * amount for factor, amount in placed.items()),
        [sum(rack.values()) for rack in racks],
        in_each_rack,
        [
            sum(amount * min(len(rack), max(1, factor - len(racks) + 1)) for factor, amount in placed.items())
            for rack in racks
        ],
    )
    return {
        broker: round(share, _DECIMALS)
        for rack, rack_share in zip(racks, rack_shares, strict=True)
        for broker, share in zip(
            rack, _divide(rack_share, list(rack.values()), 0.0, [everything] * len(rack)), strict=True
        )
    }


def _divide(total: float, weights: Sequence[float], least: float, most: Sequence[float]) -> list[float]:
    """Parts in proportion to the weights, but none below `least` or above its `most`."""

    def parts(level: float) -> list[float]:
        return [min(max(level * weight, least), top) for weight, top in zip(weights, most, strict=True)]

    low, high = 0.0, max(top / weight for weight, top in zip(weights, most, strict=True))
    for _ in range(_HALVINGS):
        middle = (low + high) / 2
        if sum(parts(middle)) < total:
            low = middle
        else:
            high = middle
    return parts(high)
