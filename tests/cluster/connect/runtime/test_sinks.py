"""Sink tasks: commits, back-pressure, rebalances, dead letters and offsets."""

from __future__ import annotations

import threading
from contextlib import AsyncExitStack

import pytest

from barnabas.client import Admin, Consumer, Producer
from barnabas.connect import DataError, RetriableError, Sink
from barnabas.connect.api import Converter
from barnabas.connect.transforms import patterns
from barnabas.testing import embedded
from tests.support.client.suite import new_topic
from tests.support.connect.http_server import http_server
from tests.support.connect.tasks import committed, make_worker, records_of, running, until
from tests.support.logs import capture_logs

pytestmark = pytest.mark.cluster
LETTERS = {"errors.tolerance": "all", "errors.deadletterqueue.context.headers.enable": "true"}


@pytest.fixture
def taken():
    return []


@pytest.fixture
def keeper(taken):
    class Keeper(Sink):
        def put(self, records):
            taken.extend(record.value for record in records)

    return Keeper


@pytest.fixture
async def topic(bootstrap):
    return await new_topic(bootstrap, partitions=1)


@pytest.fixture
def config(name, topic):
    return {"name": name, "connector.class": "Keeper", "topics": topic, "consumer.override.fetch.max.wait.ms": "20"}


async def produce(bootstrap, topic, *values, **options):
    async with Producer(bootstrap) as producer:
        await producer.send_columns(topic, [str(value).encode() for value in values], **options)


async def until_committed(bootstrap, config, offset):
    async def is_there():
        return await committed(bootstrap, config["name"]) == {(config["topics"], 0): offset}

    await until(is_there)


async def test_a_sink_goes_on_from_its_groups_offsets_which_can_be_altered(bootstrap, topic, config, keeper, taken):
    place = {"kafka_topic": topic, "kafka_partition": 0}

    async def run_until(count):
        async with running(worker, config) as task:
            await until(lambda: len(taken) >= count)
        assert task.heard.topics == {topic}

    async with make_worker(bootstrap, [keeper], {"offset.flush.interval.ms": "600000"}) as worker:
        await produce(bootstrap, topic, "a", "b")
        await run_until(2)
        assert await worker.offsets(config) == [{"partition": place, "offset": {"kafka_offset": 2}}]
        await produce(bootstrap, topic, "c")
        await run_until(3)
        await worker.alter_offsets(config, [{"partition": place, "offset": {"kafka_offset": "1"}}])
        await run_until(5)
        await worker.alter_offsets(config, [{"partition": place, "offset": None}])
        assert await worker.offsets(config) == []
        await run_until(8)
        await worker.reset_offsets(config)
        await worker.reset_offsets(config)
        assert await worker.offsets(config) == []
    assert "".join(taken) == "abc" + "bc" + "abc"


async def test_only_what_flush_allows_is_committed(bootstrap, topic, config, keeper, taken):
    class Lagging(keeper):
        def flush(self, offsets):
            return {place: offset - 1 for place, offset in offsets.items()}

    await produce(bootstrap, topic, "a", "b", "c")
    async with make_worker(bootstrap, [Lagging]) as worker, running(worker, config | {"connector.class": "Lagging"}):
        await until_committed(bootstrap, config, 2)
    assert await committed(bootstrap, config["name"]) == {(topic, 0): 2}


async def test_a_sink_that_has_failed_is_not_flushed(bootstrap, topic, config, taken):
    class Forgetful(Sink):
        def put(self, records):
            if records[0].value == "b":
                raise OSError("the buffer is gone")

        def flush(self, offsets):
            taken.append(offsets)

    await produce(bootstrap, topic, "a", "b")
    config |= {"connector.class": "Forgetful", "consumer.override.max.poll.records": "1"}
    settings = {"offset.flush.interval.ms": "600000", "barnabas.connect.restart.enable": "false"}
    async with make_worker(bootstrap, [Forgetful], settings) as worker, running(worker, config) as task:
        await until(lambda: task.state == "FAILED")
    assert (taken, await committed(bootstrap, config["name"])) == ([], {})


