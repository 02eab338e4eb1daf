"""No service starts in silence on a topic that has lost records while it was down."""

import random
from contextlib import asynccontextmanager
from unittest.mock import patch

import pytest
import trio
from crc32c import crc32c

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.background import Background
from barnabas.client.producer import Producer
from barnabas.connect.herder.herder import Herder
from barnabas.connect.herder.settings import HerderSettings
from barnabas.connect.runtime.worker import Worker
from barnabas.registry.log.reader import LogReader
from barnabas.registry.process import _follow
from barnabas.registry.settings import RegistrySettings
from barnabas.registry.state import State
from barnabas.runtime.failure import NodeFailure
from barnabas.service.own_topics import MARKS, witness_of
from barnabas.service.topic_log import RecordsLost
from barnabas.sql.engine.commands.log import CommandLog
from barnabas.sql.engine.settings import Connections, EngineSettings
from barnabas.storage.disk.journal_replay import replay_journal
from tests.simulation.scripted.registry.one_registry import play_registry
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import DIRECTORY, START_MS
from tests.simulation.world.disk import SimulatedDisk

TOPIC = "own_command_topic"


async def registry(cluster, client):
    """Each of these starts a service, writes `Marked` to TOPIC, and ends without a last word."""
    reader = LogReader(client, TOPIC, State())
    async with Background() as nursery:
        await nursery.start(_follow, client, RegistrySettings(cluster.bootstrap, topic=TOPIC), reader)
        await reader.append_decided(lambda: [(MARKS["schemas"], b'{"a":"Marked"}')])


async def sql(cluster, client):
    async with Background() as nursery:
        await nursery.start((log := CommandLog(EngineSettings(Connections(cluster.bootstrap)), client, "own")).follow)
        await log.secret(b"Marked")


@asynccontextmanager
async def herder(cluster, kind):
    given = {"bootstrap.servers": cluster.bootstrap, "group.id": "workers"}
    for each in "config", "offset", "status":
        given[f"{each}.storage.topic"] = TOPIC if each == kind else each
    settings = HerderSettings.parse(given | {"offset.storage.partitions": "2", "status.storage.partitions": "1"})
    async with (
        Worker(settings, network=cluster.network.at("client-0"), rng=random.Random(1), threads=False) as worker,
        Herder.open(worker, settings, "one") as opened,
    ):
        yield opened


async def configs(cluster, client):
    async with herder(cluster, "config") as opened:
        with patch.object(opened.loggers, "check"):  # it refuses if an earlier test has set up an embedded log
            await opened.set_level_everywhere("Marked", "INFO")


async def offsets(cluster, client):
    async with herder(cluster, "offset"), Producer(client) as producer:
        await producer.send(TOPIC, b'{"a":"Marked"}', key=b'["a",{}]', partition=1)
        await trio.sleep(11)


async def stopped(cluster, client):
    async with herder(cluster, "offset") as opened:
        async with Producer(client) as producer:
            await producer.send(TOPIC, b'{"a":"Marked"}', key=b'["a",{}]', partition=1)
        await opened.stop()


async def spoil(cluster, change):
    await (broker := cluster.brokers[0]).kill()
    (platter,) = broker.platters.values()
    replay_journal(SimulatedDisk(platter, DIRECTORY))  # or else it would restore the records
    log = next(inode for _, inode in platter.files() if b"Marked" in inode.data)
    change(log.data, log.data.index(b"Marked"))
    broker.start()
    await until(cluster.is_ready, 60.0, "the broker is not back")


async def cut(cluster, client):
    await spoil(cluster, lambda data, at: data.__delitem__(slice(at, None)))


async def hollow(cluster, client):
    """The batch keeps its offsets and loses its records. To a reader, that is a hole."""

    def empty(data, at):
        start = 0
        while (end := start + 12 + int.from_bytes(data[start + 8 : start + 12])) <= at:
            start = end
        rest = bytes(data[start + 21 : start + 57]) + bytes(4)
        data[start + 8 : end] = (49).to_bytes(4) + data[start + 12 : start + 17] + crc32c(rest).to_bytes(4) + rest

    await spoil(cluster, empty)


