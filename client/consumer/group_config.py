"""The settings of a consumer in its group, and the member that they describe."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

import msgspec

from barnabas.client.cluster import Cluster
from barnabas.client.consumer.fetcher import OffsetReset
from barnabas.client.errors import ConfigurationError
from barnabas.client.groups.assignor import Assignor
from barnabas.client.groups.assignors import ASSIGNORS, COOPERATIVE
from barnabas.client.groups.classic_member import ClassicConfig, ClassicMember
from barnabas.client.groups.consumer_member import ConsumerGroupConfig, ConsumerMember
from barnabas.client.groups.member import Member
from barnabas.protocol.types import TopicPartition, uuid_text

GroupProtocol = Literal["classic", "consumer"]
RebalanceCallback = Callable[[frozenset[TopicPartition]], object]
"""A plain or an async function."""


class GroupConfig(msgspec.Struct, frozen=True):
    """The settings of a consumer in its group. Times are in seconds. See `Consumer`."""

    group: str
    protocol: GroupProtocol = "classic"
    assignors: tuple[str | Assignor, ...] = ("range", "cooperative-sticky")
    remote_assignor: str | None = None
    instance_id: str | None = None
    session_timeout: float = 45.0
    heartbeat_interval: float = 3.0
    max_poll_interval: float = 300.0
    auto_commit: bool = True
    auto_commit_interval: float = 5.0
    offset_reset: OffsetReset = "earliest"
    read_committed: bool = True
    rack: str = ""
    on_assigned: RebalanceCallback | None = None
    on_revoked: RebalanceCallback | None = None
    on_lost: RebalanceCallback | None = None
    """None: call `on_revoked`."""

    @property
    def own_assignors(self) -> list[Assignor]:
        """Those that the user wrote."""
        return [each for each in self.assignors if isinstance(each, Assignor)]

    @property
    def assignor_names(self) -> tuple[str, ...]:
        """In order of preference."""
        return tuple(each.name if isinstance(each, Assignor) else each for each in self.assignors)

    def validate(self) -> None:
        """ConfigurationError names the mistake."""
        if not self.group:
            raise ConfigurationError("group is empty; give it a name")
        if self.protocol not in ("classic", "consumer"):
            raise ConfigurationError(f'group_protocol={self.protocol!r}; it is "classic" or "consumer"')
        unknown = [name for name in self.assignors if not isinstance(name, Assignor) and name not in list(ASSIGNORS)]
        if unknown or not self.assignors:
            known = ", ".join(ASSIGNORS)
            raise ConfigurationError(f"assignors={list(self.assignors)!r}; one or more of {known}, or an Assignor")
        for own in self.own_assignors:
            if self.protocol != "classic":
                raise ConfigurationError(f'the assignor {own.name!r} needs group_protocol="classic"')
            if self.assignor_names.count(own.name) > 1:
                raise ConfigurationError(f"partition_assignment_strategy has two assignors named {own.name!r}")
        if not 0 < self.heartbeat_interval < self.session_timeout:
            raise ConfigurationError(
                f"heartbeat_interval={self.heartbeat_interval:g}; it must be above 0 and below session_timeout"
            )
        if self.max_poll_interval <= 0:
            raise ConfigurationError(f"max_poll_interval={self.max_poll_interval:g}; it must be above 0")


def make_member(config: GroupConfig, cluster: Cluster) -> Member:
    """The core for the group's protocol."""
    rng, rack = cluster.rng, config.rack or None
    if config.protocol == "consumer":
        member_id = uuid_text(rng.randbytes(16))
        settings = ConsumerGroupConfig(
            config.group,
            member_id,
            instance_id=config.instance_id,
            rack=rack,
            assignor=config.remote_assignor,
            rebalance_timeout=config.max_poll_interval,
            request_timeout=cluster.request_timeout,
        )
        return ConsumerMember(settings, rng.random)
    own = frozenset(each.name for each in config.own_assignors)
    return ClassicMember(
        ClassicConfig(
            config.group,
            config.assignor_names,
            own=own,
            cooperative=COOPERATIVE - own | {each.name for each in config.own_assignors if each.cooperative},
            instance_id=config.instance_id,
            rack=rack,
            session_timeout=config.session_timeout,
            rebalance_timeout=config.max_poll_interval,
            heartbeat_interval=config.heartbeat_interval,
            request_timeout=cluster.request_timeout,
        ),
        rng.random,
    )
