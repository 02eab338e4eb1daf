"""The clients run in any loop and thread, and leave it as they found it."""

import asyncio
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar

import pytest
import sniffio
import trio
import uvloop
from aiokafka import AIOKafkaProducer

from barnabas.client import ClientClosed, ConfigurationError, blocking
from barnabas.client.aio import Admin, Cluster, Consumer, Producer
from barnabas.client.guest import turns
from tests.support.client.suite import TIMEOUT, unique

pytestmark = pytest.mark.cluster


@pytest.fixture(params=["the loop waits", "a thread waits"])
def waiting(request, monkeypatch):
    """Trio's own way is for Windows, and for a trio whose inner attributes have changed."""
    if request.param == "a thread waits":
        monkeypatch.setattr(turns, "LoopTurns", lambda *_: object().runner)
    yield
    assert not trio.lowlevel.in_trio_run()


async def round_trip(bootstrap):
    topic = unique("t")
    async with Producer(bootstrap) as producer, Consumer(bootstrap) as consumer, asyncio.timeout(TIMEOUT):
        await producer.send(topic, b"there and back", partition=0)
        await consumer.assign({(topic, 0): 0})
        assert sniffio.current_async_library() == "asyncio"
        return (await anext(consumer)).value


@pytest.mark.parametrize("run", [asyncio.run, uvloop.run], ids=["asyncio", "uvloop"])
def test_many_clients_in_one_loop_after_the_other(bootstrap, waiting, run):
    async def main():
        before = sys.get_asyncgen_hooks(), signal.getsignal(signal.SIGINT)
        assert await asyncio.gather(*(round_trip(bootstrap) for _ in range(3))) == [b"there and back"] * 3
        assert (sys.get_asyncgen_hooks(), signal.getsignal(signal.SIGINT)) == before
        assert len(asyncio.all_tasks()) == 1

    run(main())
    run(main())


@pytest.mark.skipif(os.name == "nt", reason="trio has no descriptor there")
def test_this_trio_needs_no_thread_to_wait(bootstrap, caplog):
    caplog.set_level("DEBUG", "barnabas.client")
    assert asyncio.run(round_trip(bootstrap)) == b"there and back"
    assert "in a thread" not in caplog.text


def test_loops_in_several_threads(bootstrap, waiting):
    with ThreadPoolExecutor(3) as threads:
        assert list(threads.map(asyncio.run, [round_trip(bootstrap) for _ in range(3)])) == [b"there and back"] * 3


def test_another_thread_cannot_steer_a_consumer_and_does_it_no_harm(bootstrap):
    async def main():
        topic = unique("t")
        consumer = Consumer(bootstrap, group=topic, topics=topic, auto_offset_reset="earliest")
        async with Producer(bootstrap) as producer, consumer, asyncio.timeout(TIMEOUT):
            await producer.send(topic, b"first", partition=0)
            await anext(consumer)
            for method, *arguments in (
                (consumer.seek, topic, 0, 0),
                (consumer.pause, (topic, 0)),
                (consumer.resume, (topic, 0)),
                (consumer.subscribe, "other"),
                (consumer.unsubscribe,),
                (consumer.enforce_rebalance,),
            ):
                with pytest.raises(ConfigurationError, match=f"{method.__name__}.. was called outside the thread"):
                    await asyncio.to_thread(method, *arguments)
            await producer.send(topic, b"second", partition=0)
            assert (await anext(consumer)).value == b"second"

    asyncio.run(main())


def test_two_loops_take_turns_in_a_thread_and_each_step_has_its_own_task(bootstrap, waiting):
    """As with pytest-asyncio, if a fixture outlives the tests' loops."""
    producer = Producer(bootstrap)
    with asyncio.Runner(loop_factory=asyncio.new_event_loop) as session:
        session.run(producer.__aenter__())
        for number in range(2):
            assert asyncio.run(round_trip(bootstrap)) == b"there and back"
            assert session.run(producer.send(f"turns-{id(producer)}", b"v", partition=0)).offset == number
        for call in (producer.flush, lambda: producer.send(f"turns-{id(producer)}", b"v")):
            with pytest.raises(ConfigurationError, match="another event loop"):
                asyncio.run(call())
        session.run(producer.__aexit__(None, None, None))


def test_a_client_that_is_left_open_closes_with_its_loop(bootstrap, waiting):
    topic = unique("t")

    async def main():
        await (await Producer(bootstrap).__aenter__()).send(topic, b"v")
        await anext(await Consumer(bootstrap, group=topic, topics=topic, auto_offset_reset="earliest").__aenter__())

    asyncio.run(main())
    with blocking.Admin(bootstrap) as admin:
        assert admin.describe_groups(topic)[topic].state == "Empty"