@pytest.mark.parametrize("method", ["start", "open", "put", "flush"])
async def test_a_target_that_is_down_holds_the_task_back_and_loses_nothing(bootstrap, topic, config, taken, method):
    is_up = threading.Event()

    def reach(name):
        if name == method and not is_up.is_set():
            raise RetriableError("down", after=0.005)

    class Outage(Sink):
        def start(self):
            reach("start")

        def open(self, partitions):
            reach("open")

        def put(self, records):
            reach("put")
            taken.extend(int(record.value) for record in records)
            self.context.request_commit()

        def flush(self, offsets):
            reach("flush" if offsets else "nothing")

    await produce(bootstrap, topic, *range(100))
    config |= {"connector.class": "Outage", "consumer.override.max.poll.records": "10"}
    settings = {"offset.flush.interval.ms": "600000"}
    async with make_worker(bootstrap, [Outage], settings) as worker, running(worker, config) as task:
        await until(lambda: task.statistics.retries > 10)
        assert task.statistics.records_read <= 10
        assert await committed(bootstrap, config["name"]) == {}
        is_up.set()
        await until_committed(bootstrap, config, 100)
    assert (taken, task.heard.states) == (list(range(100)), ["RUNNING"])


async def test_a_sink_rewinds_to_offsets_of_its_own(bootstrap, topic, config, keeper, taken):
    class Knowing(keeper):
        def open(self, partitions):
            self.context.rewind(dict.fromkeys(partitions, 2))

    await produce(bootstrap, topic, "a", "b", "c", "d")
    async with make_worker(bootstrap, [Knowing]) as worker, running(worker, config | {"connector.class": "Knowing"}):
        await until_committed(bootstrap, config, 4)
    assert taken == ["c", "d"]


async def test_a_paused_sink_takes_nothing(bootstrap, topic, config, keeper, taken):
    flushes = []

    class Counting(keeper):
        def flush(self, offsets):
            flushes.append(offsets)

    config |= {"connector.class": "Counting"}
    async with make_worker(bootstrap, [Counting]) as worker, running(worker, config) as task:
        await produce(bootstrap, topic, "a")
        await until(lambda: taken)
        task.pause()
        await until(lambda: task.state == "PAUSED")
        await produce(bootstrap, topic, "b")
        flushes.clear()
        await until(lambda: len(flushes) > 3)
        assert taken == ["a"]
        task.resume()
        await until(lambda: taken == ["a", "b"])


async def test_tasks_hand_over_partitions_without_a_repeat(bootstrap, config, keeper, taken):
    topic, owners = await new_topic(bootstrap, partitions=2), {}

    class Sharing(keeper):
        def open(self, partitions):
            owners.update(dict.fromkeys(partitions, self.context.task))

        def close(self, partitions):
            assert [owners.pop(place) for place in partitions] == [self.context.task] * len(partitions)

    async def send(word):
        for partition in (0, 1):
            await produce(bootstrap, topic, f"{word}{partition}", partition=partition)
        await until(lambda: {f"{word}0", f"{word}1"} <= set(taken))

    config |= {"connector.class": "Sharing", "topics": topic, "consumer.override.heartbeat.interval.ms": "20"}
    async with make_worker(bootstrap, [Sharing], {"offset.flush.interval.ms": "600000"}) as worker:
        async with running(worker, config) as first:
            await send("a")
            async with running(worker, config, number=1) as second:
                await until(lambda: set(owners.values()) == {0, 1})
                await send("b")
            await send("c")
        assert first.heard.states == second.heard.states == ["RUNNING"]
    assert sorted(taken) == ["a0", "a1", "b0", "b1", "c0", "c1"]


