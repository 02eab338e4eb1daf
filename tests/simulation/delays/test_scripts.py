"""What a user sees of delayed records, on one simulated broker."""

from datetime import UTC, datetime, timedelta

import pytest
import trio

from barnabas import delays
from barnabas.client import (
    Acl,
    AclFilter,
    AclOperation,
    AclPermission,
    AclResource,
    BrokerError,
    DelaysNotEnabled,
    NewTopic,
    Producer,
    TimedOut,
)
from barnabas.client.config_kinds import TOPIC
from barnabas.client.delays.enabling import FIRST_USE_MARKER
from barnabas.client.partitioner import partition_for_key
from barnabas.client.serializer import TopicSerializer
from barnabas.server.authorization.setup import STANDARD
from tests.simulation.delays.shop import WAITING, now, run

QUICK_CLEANING = {"log.cleaner.backoff.ms": 1000, "log.retention.check.interval.ms": 1000}


def test_a_record_arrives_on_time_as_an_ordinary_one():
    async def story(shop):
        async with shop.forwarder():
            due = now() + 20
            headers = [("a", b"1"), ("a", None)]
            stored = await shop.producer.send("t", b"v", key=b"k:1", headers=headers, delay=timedelta(seconds=20))
            assert stored.topic == WAITING
            await trio.sleep(19)
            assert await shop.read(isolation_level="read_uncommitted") == []
            await trio.sleep(2)
            [record] = await shop.read()
            assert (record.key, record.value, record.headers) == (b"k:1", b"v", headers)
            assert record.partition == partition_for_key(b"k:1", 3)
            assert due <= record.timestamp / 1000 < due + 1
            assert await delays.list_waiting(shop.admin, "t") == []

    run(story)


def test_null_and_empty_keys_and_values_stay_apart_and_a_key_keeps_its_order():
    async def story(shop):
        records = [(None, b""), (b"", None), *((b"k", b"%d" % number) for number in range(1500)), (b"k", None)]
        at = datetime.fromtimestamp(now() + 5, UTC)
        for key, value in records:
            await shop.producer.send_soon("t", value, key=key, partition=2, at=at)
        async with shop.forwarder():
            await trio.sleep(10)
        assert [(each.partition, each.key, each.value) for each in await shop.read()] == [(2, *it) for it in records]

    run(story)


def test_the_partitioner_and_the_serializer_act_for_the_target():
    class ByTopic(TopicSerializer):
        def encode(self, value, topic, *, is_key):
            return f"{value} for {topic}".encode()

    async def story(shop):
        asked = []
        settings = {"partitioner": lambda *given: asked.append(given) or 1, "value_serializer": ByTopic()}
        async with Producer(shop.client, **settings) as producer, shop.forwarder() as forwarder:
            await producer.send("t", "v", key=b"k", delay=-1)
            with pytest.raises(BrokerError, match=r"t-3: .*3 partitions"):
                await producer.send("t", "v", partition=3, delay=1)
            await forwarder.forward_due()
        assert asked == [("t", b"k", 3)]
        assert [(each.partition, each.value) for each in await shop.read()] == [(1, b"v for t")]

    run(story)


def test_a_test_moves_the_clock_by_a_year():
    async def story(shop):
        async with shop.forwarder(discovery_interval=3600) as forwarder:
            await shop.create("new")
            await shop.producer.send("new", b"day", delay=86400)
            await shop.producer.send("new", b"year", delay=365 * 86400)
            for shop.ahead, count in ((86000, 0), (86400, 1), (365 * 86400, 2)):
                await forwarder.forward_due()
                assert forwarder.forwarded == count
        assert await shop.values("new") == [b"day", b"year"]

    run(story)


def test_an_open_transaction_holds_up_neither_records_nor_cancellations():
    async def story(shop):
        async with Producer(shop.client, transactional_id="x") as producer, shop.forwarder():
            await producer.begin_transaction()
            await producer.send("t", b"aborted", delay=1)
            await shop.producer.send("t", b"plain", delay=2)
            await shop.producer.send("t", b"cancelled", key=b"k", delay=2)
            assert len(await delays.cancel(shop.admin, "t", "k")) == 1
            await trio.sleep(5)
            assert await shop.values() == [b"plain"]
            await producer.abort_transaction()
            async with producer.transaction():
                await producer.send("t", b"committed", delay=1)
            await trio.sleep(5)
            assert await shop.values() == [b"committed", b"plain"]

    run(story)