@pytest.mark.parametrize("take", [anext, Consumer.next_batch])
def test_other_tasks_run_while_a_busy_task_reads_fetched_records(bootstrap, take):
    async def main():
        topic, turns = unique("t"), []
        async with Producer(bootstrap) as producer, Consumer(bootstrap) as consumer:
            for _ in range(5):
                await producer.send(topic, b"v", partition=0)
            await consumer.assign({(topic, 0): 0})
            for number in range(5):
                asyncio.get_running_loop().call_soon(turns.append, number)
                await take(consumer)
                assert turns[-1:] == [number]
                sum(range(1_000_000))  # work that takes longer than a turn may

    asyncio.run(main())


def test_a_client_is_open_only_inside_its_block(bootstrap):
    async def main():
        admin = Admin(bootstrap)
        for _ in range(2):
            with pytest.raises(ClientClosed):
                await admin.list_topics()
            async with admin:
                await admin.list_topics()
                with pytest.raises(ConfigurationError, match="open already"):
                    await admin.__aenter__()

    asyncio.run(main())


def test_clients_share_a_cluster_beside_aiokafka(bootstrap):
    async def main():
        topic = unique("t")
        async with (
            Cluster(bootstrap) as cluster,
            Producer(cluster) as ours,
            AIOKafkaProducer(bootstrap_servers=bootstrap) as theirs,
            Consumer(cluster) as consumer,
        ):
            await ours.send(topic, b"ours", partition=0)
            await theirs.send_and_wait(topic, b"theirs", partition=0)
            await consumer.assign({(topic, 0): 0}, stop_at_end=True)
            return [record.value async for record in consumer]

    assert asyncio.run(main()) == [b"ours", b"theirs"]


def test_callbacks_see_asyncio_and_the_context_of_the_block(bootstrap):
    tenant, seen = ContextVar("tenant"), []

    async def note(_):
        async with asyncio.timeout(TIMEOUT):
            await asyncio.sleep(0)
            seen.append((tenant.get(), sniffio.current_async_library()))

    async def main():
        topic = unique("t")
        tenant.set("anna")
        async with Producer(bootstrap) as producer:
            await producer.send(topic, b"v")
        async with Consumer(
            bootstrap, group=topic, topics=topic, auto_offset_reset="earliest", on_revoked=note
        ) as consumer:
            await anext(consumer)

    asyncio.run(main())
    assert seen == [("anna", "asyncio")]


def output_of(program, *arguments):
    command = [sys.executable, "-W", "error", "-c", program, *arguments]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    return ended.stdout + ended.stderr


NOTHING_LEFT = """
import asyncio, os, sys, threading
from barnabas.client.aio import Admin

async def ask():
    async with Admin(sys.argv[1].replace("127.0.0.1", "localhost")) as admin:
        return len((await admin.describe_cluster()).brokers)

async def main():
    async with Admin(sys.argv[1]) as admin:
        await admin.list_topics()
        if os.fork() == 0:
            os._exit(asyncio.run(ask()))
        print(os.waitstatus_to_exitcode(os.wait()[1]), "broker for the child")
        await admin.list_topics()
    await ask()

before = len(os.listdir("/dev/fd"))
asyncio.run(main())
print(threading.active_count(), "thread,", len(os.listdir("/dev/fd")) - before, "files")
"""


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
def test_no_thread_or_file_is_left_and_a_forked_child_has_its_own_clients(bootstrap):
    assert output_of(NOTHING_LEFT, bootstrap) == "1 broker for the child\n1 thread, 0 files\n"


INTERRUPTED = """
import asyncio, signal, sys
from barnabas.client.aio import Consumer, Producer

bootstrap, topic, how = sys.argv[1:]

def interrupt_at_two(value):
    if value == b"2":
        signal.raise_signal(signal.SIGINT)

async def main():
    async with Producer(bootstrap) as producer:
        for number in range(3):
            await producer.send(topic, b"%d" % number, partition=0)
    settings = dict(group=topic, topics=topic, auto_offset_reset="earliest", value_deserializer=interrupt_at_two)
    async with Consumer(bootstrap, **settings) as consumer:
        while (await consumer.read(1, 60))[0].offset < 2:
            pass
        await asyncio.Event().wait()

try:
    if how == "run":
        asyncio.run(main())
    else:
        with asyncio.Runner() as runner:
            runner.get_loop().run_until_complete(main())
except KeyboardInterrupt:
    print("interrupted", signal.getsignal(signal.SIGINT) is signal.default_int_handler)
"""


@pytest.mark.costly
@pytest.mark.parametrize("how", ["run", "run_until_complete"])
def test_ctrl_c_in_the_middle_of_trio_closes_the_consumer(bootstrap, how):
    topic = unique("t")
    assert output_of(INTERRUPTED, bootstrap, topic, how) == "interrupted True\n"
    with blocking.Admin(bootstrap) as admin:
        assert admin.group_offsets(topic)[topic, 0].offset == 2
        assert admin.describe_groups(topic)[topic].state == "Empty"