async def delete(cluster, client):
    await Admin(client).delete_topics([TOPIC])


async def replace(cluster, client):
    await delete(cluster, client)
    await Admin(client).create_topics([NewTopic(TOPIC, 1, 1, {"cleanup.policy": "compact"})])
    await fill(client)


async def refill(cluster, client):
    await cut(cluster, client)
    await fill(client)


async def fill(client):
    async with Producer(client) as producer:
        await producer.send_columns(TOPIC, [None] * 9, keys=[MARKS["schemas"]] * 9)


@pytest.mark.costly
@pytest.mark.parametrize(
    ("run", "lose", "sign"),
    [
        *((run, cut, "ends at offset") for run in (registry, sql, configs)),
        *((run, hollow, "has a hole") for run in (registry, sql, configs)),
        (offsets, delete, r"was deleted\."),
        (registry, refill, "was cut at offset"),
        (registry, delete, r"was deleted\."),
        (registry, replace, "created again"),
    ],
)
def test_a_loss_stops_every_start_until_the_witness_is_deleted(run, lose, sign):
    witness = witness_of("config" if run is offsets else TOPIC)

    async def script(cluster, client, nursery):
        await run(cluster, client)
        await lose(cluster, client)
        for _ in range(2):
            with pytest.raises((RecordsLost, NodeFailure), match=f"{TOPIC} .*{sign}.*topic delete {witness}"):
                await run(cluster, client)
        await Admin(client).delete_topics([witness])
        for _ in range(2):
            await run(cluster, client)

    play_registry(script)


@pytest.mark.costly
@pytest.mark.parametrize(("run", "lose"), [(offsets, cut), (stopped, cut)])
def test_a_worker_reports_lost_offsets_once_and_starts(run, lose):
    async def script(cluster, client, nursery):
        await run(cluster, client)
        await lose(cluster, client)
        for reports in 1, 0:
            with patch("barnabas.service.witness.log") as log:
                await run(cluster, client)
            assert log.error.call_count == reports

    play_registry(script)


@pytest.mark.costly
@pytest.mark.parametrize("is_witnessed", [True, False])
def test_the_holes_of_compaction_are_no_loss(is_witnessed):
    async def script(cluster, client, nursery):
        eager = {"cleanup.policy": "compact", "segment.ms": "60000", "min.cleanable.dirty.ratio": "0"}
        await Admin(client).create_topics([NewTopic(TOPIC, 1, 1, eager)])
        await registry(cluster, client)
        async with Producer(client) as producer:
            for timestamp in 1, START_MS + 600_000:  # the second one begins a segment
                await producer.send(TOPIC, None, key=MARKS["schemas"], timestamp=timestamp)
        if is_witnessed:
            await registry(cluster, client)
        (platter,) = cluster.brokers[0].platters.values()

        def copies():
            return sum(inode.data.count(b"Marked") for path, inode in platter.files() if path.endswith(".log"))

        await until(lambda: copies() == is_witnessed, 200, "not cleaned")
        await registry(cluster, client)

    play_registry(script)


def test_the_copy_of_another_clusters_witness_stops_nothing():
    async def script(cluster, client, nursery):
        await Admin(client).create_topics([NewTopic(witness_of(TOPIC), 1, 1)])
        async with Producer(client) as producer:
            await producer.send(witness_of(TOPIC), b'{"topic_id":"","ends":{"0":9}}', key=f"other/{TOPIC}".encode())
        await registry(cluster, client)

    play_registry(script)


def test_only_a_start_from_nothing_says_so_and_a_new_leader_epoch_is_no_loss():
    async def script(cluster, client, nursery):
        for is_first in True, False, False:
            with patch("barnabas.service.witness.log") as log:
                await registry(cluster, client)
            assert ("no saved state" in str(log.mock_calls)) == is_first
            await cluster.brokers[0].kill()
            cluster.brokers[0].start()
            await until(cluster.is_ready, 60.0, "the broker is not back")

    play_registry(script)
