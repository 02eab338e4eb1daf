"""No service goes on in silence with a topic that is wrong, damaged or shorter."""

from functools import partial
from unittest import mock

import pytest

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.errors import ConfigurationError, UnreadableRecords
from barnabas.client.producer import Producer
from barnabas.connect.api import FatalError
from barnabas.connect.herder.config_store import ConfigStore
from barnabas.connect.runtime.offsets.topic import TopicStore
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.registry.log.reader import LogReader
from barnabas.registry.process import ensure_topic
from barnabas.registry.settings import RegistrySettings
from barnabas.registry.state import State
from barnabas.service.changes import Changes
from barnabas.service.topic_log import CompactedTopic, RecordsLost, TopicLog
from barnabas.sql.engine.commands.log import CommandLog
from barnabas.sql.engine.settings import Connections, EngineSettings
from tests.simulation.scripted.registry.one_registry import play_registry

TOPIC = "own_command_topic"


async def registry(cluster, client, nursery):
    """Each of these starts a service's log, and returns the function that reads it to its end."""
    await ensure_topic(client, RegistrySettings(cluster.bootstrap, topic=TOPIC))
    await nursery.start((reader := LogReader(client, TOPIC, State())).run)
    return reader.catch_up


async def configs(cluster, client, nursery):
    store = ConfigStore(TopicLog(client, CompactedTopic(TOPIC, 1, 1, {}), "workers"), Changes())
    await nursery.start(store.follow)
    return store.catch_up


async def statuses(cluster, client, nursery):
    await nursery.start((log := TopicLog(client, CompactedTopic(TOPIC, 1, 1, {}))).follow, lambda *_: None)
    return log.catch_up


async def offsets(cluster, client, nursery):
    store = TopicStore(
        TOPIC, WorkerSettings.parse({"bootstrap.servers": "unused:1"}), lambda _: cluster.client("client-0")
    )
    await store.read("a")
    return partial(store.read, "a")


async def sql(cluster, client, nursery):
    await nursery.start((log := CommandLog(EngineSettings(Connections(cluster.bootstrap)), client, "own")).follow)
    return log.catch_up


pytestmark = pytest.mark.parametrize("start", [registry, configs, statuses, offsets, sql])


async def create(cluster, records, policy="compact"):
    async with cluster.client("client-0") as client, Producer(client) as producer:
        await Admin(client).create_topics([NewTopic(TOPIC, 1, 1, {"cleanup.policy": policy})])
        for number in range(records):
            await producer.send(TOPIC, b'{"a":"Marked %d"}' % number, key=b'{"keytype":"NOOP","magic":0}', timestamp=1)


def damage(cluster, text):
    (platter,) = cluster.brokers[0].platters.values()
    log = next(inode for path, inode in platter.files() if path.endswith(".log") and text in inode.data)
    platter.rot(log, log.data.index(text), platter.random)


def test_a_topic_that_is_not_compacted(start):
    async def script(cluster, client, nursery):
        await create(cluster, 1, "delete")
        with pytest.raises((ConfigurationError, FatalError), match=r"must have cleanup\.policy=compact"):
            await start(cluster, client, nursery)

    play_registry(script)


def test_a_damaged_batch(start):
    async def script(cluster, client, nursery):
        await create(cluster, 2)
        damage(cluster, b"Marked 0")
        with pytest.raises(UnreadableRecords, match=f"{TOPIC}.*good copy"):
            await start(cluster, client, nursery)

    play_registry(script)


@pytest.mark.parametrize("records", [1, 5], ids=["shorter", "longer"])
def test_a_topic_that_is_replaced(start, records):
    async def script(cluster, client, nursery):
        await create(cluster, 3)
        catch_up = await start(cluster, client, nursery)
        await Admin(client).delete_topics([TOPIC])
        await create(cluster, records)
        await client.refresh([TOPIC])
        with pytest.raises(RecordsLost, match="created again"):
            await catch_up()

    play_registry(script)


def test_a_topic_that_is_shorter_under_the_same_id(start):
    async def script(cluster, client, nursery):
        await create(cluster, 3)
        catch_up = await start(cluster, client, nursery)
        await Admin(client).delete_topics([TOPIC])
        await create(cluster, 1)
        with pytest.raises(RecordsLost, match="ends before"):
            await catch_up()

    with mock.patch("barnabas.service.topic_log.Cursor._check_same_topic"):
        play_registry(script)
