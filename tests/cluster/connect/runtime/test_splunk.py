"""The Splunk sink on a worker, against a stand-in for HEC."""

import pytest

from tests.cluster.connect.runtime.test_sinks import produce, until_committed
from tests.support.client.suite import new_topic
from tests.support.connect.hec_server import POISON, TOKEN, hec_server
from tests.support.connect.tasks import committed, make_worker, running, until, values_of

pytestmark = pytest.mark.cluster
ACKS = {"splunk.hec.ack.enabled": "true", "splunk.hec.ack.poll.interval": "1"}


@pytest.fixture
def server():
    with hec_server() as server:
        yield server


@pytest.fixture
async def config(bootstrap, name, server):
    return {
        "name": name,
        "connector.class": "com.splunk.kafka.connect.SplunkSinkConnector",
        "topics": await new_topic(bootstrap, partitions=1),
        "splunk.hec.uri": server.url,
        "splunk.hec.token": TOKEN,
        "errors.retry.delay.max.ms": "50",
    }


async def test_a_wrong_token_shows_in_the_status_and_reads_no_further(bootstrap, config, server):
    config |= {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": (dead := f"{config['name']}-dead")}
    await produce(bootstrap, config["topics"], POISON, "", *range(5000))
    server.indexer.token = "another"
    settings = {"barnabas.connect.unhealthy.after.ms": "100"}
    async with make_worker(bootstrap, settings=settings) as worker, running(worker, config) as task:
        await until(lambda: "Invalid token" in str(task.heard.traces) and task.statistics.retries > 5)
        assert TOKEN not in str(task.heard.traces)
        assert task.statistics.records_read <= 1000
        server.indexer.token = TOKEN
        await until_committed(bootstrap, config, 5002)
    assert server.indexer.values == list(map(str, range(5000)))
    assert (await values_of(bootstrap, dead), task.statistics.record_errors) == ([POISON], 1)


async def test_what_splunk_has_not_confirmed_outlives_a_crash(bootstrap, config, server):
    indexer = server.indexer
    indexer.acks, indexer.is_indexing = True, False
    await produce(bootstrap, config["topics"], *"ab")
    async with make_worker(bootstrap) as worker:
        async with running(worker, config | ACKS, crash=True):
            await until(lambda: sum(each.path.endswith("/ack") for each in server.requests) > 1)
            assert not any((await committed(bootstrap, config["name"])).values())
        indexer.is_indexing = True
        async with running(worker, config | ACKS):
            await until_committed(bootstrap, config, 2)
    assert indexer.values == list("abab")


@pytest.mark.parametrize(("more", "stored"), [({}, "ab"), (ACKS, "abab")])
async def test_restarts_for_a_bad_record_repeat_no_event(bootstrap, config, server, more, stored):
    server.indexer.acks = bool(more)
    await produce(bootstrap, config["topics"], "a", "b", POISON, *range(600))
    settings = {"offset.flush.interval.ms": "60000"}
    async with make_worker(bootstrap, settings=settings) as worker, running(worker, config | more) as task:
        await until(lambda: len(task.heard.traces) > 1)
    assert "Invalid data format" in task.heard.traces[0]
    assert server.indexer.values == list(stored)
    assert await committed(bootstrap, config["name"]) == {(config["topics"], 0): 2}