def test_a_cancellation_waits_for_the_transaction_that_has_its_key():
    """A commit returns before its marker is written, so a committed record looks like this one."""

    async def story(shop):
        async def commit_soon():
            await trio.sleep(3)
            await producer.commit_transaction()

        async with Producer(shop.client, transactional_id="x") as producer, trio.open_nursery() as nursery:
            await producer.begin_transaction()
            await producer.send("t", b"v", key=b"k", delay=3600)
            assert await delays.list_waiting(shop.admin, "t") == []
            with pytest.raises(TimedOut, match="transaction"):
                await delays.cancel(shop.admin, "t", "k")
            nursery.start_soon(commit_soon)
            assert len(await delays.cancel(shop.admin, "t", "k")) == 1

    run(story)


def test_a_record_without_a_key_is_cancelled_by_its_id():
    async def story(shop):
        for value in (b"first", b"second"):
            await shop.producer.send("t", value, delay=60)
        first, second = await delays.list_waiting(shop.admin, "t")
        assert await delays.cancel(shop.admin, "t", first.id) == [first]
        assert await delays.list_waiting(shop.admin, "t") == [second]

    run(story)


def test_waiting_records_are_listed_and_cancelled_by_their_key():
    async def story(shop):
        for key, delay in ((b"a", 30), (b"b:a", 20), (b"a", 10), (None, 40)):
            await shop.producer.send("t", b"%d" % delay, key=key, delay=delay)
        listed = await delays.list_waiting(shop.admin, "t", limit=3)
        assert [(each.key, each.value) for each in listed] == [(b"a", b"10"), (b"b:a", b"20"), (b"a", b"30")]
        assert await delays.cancel(shop.admin, "t", b"a") == [listed[0], listed[2]]
        assert await delays.cancel(shop.admin, "t", b"a") == await delays.cancel(shop.admin, "t", b"") == []
        async with shop.forwarder():
            await trio.sleep(45)
        assert await shop.values() == [b"20", b"40"]

    run(story)


def test_a_topic_that_is_not_enabled_names_the_command_and_gets_no_waiting_topic():
    async def story(shop):
        await shop.create("off", enabled=False)
        await shop.producer.send("t", b"v", delay=1)
        await shop.admin.delete_topics([WAITING])
        async with shop.forwarder():
            for target in ("off", "t"):
                with pytest.raises(DelaysNotEnabled, match=f"`barnabas delayed enable {target}`"):
                    await shop.producer.send(target, b"v", delay=1)
        with pytest.raises(DelaysNotEnabled):
            await delays.list_waiting(shop.admin, "off")
        await shop.client.refresh([WAITING, "ordinary"], create=True)
        await trio.sleep(1)
        assert await delays.enabled_targets(shop.admin) == ["u"]
        assert "ordinary" in await shop.topics()

    run(story, settings={"auto.create.topics.enable": True})


def test_a_marked_cluster_enables_on_first_use_also_after_it_was_emptied():
    async def story(shop):
        async with shop.forwarder() as forwarder:
            await shop.admin.create_topics({FIRST_USE_MARKER: 1})
            for value in (b"first", b"second"):
                await shop.producer.send("new", value, delay=0)
                await forwarder.forward_due()
                assert await shop.values("new") == [value]
                assert await delays.find_overdue(shop.admin, now=now()) == []
                await shop.producer.send("new", b"deleted", delay=0.5)
                await shop.admin.delete_topics(["new", "barnabas.delayed.new"])
                await trio.sleep(1)

    run(story, settings={"auto.create.topics.enable": True})


