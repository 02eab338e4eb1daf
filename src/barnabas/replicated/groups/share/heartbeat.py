"""ShareGroupHeartbeat (v1): how members join, stay alive and leave.

    epoch 0     join, or come back after being fenced
    epoch > 0   stay alive; the rack and the topics may be left out if they have not changed
    epoch -1    leave

The group gets a new epoch when its members, their subscriptions, their topics or `barnabas.share.min.readers` change,
and when partitions have got their state. A heartbeat then computes the targets, at most once in each assignment
interval. Only partitions with state are assigned, so a leader always finds the state of a partition that a member
fetches.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from msgspec.structs import replace

from barnabas.metadata.image import MetadataImage
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse
from barnabas.replicated.groups.assignors.spec import MemberSpec, Partitions
from barnabas.replicated.groups.config import ShareConfig
from barnabas.replicated.groups.consumer.subscription import MetadataHashes, SubscribedTopics
from barnabas.replicated.groups.consumer.update import may_assign
from barnabas.replicated.groups.draft import Draft
from barnabas.replicated.groups.events import Rebalanced
from barnabas.replicated.groups.group import Caller
from barnabas.replicated.groups.share import records
from barnabas.replicated.groups.share.assignor import assign
from barnabas.replicated.groups.share.group import ShareGroup, ShareMember, subscribed_names
from barnabas.replicated.groups.share.state_changes import without_state

JOIN_EPOCH: Final = 0
LEAVE_EPOCH: Final = -1
_LONGEST_MEMBER_ID: Final = 36


def check_heartbeat(request: ShareGroupHeartbeatRequest) -> None:
    """Raises `WireError` for a request that is wrong for every group."""
    if not 0 < len(request.member_id) <= _LONGEST_MEMBER_ID:
        raise WireError(ErrorCode.INVALID_REQUEST, "Invalid member id in the request.")
    for name, value in (("MemberId", request.member_id), ("GroupId", request.group_id), ("RackId", request.rack_id)):
        if value is not None and not value.strip():
            raise WireError(ErrorCode.INVALID_REQUEST, f"{name} can't be empty.")
    if request.member_epoch == JOIN_EPOCH and not request.subscribed_topic_names:
        raise WireError(ErrorCode.INVALID_REQUEST, "SubscribedTopicNames must be set in first request.")
    if request.member_epoch < LEAVE_EPOCH:
        raise WireError(ErrorCode.INVALID_REQUEST, "MemberEpoch is invalid.")


class Heartbeats:
    def __init__(self, config: ShareConfig, image: Callable[[], MetadataImage]) -> None:
        self._config: Final = config
        self._image: Final = image
        self.hashes: Final = MetadataHashes()

    def beat(
        self, group: ShareGroup, request: ShareGroupHeartbeatRequest, caller: Caller, draft: Draft
    ) -> tuple[ShareGroupHeartbeatResponse, bool]:
        """A member joins or stays. Also returns whether the group subscribes to partitions that have no state yet."""
        image = self._image()
        settings = self._config.settings_of(image.configs, group.id)
        before = self._member(group, request)
        member = _told(group, before, request, caller, draft)
        epoch, target, lacks_state = group.assignment_epoch, group.target, False
        if draft.records or group.settled_at != image.offset:
            members = {**group.members, member.id: member}
            names = subscribed_names(members.values())
            resubscribed = member.topic_names != before.topic_names
            group_epoch = self._group_epoch(group, names, settings.min_readers, draft, resubscribed=resubscribed)
            is_due = may_assign(group.assigned_at_ms, settings.assignment_interval_ms, draft.now_ms)
            is_idle = not any(target.values())  # so there is no work to disturb
            if group_epoch > epoch and (is_due or (is_idle and _has_unread(group, names, image))):
                epoch, target = group_epoch, self._new_target(group, members, group_epoch, settings.min_readers, draft)
            lacks_state = bool(without_state(group, names, image))
            if not draft.records and not lacks_state and epoch == group_epoch:
                group.settled_at = image.offset
        member = self._reconciled(group, member, epoch, target.get(member.id, {}), draft)
        response = ShareGroupHeartbeatResponse(
            member_id=member.id, member_epoch=member.epoch, heartbeat_interval_ms=settings.heartbeat_interval_ms
        )
        # A member that is an epoch behind, or that sends its topics again, may have missed a response.
        missed = request.member_epoch != before.epoch or request.subscribed_topic_names is not None
        if missed or member.assigned != before.assigned:
            response.assignment = _assignment(member.assigned)
        return response, lacks_state

    def remove(self, group: ShareGroup, member: ShareMember, draft: Draft) -> None:
        """The member has left, or its session has ended."""
        others = [each for each in group.members.values() if each is not member]
        draft.records += records.member_tombstones(group.id, member.id)
        metadata_hash = self.hashes.of(subscribed_names(others), self._image())
        draft.records.append(records.epoch_record(group.id, group.epoch + 1, metadata_hash))
        if not others:
            draft.records.append(records.assignment_epoch_record(group.id, group.epoch + 1, 0))

    def _member(self, group: ShareGroup, request: ShareGroupHeartbeatRequest) -> ShareMember:
        most = self._config.max_size
        if len(group.members) >= most and request.member_id not in group.members:
            raise WireError(
                ErrorCode.GROUP_MAX_SIZE_REACHED, f"The share group has reached its maximum capacity of {most} members."
            )
        if request.member_epoch == JOIN_EPOCH:
            return group.members.get(request.member_id) or ShareMember(id=request.member_id)
        member = group.member(request.member_id)
        if request.member_epoch not in (member.epoch, member.previous_epoch):
            compared = "greater" if request.member_epoch > member.epoch else "smaller"
            raise WireError(
                ErrorCode.FENCED_MEMBER_EPOCH,
                f"The share group member has a {compared} member epoch ({request.member_epoch}) than the one known by "
                f"the group coordinator ({member.epoch}). The member must abandon all its partitions and rejoin.",
            )
        return member

    def _group_epoch(
        self, group: ShareGroup, names: frozenset[str], min_readers: int, draft: Draft, *, resubscribed: bool
    ) -> int:
        """The group's epoch after this heartbeat."""
        image = self._image()
        metadata_hash = self.hashes.of(names, image)
        is_assigned = group.assignment_epoch >= group.epoch
        is_outdated = is_assigned and (group.min_readers not in (0, min_readers) or _has_unread(group, names, image))
        if resubscribed or metadata_hash != group.metadata_hash or is_outdated:
            draft.records.append(records.epoch_record(group.id, group.epoch + 1, metadata_hash))
            return group.epoch + 1
        return group.epoch

    def _new_target(
        self, group: ShareGroup, members: Mapping[str, ShareMember], epoch: int, min_readers: int, draft: Draft
    ) -> dict[str, Partitions]:
        subscriptions = {member.topic_names for member in members.values()}
        ids = {names: frozenset(SubscribedTopics(self._image(), names)) for names in subscriptions}
        specs = {each.id: MemberSpec(ids[each.topic_names], group.target.get(each.id, {})) for each in members.values()}
        target = assign(specs, group.stored.initialized, min_readers)
        draft.records += [
            records.target_record(group.id, member_id, partitions)
            for member_id, partitions in target.items()
            if group.target.get(member_id) != partitions
        ]
        draft.records.append(records.assignment_epoch_record(group.id, epoch, draft.now_ms, min_readers))
        draft.tell(Rebalanced(group.id, group.type, epoch, len(members)))
        return target

    def _reconciled(
        self, group: ShareGroup, member: ShareMember, epoch: int, target: Partitions, draft: Draft
    ) -> ShareMember:
        """The member with its target. Topics that it has given up go at once, even if the next target must wait."""
        subscribed = SubscribedTopics(self._image(), member.topic_names)
        assigned = {topic: partitions for topic, partitions in target.items() if topic in subscribed}
        if epoch == member.epoch and assigned == member.assigned:
            return member
        previous = member.previous_epoch if epoch == member.epoch else member.epoch
        draft.records.append(records.current_record(group.id, member.id, epoch, previous, assigned))
        return replace(member, epoch=epoch, previous_epoch=previous, assigned=assigned)


