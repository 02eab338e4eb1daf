"""A cluster that checks permissions, and clients that get and lose them while they work."""

from __future__ import annotations

import itertools
import json
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import kafka
import kafka.errors
import pytest
import trio
from confluent_kafka import Consumer as LibrdkafkaConsumer
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka import Producer as LibrdkafkaProducer

from barnabas.client import (
    Acl,
    AclFilter,
    AclOperation,
    AclPattern,
    AclResource,
    Admin,
    BrokerError,
    Consumer,
    NewTopic,
    Producer,
)
from barnabas.client.admin.quotas import QuotaEntity
from barnabas.client.authentication.sasl import Credentials
from barnabas.client.coordinator import Coordinator, CoordinatorKind
from barnabas.client.errors import AuthenticationFailed
from barnabas.client.network.connection import connect
from barnabas.client.security import SecuritySettings
from barnabas.net.transport import TcpNetwork
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.fetch import FetchRequest
from barnabas.protocol.messages.metadata import MetadataRequest
from barnabas.protocol.messages.produce import ProduceRequest
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatResponse
from barnabas.server.authorization.setup import STANDARD
from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.coordinators.streams_threads import StreamThread, part, topology
from tests.support.nodes.broker_harness import batch
from tests.support.waiting import SECONDS, eventually

USERS = ("node", "admin", "alice")
JAAS = 'PlainLoginModule required username="node" password="node" ' + " ".join(f'user_{u}="{u}"' for u in USERS) + ";"
READ, WRITE, CREATE, DESCRIBE = AclOperation.READ, AclOperation.WRITE, AclOperation.CREATE, AclOperation.DESCRIBE
ALICE = "User:alice"


@pytest.fixture(scope="module")
def audit_file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("audit") / "audit.log"


@pytest.fixture(scope="module")
def running(audit_file: Path) -> Iterator[Cluster]:
    settings = {
        "barnabas.audit.log.file": str(audit_file),
        "barnabas.audit.topic": "audit",
        "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.controller.plain.sasl.jaas.config": JAAS,
        "listener.name.plaintext.plain.sasl.jaas.config": JAAS,
        "authorizer.class.name": STANDARD,
        "super.users": "User:node;User:admin",
    }
    with cluster(brokers=2, controllers=1, settings=settings) as found:
        yield found


def as_user(name: str) -> SecuritySettings:
    return {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "PLAIN",
        "sasl_username": name,
        "sasl_password": name,
    }


def allow(running: Cluster, *acls: Acl) -> None:
    async def run() -> None:
        async with Admin(running.bootstrap, **as_user("admin")) as admin:
            assert not any((await admin.create_acls(acls)).values())

    trio.run(run)


def take_away(running: Cluster, **wanted: Any) -> list[Acl]:
    async def run() -> list[Acl]:
        async with Admin(running.bootstrap, **as_user("admin")) as admin:
            return await admin.delete_acls(AclFilter(**wanted))

    return trio.run(run)


def create(running: Cluster, name: str) -> None:
    async def run() -> None:
        async with Admin(running.bootstrap, **as_user("admin")) as admin:
            await admin.create_topics([NewTopic(name, 1, 2)])

    trio.run(run)


def librdkafka(running: Cluster, **settings: Any) -> dict[str, Any]:
    return {
        "bootstrap.servers": running.bootstrap,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": "alice",
        "sasl.password": "alice",
        **{name.replace("_", "."): value for name, value in settings.items()},
    }


def test_our_client_hears_what_it_may_not(running: Cluster) -> None:
    async def run() -> None:
        async with Admin(running.bootstrap, **as_user("alice")) as admin:
            assert await admin.list_topics() == []
            refused = (await admin.create_topics([NewTopic("mine", 1, 2)]))["mine"]
            assert isinstance(refused, BrokerError)
            assert refused.code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
            with pytest.raises(BrokerError) as denied:
                await admin.describe_acls()
            assert denied.value.code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        await trio.to_thread.run_sync(
            allow, running, Acl(AclResource.TOPIC, "my", ALICE, CREATE, pattern=AclPattern.PREFIXED)
        )
        async with Admin(running.bootstrap, **as_user("alice")) as admin:
            assert not isinstance((await admin.create_topics([NewTopic("my-own", 1, 2)]))["my-own"], BrokerError)
            assert await admin.list_topics() == []
        await trio.to_thread.run_sync(allow, running, Acl(AclResource.TOPIC, "*", ALICE, DESCRIBE))
        async with Admin(running.bootstrap, **as_user("alice")) as admin:
            while not any(topic.name == "my-own" for topic in await admin.list_topics()):
                pass
        async with Admin(running.bootstrap, **as_user("admin")) as admin:
            assert len(await admin.describe_acls(AclFilter(principal=ALICE))) == 2

    with_limit(run)
    assert len(take_away(running, principal=ALICE)) == 2