def test_bad_records_stay_and_hold_up_no_others():
    async def story(shop):
        await shop.admin.alter_configs(TOPIC, {"t": {"max.message.bytes": 5000, "cleanup.policy": "compact"}})
        sound = [b"%03d" % number for number in range(100)]
        for value in sound:
            await shop.producer.send_soon("t", value, key=value, delay=2)
            if value == b"030":
                await shop.producer.send_soon("t", shop.client.rng.randbytes(9000), key=b"large", delay=2)
                await shop.producer.send_soon("t", b"without a key", delay=2)
        await shop.producer.send(WAITING, b"?", key=b"malformed")
        nowhere = {"key": b"1:" + b"0" * 32 + b":far", "headers": {"__barnabas.delay.partition": "7"}}
        await shop.producer.send(WAITING, b"?", **nowhere)
        async with shop.forwarder():
            await trio.sleep(15)
            assert await shop.values() == sound
            left = await delays.list_waiting(shop.admin, "t")
            assert [each.key for each in left] == [b"malformed", b"far", b"large", None]
            assert "its key is not" in left[0].problem
            [overdue] = await delays.find_overdue(shop.admin, now=now())
            assert (overdue.target, overdue.refused, overdue.since) == ("t", 4, None)
            assert "offset" in overdue.trouble

            await shop.admin.alter_configs(TOPIC, {"t": {"max.message.bytes": 50000, "cleanup.policy": "delete"}})
            await delays.cancel(shop.admin, "t", "malformed")
            await delays.cancel(shop.admin, "t", "far")
            await trio.sleep(75)
            assert len(await shop.values()) == 102
            assert await delays.find_overdue(shop.admin, now=now()) == []

    run(story)


def test_the_records_of_a_deleted_target_wait_for_it_and_hold_up_no_other_target():
    async def story(shop):
        async with shop.forwarder():
            await shop.producer.send("t", b"before", delay=1)
            await trio.sleep(3)
            await shop.producer.send("t", b"t", delay=1)
            await shop.producer.send("u", b"u", delay=2)
            await shop.admin.delete_topics(["t"])
            await trio.sleep(3)
            assert await shop.values("u") == [b"u"]
            await trio.sleep(70)
            [overdue] = await delays.find_overdue(shop.admin, now=now())
            assert overdue.since is not None
            assert "topic t: UNKNOWN_TOPIC" in overdue.trouble
            await shop.create("t", enabled=False)
            await trio.sleep(15)
            assert await shop.values() == [b"t"]

    run(story, settings={"auto.create.topics.enable": True})


def test_nothing_is_forwarded_to_an_internal_topic():
    async def story(shop):
        await shop.create("_schemas", enabled=False)
        await shop.create("barnabas.delayed._schemas", {"cleanup.policy": "compact"}, enabled=False)
        async with Producer(shop.client) as producer:
            await shop.client.topic("barnabas.delayed._schemas")
            await producer.send("barnabas.delayed._schemas", b"v", key=b"1:" + b"0" * 32)
        async with shop.forwarder() as forwarder:
            await forwarder.forward_due()
            await trio.sleep(5)
        assert await shop.values("_schemas") == []

    run(story)


def test_overdue_records_are_found_without_a_forwarder():
    async def story(shop):
        async def overdue():
            return [(each.target, each.since) for each in await delays.find_overdue(shop.admin, now=now())]

        await shop.producer.send("t", b"v", at=(first := int(now() + 10) * 1000))
        await shop.producer.send("t", b"v", at=(second := first + 200_000))
        await trio.sleep(60)
        assert await overdue() == []
        await trio.sleep(20)
        assert await overdue() == [("t", first)]
        async with shop.forwarder():
            await trio.sleep(15)
        assert await overdue() == []
        await shop.producer.send("u", b"v", at=second)
        await trio.sleep(200)
        assert await overdue() == [("t", second), ("u", second)]

    run(story)


def test_a_waiting_topic_with_retention_is_reported_and_enabling_repairs_it():
    async def story(shop):
        await shop.create("v", enabled=False)
        await shop.admin.create_topics([NewTopic("barnabas.delayed.v", 2, 1)])
        await trio.sleep(1)
        assert [each.is_compacted for each in await delays.find_overdue(shop.admin, now=now())] == [False, False]
        assert not await delays.enable(shop.admin, "v")
        await trio.sleep(1)
        assert await delays.find_overdue(shop.admin, now=now()) == []

    run(story)


def test_waiting_records_outlast_retention_and_finished_ones_leave_the_disk():
    async def story(shop):
        short = {"retention.ms": 20_000, "max.compaction.lag.ms": 5000, "delete.retention.ms": 5000}
        await shop.admin.alter_configs(TOPIC, {"t": {"retention.ms": 20_000}, WAITING: short})
        await shop.producer.send("t", b"late", delay=120)
        await shop.producer.send("t", b"cancelled", key=b"k", delay=120)
        await delays.cancel(shop.admin, "t", b"k")
        await shop.producer.send("t", b"soon", delay=1)
        async with shop.forwarder():
            for _ in range(5):  # only a write ends a segment
                await trio.sleep(20)
                await shop.producer.send("t", b"next", delay=1000)
        left = [each.value for each in await shop.read(WAITING, "read_uncommitted")]
        assert left == [b"late", *[b"next"] * 5]
        async with shop.forwarder():
            await trio.sleep(25)
        assert await shop.values() == [b"late"]

    run(story, settings=QUICK_CLEANING)


