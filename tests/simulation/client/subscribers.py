"""Consumers of one group that keep changing their topics, from their loops, their callbacks and other tasks.

In some seeds they have an assignor of their own, which is slow, and now and then returns nonsense. Faults are shorter
than a session. `run_subscribers` raises AssertionError where a promise is broken:
- no record of a dropped topic comes, and no partition has two owners;
- no record is skipped; without faults none comes twice, unless its partition was lost;
- each member's user data reaches the leader, and the leader's comes back, also after `enforce_rebalance`;
- a member that has unsubscribed or failed leaves the group;
- in the end the subscribed topics are read to their ends.
"""

from __future__ import annotations

import random
import re
from collections import Counter
from functools import partial

import trio

from barnabas.client import Admin, Assignor, AssignorFailed, Consumer, MemberAssignment, NewTopic, Producer
from tests.simulation.client.small_cluster import HOSTS, WATCHER, play, settle, trouble
from tests.simulation.world.cluster import START_MS
from tests.simulation.world.pauses import HOST

TOPICS = ("a", "b", "c")
PLACES = [(topic, number) for topic in TOPICS for number in range(2)]
SECONDS = 40.0
SESSION = 45.0
"""The brokers' default for the new protocol."""
STYLES = ("consumer", "range", "cooperative-sticky", "own eager", "own cooperative")


class Shuffling(Assignor):
    """Deals partitions out at random, and sends each member's user data back to it."""

    name = "shuffling"

    def __init__(self, story, rng):
        self.cooperative = story.style == "own cooperative"
        self.wish = 0
        self.granted = None
        self.has_erred = False
        self._story, self._rng = story, rng

    async def user_data(self, topics):
        data = b"%d" % self.wish
        await trio.sleep(self._rng.random() * 0.3)
        return data

    async def assign(self, members, partitions):
        await trio.sleep(self._rng.random() * 0.5)
        given = {member.member_id: [] for member in members}
        for place in PLACES:
            if place[0] in partitions:
                takers = [member for member in members if place[0] in member.topics]
                owners = [member for member in takers if place in member.owned]
                stays = owners and (self._story.is_ending or self._rng.random() < 0.8)
                given[self._rng.choice(owners if stays else takers).member_id].append(place)
        if not self._story.is_ending and self._rng.random() < 0.1:
            given = {each.member_id: [place for place in PLACES if place[0] in each.topics] for each in members}
            self.has_erred = True
        return {each.member_id: MemberAssignment(given[each.member_id], each.user_data) for each in members}

    def on_assignment(self, assignment, generation):
        self.granted = int(assignment.user_data)


class Subscriber:
    """One host, and one consumer after the other on it."""

    def __init__(self, story, host):
        self.host = host
        self.topics = frozenset()
        self.assignor = None
        self._story = story
        self._rng = random.Random(f"{story.seed}/{host}")
        self._consumer = None

    async def run(self, cluster):
        HOST.set(self.host)
        story = self._story
        while True:
            self.assignor = Shuffling(story, self._rng) if story.style.startswith("own") else None
            builtin = "range" if story.style == "consumer" else story.style
            async with (
                cluster.client(self.host, client_id=self.host) as client,
                Consumer(
                    client,
                    group="g",
                    group_protocol="consumer" if story.style == "consumer" else "classic",
                    group_instance_id=self.host if story.is_static else None,
                    partition_assignment_strategy=[self.assignor or builtin],
                    session_timeout=SESSION,
                    heartbeat_interval=0.5,
                    auto_offset_reset="earliest",
                    on_assigned=self._assigned,
                    on_revoked=partial(self._released, lost=False),
                    on_lost=partial(self._released, lost=True),
                ) as self._consumer,
            ):
                await self._live()
                self.topics = frozenset()
                if story.is_calm:
                    assert self.host not in await story.members(), f"{self.host} has failed, but is still a member"

    async def _live(self):
        """Until its assignor has failed."""
        self._subscribe()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._meddle)
            try:
                await self._read()
            except AssignorFailed:
                assert self.assignor.has_erred, "a sound assignor has failed"
            nursery.cancel_scope.cancel()

    async def _read(self):
        most = self._rng.choice((None, 3))
        while True:
            records = [await anext(self._consumer)] if most is None else await self._consumer.next_batch(most, 0.2)
            for record in records:
                assert record.topic in self.topics, f"{self.host} got a record of {record.topic}, which it has dropped"
                self._story.got(self.host, (record.topic, record.partition), record.offset)
            self._maybe_change(0.03)
            await trio.sleep(self._rng.random() * 0.1)

    async def _meddle(self):
        while True:
            await trio.sleep(self._rng.expovariate(self._rng.choice((0.2, 5))))
            self._maybe_change(1)

    def _maybe_change(self, chance):
        if self._story.is_ending or self._rng.random() >= chance:
            return
        if self.assignor is not None and self._rng.random() < 0.4:
            self.wish()
        elif self._rng.random() < 0.2:
            self.topics = frozenset()
            self._consumer.unsubscribe()
        else:
            self._subscribe()

    def wish(self):
        self.assignor.wish += 1
        self._consumer.enforce_rebalance()

    def flicker(self):
        """Drop all topics and take them back at once."""
        self._consumer.unsubscribe()
        self._consumer.subscribe(self.topics)

    def _subscribe(self):
        names = self._rng.sample(TOPICS, self._rng.randint(1, len(TOPICS)))
        self.topics = frozenset(names)
        self._consumer.subscribe(re.compile("|".join(names)) if self._rng.random() < 0.3 else names)

    async def _assigned(self, places):
        for place in sorted(places):
            owner = self._story.owners.get(place)
            assert owner is None, f"{self.host} was given {place}, which {owner} has"
            self._story.owners[place] = self.host
        self._maybe_change(0.1)
        await trio.sleep(self._rng.random() * 0.1)

    async def _released(self, places, *, lost):
        for place in sorted(places):
            assert self._story.owners.pop(place, None) == self.host, f"{self.host} gave up {place} without having it"
        if lost:
            self._story.may_repeat |= places
        if self.topics:
            self._maybe_change(0.05)


