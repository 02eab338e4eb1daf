"""How many partitions, brokers and cores, and how much disk and network, a load needs. Pure arithmetic.

With T the bytes produced a second, C the compression ratio, R the replication factor, G the groups that read it all:

    partitions   max(T / what a partition takes, T / what a consumer reads, consumers of one group) x growth
    stored       T / C x retention x R, and a segment for each replica: only whole segments are deleted
    disk         stored x growth / fill
    network in   T / C x growth x R              producers to leaders, leaders to followers
    network out  T / C x growth x (R - 1 + G)    leaders to followers and to each group
    brokers      the most that disk, network or the number of replicas asks for, and spare ones, but never fewer than R
    cores        (network in + network out) x C / what a core moves / fill

A broker here is a host with its disk and its network. `barnabas server --cores` lets it use several cores.

With tiered storage, the disks hold only the local retention, and the leaders also send everything to the bucket:

    in bucket    T / C x growth x retention      one copy, because the store has its own redundancy

Spare brokers are needed because the others take over the work of a broker that is down. Each result carries its formula
with the numbers filled in, so that the user can check it.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from barnabas.operations.notation import duration_text
from barnabas.operations.wording import bytes_text

_MS: Final = 1000
_GB: Final = 10**9

EVENT_CPU_MICROSECONDS: Final = 55.0
"""The CPU of all nodes for one event, in the real load of `make hosts` on a slow machine."""
_EVENT_TRAFFIC: Final = 500 * (3 + 2 + 3)
"""Such an event's bytes go into three replicas, and out to two followers and three groups."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Load:
    """The load to plan for. In bytes, bytes a second, and ms."""

    bytes_per_second: float
    """Produced at the peak, before compression."""
    message_bytes: int
    retention_ms: int
    replication: int = 3
    groups: int = 1
    """How many groups read everything."""
    consumers: int = 1
    """Members of the largest group that should read at the same time."""
    compression: float = 1.0
    """Compression ratio: 4 means a quarter of the size."""
    growth: float = 1.0
    """The expected load relative to the current one."""
    local_retention_ms: int | None = None
    """How long records stay on the brokers' disks. None: there is no tiered storage."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Capacity:
    """The capacity of one partition, consumer or broker. In bytes and bytes a second."""

    partition_bytes_per_second: float
    consumer_bytes_per_second: float
    broker_disk_bytes: float
    broker_network_bytes_per_second: float
    core_bytes_per_second: float = _EVENT_TRAFFIC / EVENT_CPU_MICROSECONDS * 1e6
    """In and out together."""
    broker_replicas: int = 4000
    segment_bytes: int = 1 << 30
    fill: float = 0.7
    """The fraction of disk space, network bandwidth and CPU that may be used."""
    spare: int = 1
    """Brokers that may be down."""


@dataclass(frozen=True, slots=True)
class Figure:
    """One result: a number, and its formula."""

    value: float
    formula: str


@dataclass(frozen=True, slots=True)
class Size:
    """The size that the load needs. Amounts are in bytes, rates in bytes or messages a second, for the whole cluster or
    for one broker.
    """

    messages_per_second: Figure
    partitions: Figure
    stored: Figure
    disk: Figure
    network_in: Figure
    network_out: Figure
    brokers: Figure
    broker_disk: Figure
    broker_network_in: Figure
    broker_network_out: Figure
    cores: Figure
    broker_cores: Figure


def calculate(load: Load, capacity: Capacity) -> Size:
    """The size of a cluster for this load."""
    rate = load.bytes_per_second
    wire = rate * load.growth / load.compression
    partitions = _partitions(load, capacity)
    stored = _stored(load, capacity, partitions, wire)
    disk = Figure(stored.value / capacity.fill, f"{bytes_text(stored.value)} / {capacity.fill:g} filled at most")
    is_tiered = load.local_retention_ms is not None
    reads = load.replication - 1 + load.groups + is_tiered
    upload = " + 1 upload" if is_tiered else ""
    network_in = Figure(wire * load.replication, f"{_rate(wire)} written x {load.replication} replicas")
    network_out = Figure(
        wire * reads, f"{_rate(wire)} written x ({load.replication - 1} followers + {load.groups} groups{upload})"
    )
    brokers = _brokers(load, capacity, partitions, disk, network_in, network_out)
    left = max(int(brokers.value) - capacity.spare, 1)
    cores = _cores((network_in.value + network_out.value) * load.compression, capacity)
    return Size(
        Figure(
            load.bytes_per_second / load.message_bytes,
            f"{_rate(load.bytes_per_second)} / {bytes_text(load.message_bytes)}",
        ),
        partitions,
        stored,
        disk,
        network_in,
        network_out,
        brokers,
        _share(disk, int(brokers.value), "brokers", bytes_text),
        _share(network_in, left, "brokers that are left", _rate),
        _share(network_out, left, "brokers that are left", _rate),
        cores,
        Figure(_ceil(cores.value / left), f"{cores.value:g} / {left} hosts that are left, rounded up"),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Prices:
    """The price of a gigabyte for a month, in any one currency."""

    disk: float
    bucket: float


@dataclass(frozen=True, slots=True)
class Tiers:
    """The bytes in the bucket, and what storage costs a month with and without it."""

    bucket: Figure
    disk_cost: Figure
    bucket_cost: Figure
    cost: Figure
    cost_without_bucket: Figure


def price_tiers(load: Load, capacity: Capacity, prices: Prices) -> Tiers:
    """The price of both tiers, for a load that has a local retention. Requests and traffic are left out."""
    wire = load.bytes_per_second * load.growth / load.compression
    bucket = Figure(wire * load.retention_ms / _MS, f"{_rate(wire)} x {duration_text(load.retention_ms)}, one copy")
    disks, remote = _cost(calculate(load, capacity).disk, prices.disk), _cost(bucket, prices.bucket)
    both = Figure(disks.value + remote.value, f"{disks.value:,.2f} + {remote.value:,.2f}")
    untiered = calculate(replace(load, local_retention_ms=None), capacity).disk
    return Tiers(bucket, disks, remote, both, _cost(untiered, prices.disk))


def _cost(amount: Figure, price: float) -> Figure:
    return Figure(amount.value / _GB * price, f"{bytes_text(amount.value)} x {price:g} a GB")


def _partitions(load: Load, capacity: Capacity) -> Figure:
    rate = load.bytes_per_second
    for_writing = rate / capacity.partition_bytes_per_second
    for_reading = rate / capacity.consumer_bytes_per_second
    needed = max(for_writing, for_reading, load.consumers)
    formula = (
        f"max({_rate(rate)} / {_rate(capacity.partition_bytes_per_second)} a partition = {for_writing:.3g}, "
        f"{_rate(rate)} / {_rate(capacity.consumer_bytes_per_second)} a consumer = {for_reading:.3g}, "
        f"{load.consumers} consumers) x {load.growth:g} growth, rounded up"
    )
    return Figure(max(_ceil(needed * load.growth), 1), formula)


def _stored(load: Load, capacity: Capacity, partitions: Figure, wire: float) -> Figure:
    retention_ms = load.retention_ms if load.local_retention_ms is None else load.local_retention_ms
    kept = wire * retention_ms / _MS * load.replication
    count, segment = partitions.value, capacity.segment_bytes
    slack = count * load.replication * segment
    formula = (
        f"{_rate(wire)} x {duration_text(retention_ms)} x {load.replication} replicas = {bytes_text(kept)}, and "
        f"{count:g} partitions x {load.replication} replicas x {bytes_text(segment)} a segment = {bytes_text(slack)}"
    )
    return Figure(kept + slack, formula)


def _brokers(
    load: Load, capacity: Capacity, partitions: Figure, disk: Figure, network_in: Figure, network_out: Figure
) -> Figure:
    usable = capacity.broker_network_bytes_per_second * capacity.fill
    replicas = partitions.value * load.replication
    needs = {
        f"disk {bytes_text(disk.value)} / {bytes_text(capacity.broker_disk_bytes)}": disk.value
        / capacity.broker_disk_bytes,
        f"network in {_rate(network_in.value)} / {_rate(usable)}": network_in.value / usable,
        f"network out {_rate(network_out.value)} / {_rate(usable)}": network_out.value / usable,
        f"{replicas:g} replicas / {capacity.broker_replicas}": replicas / capacity.broker_replicas,
    }
    most = max(_ceil(need) for need in needs.values())
    formula = (
        "max("
        + ", ".join(f"{name} = {need:.3g}" for name, need in needs.items())
        + f"), rounded up, + {capacity.spare} "
        f"spare; at least {load.replication}, one for each replica"
    )
    return Figure(max(most + capacity.spare, load.replication), formula)


def _cores(traffic: float, capacity: Capacity) -> Figure:
    core = capacity.core_bytes_per_second
    formula = (
        f"{_rate(traffic)} in and out, before compression / {_rate(core)} a core / {capacity.fill:g} busy, rounded up"
    )
    return Figure(max(_ceil(traffic / core / capacity.fill), 1), formula)


def _share(whole: Figure, count: int, of: str, text: Callable[[float], str]) -> Figure:
    return Figure(whole.value / count, f"{text(whole.value)} / {count} {of}")


def _ceil(number: float) -> int:
    """Round up, but ignore a floating-point error just above a whole number."""
    return math.ceil(round(number, 9))


def _rate(count: float) -> str:
    return f"{bytes_text(count)}/s"
