"""A group coordinator with share groups, topics that change, and members that remember their epochs."""

from __future__ import annotations

from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.records import ConfigRecord, PartitionRecord, RemoveTopicRecord, ResourceType, TopicRecord
from barnabas.metadata.share_settings import ShareSettings
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from barnabas.replicated.groups.config import GroupConfig, ShareConfig
from barnabas.replicated.groups.group import Caller
from barnabas.replicated.groups.share.heartbeat import check_heartbeat
from barnabas.runtime.settings.definitions import node_definitions
from tests.support.coordinators.group_harness import GroupHarness


class ShareHarness(GroupHarness):
    """The group is "g". A topic's id is its name, padded."""

    def __init__(self, max_size=200, min_readers=1, node_settings=None, **topics):
        given = {"barnabas.share.min.readers": min_readers, **(node_settings or {})}
        settings = ShareSettings(lambda name: given.get(name) or node_definitions()[name].default, 1)
        super().__init__(GroupConfig(share=ShareConfig(max_size=max_size, settings_of=settings.of_group)))
        self.epochs = {}
        """The epoch that each member was told last."""
        for name, partitions in topics.items():
            self.create(name, partitions)

    def change(self, *records):
        delta = MetadataDelta(self.image)
        for record in records:
            delta.replay(record)
        self.image = delta.apply(self.image.offset + 1, 1)
        self.decide(lambda machine, _: machine.on_metadata(delta, self.image, self.now, self.now_ms))

    def create(self, name, partitions, padding=b"_"):
        self.change(TopicRecord(name=name, topic_id=name.encode().ljust(16, padding)))
        self.grow(name, partitions)

    def grow(self, name, partitions):
        topic = self.image.topics.by_name(name)
        led = {"replicas": (1,), "isr": (1,), "leader": 1, "leader_epoch": 0, "partition_epoch": 0}
        added = range(len(topic), partitions)
        self.change(*(PartitionRecord(partition_id=index, topic_id=topic.id, **led) for index in added))

    def remove(self, name):
        self.change(RemoveTopicRecord(topic_id=self.id_of(name)))

    def configure(self, name, value):
        self.change(ConfigRecord(resource_type=ResourceType.GROUP, resource_name="g", name=name, value=str(value)))

    def id_of(self, name):
        return self.image.topics.ids[name]

    @property
    def group(self):
        return self.machine.groups["g"]

    def share(self, decide):
        """What `decide(share, draft)` returns. Its error is raised."""
        asked = self.decide(lambda machine, waiter: machine.handle_share(decide, waiter, self.now, self.now_ms))
        if asked.error is not None:
            raise asked.error
        return asked.response

    def beat(self, member, topics=None, *, epoch=None, **fields):
        """A heartbeat, which joins if the member has no epoch yet. Also notes whether it asks for state."""
        request = ShareGroupHeartbeatRequest(
            group_id="g",
            member_id=member,
            member_epoch=self.epochs.get(member, 0) if epoch is None else epoch,
            subscribed_topic_names=topics,
            **fields,
        )
        check_heartbeat(request)
        caller = Caller("c", "/h", 1)
        response, self.wants_state = self.share(lambda share, draft: share.handle_heartbeat(request, caller, draft))
        self.epochs[member] = max(response.member_epoch, 0)
        return response

    def begin_initialize(self):
        self.share(lambda share, draft: share.handle_check("g", draft))
        return self.share(lambda share, draft: share.handle_initialize("g", (), draft))

    def finish(self, change, failed=()):
        self.share(lambda share, draft: share.handle_changed(change, failed, draft))

    def settle(self, **subscriptions):
        """These members join. Returns the partitions of all members when everything has been assigned."""
        for member, topics in subscriptions.items():
            self.beat(member, topics)
        self.finish(self.begin_initialize())
        self.advance(1)
        for member in list(self.group.members):
            self.beat(member)
        return {member.id: self.named(member.assigned) for member in self.group.members.values()}

    def named(self, partitions):
        names = self.image.topics.by_id
        return sorted(f"{names[topic].name}{index}" for topic, indexes in partitions.items() for index in indexes)

    def told_of(self, response):
        """The partitions in an answer; None if it has no assignment."""
        if response.assignment is None:
            return None
        return self.named({each.topic_id: each.partitions for each in response.assignment.topic_partitions})
