"""What a consumer does with the user's mistakes in subscriptions, assignors and memberships."""

from __future__ import annotations

import pytest
import trio

from barnabas.client import (
    Assignor,
    AssignorFailed,
    ClientClosed,
    Cluster,
    ConfigurationError,
    Consumer,
    GroupMembership,
    MemberAssignment,
    blocking,
)
from tests.support.client.fake_brokers import FIRST_PORT, FakeCluster
from tests.support.client.fake_group import FakeGroup

ADDRESS = f"127.0.0.1:{FIRST_PORT}"
ME = "member-0"


class Scripted(Assignor):
    name = "scripted"

    def __init__(self, **methods):
        vars(self).update(methods)

    def assign(self, members, partitions):
        return {ME: [("t", 0)]}


@pytest.fixture
async def brokers(nursery):
    brokers = FakeCluster(nursery, 1)
    brokers.group = FakeGroup(brokers)
    brokers.create("t", [1, 1])
    await brokers.start()
    return brokers


async def hang(members, partitions):
    await trio.sleep_forever()


def returning(result):
    return {"assign": lambda *_: result}


@pytest.mark.parametrize(
    ("methods", "message"),
    [
        (returning(None), "the result must be a dict by member id, not None"),
        (returning({"nobody": []}), "'nobody' is not a member of the group"),
        (returning({ME: [("t", 0), ("t", 0)]}), "t-0 is assigned twice"),
        (returning({ME: [("t", 2)]}), "t-2 does not exist"),
        (returning({ME: [("t", -1)]}), "t--1 does not exist"),
        (returning({ME: [("u", 0)]}), "member-0 gets u-0, but does not subscribe to u"),
        (returning({ME: [0, 1]}), "the partitions of member-0 must be a topic and a partition"),
        (returning({ME: MemberAssignment([], "text")}), "the user data of member-0 must be bytes"),
        ({"assign": lambda *_: 1 / 0}, r"assign\(\) of the assignor 'scripted' raised ZeroDivisionError"),
        ({"assign": hang}, "took longer than the 30 s that a rebalance may take"),
        ({"on_assignment": lambda *_: 1 / 0}, r"on_assignment\(\) of the assignor 'scripted' raised"),
    ],
)
async def test_a_broken_assignor_leaves_the_group_and_says_why(autojump_clock, brokers, methods, message):
    settings = {"partition_assignment_strategy": [Scripted(**methods)], "max_poll_interval": 30}
    async with (
        Cluster(ADDRESS, network=brokers.network) as cluster,
        Consumer(cluster, group="g", topics="t", **settings) as consumer,
    ):
        with pytest.raises(AssignorFailed, match=message):
            await anext(consumer)
        assert (brokers.group.history, consumer.assignment) == (["joined", "left"], set())


async def test_user_data_that_is_not_bytes_is_never_sent(autojump_clock, brokers):
    assignor = Scripted(user_data=lambda topics: "text")
    async with (
        Cluster(ADDRESS, network=brokers.network) as cluster,
        Consumer(cluster, group="g", topics="t", partition_assignment_strategy=assignor) as consumer,
    ):
        with pytest.raises(AssignorFailed, match=r"user_data\(\) .* must be bytes, not 'text'"):
            await anext(consumer)
    assert brokers.group.history == []


async def test_an_assignor_may_assign_partitions_that_it_has_just_created(autojump_clock, brokers):
    def assign(members, partitions):
        brokers.create("new", [1])
        return {members[0].member_id: [("new", 0)]}

    assigned = trio.Event()
    settings = {"partition_assignment_strategy": [Scripted(assign=assign)], "on_assigned": lambda _: assigned.set()}
    async with (
        Cluster(ADDRESS, network=brokers.network) as cluster,
        Consumer(cluster, group="g", topics=["t", "new"], **settings) as consumer,
    ):
        with trio.fail_after(60):
            await assigned.wait()
        assert ("new", 0) in consumer.assignment


class Nameless(Assignor):
    def assign(self, members, partitions):
        return {}