def test_our_consumer_and_producer_lose_their_rights(running: Cluster) -> None:
    create(running, "t")
    allow(running, Acl(AclResource.TOPIC, "t", ALICE, READ), Acl(AclResource.TOPIC, "t", ALICE, WRITE))

    async def run() -> None:
        async with Producer(running.bootstrap, **as_user("alice")) as producer:
            await producer.send("t", b"1")
            async with Consumer(running.bootstrap, **as_user("alice")) as consumer:
                await consumer.assign({("t", 0): "earliest"})
                assert (await anext(aiter(consumer))).value == b"1"
                await trio.to_thread.run_sync(lambda: take_away(running, principal=ALICE, operation=READ))
                await refused_at_last(lambda: send_and_receive(producer, consumer))
            await trio.to_thread.run_sync(lambda: take_away(running, principal=ALICE))
            await refused_at_last(lambda: producer.send("t", b"3"))

    with_limit(run)


async def send_and_receive(producer: Producer, consumer: Consumer) -> None:
    await producer.send("t", b"2")
    await anext(aiter(consumer))


async def refused_at_last(act: Callable[[], Awaitable[object]]) -> None:
    """The broker hears of the new permissions a moment after the controller."""
    with pytest.raises(BrokerError) as refused:
        await for_ever(act)
    assert refused.value.code == ErrorCode.TOPIC_AUTHORIZATION_FAILED


async def for_ever(act: Callable[[], Awaitable[object]]) -> None:
    while True:
        await act()


def test_librdkafka(running: Cluster) -> None:
    create(running, "c")
    allow(
        running,
        Acl(AclResource.TOPIC, "c", ALICE, READ),
        Acl(AclResource.TOPIC, "c", ALICE, WRITE),
        Acl(AclResource.GROUP, "g", ALICE, READ),
    )
    producer = LibrdkafkaProducer(librdkafka(running, enable_idempotence=True))
    producer.produce("c", b"1")
    assert producer.flush(SECONDS) == 0
    consumer = LibrdkafkaConsumer(librdkafka(running, group_id="g", auto_offset_reset="earliest"))
    consumer.subscribe(["c"])
    found = next_event(consumer)
    assert found.value() == b"1"
    take_away(running, principal=ALICE, resource=AclResource.TOPIC, operation=READ)
    producer.produce("c", b"2")
    while (error := next_event(consumer).error()) is None:
        producer.produce("c", b"2")  # sent before the broker knew
    assert error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED
    allow(running, Acl(AclResource.TOPIC, "c", ALICE, READ))
    while (found := next_event(consumer)).error() is not None:
        pass
    assert found.value() == b"2"
    consumer.close()
    other = LibrdkafkaConsumer(librdkafka(running, group_id="others"))
    other.subscribe(["c"])
    assert next_event(other).error().code() == KafkaError.GROUP_AUTHORIZATION_FAILED
    with pytest.raises(KafkaException):
        other.commit(asynchronous=False)
    other.close()
    take_away(running, principal=ALICE)


def next_event(consumer: LibrdkafkaConsumer) -> Any:
    deadline = time.monotonic() + SECONDS
    while (event := consumer.poll(1.0)) is None:
        assert time.monotonic() < deadline
    return event


def test_kafka_python(running: Cluster) -> None:
    create(running, "k")
    allow(running, Acl(AclResource.TOPIC, "k", ALICE, WRITE))
    producer = kafka.KafkaProducer(
        bootstrap_servers=running.bootstrap.split(","),
        security_protocol="SASL_PLAINTEXT",
        sasl_mechanism="PLAIN",
        sasl_plain_username="alice",
        sasl_plain_password="alice",
    )
    assert producer.send("k", b"1").get(SECONDS).offset == 0
    take_away(running, principal=ALICE)
    refused = None
    while refused is None:
        try:
            producer.send("k", b"2").get(SECONDS)
        except kafka.errors.TopicAuthorizationFailedError as error:
            refused = error
    producer.close()


def test_the_audit_log_has_refusals_and_acts(running: Cluster, audit_file: Path) -> None:
    create(running, "audited")

    async def run() -> None:
        with pytest.raises(AuthenticationFailed):
            async with Admin(running.bootstrap, **as_user("mallory")) as admin:
                await admin.list_topics()
        async with Producer(running.bootstrap, **as_user("alice")) as producer:
            with pytest.raises(BrokerError):
                await producer.send("audited", b"1")
        eventually(lambda: audit_file.exists() and is_told(audit_file.read_text().splitlines()))
        async with Consumer(
            running.bootstrap, topics=["audit"], group="auditors", auto_offset_reset="earliest", **as_user("admin")
        ) as consumer:
            lines: list[str] = []
            async for record in consumer:
                lines.append((record.value or b"").decode())
                if is_told(lines):
                    break

    with_limit(run)


def is_told(lines: list[str]) -> bool:
    """Whether the log has who created the topic, who may not write to it, and who could not log in."""
    told = [json.loads(line) for line in lines]
    if not any(each["event"] == "login-refused" and each["user"] == "User:mallory" for each in told):
        return False
    acts = [each for each in told if each["event"] == "act" and each["request"] == "CreateTopics"]
    refusals = [each for each in told if each["event"] == "refused" and each["name"] == "audited"]
    return any(act["user"] == "User:admin" and act["asked"]["topics"][0]["name"] == "audited" for act in acts) and any(
        refusal["user"] == ALICE and refusal["host"] == "127.0.0.1" for refusal in refusals
    )