def test_an_idle_forwarder_asks_little():
    async def story(shop):
        await shop.producer.send("t", b"v", delay=86400)
        async with shop.forwarder() as forwarder:

            def requests():
                return sum(each.requests for each in forwarder._cluster.statistics().brokers.values())

            await trio.sleep(30)
            before = requests()
            await trio.sleep(100)
            assert requests() - before < 110  # a search, a heartbeat and two fetches, each every few seconds

    run(story)


def test_records_that_an_administrator_has_deleted_hold_up_no_others():
    async def story(shop):
        await shop.admin.alter_configs(TOPIC, {WAITING: {"cleanup.policy": "compact,delete"}})
        async with shop.forwarder():
            await shop.producer.send("t", b"deleted", delay=5)
            await shop.producer.send("t", b"kept", delay=5)
            await trio.sleep(2)
            assert await shop.admin.delete_records({(WAITING, 0): 1}) == {(WAITING, 0): 1}
            await trio.sleep(5)
        assert await shop.values() == [b"kept"]

    run(story)


def test_a_record_whose_tombstone_is_too_large_holds_up_no_others():
    async def story(shop):
        await shop.producer.send("t", b"large", key=shop.client.rng.randbytes(9000), delay=5)
        await shop.producer.send("t", b"small", delay=5)
        await shop.admin.alter_configs(TOPIC, {WAITING: {"max.message.bytes": 5000}})
        async with shop.forwarder():
            await trio.sleep(10)
        assert await shop.values() == [b"small"]

    run(story)


def test_a_waiting_topic_inherits_the_limits_that_are_set_on_its_target():
    async def story(shop):
        inherited = {"max.message.bytes": "5000", "flush.messages": "1", "write.caching": "true"}
        await shop.create("v", inherited | {"retention.ms": "1000"})
        found = (await shop.admin.describe_configs(TOPIC, ["barnabas.delayed.v"]))["barnabas.delayed.v"]
        own = {each.name: each.value for each in found if each.source == "topic"}
        assert own.items() >= {*inherited.items(), ("cleanup.policy", "compact")}
        assert not own.keys() & {"retention.ms", "min.insync.replicas"}
        with pytest.raises(BrokerError, match="MESSAGE_TOO_LARGE"):
            await shop.producer.send("v", bytes(5001), delay=1)
        with pytest.raises(BrokerError, match="topic missing: UNKNOWN_TOPIC"):
            await delays.enable(shop.admin, "missing")

    run(story)


def test_a_target_that_refuses_writes_holds_up_no_other_and_loses_nothing():
    async def story(shop):
        def acl(topic, operation):
            return Acl(AclResource.TOPIC, topic, "User:ANONYMOUS", operation, AclPermission.DENY)

        everything = Acl(AclResource.TOPIC, "*", "User:ANONYMOUS", AclOperation.ALL)
        await shop.admin.create_acls([everything, acl("t", AclOperation.WRITE)])
        await trio.sleep(1)
        async with shop.forwarder() as forwarder:
            await shop.producer.send("t", b"t", delay=1)
            await shop.producer.send("u", b"u", delay=2)
            await trio.sleep(3)
            assert (await shop.values(), await shop.values("u")) == ([], [b"u"])
            await forwarder.forward_due()
            assert "TOPIC_AUTHORIZATION_FAILED" in forwarder.progress()[WAITING, 0].trouble
            await shop.admin.delete_acls(AclFilter(permission=AclPermission.DENY))
            await trio.sleep(15)
            assert await shop.values() == [b"t"]

    run(story, settings={"authorizer.class.name": STANDARD, "allow.everyone.if.no.acl.found": True})


def test_instances_share_the_targets_and_take_over():
    async def story(shop):
        for number in range(10):
            await shop.create(f"t{number}")
        async with shop.forwarder() as one:
            async with shop.forwarder() as other:
                await trio.sleep(10)
                shares = [set(each.progress()) for each in (one, other)]
                assert all(shares)
                assert len(shares[0] | shares[1]) == sum(map(len, shares)) == 12
            await trio.sleep(10)
            assert len(one.progress()) == 12

    run(story)
