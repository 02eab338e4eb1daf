"""The configuration of the controller."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

import msgspec
from msgspec.structs import replace


class BalancerConfig(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of the balancer. Times are in seconds.

    `rate`: the bytes per second that each broker may copy for the balancer. `interval`: the time between two load
    reports of a broker, and between two checks of the cluster while nothing is moving.
    """

    broker_absent: float = 1800.0
    moves_at_once: int = 5
    rate: int = 10_000_000
    interval: float = 30.0
    cancelled_pause: float = 3600.0

    def changed_by(self, values: Mapping[str, str]) -> BalancerConfig:
        """The configuration with the values that requests have set for all brokers."""

        def seconds(name: str, default: float) -> float:
            return int(values[name]) / 1000 if name in values else default

        return replace(
            self,
            broker_absent=seconds("barnabas.balancer.broker.absent.ms", self.broker_absent),
            cancelled_pause=seconds("barnabas.balancer.cancelled.pause.ms", self.cancelled_pause),
            moves_at_once=int(values.get("barnabas.balancer.concurrent.moves", self.moves_at_once)),
            rate=int(values.get("barnabas.balancer.throttled.rate", self.rate)),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class TokenConfig:
    """The configuration of delegation tokens. `check_interval` is the seconds between checks for expired tokens."""

    secret: str = field(repr=False)
    max_lifetime_ms: int = 604_800_000
    expiry_time_ms: int = 86_400_000
    check_interval: float = 3600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ControllerConfig:
    """Values from the controller's own properties. Times are in seconds.

    `static_configs` are the properties from the file, as text. They are the defaults for topics.
    """

    node_id: int
    cluster_id: str
    num_partitions: int = 1
    default_replication_factor: int | None = None
    """None: as many as the cluster has brokers, up to three."""
    kafka_defaults: bool = False
    delete_topic_enable: bool = True
    folders_ignore_case: bool = False
    session_timeout: float = 9.0
    believes_witnesses: bool = True
    """Whether a silent broker may be fenced before its session ends."""
    reconnect_grace: float = 0.25
    leader_rebalance_enable: bool = True
    leader_imbalance_check_interval: float = 300.0
    balancer: BalancerConfig | None = None
    """None: no partition moves by itself."""
    tokens: TokenConfig | None = None
    """None: there are no delegation tokens."""
    checks_acls: bool = False
    """Whether `authorizer.class.name` is set. Without it, ACLs cannot be created."""
    fixed_settings: frozenset[str] = frozenset()
    """The settings that nodes read only from their files."""
    static_configs: Mapping[str, str] = field(default_factory=dict, repr=False)
