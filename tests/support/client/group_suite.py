"""Subscriptions that change, the user's assignors, and groups of other protocol types: the same against any cluster.

Each check is an async function of the bootstrap address, for each of `kinds`. It makes its own topics and groups.
"""

from __future__ import annotations

import re
from collections import Counter
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial

import anyio
import pytest

from barnabas.client import Assignor, AssignorFailed, BrokerError, ConfigurationError, MemberAssignment, TimedOut
from barnabas.protocol.errors import ErrorCode
from tests.support.client.guide import GUIDE
from tests.support.client.kinds import Admin, Consumer, Producer, of_this_kind
from tests.support.client.suite import TIMEOUT, new_topic, unique
from tests.support.waiting import eventually

GroupMembership = of_this_kind("GroupMembership")
EXAMPLES = re.findall(r"```python\n(.*?)```", GUIDE.with_name("groups.md").read_text(), re.DOTALL)
"""They read what the first examples of the client's guide write."""
QUICK = {"auto_offset_reset": "earliest", "heartbeat_interval": 0.1, "auto_commit_interval": 3600}


async def until(condition):
    """The blocking clients call back in other threads, so no event would do for all kinds."""
    with anyio.fail_after(TIMEOUT):
        await anyio.to_thread.run_sync(eventually, condition, abandon_on_cancel=True)


async def committed(bootstrap, group):
    async with Admin(bootstrap) as admin:
        return {place: at.offset for place, at in (await admin.group_offsets(group)).items()}


async def described(bootstrap, group):
    async with Admin(bootstrap) as admin:
        return (await admin.describe_groups([group]))[group]


class Calls:
    """The rebalance callbacks of one consumer."""

    def __init__(self):
        self.made = []
        self.owned = frozenset()
        self.settings = {f"on_{kind}": partial(self._note, kind) for kind in ("assigned", "revoked", "lost")}

    def _note(self, kind, places):
        self.made.append((kind, {topic for topic, _ in places}))
        self.owned = self.owned | places if kind == "assigned" else self.owned - places


@asynccontextmanager
async def reading(bootstrap, **settings):
    """A consumer whose records another task takes. Yields it, its callbacks and those records."""
    calls, records = Calls(), []

    async def read():
        async for record in consumer:
            records.append(record)

    async with (
        Consumer(bootstrap, **QUICK, **calls.settings, **settings) as consumer,
        anyio.create_task_group() as tasks,
    ):
        tasks.start_soon(read)
        yield consumer, calls, records
        tasks.cancel_scope.cancel()


# Defaults


async def check_an_aborted_transaction_leaves_no_record_and_no_commit(bootstrap):
    topic, group = await new_topic(bootstrap, partitions=1, records=2), unique("g")
    async with (
        Producer(bootstrap, transactional_id=group) as producer,
        Consumer(bootstrap, group=group, topics=topic, auto_commit_interval=3600) as consumer,
    ):
        assert (await anext(consumer)).offset == 0
        await producer.begin_transaction()
        await producer.send(topic, b"aborted")
        await producer.send_offsets(consumer)
        await producer.abort_transaction()
        async with producer.transaction():
            await producer.send(topic, b"committed")
        assert (await anext(consumer)).offset == 1
        assert (await anext(consumer)).value == b"committed"
    assert await committed(bootstrap, group) == {}


async def check_offsets_are_refused_after_an_automatic_commit_of_their_records(bootstrap):
    topic, group = await new_topic(bootstrap, partitions=1, records=2), unique("g")
    async with (
        Producer(bootstrap, transactional_id=group) as producer,
        Consumer(bootstrap, group=group, topics=topic, auto_commit_interval=0.05) as consumer,
    ):
        assert [(await anext(consumer)).offset for _ in range(2)] == [0, 1]
        with anyio.fail_after(TIMEOUT):
            while await committed(bootstrap, group) != {(topic, 0): 1}:
                await anyio.lowlevel.checkpoint()
        with pytest.raises(ConfigurationError, match="enable_auto_commit=False"):
            async with producer.transaction():
                await producer.send_offsets(consumer)
    assert await committed(bootstrap, group) == {(topic, 0): 0}


# Subscriptions


async def check_the_loop_changes_its_topics(bootstrap, protocol, assignor):
    # Kafka's coordinator hears of topics late, but in order. If it assigns `old`, it then knows `kept` too.
    kept, group, calls = await new_topic(bootstrap, partitions=1), unique("g"), Calls()
    old, new = [await new_topic(bootstrap, partitions=1, records=10) for _ in range(2)]
    settings = {"group_protocol": protocol, "partition_assignment_strategy": [assignor], **QUICK, **calls.settings}
    async with Consumer(bootstrap, group=group, **settings) as consumer:
        consumer.subscribe([old, kept])
        assert [(await anext(consumer)).offset for _ in range(3)] == [0, 1, 2]
        consumer.subscribe([new, kept])
        assert [(await anext(consumer)).topic for _ in range(10)] == [new] * 10
        assert (await committed(bootstrap, group))[old, 0] == 3
        again = {kept} if (protocol, assignor) == ("classic", "range") else set()
        assert calls.made == [("assigned", {old, kept}), ("revoked", {old} | again), ("assigned", {new} | again)]

        consumer.subscribe(re.compile(old))
        assert [record.offset for record in await consumer.next_batch(2, TIMEOUT)] == [3, 4]
        consumer.unsubscribe()
        consumer.subscribe(old)
        assert (await anext(consumer)).offset == 5
    assert await committed(bootstrap, group) == {(old, 0): 6, (new, 0): 10, (kept, 0): 0}


