"""Links to sources that behave as some releases of Apache Kafka do. A patch of the link's client imitates each."""

from unittest import mock

import pytest
import trio

from barnabas.client.cluster import LAST_VERSION_WITH_NAMES, Cluster
from barnabas.client.network.connection import ClientConnection
from barnabas.client.producer import Producer
from barnabas.metadata.mirror_records import StopReason
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.describe_configs import DescribeConfigsResponse
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.messages.metadata import MetadataResponse
from barnabas.protocol.types import ZERO_UUID
from tests.simulation.mirror.sites import LINK, TIMEOUT, play, until_copied
from tests.simulation.mirror.test_copies import (
    PLACE,
    in_two_clusters,
    linked,
    miss_a_tombstone,
    stop_of,
    trim,
    values,
    write,
)
from tests.simulation.scripted.script import until
from tests.simulation.world.anatomy import mirroring_of
from tests.simulation.world.cluster import START_MS


def answers(change):
    """`change(request, response)` may alter each answer that a link gets."""
    original = Cluster.request

    async def request(cluster, connection, message, *more, **options):
        response = await original(cluster, connection, message, *more, **options)
        if "mirror" in cluster.client_id:
            change(message, response)
        return response

    return mock.patch.object(Cluster, "request", request)


def fetched(response):
    topics = response.responses if isinstance(response, FetchResponse) else ()
    return [data for topic in topics for data in topic.partitions]


def without_ids():
    """With `inter.broker.protocol.version` below 2.8."""

    def change(_, response):
        for topic in response.topics if isinstance(response, MetadataResponse) else ():
            topic.topic_id = ZERO_UUID

    return answers(change)


def fetching_by_name():
    """Before Kafka 3.1."""
    original = ClientConnection.versions_of

    def versions_of(connection, key):
        return (0, LAST_VERSION_WITH_NAMES) if key == ApiKey.FETCH else original(connection, key)

    return mock.patch.object(ClientConnection, "versions_of", versions_of)


async def make_again(source):
    await source.admin(lambda admin: admin.delete_topics(["t"]))
    await until(lambda: not source.replicas(*PLACE), TIMEOUT, "the topic is still there")
    await source.create("t")
    await write(source, b"x", b"y", b"z")


@in_two_clusters()
async def test_a_topic_without_an_id_is_known_by_its_last_copied_batch(source, target):
    with without_ids():
        await linked(source, target, b"a")
        await target.alter_link(paused=1)
        await write(source, b"b")
        await target.alter_link(paused=0)
        await until_copied(source, target, ["t"])

        await target.alter_link(paused=1)
        await make_again(source)
        await trim(source, 1)
        await target.alter_link(paused=0)
        assert await stop_of(target) == (StopReason.TOPIC_REPLACED, 0)
        assert await values(target) == {0: b"a", 1: b"b"}


@pytest.mark.parametrize("oddity", [without_ids, fetching_by_name])
def test_a_topic_that_is_made_again_between_two_fetches_by_name_adds_nothing(oddity):
    async def script(source, target):
        await source.create("t")
        await write(source, bytes(5000))
        await target.link_to(source, throttle=1000)
        await until_copied(source, target, ["t"])
        await make_again(source)
        assert await stop_of(target) == (StopReason.TOPIC_REPLACED, 0)
        assert list(await values(target)) == [0]

    with oddity():
        play(1, script)


def over_quota(response):
    response.responses, response.throttle_time_ms = [], 300


def slow_bucket(response):
    for data in fetched(response):
        data.records = None


@pytest.mark.parametrize("withhold", [over_quota, slow_bucket])
def test_fetches_shrink_until_the_source_serves_them(withhold):
    def change(_, response):
        if sum(len(data.records or b"") for data in fetched(response)) > 100_000:
            withhold(response)

    async def script(source, target):
        await linked(source, target, *[bytes(30_000)] * 10)

    with answers(change):
        play(1, script)


@pytest.mark.parametrize(("withhold", "problem"), [(over_quota, "quota"), (slow_bucket, "nothing from offset 1")])
def test_a_source_that_sends_nothing_shows_as_lag_and_as_a_problem(withhold, problem):
    async def script(source, target):
        await linked(source, target, b"a")
        with answers(lambda request, response: isinstance(request, FetchRequest) and withhold(response)):
            await trio.sleep(1)
            await write(source, b"b")
            await trio.sleep(15)
            assert target.progress(*PLACE).lag_seconds >= 14
            assert problem in target.progress(*PLACE).problem
        await until_copied(source, target, ["t"])

    play(1, script)


@pytest.mark.parametrize("policy", ["compact", "delete"])
def test_a_transaction_that_ends_without_a_marker_is_noticed_in_a_busy_partition(policy):
    def change(_, response):
        for data in fetched(response):
            data.last_stable_offset = data.high_watermark

    async def script(source, target):
        await linked(source, target, b"a", cleanup_policy=policy)
        async with source.client() as client, Producer(client, transactional_id="open") as producer:
            await producer.begin_transaction()
            for _ in range(8):
                await producer.send("t", b"open", key=b"k", timestamp=START_MS)
                await trio.sleep(1)
            shown = target.mirror(*PLACE).stop_detail if policy == "compact" else target.progress(*PLACE).problem
            assert "the transaction at 1" in shown

    with answers(change):
        play(1, script)


@in_two_clusters()
async def test_a_link_may_be_paused_just_as_the_source_answers(source, target):
    await linked(source, target, b"a")
    [node] = target.cluster.nodes
    fetcher, closed = mirroring_of(node)._copier._fetchers[LINK], trio.Event()

    def change(request, response):
        if isinstance(response, MetadataResponse) and request.topics:
            fetcher.close()
            closed.set()

    with answers(change), trio.fail_after(TIMEOUT):
        await closed.wait()
    await target.alter_link(paused=1)
    await write(source, b"b")
    await target.alter_link(paused=0)
    await until_copied(source, target, ["t"])


@in_two_clusters(settings={"log.cleaner.backoff.ms": 500})
async def test_cleaned_records_wait_while_the_source_hides_its_settings(source, target):
    def hide(_, response):
        for result in response.results if isinstance(response, DescribeConfigsResponse) else ():
            result.error_code, result.configs = ErrorCode.TOPIC_AUTHORIZATION_FAILED, []

    def complains():
        return (progress := target.progress(*PLACE)) and "TOPIC_AUTHORIZATION_FAILED" in progress.problem

    cleaned = {"cleanup_policy": "compact", "segment_ms": 1, "min_cleanable_dirty_ratio": 0}
    await linked(source, target, b"a", delete_retention_ms=1000, **cleaned)
    await miss_a_tombstone(source, target)
    with answers(hide):
        await target.alter_link(paused=0)
        await until(complains, TIMEOUT, "no problem shows")
        assert await values(target) == {0: b"a"}
    assert await stop_of(target) == (StopReason.OUTRUN, 0)