@pytest.mark.parametrize("kind", [Consumer, blocking.Consumer])
@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"partition_assignment_strategy": [Scripted]}, "is the class Scripted: create one"),
        ({"partition_assignment_strategy": [Nameless()]}, "the assignor Nameless needs a name"),
        ({"partition_assignment_strategy": [len]}, "must be an assignor's name or an Assignor"),
        ({"partition_assignment_strategy": [Scripted(name="range"), "range"]}, "two assignors named 'range'"),
        ({"partition_assignment_strategy": Scripted(), "group_protocol": "consumer"}, 'needs group_protocol="classic"'),
    ],
)
def test_wrong_assignors_are_refused(kind, settings, message):
    with pytest.raises(ConfigurationError, match=message), kind(ADDRESS, group="g", topics="t", **settings):
        pass


async def test_a_consumer_subscribes_or_assigns(autojump_clock, brokers):
    with pytest.raises(ConfigurationError, match="give a group"):
        Consumer(ADDRESS).subscribe("t")
    with pytest.raises(ConfigurationError, match='needs group_protocol="classic"'):
        Consumer(ADDRESS, group="g", topics="t", group_protocol="consumer").enforce_rebalance()
    async with Cluster(ADDRESS, network=brokers.network) as cluster:
        async with Consumer(cluster, group="g") as by_hand:
            await by_hand.assign({("t", 0): 0})
            for call in (lambda: by_hand.subscribe("t"), by_hand.unsubscribe, by_hand.enforce_rebalance):
                with pytest.raises(ConfigurationError):
                    call()
        async with Consumer(cluster, group="g") as member:
            member.subscribe("t")
            with pytest.raises(ConfigurationError, match="cannot be used with topics"):
                await member.assign({("t", 0): 0})
        with pytest.raises(ClientClosed):
            member.subscribe("u")


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
async def test_a_consumer_without_topics_stays_out_of_its_group_quietly(autojump_clock, brokers, caplog, protocol):
    async with (
        Cluster(ADDRESS, network=brokers.network) as cluster,
        Consumer(cluster, group="g", group_protocol=protocol, max_poll_interval=10) as consumer,
    ):
        consumer.subscribe([])
        await trio.sleep(60)
        assert (await consumer.read(), brokers.group.history, caplog.messages) == ([], [], [])


async def test_a_consumer_with_an_empty_list_of_topics_is_a_member(autojump_clock, brokers):
    async with (
        Cluster(ADDRESS, network=brokers.network) as cluster,
        Consumer(cluster, group="g", topics=[]) as consumer,
    ):
        await trio.sleep(60)
        assert consumer.group_metadata[1].epoch > 0


WORKER = {"group": "g", "protocol_type": "connect", "protocols": {"default": b""}, "assign": lambda *_: {}}


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"group": ""}, "group is empty"),
        ({"protocol_type": ""}, "protocol_type is empty"),
        ({"protocol_type": "consumer"}, "give a Consumer an Assignor"),
        ({"protocols": {}}, "one or more protocols"),
        ({"protocols": {"default": "text"}}, r"protocols\['default'\] must be bytes"),
        ({"assign": None}, "assign must be a function"),
        ({"heartbeat_interval": 10}, "below session_timeout"),
    ],
)
def test_wrong_settings_of_a_membership_are_refused(settings, message):
    with pytest.raises(ConfigurationError, match=message):
        GroupMembership(ADDRESS, **WORKER | settings)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"protocols": list}, r"protocols\(\) returned nonsense"),
        ({"assign": lambda *_: {ME: "text"}}, "the assignment of member-0 must be bytes"),
        ({"on_assigned": lambda _: 1 / 0}, r"group g: on_assigned\(\) raised ZeroDivisionError"),
    ],
)
async def test_a_failure_that_nobody_asked_for_ends_the_block(autojump_clock, brokers, settings, message):
    async with Cluster(ADDRESS, network=brokers.network) as cluster:
        with pytest.raises(AssignorFailed, match=message):
            async with GroupMembership(cluster, **WORKER | settings):
                await trio.sleep(60)
    assert brokers.group.member is None