class Subscribers:
    """One seed."""

    def __init__(self, seed):
        self.seed = seed
        self._rng = rng = random.Random(seed)
        self.style = STYLES[seed % len(STYLES)]
        self.is_calm = rng.random() < 0.5
        self.is_static = self.is_calm and rng.random() < 0.5
        self.is_ending = False
        self.owners = {}
        self.may_repeat = set()
        self._read = Counter()
        self._written = Counter()
        self._subscribers = [Subscriber(self, host) for host in HOSTS]
        self._admin = None

    def __str__(self):
        return f"{self.style}, {'calm' if self.is_calm else 'with faults'}, {'static' if self.is_static else 'dynamic'}"

    def got(self, host, place, offset):
        assert self.owners.get(place) == host, f"{host} got a record of {place}, which is not its own"
        assert offset <= self._read[place], f"{place} gave {offset}, and {self._read[place]} was never read"
        if offset < self._read[place]:
            assert not self.is_calm or place in self.may_repeat, f"{place} gave {offset} twice"
        else:
            self._read[place] += 1

    async def members(self):
        return {member.client_id for member in (await self._admin.describe_groups(["g"]))["g"].members}

    async def run(self, cluster):
        async with cluster.client(WATCHER) as client, trio.open_nursery() as nursery:
            self._admin = Admin(client)
            await self._admin.create_topics([NewTopic(topic, 2, 1) for topic in TOPICS])
            for subscriber in self._subscribers:
                nursery.start_soon(subscriber.run, cluster)
            async with trio.open_nursery() as busy:
                busy.start_soon(self._write, client, SECONDS)
                if not self.is_calm:
                    busy.start_soon(partial(trouble, cluster, self._rng, seconds=SECONDS, longest=2.0))
            self.is_ending = True
            if (last := self._rng.choice(self._subscribers)).topics:
                last.flicker()
            await self._write(client, 2.0)
            await settle(self._what_is_wrong, SESSION / 2 if self.is_calm else 3 * SESSION)
            nursery.cancel_scope.cancel()

    async def _write(self, client, seconds):
        end = trio.current_time() + seconds
        async with Producer(client) as producer:
            while trio.current_time() < end:
                topic, number = place = self._rng.choice(PLACES)
                for _ in range(count := self._rng.randint(1, 8)):
                    await producer.send_soon(topic, b"", partition=number, timestamp=START_MS)
                self._written[place] += count
                await trio.sleep(self._rng.random() * 0.5)

    async def _what_is_wrong(self):
        subscribed = [each for each in self._subscribers if each.topics]
        wanted = {place for place in PLACES for each in subscribed if place[0] in each.topics}
        if self.owners.keys() != wanted:
            return f"{sorted(wanted ^ self.owners.keys())} should have an owner, or should have none"
        if unread := [place for place in sorted(wanted) if self._read[place] < self._written[place]]:
            return f"{unread} are not read to their ends"
        for each in subscribed:
            if each.assignor is not None and each.assignor.granted != each.assignor.wish:
                return f"the leader never saw the last user data of {each.host}"
        if (members := await self.members()) != {each.host for each in subscribed}:
            return f"the group has {sorted(members)}, but {[each.host for each in subscribed]} subscribe"
        return None


def run_subscribers(seed: int) -> None:
    """AssertionError where a promise is broken."""
    story = Subscribers(seed)
    play(seed, story, story.run)
