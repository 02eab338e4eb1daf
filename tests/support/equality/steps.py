"""The drawn steps of a run. They expect nothing of a response, except that all contenders give it."""

from collections import defaultdict
from functools import partial

from barnabas.protocol.acls import AclOperation, AclResource
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest as AddPartitions
from barnabas.protocol.messages.api_versions import ApiVersionsRequest
from barnabas.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from barnabas.protocol.messages.create_acls import CreateAclsRequest as CreateAcls
from barnabas.protocol.messages.create_topics import CreateTopicsRequest as CreateTopics
from barnabas.protocol.messages.delete_acls import DeleteAclsRequest as DeleteAcls
from barnabas.protocol.messages.delete_records import DeleteRecordsRequest as DeleteRecords
from barnabas.protocol.messages.describe_acls import DescribeAclsRequest
from barnabas.protocol.messages.describe_configs import DescribeConfigsRequest as DescribeConfigs
from barnabas.protocol.messages.describe_producers import DescribeProducersRequest as DescribeProducers
from barnabas.protocol.messages.describe_transactions import DescribeTransactionsRequest
from barnabas.protocol.messages.end_txn import EndTxnRequest
from barnabas.protocol.messages.fetch import FetchRequest as Fetch
from barnabas.protocol.messages.find_coordinator import FindCoordinatorRequest
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest as AlterConfigs
from barnabas.protocol.messages.init_producer_id import InitProducerIdRequest
from barnabas.protocol.messages.join_group import JoinGroupRequest as JoinGroup
from barnabas.protocol.messages.list_groups import ListGroupsRequest
from barnabas.protocol.messages.list_offsets import ListOffsetsRequest as ListOffsets
from barnabas.protocol.messages.metadata import MetadataRequest as Metadata
from barnabas.protocol.messages.offset_commit import OffsetCommitRequest as Commit
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest as OffsetFetch
from barnabas.protocol.messages.offset_for_leader_epoch import OffsetForLeaderEpochRequest as EndOfEpoch
from barnabas.protocol.messages.produce import ProduceRequest as Produce
from barnabas.protocol.messages.sync_group import SyncGroupRequest
from barnabas.protocol.records.batch import TRANSACTIONAL_FLAG
from tests.support.equality.batches import INT32, INT64, draw_batch, of_size, rarely
from tests.support.equality.contenders import NEVER

SEGMENT_BYTES = 2**20
TOPICS = {
    "plain": {"index.interval.bytes": 300},
    "by-size": {"segment.bytes": SEGMENT_BYTES, "segment.ms": 2**63 - 1, "message.timestamp.after.max.ms": 2**63 - 1},
    "by-time": {"segment.ms": 8},
    "by-index": {"segment.index.bytes": 48, "index.interval.bytes": 150, "retention.ms": -1},
    "compacted": {"cleanup.policy": "compact", "max.compaction.lag.ms": 40},
    "recompressed": {"compression.type": "zstd", "max.message.bytes": 300},
    "bounded": {"message.timestamp.before.max.ms": 5, "message.timestamp.after.max.ms": 5},
    "flushed": {"flush.messages": 1},
    "stamped": {"message.timestamp.type": "LogAppendTime", "segment.ms": 30},
    "changing": {},
}
CHANGES = {
    "segment.ms": (1, 8, 2**32 + 8, 2**63 - 1),
    "segment.jitter.ms": (0, 5, 2**63 - 1),
    "segment.index.bytes": (4, 24, 48, 2**20),
    "index.interval.bytes": (0, 150, 2**31 - 1),
    "cleanup.policy": ("delete", "compact", "compact,delete"),
    "compression.type": ("producer", "uncompressed", "gzip", "snappy", "lz4"),
    "max.message.bytes": (300, 1000, 2**31 - 1),
    "message.timestamp.type": ("CreateTime", "LogAppendTime"),
    "message.timestamp.before.max.ms": (5, 2**32 + 5, 2**63 - 2, 2**63 - 1),
    "message.timestamp.after.max.ms": (5, 2**32 + 5, 2**63 - 2, 2**63 - 1),
    "flush.messages": (1, 3, 2**63 - 1),
    "min.insync.replicas": (1, 2),
    "retention.ms": (-1, 2**63 - 1),
}
DENIALS = [
    (AclResource.TOPIC, "changing", AclOperation.WRITE),
    (AclResource.TOPIC, "changing", AclOperation.READ),
    (AclResource.GROUP, "simple", AclOperation.READ),
    (AclResource.TRANSACTIONAL_ID, "new", AclOperation.WRITE),
]
PRODUCE_VERSIONS = {"old": (3, 11), "new": (12, 13)}
"""Of each transactional id. The old producer adds partitions itself, and the new one follows KIP-890."""
INTERNAL = ("__consumer_offsets", "__transaction_state")
_TOPIC, _DENY, _ALLOW, _ANY = 2, 2, 3, 1
_BARRIER = (ApiVersionsRequest(), 0)


