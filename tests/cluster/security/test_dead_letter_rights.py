"""Dead letters give nobody a way into another team's topics."""

from __future__ import annotations

import pytest
import trio

from barnabas.client import Acl, AclOperation, AclPattern, AclResource, Admin, Consumer, Producer, ShareConsumer
from barnabas.client.admin import GROUP
from barnabas.client.admin.queues import DEAD_LETTER_TOPIC
from barnabas.operations.api import OperationError, replay_dead_letters, survey_dead_letters
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_configs import AlterConfigsRequest, AlterConfigsResponse
from barnabas.server.authorization.setup import STANDARD
from barnabas.testing import cluster
from tests.cluster.security.test_permissions import ALICE, JAAS, as_user
from tests.support.waiting import SECONDS

pytestmark = pytest.mark.cluster

RIGHTS = (
    (AclResource.TOPIC, "alice.", "READ WRITE CREATE DESCRIBE_CONFIGS"),
    (AclResource.TOPIC, "dlq.alice.", "READ WRITE CREATE ALTER_CONFIGS"),
    (AclResource.TOPIC, "ben.", "DESCRIBE"),
    (AclResource.GROUP, "alice.", "READ DESCRIBE_CONFIGS ALTER_CONFIGS"),
)


@pytest.fixture(scope="module")
def bootstrap():
    settings = {
        "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.controller.plain.sasl.jaas.config": JAAS,
        "listener.name.plaintext.plain.sasl.jaas.config": JAAS,
        "authorizer.class.name": STANDARD,
        "super.users": "User:node;User:admin",
    }

    async def prepare(address):
        async with Admin(address, **as_user("admin")) as admin, Producer(admin.cluster) as producer:
            await admin.create_acls(
                Acl(kind, prefix, ALICE, AclOperation[each], pattern=AclPattern.PREFIXED)
                for kind, prefix, operations in RIGHTS
                for each in operations.split()
            )
            await admin.create_queue("ben.jobs", partitions=1)
            await producer.send("ben.jobs", b"secret")
            await admin.alter_share_group_offsets("ben.jobs", {("ben.jobs", 0): 0})
            await admin.alter_group_offsets("ben.readers", {("ben.jobs", 0): 0})

    with cluster(brokers=1, controllers=1, settings=settings) as running:
        trio.run(prepare, running.bootstrap)
        yield running.bootstrap


async def values(admin, topic):
    async with Consumer(admin.cluster) as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
        return [record.value async for record in consumer]


async def test_naming_a_dead_letter_topic_needs_write_on_it(bootstrap):
    async with Admin(bootstrap, **as_user("alice")) as alice:
        wanted = {"alice.a": " dlq.ben.jobs", "alice.b": "dlq.alice.b", "alice.c": "", "alice.d": None}
        errors = await alice.alter_configs(GROUP, {name: {DEAD_LETTER_TOPIC: text} for name, text in wanted.items()})
        assert [name for name, error in errors.items() if error] == ["alice.a"]
        assert errors["alice.a"].code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
        assert "WRITE on the topic dlq.ben.jobs" in str(errors["alice.a"])

        old = AlterConfigsRequest
        configs = [old.AlterableConfig(name=DEAD_LETTER_TOPIC, value="dlq.ben.jobs")]
        resource = old.AlterConfigsResource(resource_type=GROUP, resource_name="alice.a", configs=configs)
        (answer,) = (await alice.cluster.ask(old(resources=[resource]), AlterConfigsResponse)).responses
        assert answer.error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED


@pytest.mark.parametrize(
    ("name", "prefix", "group", "to"),
    [
        ("alice.copies", "__dlq", "alice.copies", "alice.copies"),
        ("alice.writes", "__dlq", "ben.jobs", None),
        ("alice.consumes", "__connect", "ben.readers", None),
    ],
)
async def test_a_replay_does_not_follow_a_forged_header(bootstrap, name, prefix, group, to):
    facts = {"topic": "ben.jobs", "partition": "0", "offset": "0", "group": group, "connector.name": group}
    async with Admin(bootstrap, **as_user("alice")) as alice, Producer(alice.cluster) as producer:
        await alice.create_queue(name, partitions=1)
        await producer.send(f"dlq.{name}", None, headers={f"{prefix}.errors.{key}": facts[key] for key in facts})
    async with Admin(bootstrap, **as_user("admin")) as admin:
        with pytest.raises(OperationError, match=f"`barnabas dead-letters replay dlq.{name} --source ben.jobs"):
            await replay_dead_letters(admin, await survey_dead_letters(admin, f"dlq.{name}"), to=to)
        assert (await values(admin, name), await values(admin, "ben.jobs")) == ([], [b"secret"])


async def test_a_queues_own_dead_letters_are_replayed_without_naming_their_source(bootstrap):
    async with Admin(bootstrap, **as_user("alice")) as alice, Producer(alice.cluster) as producer:
        await alice.create_queue("alice.jobs", partitions=1)
        await producer.send("alice.jobs", b"job")
        async with ShareConsumer(alice.cluster, group="alice.jobs", topics="alice.jobs") as queue:
            (record,) = await queue.read(1, SECONDS)
            queue.reject(record)
            await queue.commit()
    async with Admin(bootstrap, **as_user("admin")) as admin:
        with trio.fail_after(SECONDS):
            while not (survey := await survey_dead_letters(admin, "dlq.alice.jobs")).count:
                pass
        assert (await replay_dead_letters(admin, survey)).sent == {"alice.jobs": 1}


async def test_reading_a_topic_does_not_let_a_team_forge_records_into_it(bootstrap):
    async with Admin(bootstrap, **as_user("admin")) as admin, Producer(admin.cluster) as producer:
        await admin.create_topics({"prices": 1})
        await producer.send("prices", b"true")
        assert not any((await admin.create_acls([Acl("topic", "prices", "User:alice", "read")])).values())
        async with Admin(bootstrap, **as_user("alice")) as alice, Producer(alice.cluster) as forger:
            await alice.create_queue("alice.watch", partitions=1)
            async with ShareConsumer(alice.cluster, group="alice.watch", topics="prices") as queue:
                assert await queue.read(1, SECONDS)
            facts = {"topic": "prices", "partition": "0", "offset": "0", "connector.name": "alice.watch"}
            headers = {f"__connect.errors.{key}": value for key, value in facts.items()}
            await forger.send("dlq.alice.watch", b"forged", headers=headers)
        with pytest.raises(OperationError, match="--source prices"):
            await replay_dead_letters(admin, await survey_dead_letters(admin, "dlq.alice.watch"))
        assert await values(admin, "prices") == [b"true"]
