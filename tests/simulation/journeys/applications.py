"""Producers, consumer groups and a queue's worker, which tell the ledger what they are told.

Producers live briefly, so that all clusters give out the same producer ids, with low sequence numbers.
"""

from __future__ import annotations

from contextlib import asynccontextmanager, suppress
from functools import partial
from itertools import count

import trio

from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.client.producer import Producer
from barnabas.client.queues.share_consumer import ShareConsumer
from tests.simulation.journeys.ledger import ABORTED, JOBS, KEYED, Entry
from tests.simulation.mirror.sites import TIMEOUT
from tests.simulation.world.cluster import START_MS, Violation

QUEUE = "workers"
POISON = b"poison"
_CODECS = ("none", "gzip", "lz4", "zstd", "snappy")


def now_ms():
    return START_MS + int(trio.current_time() * 1000)


class Applications:
    def __init__(self, plan, ledger, rng, numbers=None):
        self.groups = list(plan.protocols)
        """A consumer group has the name of its protocol."""
        self.jobs = [(JOBS, index) for index in range(plan.partitions)]
        self.places = self.jobs + [(KEYED, 0)] * plan.has("compaction")
        self._plan, self._ledger, self._rng = plan, ledger, rng
        self._numbers = numbers or count()

    def with_ledger(self, ledger):
        twin = Applications(self._plan, ledger, self._rng, self._numbers)
        twin.groups = self.groups
        return twin

    async def work(self, site):
        """A little of everything, on a cluster that is well. The groups leave a backlog."""
        async with trio.open_nursery() as nursery:
            for activity in self._activities(site):
                nursery.start_soon(activity)

    @asynccontextmanager
    async def running(self, site):
        """They go on through errors, and are killed at the end."""

        async def for_ever(activity):
            while True:
                with suppress(ClientError):
                    await activity()
                await trio.sleep(self._rng.uniform(0.1, 1.5))

        async with trio.open_nursery() as nursery:
            for activity in self._activities(site):
                nursery.start_soon(for_ever, activity)
            yield
            nursery.cancel_scope.cancel()

    def _activities(self, site):
        yield partial(self.write, site)
        if self._plan.has("transactions"):
            yield partial(self.transact, site)
        for group in self.groups:
            yield partial(self._read_some, site, group)

    @asynccontextmanager
    async def producer(self, site, *, transactional=False):
        more = {"transactional_id": f"app-{next(self._numbers)}", "transaction_timeout": 5} if transactional else {}
        async with (
            site.client("client-1") as client,
            Producer(client, compression=self._rng.choice(_CODECS), request_timeout=3, **more) as producer,
        ):
            yield producer

    async def send(self, producer, place, kind):
        """Writers that run side by side commit to different keys, so a key's records are in the order of sending."""
        key = b"%s %d" % (b"committed" if kind == ABORTED else kind, self._rng.randrange(2))
        value, now = b"%s %d" % (kind, next(self._numbers)), now_ms()
        if place[0] == KEYED and kind != ABORTED:
            self._ledger.last_sent[key] = now
            value = None if self._rng.random() < 0.2 else value
        stored = await producer.send(place[0], value, key=key, partition=place[1], timestamp=now)
        return Entry(stored.offset, key, value, now)

    async def write(self, site, kinds=(b"plain", b"plain", POISON)):
        async with self.producer(site) as producer:
            for _ in range(self._rng.randint(2, 5)):
                for place in self.places:
                    self._ledger.acknowledge(place, await self.send(producer, place, self._rng.choice(kinds)))
                await trio.sleep(self._rng.uniform(0.01, 0.3))

    async def transact(self, site):
        async with self.producer(site, transactional=True) as producer:
            for kind in self._rng.sample([ABORTED, b"committed", b"committed"], 2):
                await self.transaction(producer, kind, self._rng.choices(self.places, k=self._rng.randint(1, 3)))

    async def transaction(self, producer, kind, places, pause=None):
        await producer.begin_transaction()
        sent = []
        for place in places:
            sent.append((place, await self.send(producer, place, kind)))
            await trio.sleep(pause or self._rng.uniform(0.01, 0.3))
        if kind == ABORTED:
            await producer.abort_transaction()
        else:
            await producer.commit_transaction()
            for place, entry in sent:
                self._ledger.acknowledge(place, entry)

    async def _read_some(self, site, group):
        end = trio.current_time() + self._rng.uniform(-0.3, 1)
        if trio.current_time() < end:
            await self.read(site, group, lambda: trio.current_time() > end)

    def unread(self, group):
        places = self.jobs if group == QUEUE else self.places
        return [(place, each) for place in places for each in self._ledger.unread(group, place)]

    async def drain_all(self, site):
        async with trio.open_nursery() as nursery:
            for group in self.groups:
                nursery.start_soon(self.drain, site, group)

    async def drain(self, site, group):
        with trio.move_on_after(TIMEOUT):
            await self.read(site, group, lambda: not self.unread(group))
        if unread := self.unread(group):
            raise Violation(f"group {group} never gets {len(unread)} records, first {unread[0]}")

    async def read(self, site, group, is_done):
        async with site.client("client-1") as client, self._member(client, group) as member:
            while not is_done():
                for record in await member.read(max_wait=0.2):
                    entry = Entry.of(record)
                    site.cluster.trace.note(group, f"gets {entry} from {record.topic}-{record.partition}")
                    self._ledger.deliver(group, (record.topic, record.partition), entry)
                    if group == QUEUE and POISON in entry.value:
                        self._ledger.rejected.add(entry.value)
                        member.reject(record)
                    elif group == QUEUE:
                        member.acknowledge(record)

    def _member(self, client, group):
        if group == QUEUE:
            return ShareConsumer(client, group=group, topics=[JOBS], prefetch=False)
        return Consumer(
            client,
            group=group,
            group_protocol=group,
            topics=sorted({topic for topic, _ in self.places}),
            auto_offset_reset="earliest",
            isolation_level="read_committed",
            **({"session_timeout": 3, "heartbeat_interval": 1} if group == "classic" else {}),
        )
