"""Source tasks: offsets, transactions, errors and restarts."""

from __future__ import annotations

import json
import sys
import threading

import httpx
import pytest
import trio

from barnabas.client import Admin, Producer
from barnabas.client.config_kinds import TOPIC
from barnabas.client.errors import BrokerError
from barnabas.connect import ConnectError, FatalError, Header, RetriableError, Settings, Source, SourceRecord
from barnabas.connect.runtime.offsets import topic as offsets_topic
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.testing.ports import free_base_port
from tests.support.client.suite import new_topic
from tests.support.connect.tasks import Heard, make_worker, records_of, running, until, values_of

pytestmark = pytest.mark.cluster
PLACE = {"counter": "one"}


class CounterSettings(Settings):
    topic: str
    last: int = 5


class Counter(Source[CounterSettings]):
    """One number a poll."""

    exactly_once = True
    poll_interval = 0.01

    def start(self, offsets):
        self.number = (offsets.get(PLACE) or {"number": 0})["number"]

    def poll(self):
        if self.number >= self.settings.last:
            return []
        self.number += 1
        return [self.record(self.number)]

    def record(self, number, value=None):
        offset = {"number": number}
        return SourceRecord(self.settings.topic, value or str(number), source_partition=PLACE, source_offset=offset)


def numbers(last):
    return [str(number) for number in range(1, last + 1)]


def distributed(name, **more):
    return {"group.id": name, "offset.storage.topic": f"{name}-offsets", "offset.storage.partitions": "1", **more}


def once(name):
    return distributed(name) | {"exactly.once.source.support": "enabled"}


@pytest.fixture
async def config(bootstrap, name):
    return {"name": name, "connector.class": "Counter", "topic": await new_topic(bootstrap, partitions=1)}


@pytest.mark.costly
@pytest.mark.parametrize("store", ["file", "topic", "transactions", "own topic"])
async def test_another_worker_goes_on_after_the_stored_offset(bootstrap, name, config, tmp_path, store):
    settings = {"file": {"offset.storage.file.filename": str(tmp_path / "offsets")}, "transactions": once(name)}
    for last in (3, 6):
        if store == "own topic" and last == 6:
            config["offsets.storage.topic"] = f"{name}-own"
        async with make_worker(bootstrap, [Counter], settings.get(store, distributed(name))) as worker:
            async with running(worker, config | {"last": str(last)}) as task:
                await values_of(bootstrap, config["topic"], last)
            assert await worker.offsets(config) == [{"partition": PLACE, "offset": {"number": last}}]
    assert await values_of(bootstrap, config["topic"]) == numbers(6)
    assert (task.heard.states, task.heard.topics) == (["RUNNING"], {config["topic"]})
    async with make_worker(bootstrap, [Counter], settings.get(store, distributed(name))) as worker:
        await worker.reset_offsets(config)
        assert await worker.offsets(config) == []


@pytest.mark.parametrize("settings", [distributed, once])
async def test_a_source_that_gives_up_its_own_topic_goes_on_from_the_copy(bootstrap, name, config, settings):
    own = config | {"offsets.storage.topic": f"{name}-own"}
    async with make_worker(bootstrap, [Counter], settings(name) | {"offset.flush.interval.ms": "60000"}) as worker:
        async with running(worker, own):
            await values_of(bootstrap, config["topic"], 5)
        assert await worker.offsets(config) == [{"partition": PLACE, "offset": {"number": 5}}]
        await worker.alter_offsets(own, altered := [{"partition": PLACE, "offset": {"number": 2}}])
        assert await worker.offsets(config) == altered


async def test_a_source_whose_own_topic_is_lost_fails_until_its_offsets_are_set(bootstrap, name, config):
    own = config | {"offsets.storage.topic": f"{name}-own"}
    async with make_worker(bootstrap, [Counter], distributed(name)) as worker, Admin(bootstrap) as admin:
        async with running(worker, own):
            await values_of(bootstrap, config["topic"], 5)
        await admin.delete_topics([f"{name}-own"])

        async def is_gone():
            return f"{name}-own" not in [each.name for each in await admin.list_topics()]

        await until(is_gone)
        async with running(worker, own) as task:
            await until(lambda: task.heard.states)
        assert "alter or reset its offsets" in task.heard.traces[0]
        await worker.alter_offsets(own, [{"partition": PLACE, "offset": {"number": 5}}])
        async with running(worker, own | {"last": "6"}):
            assert await values_of(bootstrap, config["topic"], 6) == numbers(6)


