"""What a follower copies: which settings of a topic, which offset of a group, and which ACLs. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final

import msgspec

from barnabas.client.admin_types import ConfigValue
from barnabas.metadata.topic_configs import topic_configs
from barnabas.protocol.acls import ANYTHING, Acl, AclPattern, AclResource
from barnabas.protocol.errors import WireError
from barnabas.server.mirror_selection import Selection

_LOCAL: Final = (
    "barnabas.",
    "confluent.",
    "flush.",
    "follower.replication.",
    "leader.replication.",
    "local.retention.",
    "min.insync.replicas",
    "remote.",
    "unclean.leader.election.enable",
    "write.caching",
)
"""These describe a cluster's brokers, disks and services, so each side has its own."""
_ALWAYS: Final = ("cleanup.policy", "delete.retention.ms", "retention.bytes", "retention.ms")
"""Copied even where they are defaults. Otherwise this cluster's defaults could delete records after a promotion."""
_IF_BROKERS_SET_THEM: Final = (
    "compression.type",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.type",
    "min.compaction.lag.ms",
)
_FOR_EVER: Final = str(2**63 - 1)
_OF_REDPANDA: Final = {
    ("cleanup.policy", "none"): "",
    ("delete.retention.ms", "-1"): _FOR_EVER,
    ("segment.ms", "-1"): _FOR_EVER,
}
"""Values that turn something off there, and that Kafka does not allow."""
_OF_QUEUES: Final = ("share.", "errors.deadletterqueue.")


def is_followed(name: str) -> bool:
    """Whether a mirrored topic takes this setting from its source."""
    return name in topic_configs() and not name.startswith(_LOCAL)


def setting_changes(source: Iterable[ConfigValue], here: Mapping[str, str]) -> dict[str, str | None]:
    """The changes that give a topic with the settings `here` those of its source. None removes a setting."""
    wanted = {
        each.name: _in_our_words(each.name, each.value)
        for each in source
        if each.value is not None and _is_copied(each)
    }
    changes: dict[str, str | None] = {name: None for name in here if is_followed(name) and name not in wanted}
    return changes | {name: value for name, value in wanted.items() if here.get(name) != value}


def refusal_of(setting: ConfigValue) -> str | None:
    """Why a setting must be left out. Older brokers allow more values, and that must not keep a topic from moving."""
    if setting.value is None or setting.name in _ALWAYS or not _is_copied(setting):
        return None
    try:
        topic_configs()[setting.name].parse(_in_our_words(setting.name, setting.value))
    except WireError as error:
        return error.message
    return None


def _in_our_words(name: str, value: str) -> str:
    return _OF_REDPANDA.get((name, value), value)


def queue_setting_changes(source: Iterable[ConfigValue], here: Iterable[ConfigValue]) -> dict[str, str]:
    """The changes that give a share group what is set for it at the source. What is set only here stays."""
    own = {each.name: each.value for each in here if each.name.startswith(_OF_QUEUES)}
    return {
        each.name: each.value
        for each in source
        if each.source == "group" and each.value is not None and own.get(each.name, each.value) != each.value
    }


def _is_copied(setting: ConfigValue) -> bool:
    if not is_followed(setting.name):
        return False
    is_set = setting.source != "default" and setting.name in _IF_BROKERS_SET_THEM
    return is_set or setting.source == "topic" or setting.name in _ALWAYS


class Seen(msgspec.Struct, frozen=True):
    """A follower's memory of one offset: the last that it copied, if any, and the one that it then left here."""

    copied: int | None
    left: int | None


def offset_to_commit(source: int, here: int | None, end: int, seen: Seen | None) -> int | None:
    """The offset that a group without members should get here, or None if it keeps the one that it has.

    `end` is the copy's high watermark. An offset goes backwards only if the link has put it there, or if it is beyond
    that end. Otherwise a group that has moved here and is restarting would read its records again.
    """
    wanted = min(source, end)
    if here == wanted:
        return None
    if here is None or here > end:
        return wanted
    if seen is not None:
        if here == seen.copied:
            return wanted
        if here != seen.left or wanted == seen.copied:
            return None  # a consumer without a membership is committing here, or somebody has reset the group
    return wanted if wanted > here else None


def acls_to_copy(source: Iterable[Acl], topics: Collection[str], selection: Selection) -> list[Acl]:
    """The ACLs of the link's topics and groups, and those of transactional ids. Never those of the cluster."""

    def is_copied(acl: Acl) -> bool:
        is_one_name = acl.pattern == AclPattern.LITERAL and acl.name != ANYTHING
        match acl.resource:
            case AclResource.TOPIC:
                return acl.name in topics if is_one_name else any(map(acl.covers, topics))
            case AclResource.GROUP:
                return selection.has_group(acl.name) if is_one_name else selection.has_groups
            case _:
                return acl.resource == AclResource.TRANSACTIONAL_ID

    return [acl for acl in source if is_copied(acl)]