async def test_a_task_does_not_wait_for_the_session_of_its_dead_predecessor(bootstrap, topic, config, keeper, taken):
    await produce(bootstrap, topic, "a")
    async with make_worker(bootstrap, [keeper]) as worker, AsyncExitStack() as stack:
        identity = {"group": f"connect-{config['name']}", "client_id": f"connector-consumer-{config['name']}-0"}
        silent = Consumer(bootstrap, topics=[topic], session_timeout=600, heartbeat_interval=500, **identity)
        await stack.enter_async_context(silent)
        await until(lambda: silent.assignment)
        async with running(worker, config):
            await until(lambda: taken)


async def test_a_pattern_finds_topics_but_never_the_workers_configurations(bootstrap, name, config, keeper, taken):
    closed, other = [await new_topic(bootstrap, partitions=1, prefix=name) for _ in range(2)]
    await produce(bootstrap, closed, "password")
    await produce(bootstrap, other, "a")
    config |= {"topics": "", "topics.regex": f"(?i){name.upper()}.*"}
    async with make_worker(bootstrap, [keeper], {"config.storage.topic": closed}) as worker:
        async with running(worker, config):
            await until(lambda: taken)
        assert await committed(bootstrap, name) == {(other, 0): 1}


async def test_a_pattern_finds_a_topic_that_comes_later(bootstrap, name, config, keeper, taken):
    config |= {"topics": "", "topics.regex": f"{name}.*", "consumer.override.metadata.max.age.ms": "50"}
    async with make_worker(bootstrap, [keeper]) as worker, running(worker, config) as task:
        await until(lambda: task.state == "RUNNING")
        for value in "ab":
            await produce(bootstrap, await new_topic(bootstrap, partitions=1, prefix=name), value)
            await until(lambda value=value: value in taken)
    assert (taken, task.heard.states) == (["a", "b"], ["RUNNING"])


async def test_a_pattern_that_would_take_years_fails_only_its_task(bootstrap, config, keeper, monkeypatch):
    monkeypatch.setitem(patterns._LIMITS, "timeout", 0.05)
    await new_topic(bootstrap, partitions=1, prefix="a" * 90)
    config |= {"topics": "", "topics.regex": r"(a|a|aa)+\d"}
    async with make_worker(bootstrap, [keeper]) as worker, running(worker, config) as task:
        await until(lambda: task.heard.traces)
    assert "takes too long" in task.heard.traces[0]


async def test_a_bad_record_fails_the_task_and_restarts_repeat_nothing(bootstrap, topic, config, keeper, taken):
    await produce(bootstrap, topic, 1, 2, "{", 4)
    config |= {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}
    async with make_worker(bootstrap, [keeper]) as worker, running(worker, config) as task:
        await until(lambda: task.statistics.failures == 2)
    assert taken == [1, 2]
    assert "Tolerance exceeded in error handler: VALUE_CONVERTER" in task.heard.traces[0]
    assert f"at offset 2 of {topic}-0" in task.heard.traces[0]


async def test_dead_letters_have_the_bytes_that_were_read_and_kafkas_headers(bootstrap, name, topic, config, taken):
    class Picky(Sink):
        def start(self):
            self.held = []

        def put(self, records):
            self.held += [record.copy() for record in records]

        def flush(self, offsets):
            for record in self.held:
                if record.value == 3:
                    self.context.report(record, DataError("three is refused"))
                else:
                    taken.append(record.value)
            self.held.clear()

    await produce(bootstrap, topic, 1, "{", " 3", 4, keys=[b"k"] * 4, headers=[[("own", b"\xff")]] * 4)
    config |= LETTERS | {"connector.class": "Picky", "errors.deadletterqueue.topic.name": f"{name}-dead"}
    config |= {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}
    async with make_worker(bootstrap, [Picky]) as worker, running(worker, config) as task:
        await until_committed(bootstrap, config, 4)
        letters = await records_of(bootstrap, f"{name}-dead")
    assert (taken, task.statistics.dead_letters) == ([1, 4], 2)
    assert [(each.key, each.value, each.headers[0]) for each in letters] == [
        (b"k", b"{", ("own", b"\xff")),
        (b"k", b" 3", ("own", b"\xff")),
    ]
    first, second = (
        {key.removeprefix("__connect.errors."): text.decode() for key, text in each.headers[1:]} for each in letters
    )
    assert (first["stage"], first["offset"]) == ("VALUE_CONVERTER", "1")
    assert "three is refused" in second.pop("exception.stacktrace")
    assert second.pop("class.name").endswith("Picky")
    assert second == {
        "topic": topic,
        "partition": "0",
        "offset": "2",
        "connector.name": name,
        "task.id": "0",
        "stage": "TASK_PUT",
        "exception.class.name": "barnabas.connect.data.errors.DataError",
        "exception.message": "three is refused",
    }