async def test_malformed_offsets_can_be_reset(bootstrap, name, config):
    async with make_worker(bootstrap, [Counter], distributed(name)) as worker, Producer(bootstrap) as producer:
        assert await worker.offsets(config) == []
        for partition, value in ((PLACE, b"{"), ({"a": 1}, b"[1]"), ({"deep": [1]}, b"{}")):
            key = json.dumps([config["name"], partition]).encode()
            await producer.send(f"{name}-offsets", value, key=key)
        await producer.flush()
        with pytest.raises(ConnectError, match="is no JSON object: alter it, or reset"):
            await worker.offsets(config)
        await worker.reset_offsets(config)
        assert await worker.offsets(config) == []


async def test_an_offset_does_not_return_when_its_tombstone_is_gone(bootstrap, name, config, monkeypatch):
    async with make_worker(bootstrap, [Counter], distributed(name)) as worker, Admin(bootstrap) as admin:
        await worker.alter_offsets(config, [{"partition": PLACE, "offset": {"number": 2}}])
        await worker.reset_offsets(config)
        # As compaction would after a day, take away both records.
        await admin.alter_configs(TOPIC, {f"{name}-offsets": {"cleanup.policy": "delete"}})
        await until(lambda: _is_emptied(admin, (f"{name}-offsets", 0)))
        monkeypatch.setattr(offsets_topic, "_TRUSTED_SECONDS", 0)
        assert await worker.offsets(config) == []


async def _is_emptied(admin, place):
    return (await admin.delete_records({place: 2}))[place] == 2


async def test_offsets_have_kafkas_format_and_keep_javas_spelling_of_a_key(bootstrap, name, config):
    async with make_worker(bootstrap, [Counter], distributed(name)) as worker, Producer(bootstrap) as producer:
        await worker.create_offsets_topic()
        javas = f'["{name}",{{"z":1,"a":2}}]'.encode()
        await producer.send(f"{name}-offsets", b"nothing of Connect's", key=b"\xff")
        await producer.send(f"{name}-offsets", b'{"at":1}', key=javas)
        await worker.alter_offsets(
            config, [{"partition": {"a": 2, "z": 1}, "offset": None}, {"partition": PLACE, "offset": {"number": 4}}]
        )
        async with running(worker, config):
            assert await values_of(bootstrap, config["topic"], 1) == ["5"]
    ours = f'["{name}",{{"counter":"one"}}]'.encode()
    written = [(each.key, each.value) for each in await records_of(bootstrap, f"{name}-offsets")]
    assert written[2:] == [(javas, None), (ours, b'{"number":4}'), (ours, b'{"number":5}')]


async def test_a_topic_that_could_lose_offsets_is_refused(bootstrap, name):
    settings = distributed(name) | {"offset.storage.topic": await new_topic(bootstrap, partitions=1)}
    with pytest.raises(FatalError, match=r"cleanup\.policy=compact"):
        await make_worker(bootstrap, [], settings).create_offsets_topic()


@pytest.mark.parametrize("kind", ["at least once", "exactly once"])
async def test_a_source_hears_of_records_and_offsets_once_they_are_stored(bootstrap, name, config, kind):
    heard = []

    class Listening(Counter):
        async def poll(self):
            if self.number == 2:
                self.context.advance(PLACE, {"number": 100})
            return super().poll()

        async def acknowledged(self, records):
            stored = await values_of(bootstrap, self.settings.topic, int(records[-1].value))
            heard.extend(record.value for record in records if record.value in stored)

        def committed(self, offsets):
            heard.append(offsets.get(PLACE)["number"])

    config |= {"connector.class": "Listening", "last": "2"}
    async with make_worker(bootstrap, [Listening], once(name) if kind == "exactly once" else None) as worker:
        async with running(worker, config):
            await until(lambda: 100 in heard)
        assert await worker.offsets(config) == [{"partition": PLACE, "offset": {"number": 100}}]
    assert [each for each in heard if isinstance(each, str)] == ["1", "2"]


