"""The next step for a link. Pure.

A link ends only once: the operator never makes a writable topic a copy again, and never discards records.
"""

from typing import Literal, TypeAlias

from barnabas.kube.mirrors.spec import MirrorSpec, MirrorStatus
from barnabas.kube.runtime.kinds import Refused
from barnabas.metadata.mirror_records import MirrorState
from barnabas.operations.mirror.links import LinkSettings
from barnabas.operations.mirror.status import LinkStatus

Step: TypeAlias = Literal["create", "change", "promote", "fail over", "follow", "rest"]


def next_step(spec: MirrorSpec, status: MirrorStatus, link: LinkStatus | None) -> Step:
    """Raises `Refused`."""
    ends = spec.state in ("promoted", "failed-over")
    has_ended = link.is_closing if link else status.state == "ended"
    if has_ended and not ends:
        raise Refused("NotSupported", "the link has ended, and cannot copy again; set state to promoted or failed-over")
    if link is None:
        if ends and not has_ended:
            raise Refused("NotSupported", f"there is no link that could be {spec.state}; begin with the state copying")
        return "rest" if has_ended else "create"
    if spec.state == "failed-over":
        is_begun = has_ended and all(topic.state == MirrorState.FAILING_OVER for topic in link.copies)
        return "rest" if is_begun else "fail over"
    if has_ended:
        return "rest"
    if _settings_in(link) != settings_of(spec):
        return "change"
    return "promote" if ends else "follow"


def settings_of(spec: MirrorSpec) -> LinkSettings:
    return LinkSettings(
        topics=spec.topics,
        excluded_topics=spec.exclude_topics,
        groups=spec.groups,
        acls=spec.acls,
        schemas=spec.schemas,
        paused=spec.state == "paused",
        throttle=spec.throttle,
        replication_factor=spec.replication_factor or -1,
        sync_interval=spec.sync_interval_seconds,
    )


def _settings_in(link: LinkStatus) -> LinkSettings:
    return LinkSettings(
        topics=tuple(link.topic_patterns),
        excluded_topics=tuple(link.excluded_topics),
        groups=tuple(link.group_patterns),
        acls=link.acls,
        schemas=link.schemas,
        paused=link.paused,
        throttle=link.throttle or 0,
        replication_factor=link.replication_factor or -1,
        sync_interval=link.sync_interval,
    )
