"""Scans of a topic, while transactions write to it, its start moves, and connections and the broker fail.

A reading may raise an error. If it ends without one, it has just the committed records of its extent, in order.
"""

from __future__ import annotations

import random
from contextlib import suppress

import trio

from barnabas.client import Admin, ClientError, Producer
from barnabas.frames import fetching
from barnabas.frames.fetching import Pass, fix_extent
from tests.simulation.client.small_cluster import HOSTS, WATCHER, play, trouble

TOPIC, PARTITIONS, SECONDS = "scanned", 2, 20.0


class Abort(Exception):
    pass


class Story:
    def __init__(self, seed):
        self.rng = random.Random(f"{seed}/scans")
        self.sent = {}
        """By partition and offset: the timestamp, and whether it is committed, or None if the writer cannot know."""
        self.readings = []

    async def run(self, cluster):
        async with cluster.client(WATCHER) as client:
            await Admin(client).create_topics({TOPIC: PARTITIONS})
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._write, client)
                nursery.start_soon(self._trim, client)
                for host in HOSTS:
                    nursery.start_soon(self._scan, cluster, host)
                await trouble(cluster, self.rng, seconds=SECONDS, longest=2.0)
                nursery.cancel_scope.cancel()
        assert any(found for _, found in self.readings), "no reading has ended"
        for extent, found in self.readings:
            self._check(extent, found)

    async def _write(self, client):
        while True:
            with suppress(ClientError):
                async with Producer(client, transactional_id="writer") as producer:
                    while True:
                        await self._transact(producer)

    async def _transact(self, producer):
        own, outcome = {}, None
        try:
            async with producer.transaction():
                for _ in range(self.rng.randint(1, 4)):
                    timestamp, partition = self.rng.randrange(100), self.rng.randrange(PARTITIONS)
                    sent = await producer.send(TOPIC, b"", partition=partition, timestamp=timestamp)
                    own[partition, sent.offset] = timestamp
                    await trio.sleep(self.rng.uniform(0, 0.1))
                if self.rng.random() < 0.3:
                    raise Abort
            outcome = True
        except Abort:
            outcome = False
        finally:
            self.sent |= {place: (timestamp, outcome) for place, timestamp in own.items()}

    async def _trim(self, client):
        while True:
            await trio.sleep(self.rng.uniform(0, 4))
            if self.sent:
                partition, offset = self.rng.choice(list(self.sent)[-20:])
                with suppress(ClientError):
                    await Admin(client).delete_records({(TOPIC, partition): offset})

    async def _scan(self, cluster, host):
        while True:
            await trio.sleep(self.rng.uniform(0, 1))
            since, until = self.rng.choice((None, 30)), self.rng.choice((None, 70))
            with suppress(ClientError):
                async with cluster.client(host, request_timeout=3.0) as client:
                    async with fetching.consumer_for(client, {}) as consumer:
                        extent = await fix_extent(consumer, TOPIC, None, since, until)
                    for _ in range(2):
                        self.readings.append((extent, await self._read(client, extent)))
                        await trio.sleep(self.rng.uniform(0, 1))

    async def _read(self, client, extent):
        found = []
        async with fetching.consumer_for(client, {"max_partition_fetch_bytes": 500}) as consumer:
            await (reading := Pass(consumer, extent, extent.spans)).start()
            while columns := await reading.next():
                found += [(columns.partition, offset) for offset in columns.offsets]
        return sorted(found, key=lambda place: place[0])

    def _check(self, extent, found):
        assert found == sorted(set(found)), f"a reading repeats records, or has them out of order: {found}"
        assert all(offset in extent.spans[partition] for partition, offset in found), "a reading passes its end"
        for (partition, offset), (timestamp, is_committed) in self.sent.items():
            is_chosen = offset in extent.spans[partition] and (extent.since or 0) <= timestamp < (extent.until or 100)
            if (partition, offset) in found:
                assert is_committed is not False, f"a reading has the aborted record {partition}@{offset}"
                assert is_chosen, f"a reading has {partition}@{offset}, which is of another time"
            else:
                assert not (is_chosen and is_committed), f"a reading lacks {partition}@{offset} without an error"


def run_scans(seed: int) -> None:
    play(seed, "scans", Story(seed).run)
