"""Reads a cluster's topics, groups, ACLs and quotas for a recovery point. What it may not read is listed as missing."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Final

import trio

from barnabas.backup.format import Group, Missing, Offset, Quota, Topic
from barnabas.backup.saving.copying import NOT_SAVED, Bounds
from barnabas.backup.saving.lock import now_ms
from barnabas.client.admin import GROUP, TOPIC, Admin, TopicDescription
from barnabas.client.admin.concurrency import batches, for_each
from barnabas.client.admin_types import GroupListing
from barnabas.client.coordinator import Coordinator, CoordinatorKind
from barnabas.client.errors import BrokerError, ClientError, TimedOut
from barnabas.client.groups.committed import fetch_committed
from barnabas.client.metadata import NO_LEADER
from barnabas.client.offsets import OffsetSpec, list_offsets
from barnabas.operations import backup_status
from barnabas.operations.events import Notice, Report
from barnabas.operations.snapshot import is_gone
from barnabas.operations.wording import listed_partitions
from barnabas.protocol.acls import Acl
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition

SETTLE_SECONDS: Final = 10.0
"""How long a run waits for transactions. The markers of one that has just committed arrive within moments."""
_POLL_SECONDS: Final = 0.05
_TOPICS_AT_ONCE: Final = 100
_OFFSETS_TOPIC: Final = "__consumer_offsets"
_OF_ONE_CLUSTER: Final = frozenset(
    {_OFFSETS_TOPIC, "__transaction_state", "__share_group_state", "__remote_log_metadata", "__cluster_metadata"}
    | {backup_status.TOPIC}
)
_NOT_OFFERED: Final = (ErrorCode.SECURITY_DISABLED, ErrorCode.UNSUPPORTED_VERSION)


class Survey:
    """The requests of one run."""

    def __init__(self, admin: Admin, report: Report) -> None:
        self._admin, self._report = admin, report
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

    async def groups(self) -> list[Group]:
        listings: dict[str, GroupListing] = {}
        with self._part("groups"):
            listings = {each.group: each for each in await self._admin.list_groups()}
            log = (await self._admin.describe_topics([_OFFSETS_TOPIC]))[_OFFSETS_TOPIC]
            if isinstance(log, TopicDescription) and any(each.leader == NO_LEADER for each in log.partitions.values()):
                self.lacks("cluster", "groups", f"a partition of {_OFFSETS_TOPIC} is offline, and hides its groups")
        configs = await self._group_configs()
        groups = [Group(name=name, type="", configs=configs[name]) for name in sorted(configs.keys() - listings.keys())]
        for name, offsets in (await for_each(listings, lambda name: self._offsets(listings[name]))).items():
            if not isinstance(offsets, ClientError):
                kind, protocol = listings[name].type.lower() or "classic", listings[name].protocol_type
                own = configs.get(name, {})
                groups.append(Group(name=name, type=kind, protocol_type=protocol, offsets=offsets, configs=own))
            elif not (isinstance(offsets, BrokerError) and offsets.code == ErrorCode.GROUP_ID_NOT_FOUND):
                self.lacks("group", name, offsets)
        return groups

    async def _offsets(self, listing: GroupListing) -> tuple[Offset, ...]:
        name, offsets = listing.group, list[Offset]()
        if listing.type.lower() == "share":
            for tp, found in (await self._admin.share_group_offsets(name)).items():
                if isinstance(found, BrokerError):
                    if not is_gone(found):
                        raise found
                elif found.start_offset is not None:
                    offsets.append(Offset(*tp, found.start_offset))
            return tuple(offsets)
        coordinator = Coordinator(self._admin.cluster, CoordinatorKind.GROUP, name, shares_connection=True)
        committed = None
        with trio.move_on_after(SETTLE_SECONDS), suppress(TimedOut):
            committed = await fetch_committed(coordinator, name, None)
        if committed is None:  # a transaction with offsets stays open, so those before it count
            committed = await fetch_committed(coordinator, name, None, require_stable=False)
        return tuple(Offset(*tp, at.offset, at.metadata) for tp, at in sorted(committed.items()))

    async def _group_configs(self) -> dict[str, dict[str, str]]:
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
        wanted = sorted(name for name in names - _OF_ONE_CLUSTER if excluded is None or not excluded.fullmatch(name))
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

    async def bounds(self, partitions: Collection[TopicPartition]) -> dict[TopicPartition, Bounds]:
        """The logs' bounds, once the transactions that are open now have ended, or after `SETTLE_SECONDS`.

        The end is the high watermark. One open transaction holds back the last stable offset, and so would cut off the
        transactions that have committed after it began.
        """
        ends = await self._listed(partitions, "latest")
        deadline, unstable = trio.current_time() + SETTLE_SECONDS, list(ends)
        while True:
            stable = await self._listed(unstable, "latest", read_committed=True)
            unstable = [tp for tp, offset in stable.items() if offset < ends[tp]]
            if not unstable or trio.current_time() >= deadline:
                break
            await trio.sleep(_POLL_SECONDS)
        if unstable:
            where = listed_partitions(unstable)
            self._report(Notice(f"A transaction stays open in {where}. A restore of this point aborts it.", False))
        time_ms, starts = now_ms(), await self._listed(ends, "earliest")
        ends = await self._listed(starts, "latest")
        return {tp: Bounds(starts[tp], end, time_ms) for tp, end in ends.items()}

    async def _listed(
        self, partitions: Collection[TopicPartition], spec: OffsetSpec, *, read_committed: bool = False
    ) -> Mapping[TopicPartition, int]:
        wanted: dict[TopicPartition, OffsetSpec] = dict.fromkeys(partitions, spec)
        offsets = {}
        for tp, found in (await list_offsets(self._admin.cluster, wanted, read_committed=read_committed)).items():
            if isinstance(found, ClientError):
                self._failed(tp[0], found)
            else:
                offsets[tp] = found.offset
        return offsets