def with_limit(run: Any) -> None:
    async def limited() -> None:
        with trio.fail_after(SECONDS):
            await run()

    trio.run(limited)


def test_internal_topics_of_streams_are_created_as_the_applications_user(running: Cluster, audit_file: Path) -> None:
    create(running, "app-in")
    thread = StreamThread("app", "m", topology(part("0", "app-in", stores=["app-changelog"])))

    def beat() -> StreamsGroupHeartbeatResponse:
        async def run() -> StreamsGroupHeartbeatResponse:
            async with Admin(running.bootstrap, **as_user("alice")) as admin:
                coordinator = Coordinator(admin.cluster, CoordinatorKind.GROUP, "app")
                return await coordinator.ask(thread.request(), StreamsGroupHeartbeatResponse, lambda a: a.error_code)

        with suppress(BrokerError):  # a broker may not know the group's permission yet
            return trio.run(run)
        return StreamsGroupHeartbeatResponse(error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED)

    allow(running, Acl(AclResource.GROUP, "app", ALICE, READ), Acl(AclResource.TOPIC, "app-in", ALICE, READ))
    eventually(lambda: beat().error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    allow(running, Acl(AclResource.TOPIC, "app-changelog", ALICE, DESCRIBE))
    eventually(lambda: "Unauthorized to CREATE on topics app-changelog." in str(beat().status))
    allow(running, Acl(AclResource.TOPIC, "app-changelog", ALICE, CREATE))
    eventually(lambda: beat().active_tasks)
    words = (ALICE, "CreateTopics", "app-changelog")
    eventually(lambda: any(all(word in line for word in words) for line in audit_file.read_text().splitlines()))


async def test_a_connection_heeds_what_has_changed_since_its_last_request(running, nursery):
    """After each change the broker is asked for a newer topic, so the very next request must show the change."""
    alice, marks = Credentials("PLAIN", "alice", "alice"), itertools.count()
    host, port = running.bootstrap.split(",")[0].split(":")
    connection = await connect(TcpNetwork(), host, int(port), "steady", nursery=nursery, credentials=alice)
    brokers = (await connection.request(MetadataRequest(topics=[]))).brokers
    here, there = (broker.node_id for broker in sorted(brokers, key=lambda broker: broker.port != int(port)))

    async def described(name):
        asked = MetadataRequest(
            topics=[MetadataRequest.MetadataRequestTopic(name=name)], allow_auto_topic_creation=False
        )
        return (await connection.request(asked)).topics[0]

    async def answers():
        await admin.create_topics([NewTopic(mark := f"steady-{next(marks)}", 1, 1)])
        while (await described(mark)).error_code:
            pass
        topic_id = (await described("steady")).topic_id
        wanted = FetchRequest.FetchTopic(topic_id=topic_id, partitions=[FetchRequest.FetchPartition()])
        fetched = await connection.request(FetchRequest(topics=[wanted]))
        data = [ProduceRequest.PartitionProduceData(records=batch(b"x" * 2000))]
        topics = [ProduceRequest.TopicProduceData(topic_id=topic_id, partition_data=data)]
        produced = await connection.request(ProduceRequest(acks=1, timeout_ms=60_000, topic_data=topics))
        codes = produced.responses[0].partition_responses[0].error_code, fetched.responses[0].partitions[0].error_code
        return *(ErrorCode(code).name for code in codes), produced.throttle_time_ms > 0

    async def move_to(broker):
        await admin.alter_partition_reassignments({("steady", 0): [broker]})
        while await admin.list_partition_reassignments():
            pass

    async with Admin(running.bootstrap, **as_user("admin")) as admin:
        rights = [Acl(AclResource.TOPIC, "steady", ALICE, operation) for operation in (READ, WRITE)]
        await admin.create_acls(
            [*rights, Acl(AclResource.TOPIC, "stead", ALICE, DESCRIBE, pattern=AclPattern.PREFIXED)]
        )
        await admin.create_topics([NewTopic("steady", 1, 1)])
        await move_to(here)
        await admin.alter_quotas({QuotaEntity(client_id="other"): {"producer_byte_rate": 1}})
        while await answers() != ("NONE", "NONE", False):
            pass
        await admin.delete_acls(AclFilter(name="steady"))
        assert await answers() == ("TOPIC_AUTHORIZATION_FAILED", "TOPIC_AUTHORIZATION_FAILED", False)
        await admin.create_acls(rights)
        await admin.alter_configs(2, {"steady": {"max.message.bytes": "1000"}})
        assert await answers() == ("MESSAGE_TOO_LARGE", "NONE", False)
        await move_to(there)
        await admin.alter_quotas({QuotaEntity(client_id="steady"): {"producer_byte_rate": 1}})
        assert await answers() == ("NOT_LEADER_OR_FOLLOWER", "NOT_LEADER_OR_FOLLOWER", True)
        await admin.delete_acls(AclFilter(name="stead"))
        await admin.delete_acls(AclFilter(name="steady"))
