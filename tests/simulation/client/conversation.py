"""The clients alone, against unkind brokers of any release since Kafka 2.1: a seed is a conversation of a minute.

`run_client_seed` raises AssertionError where a promise is broken:
- every record that is in a log is given to the application, in its order, unless it was lost;
- commits cover nothing but what the application is done with, and do not go back, unless the log was cut;
- each send ends; it fails only when its time is over; what was acknowledged is in the log, once, unless it was lost;
- errors that may pass end neither a consumer nor a producer;
- when brokers are kind again everything is read and sent within a minute, also beside a partition without a leader.

`make simulate KIND=clients SEEDS=100 FIRST=1` runs more seeds.
"""

from __future__ import annotations

import random
import re
from typing import Any, Final

import trio

from barnabas.client import ClientError, Consumer, Producer, TimedOut
from barnabas.client.cluster import Cluster
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.types import TopicPartition
from tests.simulation.client.brokers import BROKERS, MovingGroup, UnkindBrokers
from tests.simulation.client.ledger import Given, Ledger
from tests.simulation.client.transactions import TOPIC, Transactions, transact
from tests.simulation.world import scheduler
from tests.support.kafka.api_versions import EVERY, RELEASES

SECONDS: Final = 60.0
TOPICS: Final = ("t", "u")
LATE: Final = "late"
GONE: Final = "gone"
_NEW_PROTOCOL_FROM: Final = "4.0"


class Crash(Exception):
    """The application fails with a record in hand."""