@pytest.mark.parametrize("boundary", ["poll", "interval"])
async def test_each_record_arrives_once_although_the_task_fails_and_crashes(bootstrap, name, config, boundary):
    failed = set()

    class Shaky(Counter):
        def poll(self):
            if self.number in (4, 9) and self.number not in failed:
                failed.add(self.number)
                raise OSError("the disk hiccups")
            return super().poll()

    config |= {"connector.class": "Shaky", "last": "20", "transaction.boundary": boundary}
    async with make_worker(bootstrap, [Shaky], once(name)) as worker:
        async with running(worker, config, crash=True) as task:
            await until(lambda: len(failed) == 2 and task.statistics.records_read > 12)
        assert task.heard.states[:4] == ["RUNNING", "FAILED", "RESTARTING", "RUNNING"]
        async with running(worker, config):
            await values_of(bootstrap, config["topic"], 20)
    assert await values_of(bootstrap, config["topic"]) == numbers(20)


async def test_a_zombie_is_fenced_and_does_not_fence_its_successor(bootstrap, name, config):
    asleep, awake = threading.Event(), threading.Event()

    class Sleepy(Counter):
        def poll(self):
            if self.number == 2 and not asleep.is_set():
                asleep.set()
                awake.wait()
            return super().poll()

    class Replaced(Heard):
        async def confirm(self):
            if asleep.is_set():
                raise FatalError("another worker has the task")

    config |= {"connector.class": "Sleepy"}
    worker = make_worker(bootstrap, [Sleepy], once(name))
    async with worker, running(worker, config, heard=Replaced()) as zombie:
        await until(asleep.is_set)
        await worker.fence(config, 1)
        async with running(worker, config) as successor:
            await values_of(bootstrap, config["topic"], 5)
            awake.set()
            await until(lambda: len(zombie.heard.traces) == 2)
    assert "another worker has the task" in zombie.trace
    assert successor.heard.states == ["RUNNING"]
    assert await values_of(bootstrap, config["topic"]) == numbers(5)


async def test_a_source_defines_its_transactions(bootstrap, name, config):
    class Deciding(Counter):
        can_define_transactions = True

        def poll(self):
            if self.number:
                return []
            records, self.number = [self.record(number) for number in range(1, 7)], 6
            self.context.commit_transaction(records[1])
            self.context.abort_transaction(records[3])
            self.context.commit_transaction(records[4])
            return records

    config |= {"connector.class": "Deciding", "transaction.boundary": "connector"}
    async with make_worker(bootstrap, [Deciding], once(name)) as worker:
        async with running(worker, config) as task:
            await until(lambda: task.statistics.commits == 3)
        assert await worker.offsets(config) == [{"partition": PLACE, "offset": {"number": 5}}]
    assert await values_of(bootstrap, config["topic"]) == ["1", "2", "5"]


class Bulky(Counter):
    def record(self, number, value=None):
        return super().record(number, "x" * 2_000_000 if number == 3 else None)


async def test_no_offset_passes_a_record_that_kafka_has_refused(bootstrap, config):
    config |= {"connector.class": "Bulky"}
    async with make_worker(bootstrap, [Bulky], {"barnabas.connect.restart.enable": "false"}) as worker:
        async with running(worker, config) as task:
            await until(lambda: task.state == "FAILED")
        assert await worker.offsets(config) == [{"partition": PLACE, "offset": {"number": 2}}]
    assert "MESSAGE_TOO_LARGE" in task.trace


@pytest.mark.parametrize("limit", [{}, {"producer.override.max.request.size": "1000"}], ids=["broker", "worker"])
async def test_a_tolerant_source_skips_a_record_that_is_too_large(bootstrap, config, limit):
    config |= {"connector.class": "Bulky", "errors.tolerance": "all", **limit}
    async with make_worker(bootstrap, [Bulky]) as worker, running(worker, config) as task:
        assert await values_of(bootstrap, config["topic"], 4) == ["1", "2", "4", "5"]
    assert (task.statistics.record_errors, task.statistics.records_written) == (1, 4)


