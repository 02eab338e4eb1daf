"""The producers and groups, and what the cluster has promised them."""

from collections import Counter, defaultdict
from contextlib import asynccontextmanager, suppress
from itertools import count
from typing import NamedTuple

import trio

from barnabas.client.errors import ClientError
from barnabas.client.producer import Producer
from tests.simulation.journeys.applications import now_ms
from tests.simulation.world.cluster import Violation

PLAIN, COMPACTED, TRANSACTIONAL, TIERED, QUIET = TOPICS = ("plain", "compacted", "transactional", "tiered", "quiet")
OFFSETS, TRANSACTIONS = INTERNAL = ("__consumer_offsets", "__transaction_state")
ABORTED = b"aborted"
TIMEOUT = 60.0


class Sent(NamedTuple):
    offset: int
    key: bytes
    value: bytes | None
    at: float


class Applications:
    def __init__(self, site, rng):
        self.promised = defaultdict(dict)
        """The last acknowledged record, by topic and key. Only the compacted topic repeats keys."""
        self.commits = {}
        self.ends = Counter()
        """The lowest offset that each topic may still give out."""
        self._site, self._rng, self._numbers = site, rng, count()

    @asynccontextmanager
    async def running(self):
        """After the block, each application must succeed once more. Only then does the quiet topic get a record."""
        ending = trio.Event()
        works = dict.fromkeys((PLAIN, COMPACTED, TIERED, QUIET), self._write)
        works |= {"one": self._transact, "other": self._transact, "groups": self._commit}

        async def keep_on(name):
            if name == QUIET:
                await ending.wait()
            more = {"transactional_id": name, "transaction_timeout": 5} if works[name] == self._transact else {}
            while name in works:
                with suppress(ClientError):
                    async with self._site.client("client-1") as client, Producer(client, **more) as producer:
                        while name in works:
                            is_last = ending.is_set()
                            await works[name](producer, name)
                            if is_last:
                                del works[name]
                            await self._pause()
                await self._pause()

        async with trio.open_nursery() as nursery:
            for name in works:
                nursery.start_soon(keep_on, name)
            yield
            ending.set()
            nursery.cancel_scope.relative_deadline = TIMEOUT
        if works:
            raise Violation(f"the cluster does not serve the writers {list(works)}")

    async def _pause(self):
        await trio.sleep(self._rng.uniform(0.1, 0.7))

    async def _send(self, producer, topic, kind):
        key = b"%d" % next(self._numbers)
        value = (kind + key).ljust(150, b".")
        if topic == COMPACTED:
            key, value = b"%d" % self._rng.randrange(40), value if self._rng.random() < 0.8 else None
            self.promised[topic].pop(key, None)
        least = self.ends[topic]
        stored = await producer.send(topic, value, key=key, partition=0, timestamp=now_ms())
        if stored.offset < min(least, self.ends[topic]):
            raise Violation(f"{topic} reuses offset {stored.offset}, although it knew those below {least}")
        self.ends[topic] = max(self.ends[topic], stored.offset + 1)
        return Sent(stored.offset, key, value, trio.current_time())

    async def _write(self, producer, topic):
        sent = await self._send(producer, topic, b"plain")
        self.promised[topic][sent.key] = sent

    async def _transact(self, producer, _):
        kind, sent = self._rng.choice([ABORTED, b"committed"]), []
        await producer.begin_transaction()
        for _ in range(self._rng.randint(1, 3)):
            sent.append(await self._send(producer, TRANSACTIONAL, kind))
            await self._pause()
        if kind == ABORTED:
            await producer.abort_transaction()
        else:
            await producer.commit_transaction()
            self.promised[TRANSACTIONAL].update((each.key, each) for each in sent)

    async def _commit(self, *_):
        group, offset = f"group-{self._rng.randrange(20)}", self.ends[PLAIN]
        self.commits.pop(group, None)
        await self._site.admin(lambda admin: admin.alter_group_offsets(group, {(PLAIN, 0): offset}))
        self.commits[group] = offset
        await self._pause()