class Conversation:
    """One seed."""

    troubles: tuple[str, ...] = ("move", "nobody", "cut", "trim", "partition", "late", "gone", "coordinator", "broker")
    list_sizes: tuple[int | None, ...] = (None, 1, 7, 100)
    healing_seconds = 60.0

    def __init__(self, seed: int) -> None:
        rng = self.rng = random.Random(seed)
        with_both_protocols = [release for release in RELEASES if release >= _NEW_PROTOCOL_FROM]
        self.release = rng.choice(with_both_protocols if rng.random() < 0.3 else list(EVERY))
        protocols = ("classic", "consumer") if self.release in with_both_protocols else ("classic",)
        self.protocol = rng.choice(protocols)
        self.by_pattern = rng.random() < 0.3
        may_be_static = self.protocol == "classic" and EVERY[self.release][ApiKey.JOIN_GROUP] >= 5
        self.instance = "static" if may_be_static and rng.random() < 0.4 else None
        self.reset = rng.choice(("earliest", "earliest", "latest"))
        self.pause = rng.choice((0.2, 0.2, 2.0))
        """Seconds between two records, at most."""
        self.brokers: UnkindBrokers
        self.group: MovingGroup
        self.ledger: Ledger
        self.stopping = trio.Event()

    def __str__(self) -> str:
        how = "a pattern" if self.by_pattern else "names"
        return f"{self.release}, {self.protocol}, {how}, {self.reset}, {self.instance or 'dynamic'}"

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            self.brokers = UnkindBrokers(nursery, self.release, self.rng)
            self.ledger = Ledger(self.brokers, self.reset == "earliest")
            self.group = MovingGroup(self.brokers, self.ledger.commit)
            Transactions(self.brokers)
            for topic in (*TOPICS, GONE, TOPIC):
                self.brokers.create(topic, [self.rng.randrange(1, BROKERS + 1) for _ in range(2)])
            await self.brokers.start()
            async with trio.open_nursery() as clients:
                clients.start_soon(self._write)
                clients.start_soon(self._read)
                clients.start_soon(transact, self.brokers, self._cluster(), self.rng)
                await self._trouble()
                self._heal()
                with trio.move_on_after(self.healing_seconds):
                    while not self._is_over():  # noqa: ASYNC110 - nobody tells
                        await trio.sleep(0.5)
                self.ledger.check_the_end()
                clients.cancel_scope.cancel()
            nursery.cancel_scope.cancel()

    def _is_over(self) -> bool:
        return self.brokers.violation is not None or not (self.ledger.under_way or self.ledger.missing())

    # What goes wrong

    async def _trouble(self) -> None:
        end = trio.current_time() + SECONDS
        while trio.current_time() < end and self.brokers.violation is None:
            await trio.sleep(self.rng.random() * 3)
            brokers, rng = self.brokers, self.rng
            place, leader = rng.choice(brokers.places()), rng.randrange(1, BROKERS + 1)
            match rng.choice(self.troubles):
                case "move":
                    brokers.elect(place, leader)
                case "nobody":
                    brokers.elect(place, -1)
                case "cut" if brokers.can_tell_of_cuts:
                    brokers.cut_end(place, leader)
                case "trim" if self.reset == "earliest":
                    brokers.cut_begin(place)
                case "partition" if len(brokers.topics[place[0]]) < 4:
                    brokers.add_partition(place[0], leader)
                case "late" if LATE not in brokers.topics:
                    brokers.create(LATE, (leader,))
                case "gone" if GONE in brokers.topics:
                    brokers.delete(GONE)
                case "coordinator":
                    self.group.at = leader
                case "broker" if brokers.all_run:
                    await brokers.stop(leader)
                    await trio.sleep(rng.random() * 3)
                    await brokers.start(leader)

    def _heal(self) -> None:
        """All but a new partition, which never gets a leader. The consumer is another one from here on."""
        self.brokers.be_kind()
        for place in self.brokers.places():
            self.brokers.elect(place, self.rng.randrange(1, BROKERS + 1))
        self.brokers.dead = (TOPICS[0], len(self.brokers.topics[TOPICS[0]]))
        self.brokers.add_partition(TOPICS[0], -1)
        self.brokers.add_partition(TOPICS[1], self.rng.randrange(1, BROKERS + 1))
        self.stopping.set()

    # The clients

    def _cluster(self, **settings: Any) -> Cluster:
        rng = random.Random(self.rng.random())
        return Cluster(self.brokers.addresses, network=self.brokers.network, request_timeout=5.0, rng=rng, **settings)

    async def _write(self) -> None:
        number = 0
        async with (
            self._cluster() as cluster,
            Producer(cluster, delivery_timeout=40.0) as producer,
            trio.open_nursery() as nursery,
        ):
            while not self.stopping.is_set():
                place = self.rng.choice(self.brokers.places())
                nursery.start_soon(self._send, producer, place, b"%d" % number)
                number += 1
                await trio.sleep(self.rng.random() * self.pause)
            for place in self.brokers.places():
                if place != self.brokers.dead:
                    nursery.start_soon(
                        self._send, producer, place, b"the last for %s-%d" % (place[0].encode(), place[1])
                    )
        if not self.ledger.acknowledged:
            self.brokers.violated("no send was acknowledged")

    async def _send(self, producer: Producer, place: TopicPartition, value: bytes) -> None:
        self.ledger.under_way += 1
        try:
            await producer.send(place[0], value, partition=place[1])
            self.ledger.acknowledged.add((place, value))
        except TimedOut:
            return  # it may be in the log, or not
        except ClientError as error:
            if place[0] in self.brokers.topics:
                self.brokers.violated(f"{value!r} for {place} failed: {error}")
        finally:
            self.ledger.under_way -= 1

    async def _read(self) -> None:
        """One consumer after the other, each for some seconds."""
        while self.brokers.violation is None:
            is_last, by_hand = self.stopping.is_set(), self.rng.random() < 0.3
            settings: dict[str, Any] = {
                "group": "g",
                "topics": re.compile(".*") if self.by_pattern else [*TOPICS, LATE, GONE],
                "group_protocol": self.protocol,
                "group_instance_id": self.instance,
                "auto_offset_reset": self.reset,
                "auto_commit_interval": 1.0,
                "session_timeout": 10.0,
                "enable_auto_commit": not by_hand,
            }
            commits, owed = self.ledger.commits, dict[TopicPartition, int]()
            try:
                async with self._cluster() as cluster, Consumer(cluster, **settings) as consumer:
                    with trio.move_on_after(float("inf") if is_last else self.rng.uniform(3, 20)):
                        async with trio.open_nursery() as nursery:
                            if not is_last:
                                nursery.start_soon(self._until_the_end, nursery.cancel_scope)
                            await self._consume(consumer, by_hand=by_hand)
                    commits = self.ledger.commits
                    places = {place: _position(consumer, place) for place in consumer.assignment}
                    owed = {place: at for place, at in places.items() if at is not None}
            except* Crash:
                owed = {}
            except* ClientError as errors:
                self.brokers.violated(f"a consumer failed: {errors.exceptions}")
            if self.ledger.commits > commits and not by_hand:  # it could commit when it ended: all its places
                self.ledger.owed_from = owed | self.ledger.owed_from
            if not self.stopping.is_set() and self.rng.random() < 0.5:
                await trio.sleep(self.rng.random() * 3)

    async def _until_the_end(self, scope: trio.CancelScope) -> None:
        await self.stopping.wait()
        scope.cancel()

    async def _consume(self, consumer: Consumer, *, by_hand: bool) -> None:
        ledger, rng = self.ledger, self.rng
        last: dict[TopicPartition, tuple[int, int]] = {}
        unsettled: list[tuple[int, int, Given]] = []
        most, commits = rng.choice(self.list_sizes), rng.choice((0.5, 0.05))
        while True:
            records = await consumer.next_batch(most, None if most is None else rng.random())
            assert records, "a group's records never end"
            for record in records:
                place, lives = (record.topic, record.partition), len(self.group.history)
                offset, before = last.get(place, (0, -1))
                ledger.give(record, offset if before == lives else None)
                last[place] = (record.offset, lives)
            given = [
                (len(self.group.history), record.offset, ((record.topic, record.partition), record.value or b""))
                for record in records
            ]
            if rng.random() < 0.02 and not self.stopping.is_set():
                raise Crash
            try:
                await trio.sleep(rng.random() * 0.1)
            finally:  # also when it leaves its block without an error
                ledger.done.update(each for *_, each in given)
            unsettled += given
            if by_hand and rng.random() < commits:
                try:
                    await consumer.commit()
                except ClientError:
                    last.clear()  # it may be committed or not, so that nothing can be said of what comes after a rewind
                unsettled.clear()
            elif by_hand and last and rng.random() < 0.1:
                try:
                    await consumer.rewind()
                except ClientError:
                    last.clear()
                    continue
                ledger.rewind()
                for before, offset, (place, _) in reversed(unsettled):
                    last[place] = (offset - 1, before)
                unsettled.clear()


def _position(consumer: Consumer, place: TopicPartition) -> int | None:
    try:
        return consumer.position(*place)
    except TimedOut:
        return None


def run_client_seed(seed: int, kind: type[Conversation] = Conversation) -> None:
    """One conversation. AssertionError where a promise is broken."""
    conversation = kind(seed)
    scheduler.run(seed, conversation.run, conversation)
