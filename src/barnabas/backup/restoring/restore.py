"""Carries out a plan. Each step can be repeated, and the link shows the next run how far this one has come.

1. The link is created, or gets this run's address. ACLs, quotas, users and groups' settings come before any topic.
2. The brokers create read-only topics, and copy their batches.
3. The groups get their offsets.
4. A failover aborts the open transactions, and makes the topics writable. They then get their final settings.
5. Steps 2 to 4 follow for the topics from which services start connectors and queries.
6. The link is deleted.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

import trio

from barnabas.backup.restoring.batches import bytes_before
from barnabas.backup.restoring.groups import restore_group_settings, restore_offsets
from barnabas.backup.restoring.listener import Endpoint, Listener
from barnabas.backup.restoring.plan import Plan, TopicPlan
from barnabas.backup.restoring.planning import with_records
from barnabas.backup.restoring.settings import OF_TIERING, WHILE_COPYING
from barnabas.backup.restoring.source import BackupSource
from barnabas.backup.restoring.users import restore_users
from barnabas.backup.store import Store
from barnabas.client.admin import TOPIC, Admin, QuotaEntity
from barnabas.client.background import Background
from barnabas.client.errors import ClientError, raise_first
from barnabas.metadata.mirror_records import MirrorState
from barnabas.metadata.topic_configs import effective_value
from barnabas.operations.backup_status import RaisedRetention, write_origin, write_raised
from barnabas.operations.errors import OperationError
from barnabas.operations.events import Notice, Progress, Report, ignore
from barnabas.operations.mirror.links import LinkSettings, Source, change_link, delete_link, store_link, unreached_by
from barnabas.operations.mirror.requests import alter_topics, named, sync
from barnabas.operations.mirror.status import LinkStatus, PartitionStatus, TopicStatus, list_links
from barnabas.operations.wording import bytes_text, counted, listed, named_brokers
from barnabas.protocol.acls import AclPermission
from barnabas.protocol.mirror_actions import TopicAction
from barnabas.service.own_topics import witness_of

_POLL_SECONDS: Final = 0.2
_STALL_TIMEOUTS: Final = 8
"""The restore gives up after this many request timeouts without progress."""
_CREATION_SECONDS: Final = 5.0
"""After this time, the restore checks whether a client was quicker to create a topic."""
_REPORT_SECONDS: Final = 30.0
_MIN_INSYNC: Final = "min.insync.replicas"


class Unreachable(OperationError):
    """Some brokers cannot connect to this process. Nothing was changed."""


@dataclass(frozen=True, slots=True)
class Restored:
    """`failures` are the topics that are not restored, and `unmoved` the groups, each with the reason.

    `retention` has the limits that were raised, by topic: the original value and the present one.
    """

    topics: list[str] = field(default_factory=list)
    failures: dict[str, str] = field(default_factory=dict)
    unmoved: dict[str, str] = field(default_factory=dict)
    refused_users: dict[str, str] = field(default_factory=dict)
    retention: dict[str, dict[str, tuple[int, int]]] = field(default_factory=dict)


async def restore(admin: Admin, store: Store, plan: Plan, endpoint: Endpoint, report: Report = ignore) -> Restored:
    """Raises OperationError and ClientError. A topic with a corrupt chunk stays read-only, and the others continue."""
    if plan.refusals:
        raise OperationError(f"nothing was restored: {listed(plan.refusals)}")
    listener = await Listener.open(endpoint)
    source = BackupSource(store, plan, listener.address)
    source.offer(topic for topic in plan.topics if topic.action == "resume")
    async with Background() as nursery:
        nursery.start_soon(listener.serve, source)
        return await _Restore(admin, plan, source, report).run(listener.source)


class _Restore:
    def __init__(self, admin: Admin, plan: Plan, source: BackupSource, report: Report) -> None:
        self._admin: Final = admin
        self._cluster: Final = admin.cluster
        self._plan: Final = plan
        self._source: Final = source
        self._report: Final = report
        self._result: Final = Restored(failures={it.name: it.reason for it in plan.topics if it.action == "fail"})
        self._created: Final = {topic.name for topic in plan.topics if topic.action == "resume"}

    async def run(self, address: Source) -> Restored:
        plan, result = self._plan, self._result
        await self._link(address)
        await self._restore_acls()
        await self._restore_quotas()
        result.refused_users.update(await restore_users(self._admin, plan.users))
        for refusal in await restore_group_settings(self._admin, plan.groups):
            self._report(Notice(refusal))
        topics = [topic for topic in plan.topics if topic.is_restored]
        await self._restore_topics([topic for topic in topics if not topic.starts_work])
        last = [topic for topic in topics if topic.starts_work]
        if result.failures:
            result.failures.update({topic.name: "its connectors or queries need the other topics" for topic in last})
        else:
            await self._restore_topics(last)
        await self._tell_the_doctor()
        if not result.failures:
            await self._hand_over_the_backup()
            await delete_link(self._cluster, plan.link)
        return result

    async def _link(self, address: Source) -> None:
        if errors := await unreached_by(self._cluster, address):
            raise Unreachable(
                f"{named_brokers(errors)} cannot connect to this command at {address.bootstrap}, to fetch the records "
                f"({errors[min(errors)]})"
            )
        for name in self._plan.abandoned_links:
            await delete_link(self._cluster, name)
        settings = LinkSettings(topics=[".*", "_.*"], paused=False)
        exists = await list_links(self._cluster, self._plan.link)
        await (
            change_link(self._cluster, self._plan.link, settings, address)
            if exists
            else store_link(self._cluster, self._plan.link, address, settings)
        )

    async def _restore_acls(self) -> None:
        """No access is allowed before all denials are in place."""
        for permission in (AclPermission.DENY, AclPermission.ALLOW):
            acls = [acl for acl in self._plan.acls if acl.permission == permission]
            for acl, error in (await self._admin.create_acls(acls) if acls else {}).items():
                if error is not None and permission == AclPermission.DENY:
                    raise OperationError(f"the cluster refuses the ACL {acl}: {error}")
                if error is not None:
                    self._report(Notice(f"the ACL {acl} is left out: {error}"))

    async def _restore_quotas(self) -> None:
        """A quota that the cluster has set stays."""
        present = await self._admin.describe_quotas() if self._plan.quotas else {}
        for quota in self._plan.quotas:
            entity = QuotaEntity(quota.user, quota.client_id, quota.ip)
            limits = {name: value for name, value in quota.limits.items() if name not in present.get(entity, {})}
            if limits and (error := (await self._admin.alter_quotas({entity: limits}))[entity]):
                self._report(Notice(f"the quota of {entity} is left out: {error}"))

    async def _restore_topics(self, topics: Sequence[TopicPlan]) -> None:
        if not topics:
            return
        await self._make_room([topic for topic in topics if topic.action != "resume"])
        await self._create([topic for topic in topics if topic.action != "resume"])
        await self._set({topic.name: self._while_copying(topic) for topic in topics})
        copies = await self._copy(topics)
        topics = [topic for topic in topics if topic.name not in self._result.failures]
        copying = [copies[topic.name] for topic in topics if copies[topic.name].state == MirrorState.COPYING]
        self._result.unmoved.update(await restore_offsets(self._admin, self._plan.groups, {it.name for it in copying}))
        await alter_topics(self._cluster, self._plan.link, TopicAction.FAIL_OVER, map(named, copying))
        copies = await self._wait(lambda found: sum(found[topic.name].is_read_only for topic in topics), "writable")
        for topic in topics:
            for each in copies[topic.name].partitions:
                if each.end_offset != topic.end(each.index):  # somebody has ended the copy with `mirror failover`
                    text = f"{topic.name}-{each.index} ends at {each.end_offset}, and in the backup at"
                    self._report(Notice(f"{text} {topic.end(each.index)}. Its groups may not be restored"))
        await self._set({topic.name: self._final_settings(topic) for topic in topics})
        self._result.topics.extend(topic.name for topic in topics)

    async def _make_room(self, topics: Sequence[TopicPlan]) -> None:
        """Time has passed since the plan, so the topics are checked again."""
        present = {each.name: each for each in await self._admin.list_topics()}
        taken = [present[topic.name] for topic in topics if topic.name in present]
        if filled := await with_records(self._admin, taken):
            raise OperationError(f"a client has written to {listed(sorted(filled))} since the plan was made")
        checkpoints = [name for topic in topics if (name := witness_of(topic.name)) in present]
        for names in ([each.name for each in taken], checkpoints):
            raise_first((await self._admin.delete_topics(names) if names else {}).values())

    async def _create(self, topics: Sequence[TopicPlan]) -> None:
        """A link has one replication factor at a time."""
        for factor in sorted({topic.replication_factor for topic in topics}):
            await change_link(self._cluster, self._plan.link, LinkSettings(replication_factor=factor))
            await self._create_now([topic for topic in topics if topic.replication_factor == factor])

    async def _create_now(self, topics: Sequence[TopicPlan]) -> None:
        self._source.offer(topics)
        await sync(self._cluster, self._plan.link)

        def missing(found: Mapping[str, TopicStatus]) -> int:
            return sum(topic.name not in found for topic in topics)

        with trio.move_on_after(_CREATION_SECONDS) as limit:
            await self._wait(missing, "created")
        if limit.cancelled_caught:
            present = {each.name for each in await self._admin.list_topics()}.intersection(it.name for it in topics)
            if taken := present.difference(each.name for each in (await self._status()).topics):
                raise OperationError(
                    f"a client has created {listed(sorted(taken))} again. Stop its producers and consumers, delete "
                    "it, and run the same command"
                )
            await self._wait(missing, "created")
        self._created.update(topic.name for topic in topics)

    async def _copy(self, topics: Sequence[TopicPlan]) -> dict[str, TopicStatus]:
        """Returns when the in-sync replicas have all batches that can be read."""
        total = sum(topic.size for topic in topics)
        next_line = trio.current_time() + _REPORT_SECONDS
        estimates: dict[tuple[str, int], tuple[int, int]] = {}  # a partition may have thousands of chunks

        def remaining(found: Mapping[str, TopicStatus]) -> int:
            nonlocal next_line
            offsets = copied = 0
            for topic in topics:
                for each in found[topic.name].partitions:
                    tp, reached = (topic.name, each.index), each.copied_offset or 0
                    if estimates.get(tp, (-1, 0))[0] != reached:
                        estimates[tp] = reached, bytes_before(topic.source.partitions[each.index], reached)
                    copied += estimates[tp][1]
                    if found[topic.name].state == MirrorState.COPYING:
                        offsets += max(self._goal(topic, each) - reached, 0)
            self._report(Progress(copied, total))
            if trio.current_time() >= next_line:
                next_line = trio.current_time() + _REPORT_SECONDS
                self._report(Notice(f"copied {bytes_text(copied)} of {bytes_text(total)}", is_warning=False))
            return offsets

        self._report(Notice(f"copying {counted(len(topics), 'topic')}, {bytes_text(total)}", is_warning=False))
        try:
            return await self._wait(remaining, "copied")
        finally:
            self._report(Progress(total, total, is_last=True))

    def _goal(self, topic: TopicPlan, copy: PartitionStatus) -> int:
        """The offset that the copy can reach. If that is not its end, the topic has failed."""
        stop = None if copy.stop is None else (0, f"partition {copy.index}: {copy.stop}")
        if failure := stop or self._source.failures.get((topic.name, copy.index)):
            self._result.failures.setdefault(topic.name, failure[1])
            return failure[0]
        return topic.end(copy.index)

    async def _wait(self, remaining: Callable[[Mapping[str, TopicStatus]], int], what: str) -> dict[str, TopicStatus]:
        """Until no work remains in the link's topics, as every broker knows them."""
        least, deadline, seconds = None, 0.0, _STALL_TIMEOUTS * self._cluster.request_timeout
        while True:
            link = await self._status()
            found = {topic.name: topic for topic in link.topics}
            if gone := sorted(self._created - found.keys()):
                raise OperationError(f"topic {listed(gone)} was deleted during its restore")
            if not (left := remaining(found)):
                return found
            if least is None or left < least:
                least, deadline = left, trio.current_time() + seconds
            if trio.current_time() > deadline:
                why = listed(link.troubles(), most=3) or "the brokers name no reason; run `barnabas doctor`"
                raise OperationError(
                    f"no topic was {what} for {seconds:g} s: {why}. Run the same command again to continue"
                )
            await trio.sleep(_POLL_SECONDS)

    async def _status(self) -> LinkStatus:
        for link in await list_links(self._cluster, self._plan.link, as_all_know=True):
            return link
        raise OperationError(f"mirror link {self._plan.link} was deleted during its restore")

    def _while_copying(self, topic: TopicPlan) -> dict[str, str]:
        """A copy would not advance while a broker that is down leaves it too few replicas."""
        settings, target = _of_storage(topic.settings), self._plan.target
        needed = effective_value(_MIN_INSYNC, topic.settings, target.defaults)
        if isinstance(needed, int) and needed > (running := target.brokers - target.brokers_down) < target.brokers:
            settings[_MIN_INSYNC] = str(running)
        return settings

    def _final_settings(self, topic: TopicPlan) -> dict[str, str | None]:
        """The day to decide begins now, however long the copy has taken."""
        if raised := self._plan.retention(topic, time.time_ns() // 1_000_000):
            self._result.retention[topic.name] = raised
        longer = {name: str(value) for name, (_, value) in raised.items()}
        return {**dict.fromkeys((*WHILE_COPYING, _MIN_INSYNC)), **topic.settings, **longer}

    async def _tell_the_doctor(self) -> None:
        """Otherwise a raised limit that nobody sets back would fill the disks in silence."""
        now_ms, limits = time.time_ns() // 1_000_000, self._result.retention
        try:
            if topics := [each for each in await self._admin.list_topics() if each.name in limits]:
                raised = (RaisedRetention(now_ms, each.name, each.topic_id, limits[each.name]) for each in topics)
                await write_raised(self._admin, raised)
        except ClientError as error:
            self._report(Notice(f"`barnabas doctor` will not remind you to set the retention back: {error}"))

    async def _hand_over_the_backup(self) -> None:
        """Only a whole restore lets the timer add this cluster's points to the backup."""
        try:
            if self._plan.origin is not None and not self._plan.lost:
                await write_origin(self._admin, self._plan.origin)
        except ClientError as error:
            self._report(Notice(f"to continue this backup, run `barnabas backup scheduled` once with --full: {error}"))

    async def _set(self, settings: Mapping[str, Mapping[str, str | None]]) -> None:
        changes = {name: values for name, values in settings.items() if values}
        raise_first((await self._admin.alter_configs(TOPIC, changes) if changes else {}).values())


def _of_storage(settings: Mapping[str, str]) -> dict[str, str]:
    """A link leaves these out, but the copy needs them: a tiered topic may be larger than the disks."""
    return {name: value for name, value in settings.items() if name.startswith((*OF_TIERING, _MIN_INSYNC))}
