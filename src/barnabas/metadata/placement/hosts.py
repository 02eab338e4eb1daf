"""Hosts are the level between racks and brokers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import TypeAlias

Host: TypeAlias = tuple[str | None, str | int]


def host_of(broker: int, rack: str | None, name: str | None) -> Host:
    """A host is in one rack. A broker whose host is unknown has one to itself."""
    return rack, name or broker


def shared_host(replicas: Iterable[int], names: Mapping[int, str | None]) -> tuple[str, int] | None:
    """The host with the most of these replicas, and their number, if that is more than one."""
    counts = Counter(filter(None, map(names.get, replicas)))
    return next((each for each in counts.most_common(1) if each[1] > 1), None)


def leaves_out_a_host(replicas: Iterable[int], names: Mapping[int, str | None]) -> bool:
    used = {names.get(broker) or broker for broker in replicas}
    return any((name or broker) not in used for broker, name in names.items())