async def check_another_task_unsubscribes(bootstrap, protocol):
    """Even a static member leaves, so that the other one need not wait for the end of its session."""
    topic, group = await new_topic(bootstrap, records=8), unique("g")
    shared = {"group": group, "topics": topic, "group_protocol": protocol, "session_timeout": 900}
    async with reading(bootstrap, **shared, group_instance_id="first") as (first, calls, records):
        await until(lambda: len(records) == 8)
        first.unsubscribe()
        async with reading(bootstrap, **shared) as (_, others, repeated):
            await until(lambda: len(others.owned) == 4)
            assert calls.made == [("assigned", {topic}), ("revoked", {topic})]
            assert (first.assignment, len((await described(bootstrap, group)).members)) == (set(), 1)
            assert sum((await committed(bootstrap, group)).values()) == 8
        first.subscribe(topic)
        await until(lambda: len(calls.owned) == 4)
    assert (len(records), repeated) == (8, [])


# Assignors


class ToTheBidder(Assignor):
    """Partition 0 stays with the lowest bid, and the others go to the highest. Each member hears all bids."""

    name = "bids"

    def __init__(self, bid, *, cooperative=False):
        self.bid, self.cooperative = bid, cooperative
        self.heard = []

    def user_data(self, topics):
        return b"%d" % self.bid

    async def assign(self, members, partitions):
        ranked = sorted(members, key=lambda member: int(member.user_data))
        given = {member.member_id: [] for member in members}
        for topic, count in partitions.items():
            for number in range(count):
                given[ranked[-1 if number else 0].member_id].append((topic, number))
        bids = b" ".join(member.user_data for member in ranked)
        return {member_id: MemberAssignment(places, bids) for member_id, places in given.items()}

    def on_assignment(self, assignment, generation):
        self.heard.append((generation, assignment.user_data))


async def check_an_assignor_with_user_data(bootstrap, cooperative):
    topic, group = await new_topic(bootstrap, records=20), unique("g")
    leader, follower = ToTheBidder(5, cooperative=cooperative), ToTheBidder(1, cooperative=cooperative)
    member = partial(reading, bootstrap, group=group, topics=topic)
    async with member(partition_assignment_strategy=[leader, "cooperative-sticky"]) as (_, first, records):
        await until(lambda: len(records) == 20)
        async with member(partition_assignment_strategy=follower) as (consumer, second, repeated):
            await until(lambda: (len(first.owned), len(second.owned)) == (3, 1))
            assert [kind for kind, _ in first.made] == ["assigned", "revoked", *([] if cooperative else ["assigned"])]
            assert (await described(bootstrap, group)).assignor == "bids"

            follower.bid = 9
            consumer.enforce_rebalance("a new bid")
            await until(lambda: (len(first.owned), len(second.owned)) == (1, 3))
            generation, bids = follower.heard[-1]
            assert bids == b"5 9"

            consumer.enforce_rebalance("nothing is new")
            await until(lambda: leader.heard[-1] == follower.heard[-1] == (generation + 1, bids))
    assert (len(records), repeated) == (20, [])


class Twice(Assignor):
    """Works alone, but gives both of two members the same partitions."""

    name = "range"

    def assign(self, members, partitions):
        return {member.member_id: [(topic, 0) for topic in partitions] for member in members}


async def check_a_broken_assignor_harms_no_one(bootstrap):
    topic, group = await new_topic(bootstrap, records=4), unique("g")
    shared, calls = {"group": group, "topics": topic, "session_timeout": 900}, Calls()
    own = {"partition_assignment_strategy": [Twice()], "group_instance_id": "broken"}
    async with Consumer(bootstrap, **shared, **own, **QUICK, **calls.settings) as broken:
        await anext(broken)
        async with reading(bootstrap, **shared) as (_, others, records):
            with pytest.raises(AssignorFailed, match=f"'range' returned nonsense: {topic}-0 is assigned twice"):
                await anext(broken)
            await until(lambda: len(records) == 3)
            assert (calls.owned, others.made) == (set(), [("assigned", {topic})])


# Other protocol types


def everybody_hears_all(protocol, members):
    said = b" ".join(sorted(member.metadata for member in members))
    return {member.member_id: said for member in members}


