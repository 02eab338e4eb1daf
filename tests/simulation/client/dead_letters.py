"""A consumer with dead letters against unkind brokers: a seed is a conversation of a minute.

`run_dead_letter_seed` raises AssertionError where a promise is broken:
- no commit covers a record that is neither handled nor in the dead-letter topic, however the handling ends;
- a dead letter has its record's bytes, and its record was undecodable or has failed all its attempts;
- a drain ends the handling, cuts off no handler, and repeats no finished record unless it has passed a failed one;
- when brokers are kind again, every record is handled or in that topic.
"""

from __future__ import annotations

import random
from collections import Counter
from math import inf
from typing import Final

import trio

from barnabas.client import ClientClosed, Consumer, DeadLetters, Producer, TimedOut
from barnabas.client.cluster import Cluster
from barnabas.client.dead_letters.headers import read_failure
from tests.simulation.client.brokers import BROKERS, MovingGroup, UnkindBrokers
from tests.simulation.world import scheduler
from tests.support.kafka.api_versions import EVERY, RELEASES

SECONDS: Final = 60.0
HEALING_SECONDS: Final = 300.0
RECORDS: Final = 80
ATTEMPTS: Final = 3
SOURCE, DEAD = "t", "dead"
ALWAYS: Final = 1000


class Conversation:
    """One seed. A record's value is the number of attempts that fail, or no number."""

    keys = RECORDS
    drain_may_repeat = False

    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.release = self.rng.choice(list(EVERY))
        has_both = self.release in RELEASES and self.release >= "4.0"
        self.protocol = self.rng.choice(("classic", "consumer") if has_both else ("classic",))
        self.handled = set()
        self.failures = Counter()
        self.ended = {}
        """Whether each record's handler has succeeded, since the last assignment. None while it runs."""

    async def run(self):
        async with trio.open_nursery() as nursery:
            brokers = self.brokers = UnkindBrokers(nursery, self.release, self.rng)
            self.group = MovingGroup(brokers, self._check_commit)
            for topic in (SOURCE, DEAD):
                brokers.create(topic, [self.rng.randrange(1, BROKERS + 1) for _ in range(2)])
            await brokers.start()
            await self._write()
            async with trio.open_nursery() as clients:
                clients.start_soon(self._lives)
                await self._trouble()
                with trio.move_on_after(HEALING_SECONDS):
                    while brokers.violation is None and self._unfinished():  # noqa: ASYNC110 - nobody tells
                        await trio.sleep(0.5)
                clients.cancel_scope.cancel()
            self._check_the_end()
            nursery.cancel_scope.cancel()

    def _cluster(self):
        rng = random.Random(self.rng.random())
        return Cluster(self.brokers.addresses, network=self.brokers.network, request_timeout=5.0, rng=rng)

    async def _write(self):
        self.brokers.kind = True
        async with self._cluster() as cluster, Producer(cluster) as producer:
            for number in range(RECORDS):
                value = self.rng.choice((b"0", b"0", b"1", b"2", b"%d" % ALWAYS, b"no number"))
                await producer.send_soon(SOURCE, value, key=b"%d" % (number % self.keys))
        self.brokers.kind = False

    async def _trouble(self):
        with trio.move_on_after(SECONDS):
            while True:
                await trio.sleep(self.rng.random() * 3)
                self.brokers.elect(self.rng.choice(self.brokers.places()), self.rng.choice((-1, 1, 2, 3, 1, 2, 3)))
                self.group.at = self.rng.choice((self.group.at, self.group.at, self.rng.randrange(1, BROKERS + 1)))
        self.brokers.be_kind()
        for place in self.brokers.places():
            self.brokers.elect(place, self.rng.randrange(1, BROKERS + 1))

    async def _lives(self):
        """Each ends without an error: `handle` is cancelled or drained, or the block ends while it still runs."""
        while True:
            async with self._cluster() as cluster, trio.open_nursery() as nursery:
                consumer = Consumer(
                    cluster,
                    group="g",
                    topics=SOURCE,
                    group_protocol=self.protocol,
                    auto_offset_reset="earliest",
                    auto_commit_interval=0.3,
                    session_timeout=10.0,
                    value_deserializer=int,
                    on_assigned=self._begin_anew,
                )
                async with consumer:
                    seconds = self.rng.uniform(2, 12)
                    if (ending := self.rng.randrange(3)) == 0:
                        with trio.move_on_after(seconds):
                            await self._handle_all(consumer)
                    elif ending == 1:
                        await self._drain_after(seconds, consumer)
                    else:
                        nursery.start_soon(self._handle_all, consumer)
                        await trio.sleep(seconds)
                nursery.cancel_scope.cancel()

    def _begin_anew(self, *_):
        """A handler that still runs keeps the old dict: its record comes again in any case."""
        self.ended = {}

    async def _drain_after(self, seconds, consumer):
        self._begin_anew()
        with trio.fail_after(HEALING_SECONDS):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._handle_all, consumer)
                await trio.sleep(seconds)
                consumer.drain()
        if None in self.ended.values():
            self.brokers.violated("a drain has cut off a handler")
        for (_, partition), start in consumer.consumed().items():
            ended = {at: is_done for (it, at), is_done in self.ended.items() if it == partition and at >= start}
            # A drain waits for no retry, so the records that have passed a failed one run again.
            failed = min((at for at, is_done in ended.items() if not is_done), default=inf)
            again = [at for at in ended if at < failed]
            is_leaving = (SOURCE, partition) in consumer._reading.leaving  # a rebalance may leave gaps
            if again and not is_leaving and not self.drain_may_repeat:
                self.brokers.violated(f"a drain repeats {again}")

    async def _handle_all(self, consumer):
        while True:
            try:
                return await self._consume(consumer, DeadLetters(DEAD, attempts=ATTEMPTS, backoff=0.2))
            except TimedOut:
                self._begin_anew()
            except ClientClosed:
                return None

    async def _consume(self, consumer, policy):
        await consumer.handle(self._handle, policy)

    async def _handle(self, record):
        which, ended = (record.partition, record.offset), self.ended
        ended[which] = None
        await trio.sleep(self.rng.random() * 0.3)
        ended[which] = self.failures[which] >= record.value
        if self.failures[which] < record.value:
            self.failures[which] += 1
            raise RuntimeError("not yet")
        self.handled.add(which)

    def _records(self, topic):
        partitions = self.brokers.topics[topic]
        return {
            (number, record.offset): record
            for number, partition in partitions.items()
            for batch in partition.batches
            for record in batch.records()
        }

    def _letters(self):
        for letter in self._records(DEAD).values():
            failure = read_failure((name, value and bytes(value)) for name, value in letter.headers)
            yield (failure.partition, failure.offset), letter

    def _unfinished(self):
        return sorted(self._records(SOURCE).keys() - self.handled - dict(self._letters()).keys())

    def _check_commit(self, place, offset, _leader_epoch):
        for partition, waiting in self._unfinished():
            if partition == place[1] and waiting < offset:
                self.brokers.violated(f"{place} is committed up to {offset}, but {waiting} is not finished")

    def _check_the_end(self):
        assert self.brokers.violation is None, self.brokers.violation
        assert not self._unfinished(), f"nobody finished {self._unfinished()[:3]}"
        records = self._records(SOURCE)
        for which, letter in self._letters():
            value = bytes(records[which].value)
            assert (letter.key, letter.value) == (records[which].key, value), f"the dead letter of {which} differs"
            assert not value.isdigit() or self.failures[which] >= ATTEMPTS, f"{which} was given up early"


def run_dead_letter_seed(seed, conversation=Conversation):
    """One conversation. AssertionError where a promise is broken."""
    scheduler.run(seed, conversation(seed).run)