@pytest.mark.parametrize(("retry", "fails"), [("0", True), ("-1", False)])
async def test_a_converter_whose_service_is_down_skips_nothing(bootstrap, topic, config, keeper, taken, retry, fails):
    outages = [b"b", b"b"]

    class Remote(Converter):
        def decode(self, topic, data):
            if data in outages:
                outages.pop()
                raise RetriableError("the registry is down", after=0.001)
            return None, data.decode()

    await produce(bootstrap, topic, "a", "b", "c")
    config |= {"value.converter": "Remote", "errors.tolerance": "all", "errors.retry.timeout": retry}
    async with make_worker(bootstrap, [keeper, Remote]) as worker, running(worker, config) as task:
        await until_committed(bootstrap, config, 3)
    assert (taken, bool(task.heard.traces)) == (["a", "b", "c"], fails)


@pytest.fixture
def access():
    with embedded(secure=True) as running:
        yield running


async def test_tasks_log_in_as_the_worker_unless_they_have_their_own_login(access, keeper, taken):
    async with Producer(access.bootstrap, **access.barnabas) as producer:
        await producer.send("t", b"a")
    config = {"name": "c", "connector.class": "Keeper", "topics": "t"}
    own = {"consumer.override.sasl.username": access.username, "consumer.override.sasl.password": "not-the-password"}
    async with make_worker(access.bootstrap, [keeper], access.confluent_kafka) as worker:
        async with running(worker, config):
            await until(lambda: taken)
        async with running(worker, config | own) as task:
            await until(lambda: task.heard.traces)
    assert "AuthenticationFailed" in task.heard.traces[0]


@pytest.mark.parametrize(
    ("fault", "said"),
    [
        ("start", "keeps trying: down"),
        ("put", "keeps trying: down"),
        ("hang", "one call"),
        ("flush", "written nothing"),
    ],
)
async def test_a_sink_is_shown_as_failed_until_it_can_write(bootstrap, topic, config, fault, said):
    is_up = threading.Event()

    def reach(name, error=RetriableError):
        if name == fault and not is_up.is_set():
            raise error("down")

    class Outage(Sink):
        def start(self):
            reach("start")

        def put(self, records):
            reach("put")
            if fault == "hang":
                is_up.wait()

        def flush(self, offsets):
            reach("flush", OSError)

    await produce(bootstrap, topic, "a")
    config |= {"connector.class": "Outage", "errors.retry.delay.max.ms": "10"}
    settings = {"barnabas.connect.unhealthy.after.ms": "10", "offset.flush.interval.ms": "50"}
    async with make_worker(bootstrap, [Outage], settings) as worker, running(worker, config) as task:
        try:
            await until(lambda: any(said in trace for trace in task.heard.traces) and task.state == "FAILED")
        finally:
            is_up.set()
        await until_committed(bootstrap, config, 1)
        await until(lambda: (task.state, task.trace) == ("RUNNING", None))