def _told(
    group: ShareGroup, before: ShareMember, request: ShareGroupHeartbeatRequest, caller: Caller, draft: Draft
) -> ShareMember:
    """The member with what its heartbeat says about it."""
    names = request.subscribed_topic_names
    member = replace(
        before,
        rack_id=request.rack_id or before.rack_id,
        client_id=caller.client_id,
        client_host=caller.client_host,
        topic_names=before.topic_names if names is None else frozenset(names),
    )
    if member != before:
        draft.records.append(
            records.member_record(
                group.id,
                member.id,
                rack_id=member.rack_id,
                client_id=member.client_id,
                client_host=member.client_host,
                topics=member.topic_names,
            )
        )
    return member


def _has_unread(group: ShareGroup, names: frozenset[str], image: MetadataImage) -> bool:
    """Whether a subscribed partition has state, but is in no member's target."""
    initialized = group.stored.initialized
    return any(
        initialized[topic].difference(*(target.get(topic, ()) for target in group.target.values()))
        for topic in SubscribedTopics(image, names)
        if topic in initialized
    )


def _assignment(assigned: Partitions) -> ShareGroupHeartbeatResponse.Assignment:
    new = ShareGroupHeartbeatResponse
    return new.Assignment(
        topic_partitions=[
            new.TopicPartitions(topic_id=topic, partitions=sorted(assigned[topic])) for topic in sorted(assigned)
        ]
    )