class Steps:
    def __init__(self, nodes, rng, has_authorizer):
        self.nodes, self.rng = nodes, rng
        self.weights = {self.produce: 40, self.transact: 12, self.end_transaction: 4, self.fill: 3, self.fetch: 14}
        self.weights |= {self.wake: 1, self.commit: 8, self.alter: 4, self.delete_records: 1, self.tick: 10}
        self.ids = {name: self._create(name, configs) for name, configs in TOPICS.items()}
        self.sent, self.next, self.is_known, self.denied = defaultdict(list), {}, {}, set()
        self.session = (0, 0, 12)
        """Its id, next epoch and version."""
        self._start_coordinators()
        self.members = {"simple": ("", -1), "classic": self._join_classic(), "consumer": self._join_consumer()}
        self.transactions = {name: self._init(name) for name in PRODUCE_VERSIONS}
        if has_authorizer:
            self.weights[self.toggle_acl] = 2
            for kind in (AclResource.TOPIC, AclResource.GROUP, AclResource.TRANSACTIONAL_ID):
                self._create_acl(kind, "*", AclOperation.ALL, _ALLOW)

    def take(self, count):
        for step in self.rng.choices(list(self.weights), self.weights.values(), k=count):
            step()

    @property
    def now(self):
        return self.nodes.clock[0]

    def tick(self):
        self.nodes.clock[0] += self._rarely(self.rng.randint(1, 3), (-4, 1000))

    # Preparing

    def _create(self, name, configs):
        configs = [CreateTopics.CreatableTopicConfig(name=key, value=str(value)) for key, value in configs.items()]
        topic = CreateTopics.CreatableTopic(name=name, num_partitions=2, replication_factor=1, configs=configs)
        request = CreateTopics(topics=[topic], timeout_ms=NEVER)
        topic_id = self.nodes.new_id(request, 7, lambda it: it.topics[0].topic_id)
        for index in (0, 1):
            self.nodes.wait(_list_offsets(name, index, -1), 7, lambda it: not it.topics[0].partitions[0].error_code)
        return topic_id

    def _start_coordinators(self):
        for kind in (0, 1):
            self.nodes.wait(FindCoordinatorRequest(key="any", key_type=kind), 3, lambda it: not it.error_code)
        self.nodes.wait(InitProducerIdRequest(transactional_id=None), 4, lambda it: not it.error_code)
        for group in ("simple", "classic", "consumer", "unknown", ""):
            self.nodes.wait(OffsetFetch(group_id=group), 7, lambda it: not it.error_code)
        self.nodes.wait(ListGroupsRequest(), 4, lambda it: not it.error_code)
        self._await_markers("old")
        for name in INTERNAL:
            request = Metadata(topics=[Metadata.MetadataRequestTopic(name=name)])
            self.ids[name] = self.nodes.new_id(request, 12, lambda it: it.topics[0].topic_id)

    def _join_classic(self):
        protocols = [JoinGroup.JoinGroupRequestProtocol(name="any")]
        join = JoinGroup(group_id="classic", session_timeout_ms=NEVER, protocol_type="any", protocols=protocols)
        member = self.nodes.new_id(join, 0, lambda it: it.member_id.encode()).decode()
        assert not self.nodes.ask(SyncGroupRequest(group_id="classic", generation_id=1, member_id=member), 3).error_code
        return member, 1

    def _join_consumer(self):
        """Its topic does not exist, because the group's records have a hash of the topics' ids."""
        wishes = {"rebalance_timeout_ms": NEVER, "subscribed_topic_names": ["unknown"], "topic_partitions": []}
        joined = self.nodes.ask(ConsumerGroupHeartbeatRequest(group_id="consumer", member_id="one", **wishes), 1)
        return "one", joined.member_epoch

    # Drawing

    def _rarely(self, usual, others, chance=0.06):
        return rarely(self.rng, usual, others, chance)

    def _places(self, internal=INTERNAL):
        """Topics, each with its id and some partitions. Either may be unknown, or come twice."""
        names = self.rng.choices([*TOPICS, "changing", "changing"], k=self.rng.choice((1, 1, 1, 2, 5)))
        for usual in self._rarely(names, [[]], 0.01):
            name = self._rarely(usual, ("unknown", "", "no topic!", *internal), 0.03)
            indexes = self._rarely(self.rng.choice(([0], [0], [1], [0, 1])), ([], [1, 0, 1], [2], [0, *INT32]))
            yield name, self.ids.get(name) or self.rng.choice((bytes(16), b"an unknown topic")), indexes

    def _offset(self, name, index):
        """Mostly near the log's end, where consumers are."""
        start, end = (
            response.topics[0].partitions[0].offset
            for response in self.nodes.pipeline([(_list_offsets(name, index, which), 7) for which in (-2, -1)])
        )
        near = (start - 1, start, end, end, end + 1, end - 1, max(start, end - 9), self.rng.randint(start, end))
        return self._rarely(self.rng.choice(near), INT64)

    # Produce

    def _sequenced(self, name, index, is_alone, producer_id, epoch=None, flags=0):
        """Mostly the producer's next batch. `epoch` is None if the producer chooses it."""
        key = (name, index, producer_id)
        is_transactional = epoch is not None
        may_wait = not is_transactional  # a batch that waits for its check would race with a verification
        if key not in self.next:
            topic = DescribeProducers.TopicRequest(name=name, partition_indexes=[index])
            known = self.nodes.ask(DescribeProducers(topics=[topic]), 0).topics[0].partitions[0].active_producers
            states = {each.producer_id: (each.producer_epoch, each.last_sequence + 1) for each in known}
            self.next[key] = states.get(producer_id, (0, self.rng.choice((0, 2**31 - self.rng.randint(1, 6)))))
            self.is_known[key] = producer_id in states
        # 0.6 takes the batch behind a new producer's too large one, so the logs would differ from then on.
        is_small = name in ("recompressed", "changing") and not self.is_known[key]
        if self.sent[key] and not is_small and self.rng.random() < 0.1:
            return self.rng.choice(self.sent[key][-7:])
        last_epoch, sequence = self.next[key]
        if epoch is None:
            epoch = self._rarely(last_epoch, (last_epoch - 1, last_epoch + 1, last_epoch + 1, -1, 2**15 - 1), 0.08)
            epoch = min(max(epoch, -(2**15)), 2**15 - 1)
        sequence = sequence if epoch == last_epoch else 0
        sequence = self._rarely(sequence % 2**31, ((sequence + 1) % 2**31, sequence - 1, self.rng.choice(INT32)), 0.08)
        if is_transactional and sequence >= 2**30:  # 0.6 does not let the first batches of a transaction wrap
            sequence = 0
        data, count = draw_batch(
            self.rng,
            self.now,
            (producer_id, epoch, sequence),
            flags,
            is_alone=is_alone,
            may_wait=may_wait,
            is_small=is_small,
        )
        self.next[key] = (epoch, (sequence + count) % 2**31)
        self.sent[key] += [data] if count < 100 else []
        return data

    def _produce(self, places, batch, versions, acks=-1, transactional_id=None):
        topics = []
        for name, topic_id, indexes in places:
            data = [Produce.PartitionProduceData(index=index, records=batch(name, index)) for index in indexes]
            topics.append(Produce.TopicProduceData(name=name, topic_id=topic_id, partition_data=data))
        request = Produce(transactional_id=transactional_id, acks=acks, timeout_ms=NEVER, topic_data=topics)
        return request, self.rng.randint(*versions)

    def _pipeline(self, batch, versions, places, transactional_id=None):
        """One write must reach a node in one piece, so it stays small. It has one version, because a node keeps no
        order between a topic's name and its id.
        """
        # If a batch has waited for its check, 0.5 takes the topic's zstd for the producer's, and refuses it before v7.
        least = 7 if any(name == "recompressed" for name, *_ in places) else 0
        version = max(self.rng.randint(*versions), least)
        versions = (version, version)
        self.next.clear()
        if self.rng.random() < 0.05:  # an error closes the connection, and takes pending responses with it
            self.nodes.pipeline(
                [self._produce(places, partial(batch, is_alone=True), versions, 0, transactional_id), _BARRIER]
            )
            self._await_high_watermarks(places)
            return
        count = self.rng.choice((1, 1, 2, 5)) if sum(len(indexes) for *_, indexes in places) < 5 else 1
        batch = partial(batch, is_alone=count == 1)
        acks = [self._rarely(self.rng.choice((1, -1)), (2, -2, 2**15 - 1), 0.02) for _ in range(count)]
        self.nodes.pipeline([self._produce(places, batch, versions, each, transactional_id) for each in acks])
        if 1 in acks:
            self._await_high_watermarks(places)

    def _await_high_watermarks(self, places):
        for name, _, indexes in places:
            for index in {0, 1}.intersection(indexes) if name in TOPICS else ():
                self._await_high_watermark(name, index)

    def _await_high_watermark(self, name, index):
        """It follows a sync, for which only acks=all waits."""
        topic = EndOfEpoch.OffsetForLeaderTopic(
            topic=name, partitions=[EndOfEpoch.OffsetForLeaderPartition(partition=index)]
        )
        end = self.nodes.ask(EndOfEpoch(topics=[topic]), 4).topics[0].partitions[0].end_offset
        self.nodes.wait(_list_offsets(name, index, -1), 7, lambda it: it.topics[0].partitions[0].offset >= end)

    def produce(self):
        producer_id = self.rng.choice((None, None, None, 1000, 2**32 + 1000, 2**63 - 2, self.rng.randrange(2000, 2020)))

        def batch(name, index, is_alone):
            if producer_id is None or self.rng.random() < 0.05:
                return draw_batch(self.rng, self.now, is_alone=is_alone)[0]
            return self._sequenced(name, index, is_alone, producer_id)

        self._pipeline(batch, Produce.VERSIONS, list(self._places()))

    def fill(self):
        """A batch that just fits, or just does not: into the active segment, into any, or into max.message.bytes."""
        name = self.rng.choice(("by-size", "by-size", "recompressed", "changing"))
        room = SEGMENT_BYTES - max((self.nodes.nodes[0].data / f"{name}-0").glob("*.log")).stat().st_size
        size = self._rarely(room, (SEGMENT_BYTES, SEGMENT_BYTES + 12), 0.2) if name == "by-size" else 300
        data = of_size(max(size, 100) + self.rng.randint(-1, 1), self.now)
        self.nodes.ask(*self._produce([(name, self.ids[name], [0])], lambda *_: data, Produce.VERSIONS))

    # Transactions

    def transact(self):
        name, places = self.rng.choice(list(self.transactions)), list(self._places())
        producer_id, epoch = self.transactions[name]
        if name == "old" and self.rng.random() < 0.9:
            topics = [AddPartitions.AddPartitionsToTxnTopic(name=topic, partitions=some) for topic, _, some in places]
            fields = {"transactional_id": name, "producer_id": producer_id, "producer_epoch": epoch, "topics": topics}
            self.nodes.ask(AddPartitions(**{f"v3_and_below_{key}": value for key, value in fields.items()}), 3)
        epoch, flags = self._rarely(epoch, [epoch - 1]), self._rarely(TRANSACTIONAL_FLAG, [0], 0.03)
        batch = partial(self._sequenced, producer_id=producer_id, epoch=epoch, flags=flags)
        self._pipeline(batch, PRODUCE_VERSIONS[name], places, self._rarely(name, (None, "unknown"), 0.03))

    def end_transaction(self):
        name = self.rng.choice(list(self.transactions))
        producer_id, epoch = self.transactions[name]
        request = EndTxnRequest(transactional_id=name, producer_id=producer_id, producer_epoch=epoch)
        request.committed = self.rng.random() < 0.5
        response = self.nodes.ask(request, 5 if name == "new" else 3)
        self._await_markers(name)
        if not response.error_code and (name == "new" or self.rng.random() < 0.2):
            self.transactions[name] = (producer_id, response.producer_epoch) if name == "new" else self._init(name)

    def _init(self, name):
        response = self.nodes.ask(InitProducerIdRequest(transactional_id=name, transaction_timeout_ms=NEVER), 4)
        assert not response.error_code
        return response.producer_id, response.producer_epoch

    def _await_markers(self, name):
        def is_settled(response):
            [state] = response.transaction_states
            return not ErrorCode.of(state.error_code).retriable and not state.transaction_state.startswith("Prepare")

        self.nodes.wait(DescribeTransactionsRequest(transactional_ids=[name]), 0, is_settled)
        self._await_high_watermark("__transaction_state", 0)

    # Fetch

    def _fetch_partition(self, name, index, version):
        return Fetch.FetchPartition(
            partition=index,
            fetch_offset=self._offset(name, index),
            current_leader_epoch=self._rarely(self.rng.choice((-1, 0)), INT32),
            last_fetched_epoch=self._rarely(-1, (0, 0, *INT32), 0.1) if version >= 12 else -1,
            partition_max_bytes=self._rarely(self.rng.choice((70, 300, 5000, 100_000)), INT32, 0.2),
        )

    def fetch(self):
        request = Fetch(max_wait_ms=self._rarely(0, (-1, 1, -(2**31))), min_bytes=self._rarely(1, INT32))
        request.max_bytes = self._rarely(self.rng.choice((500, 200_000)), INT32, 0.2)
        request.isolation_level = self._rarely(self.rng.randint(0, 1), (-1, 2), 0.02)
        version, kind = self.rng.randint(*Fetch.VERSIONS), self.rng.random()
        if kind < 0.1:
            request.session_id, request.session_epoch = self.session[0], 0
        elif kind < 0.55:
            request.session_id, request.session_epoch = self.session[0], self._rarely(self.session[1], INT32)
            version = self._rarely(self.session[2], [version])
            forgotten = [Fetch.ForgottenTopic(topic=n, topic_id=i, partitions=some) for n, i, some in self._places()]
            request.forgotten_topics_data = self._rarely([], [forgotten], 0.3) if version >= 7 else []
        places = self._places(internal=["__transaction_state"])  # the other's CRCs cover random ids
        for name, topic_id, indexes in () if request.session_epoch > 0 and self.rng.random() < 0.4 else places:
            partitions = [self._fetch_partition(name, index, version) for index in indexes]
            request.topics.append(Fetch.FetchTopic(topic=name, topic_id=topic_id, partitions=partitions))
        response = self.nodes.ask(request, version)
        if getattr(response, "session_id", 0):
            self.session = (response.session_id, request.session_epoch + 1, version)
        elif getattr(response, "error_code", 0) == ErrorCode.FETCH_SESSION_ID_NOT_FOUND:
            self.session = (0, 0, version)

    def wake(self):
        """A fetch waits on a second connection, until one or two batches come."""
        topic = Fetch.FetchTopic(topic="plain", topic_id=self.ids["plain"])
        for index in (0, 1):
            end = self.nodes.ask(_list_offsets("plain", index, -1), 7).topics[0].partitions[0].offset
            topic.partitions.append(Fetch.FetchPartition(partition=index, fetch_offset=end, partition_max_bytes=1000))
        request = Fetch(max_wait_ms=NEVER, min_bytes=self.rng.choice((1, 100, 101, 200)), topics=[topic])
        parked = [(request, self.rng.randint(*Fetch.VERSIONS))]
        self.nodes.send(parked, "parked")
        self.nodes.ask(*_BARRIER)
        for index in range(1 + (request.min_bytes > 100)):
            places = [("plain", self.ids["plain"], [index])]
            self.nodes.ask(*self._produce(places, lambda *_: of_size(100, -1), Produce.VERSIONS))
        self.nodes.receive(parked, "parked")

    # OffsetCommit

    def _commit(self, group):
        member, epoch = self.members.get(group, ("", -1))
        request = Commit(group_id=group, member_id=self._rarely(member, ("", "stranger")))
        request.generation_id_or_member_epoch = self._rarely(epoch, (epoch + 1, *INT32), 0.1)
        request.retention_time_ms = self._rarely(-1, INT64[:-2], 0.2)  # in 0.5 more breaks the coordinator for a moment
        version = self._rarely(self.rng.randint(*Commit.VERSIONS), (9, 10), 0.3)
        request.group_instance_id = self._rarely(None, ["static"]) if version >= 7 else None
        for name, topic_id, indexes in self._places():
            partitions = [
                Commit.OffsetCommitRequestPartition(
                    partition_index=index,
                    committed_offset=self._rarely(self.rng.randrange(1000), INT64, 0.3),
                    committed_leader_epoch=self._rarely(-1, INT32, 0.3),
                    committed_metadata=self._rarely("", (None, "é", "m" * 4096, "m" * 4097, "é" * 2049), 0.3),
                )
                for index in indexes
            ]
            request.topics.append(Commit.OffsetCommitRequestTopic(name=name, topic_id=topic_id, partitions=partitions))
        return request, version

    def commit(self):
        group = self._rarely(self.rng.choice(list(self.members)), ("unknown", ""))
        commits = [self._commit(group) for _ in range(self.rng.choice((1, 1, 3)))]
        read_version = self.rng.randint(2, OffsetFetch.VERSIONS[1])
        groups = [OffsetFetch.OffsetFetchRequestGroup(group_id=group, topics=None)]
        read = OffsetFetch(groups=groups) if read_version >= 8 else OffsetFetch(group_id=group, topics=None)
        self.nodes.pipeline([*commits, (read, read_version)])

    # Changes

    def alter(self):
        key = self.rng.choice(list(CHANGES))
        value, topic = str(self.rng.choice(CHANGES[key])), {"resource_type": _TOPIC, "resource_name": "changing"}
        change = AlterConfigs.AlterConfigsResource(
            **topic, configs=[AlterConfigs.AlterableConfig(name=key, value=value)]
        )
        assert not self.nodes.ask(AlterConfigs(resources=[change]), 1).responses[0].error_code
        described = DescribeConfigs(
            resources=[DescribeConfigs.DescribeConfigsResource(**topic, configuration_keys=[key])]
        )
        self.nodes.wait(described, 4, lambda it: it.results[0].configs[0].value == value)

    def delete_records(self):
        name, index = self.rng.choice(list(TOPICS)), self.rng.randrange(2)
        partition = DeleteRecords.DeleteRecordsPartition(partition_index=index, offset=self._offset(name, index))
        topic = DeleteRecords.DeleteRecordsTopic(name=name, partitions=[partition])
        self.nodes.ask(DeleteRecords(topics=[topic], timeout_ms=NEVER), 2)

    def toggle_acl(self):
        """Lift the denial, or set one if there is none."""
        self.denied = set() if self.denied else {self.rng.choice(DENIALS)}
        for denial in self.denied:
            self._create_acl(*denial, _DENY)
        any_denial = {"resource_type_filter": _ANY, "operation": _ANY, "permission_type": _DENY}
        any_denial |= dict.fromkeys(("resource_name_filter", "principal_filter", "host_filter"))
        if not self.denied:
            self.nodes.ask(DeleteAcls(filters=[DeleteAcls.DeleteAclsFilter(**any_denial)]), 3)
        self.nodes.wait(DescribeAclsRequest(**any_denial), 3, lambda it: len(it.resources) == len(self.denied))

    def _create_acl(self, kind, name, operation, permission):
        acl = CreateAcls.AclCreation(resource_type=kind, resource_name=name, principal="User:*", host="*")
        acl.operation, acl.permission_type = operation, permission
        assert not self.nodes.ask(CreateAcls(creations=[acl]), 3).results[0].error_code


def _list_offsets(name, index, timestamp):
    partition = ListOffsets.ListOffsetsPartition(partition_index=index, timestamp=timestamp)
    return ListOffsets(replica_id=-1, topics=[ListOffsets.ListOffsetsTopic(name=name, partitions=[partition])])