def worker(bootstrap, group, protocols, **settings):
    settings = {"assign": everybody_hears_all, "heartbeat_interval": 0.1, "session_timeout": 900, **settings}
    return GroupMembership(bootstrap, group=group, protocol_type="connect", protocols=protocols, **settings)


async def check_workers_agree_on_a_protocol(bootstrap):
    group, offers = unique("g"), {"default": b"b"}
    async with worker(bootstrap, group, {"sessioned": b"A", "default": b"a"}) as first:
        alone = await first.next_assignment()
        assert (alone.protocol, alone.data, alone.is_leader) == ("sessioned", b"A", True)
        assert sum(broker.requests for broker in first.statistics().brokers.values()) >= 2
        with pytest.raises(TimedOut):
            await first.next_assignment(0)
        async with worker(bootstrap, group, lambda: offers) as second:
            ours, theirs = await first.next_assignment(), await second.next_assignment()
            assert (ours.protocol, ours.data, ours.generation) == ("default", b"a b", alone.generation + 1)
            assert (theirs.data, theirs.generation, theirs.leader_id) == (b"a b", ours.generation, ours.member_id)
            assert (await described(bootstrap, group)).assignor == "default"

            offers["default"] = b"c"
            second.rejoin("news")
            assert [(await each.next_assignment()).data for each in (first, second)] == [b"a c"] * 2

            async with worker(bootstrap, group, {"other": b""}) as stranger:
                with pytest.raises(BrokerError, match="INCONSISTENT_GROUP_PROTOCOL"):
                    await stranger.next_assignment()
        assert (await first.next_assignment()).data == first.assignment.data == b"A"


async def check_a_static_worker_restarts(bootstrap):
    """Its group goes on in the same generation. A twin then fences it, and it hears of the loss."""
    group, lost = unique("g"), []
    static = partial(worker, bootstrap, group, {"default": b"a"}, group_instance_id="one")
    async with static() as first:
        before = await first.next_assignment()
    async with static(on_lost=lost.append) as second:
        after = await second.next_assignment()
        assert (after.data, after.generation) == (b"a", before.generation)
        async with static() as twin:
            await twin.next_assignment()
            with pytest.raises(BrokerError) as fenced:
                await second.next_assignment()
            assert (fenced.value.code, lost, second.assignment) == (ErrorCode.FENCED_INSTANCE_ID, [after], None)
            assert len((await described(bootstrap, group)).members) == 1


async def check_a_removed_worker_joins_again(bootstrap):
    group, events = unique("g"), Counter()
    callbacks = {"on_assigned": lambda _: events.update("+"), "on_lost": lambda _: events.update("-")}
    async with worker(bootstrap, group, {"default": b"a"}, **callbacks) as member, Admin(bootstrap) as admin:
        before = await member.next_assignment()
        assert await admin.remove_members(group, [before.member_id]) == {before.member_id: None}
        after = await member.next_assignment()
        assert (after.member_id != before.member_id, events) == (True, {"+": 2, "-": 1})


async def check_a_broken_leader_harms_no_one(bootstrap):
    def only_alone(protocol, members):
        (only,) = members
        return {only.member_id: b"all"}

    group, lost = unique("g"), []
    async with AsyncExitStack() as stack:
        broken = worker(bootstrap, group, {"default": b"a"}, assign=only_alone, on_lost=lost.append)
        before = await (await stack.enter_async_context(broken)).next_assignment()
        other = await stack.enter_async_context(worker(bootstrap, group, {"default": b"b"}))
        assert (await other.next_assignment()).data == b"b"
        assert lost == [before]
        with pytest.raises(AssignorFailed, match=r"assign\(\) raised ValueError") as failed:
            await broken.next_assignment()
        assert isinstance(failed.value.__cause__, ValueError)


def checks():
    """All of them by name. Those that begin with "consumer" need Kafka 4.0."""
    return {
        "aborted offsets": check_an_aborted_transaction_leaves_no_record_and_no_commit,
        "late offsets": check_offsets_are_refused_after_an_automatic_commit_of_their_records,
        "eager: new topics": partial(check_the_loop_changes_its_topics, protocol="classic", assignor="range"),
        "cooperative: new topics": partial(
            check_the_loop_changes_its_topics, protocol="classic", assignor="cooperative-sticky"
        ),
        "consumer: new topics": partial(check_the_loop_changes_its_topics, protocol="consumer", assignor="range"),
        "classic: unsubscribe": partial(check_another_task_unsubscribes, protocol="classic"),
        "consumer: unsubscribe": partial(check_another_task_unsubscribes, protocol="consumer"),
        "eager: own assignor": partial(check_an_assignor_with_user_data, cooperative=False),
        "cooperative: own assignor": partial(check_an_assignor_with_user_data, cooperative=True),
        "broken assignor": check_a_broken_assignor_harms_no_one,
        "workers: protocols": check_workers_agree_on_a_protocol,
        "workers: static": check_a_static_worker_restarts,
        "workers: removed": check_a_removed_worker_joins_again,
        "workers: broken leader": check_a_broken_leader_harms_no_one,
    }
