"""Reads a cluster's topics, groups, ACLs and quotas for a recovery point. What it may not read is listed as missing."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Final

from barnabas.backup.format import Group, Missing, Offset, Quota, Topic
from barnabas.backup.saving.between_commits import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from barnabas.backup.saving.copying import NOT_SAVED
from barnabas.client.admin import GROUP, TOPIC, Admin
from barnabas.client.admin.concurrency import batches, for_each
from barnabas.client.admin.group_batches import ask_about_groups
from barnabas.client.admin.group_requests import Committed, GroupRequests
from barnabas.client.admin.share_groups import share_group_progress
from barnabas.client.admin_types import GroupListing
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.metadata import NO_LEADER
from barnabas.client.offsets import OffsetSpec, list_offsets
from barnabas.operations import backup_status
from barnabas.operations.snapshot import is_gone
from barnabas.protocol.acls import Acl
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition

_TOPICS_AT_ONCE: Final = 100
_OF_ONE_CLUSTER: Final = frozenset(
    {OFFSETS_TOPIC, TRANSACTIONS_TOPIC, "__share_group_state", "__remote_log_metadata", "__cluster_metadata"}
    | {backup_status.TOPIC}
)
_NOT_OFFERED: Final = (ErrorCode.SECURITY_DISABLED, ErrorCode.UNSUPPORTED_VERSION)


class Survey:
    """The requests of one run."""

    def __init__(self, admin: Admin) -> None:
        self._admin = admin
        self.missing: Final[dict[tuple[str, str], Missing]] = {}

    def lacks(self, kind: str, name: str, reason: object) -> None:
        """Record what the point will not have. The first reason counts."""
        self.missing.setdefault((kind, name), Missing(kind, name, str(reason).removeprefix(f"{kind} {name}: ")))

    @contextmanager
    def _part(self, name: str) -> Iterator[None]:
        try:
            yield
        except ClientError as error:
            if not (isinstance(error, BrokerError) and error.code in _NOT_OFFERED):
                self.lacks("cluster", name, error)

    async def acls(self) -> tuple[Acl, ...]:
        with self._part("ACLs"):
            return tuple(await self._admin.describe_acls())
        return ()

    async def quotas(self) -> tuple[Quota, ...]:
        with self._part("quotas"):
            found = (await self._admin.describe_quotas()).items()
            return tuple(Quota(user=of.user, client_id=of.client_id, ip=of.ip, limits=limits) for of, limits in found)
        return ()

    async def share_groups(self) -> list[Group]:
        """With their start offsets and finished ranges, but without their settings."""
        listings = {name: each for name, each in (await self._listings()).items() if each.type.lower() == "share"}
        return self._groups(listings, await for_each(listings, self._share_offsets))

    async def consumer_groups(self) -> list[Group]:
        """All other groups, without their settings. The offsets of an open transaction do not count."""
        listings = {name: each for name, each in (await self._listings()).items() if each.type.lower() != "share"}
        found = await ask_about_groups(self._admin.cluster, listings, partial(GroupRequests.offsets, raw=True))
        return self._groups(listings, {name: _as_offsets(each) for name, each in found.items()})

    async def _listings(self) -> dict[str, GroupListing]:
        listings: dict[str, GroupListing] = {}
        with self._part("groups"):
            listings = {each.group: each for each in await self._admin.list_groups()}
            log = (await self._admin.cluster.refresh([OFFSETS_TOPIC])).topics[OFFSETS_TOPIC]
            if any(each.leader == NO_LEADER for each in log.partitions.values()):
                self.lacks("cluster", "groups", f"a partition of {OFFSETS_TOPIC} is offline, and hides its groups")
        return listings

    def _groups(
        self, listings: Mapping[str, GroupListing], found: Mapping[str, tuple[Offset, ...] | ClientError]
    ) -> list[Group]:
        groups: list[Group] = []
        for name, offsets in found.items():
            if not isinstance(offsets, ClientError):
                kind, protocol = listings[name].type.lower() or "classic", listings[name].protocol_type
                groups.append(Group(name=name, type=kind, protocol_type=protocol, offsets=offsets))
            elif not (isinstance(offsets, BrokerError) and offsets.code == ErrorCode.GROUP_ID_NOT_FOUND):
                self.lacks("group", name, offsets)
        return groups

    async def _share_offsets(self, group: str) -> tuple[Offset, ...]:
        offsets: list[Offset] = []
        for tp, found in sorted((await share_group_progress(self._admin.cluster, group)).items()):
            if not isinstance(found, BrokerError):
                offsets.append(Offset(*tp, found[0], finished=found[1]))
            elif not is_gone(found):
                raise found
        return tuple(offsets)

    async def group_configs(self) -> dict[str, dict[str, str]]:
        found: dict[str, dict[str, str]] = {}
        with self._part("settings of groups"):
            names = [name for kind, name in await self._admin.list_config_resources([GROUP]) if kind == GROUP]
            for name, values in (await self._admin.describe_configs(GROUP, names)).items():
                if isinstance(values, BrokerError):
                    self.lacks("group", name, values)
                elif own := {it.name: it.value for it in values if it.source == "group" and it.value is not None}:
                    found[name] = own
        return found

    async def topics(self, excluded: re.Pattern[str] | None) -> list[Topic]:
        """The topics with their settings. No partition is saved yet."""
        names = {topic.name for topic in await self._admin.list_topics()} | await self._topics_on_disks()
        wanted = sorted(name for name in names if _is_wanted(name, excluded))
        topics: list[Topic] = []
        for some in batches(wanted, _TOPICS_AT_ONCE):
            described = await self._admin.describe_topics(some)
            configs = await self._admin.describe_configs(TOPIC, some)
            for name in some:
                topic, values = described[name], configs[name]
                if isinstance(topic, BrokerError) or isinstance(values, BrokerError):
                    self._failed(name, topic if isinstance(topic, BrokerError) else values)
                elif not topic.internal:
                    known = [(it.source == "topic", it.name, it.value) for it in values if it.value is not None]
                    topics.append(
                        Topic(
                            name=name,
                            id=topic.topic_id,
                            replication_factor=topic.replication_factor,
                            configs={key: value for is_own, key, value in known if is_own},
                            inherited_configs={key: value for is_own, key, value in known if not is_own},
                            partitions=(NOT_SAVED,) * len(topic.partitions),
                        )
                    )
        return topics

    async def has_more(self, topics: Iterable[Topic], excluded: re.Pattern[str] | None) -> bool:
        """Whether the cluster now has a partition that is not among these, and that the point should have."""
        counts = {topic.name: len(topic.partitions) for topic in topics}
        return any(
            len(topic.partitions) > counts.get(name, 0)
            for name, topic in (await self._admin.cluster.refresh(None)).topics.items()
            if not topic.internal and _is_wanted(name, excluded) and ("topic", name) not in self.missing
        )

    async def _topics_on_disks(self) -> set[str]:
        """Metadata leaves out the topics that a user may not describe. The brokers' log directories name them all."""
        disks = (await self._admin.describe_log_dirs(self._admin.cluster.view.nodes)).values()
        known = [each for each in disks if not isinstance(each, ClientError)]
        if not known:
            self.lacks("cluster", "topics that this user may not see", next(iter(disks), "no broker is known"))
        return {name for each in known for directory in each.log_directories for name, _ in directory.replicas}

    def _failed(self, topic: str, error: object) -> None:
        if not (isinstance(error, BrokerError) and is_gone(error)):
            self.lacks("topic", topic, error)

    async def listed(self, partitions: Collection[TopicPartition], spec: OffsetSpec) -> Mapping[TopicPartition, int]:
        """A partition that cannot be asked makes its topic missing."""
        wanted: dict[TopicPartition, OffsetSpec] = dict.fromkeys(partitions, spec)
        offsets = {}
        for tp, found in (await list_offsets(self._admin.cluster, wanted)).items():
            if isinstance(found, ClientError):
                self._failed(tp[0], found)
            else:
                offsets[tp] = found.offset
        return offsets


def _is_wanted(topic: str, excluded: re.Pattern[str] | None) -> bool:
    return topic not in _OF_ONE_CLUSTER and (excluded is None or not excluded.fullmatch(topic))


def _as_offsets(committed: Committed | ClientError) -> tuple[Offset, ...] | ClientError:
    if isinstance(committed, ClientError):
        return committed
    return tuple(Offset(*tp, at.offset, at.metadata) for tp, at in sorted(committed.items()))