async def test_records_keep_their_key_headers_and_time_through_transforms_into_a_new_topic(bootstrap, name, config):
    class Rich(Counter):
        def record(self, number, value=None):
            return SourceRecord("raw", "v", "k", headers=[Header("count", number)], timestamp=1234)

    config |= {
        "connector.class": "Rich",
        "transforms": "route",
        "transforms.route.type": "RegexRouter",
        "transforms.route.regex": "raw",
        "transforms.route.replacement": f"{name}-new",
        "topic.creation.groups": "small",
        "topic.creation.small.include": ".*-new",
        "topic.creation.small.partitions": "1",
        "topic.creation.small.retention.ms": "-1",
        "topic.creation.default.partitions": "7",
        "topic.creation.default.replication.factor": "-1",
    }
    async with make_worker(bootstrap, [Rich]) as worker, running(worker, config) as task, Admin(bootstrap) as admin:
        await until(lambda: task.statistics.records_written)
        [record] = await records_of(bootstrap, f"{name}-new", 1)
        [described] = (await admin.describe_topics([record.topic])).values()
        [configs] = (await admin.describe_configs(TOPIC, [record.topic])).values()
    assert (record.key, record.value, list(record.headers), record.timestamp) == (b"k", b"v", [("count", b"1")], 1234)
    assert len(described.partitions) == 1
    assert {each.name: each.value for each in configs}["retention.ms"] == "-1"


async def test_a_paused_task_polls_nothing_until_it_is_resumed(bootstrap, config):
    config |= {"last": "1000000"}
    async with make_worker(bootstrap, [Counter]) as worker, running(worker, config) as task:
        await until(lambda: task.statistics.records_read)
        task.pause()
        await until(lambda: task.state == "PAUSED")
        read = task.statistics.records_read

        async def all_are_committed():
            return await worker.offsets(config) == [{"partition": PLACE, "offset": {"number": read}}]

        await until(all_are_committed)
        assert task.statistics.records_read == read
        task.resume()
        await until(lambda: task.statistics.records_read > read)


async def test_a_source_that_is_down_is_asked_again_without_failing(bootstrap, config):
    class Down(Counter):
        refusals = 3

        def poll(self):
            if self.refusals:
                self.refusals -= 1
                raise RetriableError("busy", after=0.001)
            return super().poll()

    config |= {"connector.class": "Down"}
    metrics = Metrics()
    async with make_worker(bootstrap, [Down], metrics=metrics) as worker, running(worker, config) as task:
        assert await values_of(bootstrap, config["topic"], 5) == numbers(5)
        page = metrics.render().decode()
    assert task.heard.states == ["RUNNING"]
    assert f'barnabas_connect_task_retries_total{{connector="{config["name"]}",task="0"}} 3.0' in page
    assert config["name"] not in metrics.render().decode()


async def test_tasks_that_hang_block_or_exit_stop_neither_the_others_nor_the_worker(bootstrap, name, config):
    released = threading.Event()

    class Hanging(Counter):
        def poll(self):
            released.wait()

    class Blocking(Counter):
        async def poll(self):
            released.wait()

    class Exiting(Counter):
        def poll(self):
            sys.exit(3)

    class Crashing(Counter):
        async def start(self, offsets):
            self.context.nursery.start_soon(trio.sleep, -1)

        async def poll(self):
            await trio.sleep_forever()

    plugins = [Hanging, Blocking, Exiting, Crashing]
    bad = [config | {"name": f"{name}-{each.__name__}", "connector.class": each.__name__} for each in plugins]
    settings = {"task.shutdown.graceful.timeout.ms": "100", "barnabas.connect.restart.enable": "false"}
    try:
        async with (
            make_worker(bootstrap, [Counter, *plugins], settings) as worker,
            running(worker, bad[0]) as hanging,
            running(worker, bad[1]) as blocking,
            running(worker, bad[2]) as exiting,
            running(worker, bad[3]) as crashing,
        ):
            await until(
                lambda: all(each.state == "RUNNING" and each.statistics.called_at for each in (hanging, blocking))
            )
            async with running(worker, config):
                assert await values_of(bootstrap, config["topic"], 5) == numbers(5)
            await until(lambda: exiting.trace and crashing.trace)
    finally:
        released.set()
    assert "SystemExit(3)" in exiting.trace
    assert "ValueError" in crashing.trace


async def test_a_source_that_hangs_when_it_is_to_stop_still_commits(bootstrap, config):
    released = threading.Event()

    class Stuck(Counter):
        def poll(self):
            if self.number == 2:
                released.wait()
            return super().poll()

    async def is_committed():
        return await worker.offsets(config) == [{"partition": PLACE, "offset": {"number": 2}}]

    config |= {"connector.class": "Stuck"}
    worker = make_worker(bootstrap, [Stuck], {"offset.flush.interval.ms": "600000"})
    async with worker, running(worker, config) as task:
        await until(lambda: task.statistics.records_written == 2)
        task.stop()
        await until(is_committed)
        released.set()


