"""The configuration of the group coordinator."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

import msgspec

from barnabas.metadata.share_settings import ShareGroupSettings
from barnabas.replicated.groups.consumer_config import ConsumerConfig
from barnabas.replicated.groups.streams_config import StreamsConfig

if TYPE_CHECKING:
    from barnabas.metadata.configs import ConfigsImage

SHARE_ASSIGNOR: Final = "simple"
"""The name of the only assignor of share groups."""


class ShareConfig(msgspec.Struct, frozen=True, kw_only=True):
    """`max_size` is a number of members. `settings_of` returns the settings of the group with an id."""

    max_size: int = 200
    has_assignor: bool = True
    """False if `group.share.assignors` names one that Barnabas does not have."""
    settings_of: Callable[[ConfigsImage, str], ShareGroupSettings] = lambda configs, group_id: ShareGroupSettings()


class GroupConfig(msgspec.Struct, frozen=True, kw_only=True):
    """Times are in seconds, unless the name says ms. Sizes are in bytes, or numbers of members."""

    min_session_timeout_ms: int = 6_000
    max_session_timeout_ms: int = 1_800_000
    initial_rebalance_delay: float = 3.0
    new_member_join_timeout: float = 300.0
    """A new member whose JoinGroup waits for longer has probably given up. Not configurable."""
    max_size: int = 0x7FFFFFFF
    max_metadata_size: int = 4096
    """The limit for the metadata that is stored with an offset."""
    retention_ms: int = 7 * 24 * 3_600_000
    max_idle_groups: int | None = None
    """So many groups of one coordinator keep their offsets beyond `retention_ms`. With None, no offset outlasts it."""
    retention_check_interval: float = 600.0
    consumer: ConsumerConfig = msgspec.field(default_factory=ConsumerConfig)
    """The settings of the new consumer group protocol."""
    share: ShareConfig = msgspec.field(default_factory=ShareConfig)
    streams: StreamsConfig = msgspec.field(default_factory=StreamsConfig)