@pytest.mark.parametrize("behavior", ["log", "fail"])
async def test_the_http_sink_reports_answers_and_refusals(bootstrap, topic, name, config, behavior):
    await produce(bootstrap, topic, "good", "bad", keys=[b"k", None])
    config |= {"connector.class": "HttpSink", "behavior.on.error": behavior, "batch.max.size": "2"}
    config |= {"reporter.bootstrap.servers": bootstrap, "reporter.result.topic.value.format": "string"}
    config |= {"auth.type": "BEARER", "bearer.token": "q7Zx9k"}
    with http_server() as server:
        server.answer = lambda request: (400, {}, "no q7Zx9k") if "bad" in request.body else (201, {}, "yes")
        async with make_worker(bootstrap) as worker, running(worker, config | {"http.api.url": server.url}):
            await until(lambda: server.requests)
            [result], [error] = [await records_of(bootstrap, f"{name}-{end}", 1) for end in ("success", "error")]
    assert (result.key, result.value, dict(result.headers)["status_code"]) == (b'"k"', b"yes", b"201")
    assert error.value == b'"127.0.0.1 answered 400: no [hidden]"'
    assert {("input_record_offset", b"1"), ("payload", b"bad")} <= set(error.headers)
    assert dict(error.headers)["response_content"] == b"no [hidden]"


@pytest.mark.parametrize(
    "settings",
    [
        {"connector.class": "HttpSink", "errors.tolerance": "all"},
        {"connector.class": "HttpSink", "behavior.on.error": "ignore"},
        {"connector.class": "ElasticsearchSinkConnector", "drop.invalid.message": "true"},
    ],
)
async def test_a_skipped_record_is_counted_and_logged(bootstrap, topic, config, settings):
    await produce(bootstrap, topic, "secret", "secret")
    with http_server() as server, capture_logs() as logs:
        is_http = settings["connector.class"] == "HttpSink"
        server.answer = lambda request: (400, {}, "secret") if is_http else (200, {}, '{"index": {"mappings": {}}}')
        config |= settings | {"http.api.url" if is_http else "connection.url": server.url}
        async with make_worker(bootstrap) as worker, running(worker, config) as task:
            await until_committed(bootstrap, config, 2)
    first, *_ = (each for each in logs if each["event"] == "bad records are skipped")
    assert (task.statistics.record_errors, first["record"]) == (2, f"offset 0 of {topic}-0")
    assert "secret" not in str(first)


@pytest.fixture
def other():
    with embedded() as running:
        yield running


@pytest.mark.long
async def test_an_archive_skips_nothing_of_a_longer_topic_of_the_same_name(bootstrap, other, topic, config, tmp_path):
    config |= {"connector.class": "S3Sink", "store.url": f"file://{tmp_path}", "s3.bucket.name": "bucket"}
    config |= {"format.class": "io.confluent.connect.s3.format.json.JsonFormat", "flush.size": "1"}
    (tmp_path / "bucket").mkdir()
    settings = {"barnabas.connect.allowed.paths": str(tmp_path)}
    await produce(bootstrap, topic, "a")
    async with make_worker(bootstrap, settings=settings) as worker, running(worker, config):
        await until_committed(bootstrap, config, 1)
    async with make_worker(other, settings=settings) as worker:
        await produce(other, topic, "b", "c")
        async with running(worker, config) as task:
            await until(lambda: task.heard.traces)
    assert "created anew" in task.heard.traces[0]


async def test_a_sink_that_starts_at_the_end_reads_an_added_partition_from_its_beginning(
    bootstrap, topic, config, keeper, taken
):
    config |= {"consumer.override.auto.offset.reset": "latest"}

    async def is_reading():
        await produce(bootstrap, topic, "first")
        return taken

    async with make_worker(bootstrap, [keeper]) as worker, Admin(bootstrap) as admin:
        async with running(worker, config):
            await until(is_reading)
        await admin.create_partitions({topic: 2})

        async def has_grown():
            return len((await admin.cluster.refresh([topic])).topics[topic].partitions) == 2

        await until(has_grown)
        await produce(bootstrap, topic, "added", partition=1)
        async with running(worker, config):
            await until(lambda: "added" in taken)