async def test_a_webhook_answers_for_each_record_and_outlives_a_bad_one(bootstrap, config):
    port = free_base_port(1, 0)
    config |= {"connector.class": "WebhookSource", "listener": f"127.0.0.1:{port}", "max.request.bytes": "3000000"}
    async with make_worker(bootstrap) as worker, running(worker, config | {"format": "string"}) as task:
        await until(lambda: task.state == "RUNNING")
        async with httpx.AsyncClient(trust_env=False, verify=False, timeout=60) as client:
            answers = [await client.post(f"http://127.0.0.1:{port}", content=body) for body in ("x" * 2_000_000, "a")]
        assert [answer.status_code for answer in answers] == [422, 200]
        assert await values_of(bootstrap, config["topic"]) == ["a"]
    assert task.heard.states == ["RUNNING"]


@pytest.mark.parametrize("crash", [False, True])
@pytest.mark.parametrize("kind", ["plain", "async"])
async def test_stop_is_called_and_the_threads_end(bootstrap, name, config, kind, crash):
    stopped = threading.Event()

    class Waiting(Counter):
        def poll(self):
            self.context.sleep(3600)

        def stop(self):
            stopped.set()

    class AsyncWaiting(Waiting):
        async def poll(self):
            await trio.sleep_forever()

    config |= {"connector.class": "Waiting" if kind == "plain" else "AsyncWaiting"}
    async with make_worker(bootstrap, [Waiting, AsyncWaiting]) as worker, running(worker, config, crash=crash) as task:
        await until(lambda: task.state == "RUNNING")
    await until(lambda: stopped.is_set() and not any(each.name == f"{name}-0" for each in threading.enumerate()))


async def test_a_fatal_error_waits_for_a_restart_by_hand_and_shows_no_password(bootstrap, config):
    class LoginSettings(CounterSettings):
        database_password: str

    class Lost(Source[LoginSettings]):
        def start(self, offsets):
            raise FatalError(f"the slot is gone, says {self.settings.database_password}")

    config |= {"connector.class": "Lost", "database.password": "open sesame"}
    async with make_worker(bootstrap, [Lost]) as worker, running(worker, config) as task:
        await until(lambda: task.state == "FAILED")
        task.restart()
        await until(lambda: task.statistics.failures == 2)
    assert task.heard.states == ["FAILED", "RESTARTING", "FAILED"]
    assert "the slot is gone, says [hidden]" in task.trace


@pytest.mark.parametrize("fault", ["start", "poll"])
async def test_a_source_is_shown_as_failed_while_it_is_held_back(bootstrap, config, fault):
    is_up = threading.Event()

    def reach(name):
        if name == fault and not is_up.is_set():
            raise RetriableError("down")

    class Outage(Counter):
        def start(self, offsets):
            reach("start")

        def poll(self):
            reach("poll")
            return []

    config |= {"connector.class": "Outage", "errors.retry.delay.max.ms": "10"}
    settings = {"barnabas.connect.unhealthy.after.ms": "10", "exactly.once.source.support": "disabled"}
    async with make_worker(bootstrap, [Outage], settings) as worker, running(worker, config) as task:
        await until(lambda: task.state == "FAILED" and "keeps trying: down" in task.trace)
        is_up.set()
        await until(lambda: (task.state, task.trace) == ("RUNNING", None))


async def test_a_crash_repeats_no_record_by_default(bootstrap, name, config):
    async with make_worker(bootstrap, [Counter], distributed(name)) as worker:
        async with running(worker, config | {"last": "3"}, crash=True):
            await values_of(bootstrap, config["topic"], 3)
        async with running(worker, config) as task:
            await values_of(bootstrap, config["topic"], 5)
    assert (await values_of(bootstrap, config["topic"]), task.trace) == (numbers(5), None)


@pytest.mark.parametrize("why", ["standalone", "errors.tolerance", "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"])
async def test_a_source_without_transactions_runs_and_says_why(bootstrap, name, config, monkeypatch, why):
    async def refuse(_):
        raise BrokerError(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, "the coordinator")

    monkeypatch.setattr(Producer, "begin_transaction", refuse)
    config |= {"errors.tolerance": "all"} if why == "errors.tolerance" else {}
    async with (
        make_worker(bootstrap, [Counter], {} if why == "standalone" else distributed(name)) as worker,
        running(worker, config) as task,
    ):
        assert await values_of(bootstrap, config["topic"], 5) == numbers(5)
    assert (task.heard.states, why in task.trace) == (["RUNNING"], True)
