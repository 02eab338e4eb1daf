"""The permissions that a connector needs, as far as its plan shows them. Tasks check the other topics as they go."""

from __future__ import annotations

from msgspec import Struct

from barnabas.connect.runtime.common_settings import SinkSettings
from barnabas.connect.runtime.plan import Plan
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.protocol.acls import AclOperation
from barnabas.service.access.permissions import Permission, on_cluster, on_topic, to_join_group


class Needs(Struct, frozen=True):
    permissions: frozenset[Permission]
    is_complete: bool
    """False if a pattern, a transform or the source itself chooses topics."""

    @property
    def written(self) -> list[str]:
        return sorted(each.name for each in self.permissions if each.operation == AclOperation.WRITE)


def to_use_name(connector: str) -> Permission:
    """Also for a source, whose name stands for its offsets and its transactional ids."""
    return to_join_group(f"connect-{connector}")


def to_create(topic: str) -> tuple[Permission, Permission]:
    """Either is enough."""
    return on_topic(AclOperation.CREATE, topic), on_cluster(AclOperation.CREATE)


def needs_of(plan: Plan, worker: WorkerSettings) -> Needs:
    """A client's own address or login changes nothing, since it may lead to the same cluster."""
    common, needed = plan.common, {to_use_name(plan.name)}
    if isinstance(common, SinkSettings):
        needed.add(to_join_group(plan.group))
        reads, writes, is_complete = common.topics, [common.errors_deadletterqueue_topic_name], bool(common.topics)
        writes += [topic.name for topic in plan.reports.topics.values()] if plan.reports else []
    else:
        reads = [topic for _, topic in common.named_topics() if topic != worker.offset_storage_topic]
        writes, is_complete = [*reads, plan.only_topic], bool(plan.only_topic)
        reads += [plan.signals.name] if plan.signals else []
    needed.update(on_topic(AclOperation.READ, topic) for topic in reads)
    needed.update(on_topic(AclOperation.WRITE, topic) for topic in writes if topic)
    return Needs(frozenset(needed), is_complete)
