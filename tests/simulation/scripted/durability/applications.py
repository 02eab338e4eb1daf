"""Clients that live through all power cuts without a restart, and what the cluster has promised them."""

from collections import defaultdict
from contextlib import suppress
from itertools import count

import trio

from barnabas.client import Admin, ClientError, Consumer, NewTopic, Producer
from barnabas.storage.disk.journal import LARGEST_APPEND
from tests.simulation.journeys.applications import now_ms
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import Violation

PLAIN, COMPACTED, TRANSACTIONAL, AGAIN = "plain", "compacted", "transactional", "again"
PARTITIONS = 2
"""Of the plain topic."""
PATIENCE = 600.0
_ABORTED = b"aborted"
_LARGE_CHANCE = 0.03
_MARKER_SECONDS = 5.0


class _Rounds:
    """For `async for`: a pause before each round, and one more round after the ending."""

    def __init__(self, ending, rng, pause):
        self._ending, self._rng, self._pause, self._was_last = ending, rng, pause, False

    def __aiter__(self):
        return self

    async def __anext__(self):
        if self._was_last:
            raise StopAsyncIteration
        await trio.sleep(self._rng.uniform(0, 2 * self._pause))
        self._was_last = self._ending.is_set()


class Applications:
    def __init__(self, site, rng):
        self.promised = defaultdict(dict)
        """By topic id, partition and key: the offset and value of the last record that was acknowledged or read."""
        self.commits = {}
        self.ending = trio.Event()
        """Each client then succeeds once more, and ends."""
        self._position = 0
        self._site, self._rng, self._numbers = site, rng, count()

    async def run(self):
        works = [self._write_plain, self._write_hastily, self._write_keys, self._read, self._commit_offsets]
        works += [self._transact, self._keep_a_transaction_open, self._create_again, self._move]
        async with trio.open_nursery() as nursery:
            for work in works:
                nursery.start_soon(self._run, work)

    async def _run(self, work):
        try:
            async with self._site.cluster.client("client-1") as client:
                await work(client)
        except ClientError as error:
            raise Violation(f"an application must restart: {work.__name__}: {error!r}") from error

    def _rounds(self, pause):
        return _Rounds(self.ending, self._rng, pause)

    async def audit(self):
        site = self._site

        def has_all_markers():
            leader = site.leader(TRANSACTIONAL, 0)
            return leader and leader.last_stable_offset == leader.log.log_end_offset

        await until(has_all_markers, _MARKER_SECONDS, "a transaction hangs")
        for name, index in site.places([PLAIN, COMPACTED, TRANSACTIONAL, AGAIN]):
            records = await site.records(name, index)
            by_key = {key_of(key, offset): (offset, value) for offset, (key, value) in records.items()}
            check_records("the cluster", (name, index), by_key, self.promised[site.topic(name).id, index])
            if name != COMPACTED and len(by_key) < len(records):
                raise Violation(f"{name}-{index} has a record twice")
            if name == AGAIN and len(records) > len(self.promised[site.topic(name).id, index]):
                raise Violation("a topic that was created again has records of the one before")
            if any(value.startswith(_ABORTED) for _, value in records.values()):
                raise Violation("a record of an aborted transaction is visible")
        async with site.client() as client:
            for group, offset in self.commits.items():
                found = (await Admin(client).group_offsets(group)).get((PLAIN, 0))
                if found is None or found.offset < offset:
                    raise Violation(f"{group} lacks its promised offset {offset}: {found}")

    async def _send(self, producer, name, index=0, *, key=None, kind=b"", size=None):
        """Returns a function that makes the record a promised one."""
        number, topic = b"%d" % next(self._numbers), self._site.topic(name)
        key, value = key or number, (kind + number).ljust(size or self._rng.choice([10, 100, 700]), b".")
        stored = await producer.send(name, value, key=key, partition=index, timestamp=now_ms())
        return lambda: self.promised[topic.id, index].update({key: (stored.offset, value)})

    async def _write_plain(self, client):
        async def write(index):
            async for _ in self._rounds(0.1):
                size = LARGEST_APPEND + 1 if self._rng.random() < _LARGE_CHANCE else None
                (await self._send(producer, PLAIN, index, size=size))()

        async with Producer(client, delivery_timeout=PATIENCE) as producer, trio.open_nursery() as nursery:
            for index in range(PARTITIONS):
                nursery.start_soon(write, index)

    async def _write_hastily(self, client):
        """A leader that is cut off takes these, and truncates them later. Only a reader makes them promised."""
        async with Producer(client, acks=1, delivery_timeout=PATIENCE) as producer:
            async for _ in self._rounds(0.3):
                for _ in range(3):
                    await producer.send_soon(PLAIN, b"hasty", partition=0, timestamp=now_ms())
                    await trio.sleep(self._rng.uniform(0, 0.002))

    async def _write_keys(self, client):
        async with Producer(client, delivery_timeout=PATIENCE) as producer:
            async for _ in self._rounds(0.1):
                (await self._send(producer, COMPACTED, key=b"%d" % self._rng.randrange(4)))()

    async def _read(self, client):
        async def read():
            async for record in consumer:
                promised[key_of(record.key, record.offset)] = (record.offset, record.value)
                self._position = record.offset + 1

        promised = self.promised[self._site.topic(PLAIN).id, 0]
        async with (
            Consumer(client, isolation_level="read_uncommitted", auto_offset_reset="none") as consumer,
            trio.open_nursery() as nursery,
        ):
            await consumer.assign({(PLAIN, 0): 0})
            nursery.start_soon(read)
            await self.ending.wait()
            nursery.cancel_scope.cancel()

    async def _commit_offsets(self, client):
        async for _ in self._rounds(0.2):
            group, offset = f"group-{self._rng.randrange(3)}", self._position
            with suppress(ClientError):
                if not any((await Admin(client).alter_group_offsets(group, {(PLAIN, 0): offset})).values()):
                    self.commits[group] = offset

    def _transactional(self, client, name):
        return Producer(client, transactional_id=name, transaction_timeout=PATIENCE, delivery_timeout=PATIENCE)

    async def _transact(self, client):
        async with self._transactional(client, "busy") as producer:
            async for _ in self._rounds(0.2):
                kind = self._rng.choice([_ABORTED, b"committed"])
                await producer.begin_transaction()
                promises = [await self._send(producer, TRANSACTIONAL, kind=kind) for _ in range(2)]
                await (producer.abort_transaction() if kind == _ABORTED else producer.commit_transaction())
                for promise in promises if kind != _ABORTED else ():
                    promise()

    async def _keep_a_transaction_open(self, client):
        async with self._transactional(client, "idle") as producer, producer.transaction():
            (await self._send(producer, TRANSACTIONAL))()
            await self.ending.wait()
            (await self._send(producer, TRANSACTIONAL))()

    async def _create_again(self, client):
        site = self._site

        async def insist(call, is_done):
            while not is_done():
                with suppress(ClientError):
                    await call(Admin(client))
                await trio.sleep(0.2)

        async for _ in self._rounds(0.3):
            await insist(lambda admin: admin.delete_topics([AGAIN]), lambda: not site.topic(AGAIN))
            new = NewTopic(AGAIN, 1, len(site.cluster.brokers))
            await insist(lambda admin, new=new: admin.create_topics([new]), lambda: site.topic(AGAIN))
            async with site.client("client-1") as own, Producer(own, delivery_timeout=PATIENCE) as producer:
                for _ in range(self._rng.randint(1, 6)):
                    (await self._send(producer, AGAIN))()

    async def _move(self, client):
        async for _ in self._rounds(0.4):
            node, place = self._rng.choice(self._site.cluster.brokers), (PLAIN, self._rng.randrange(PARTITIONS))
            if len(paths := node.settings.list("log.dirs")) > 1:
                with suppress(ClientError):
                    await Admin(client).move_replicas(node.id, {place: self._rng.choice(paths)})


def key_of(key, offset):
    """Records with acks=1 have no key, and a retry may repeat them."""
    return b"offset %d" % offset if key is None else bytes(key)


def check_records(holder, place, records, promised):
    """Both have each key's last offset and value. In the compacted topic, a later record may replace a promised one."""
    for key, (offset, value) in promised.items():
        found = records.get(key, (-1, None))
        if found != (offset, value) and (place[0] != COMPACTED or found[0] <= offset):
            raise Violation(f"{holder} lacks the promised offset {offset} of {place}")
