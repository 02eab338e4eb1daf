"""The input and output of assignors."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

Partitions: TypeAlias = Mapping[bytes, frozenset[int]]
"""Partitions by topic id; no set is empty. Never modified."""

Assignment: TypeAlias = dict[str, Partitions]
"""The partitions of each member, by member id. Members without partitions are included."""


@dataclass(frozen=True, slots=True)
class MemberSpec:
    """One member: the ids of the existing topics that it subscribes to, and its previous target."""

    topics: frozenset[bytes]
    target: Partitions = field(default_factory=dict)
    instance_id: str | None = None


@dataclass(frozen=True, slots=True)
class GroupSpec:
    """All members by id, and the number of partitions of each subscribed topic."""

    members: Mapping[str, MemberSpec]
    partitions: Mapping[bytes, int]

    @property
    def is_homogeneous(self) -> bool:
        """Whether all members subscribe to the same topics."""
        specs = iter(self.members.values())
        first = next(specs, None)
        return first is None or all(spec.topics == first.topics for spec in specs)
