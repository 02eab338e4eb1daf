"""After `drain`, a program ends with all its work committed."""

import re
import signal
import subprocess
import sys

import pytest
import trio

from barnabas.client import Admin, Consumer, blocking
from barnabas.testing import embedded
from tests.support.client import kinds
from tests.support.client.suite import TIMEOUT, unique

pytestmark = pytest.mark.cluster

PROGRAM = """
import os, signal, sys, LIBRARY
from barnabas.clientMODULE import Consumer

def drain(*_):
    consumer.drain()
    signals.append(1)

async def work(record):
    if record.offset == 3:
        os.write(2, b"working\\n")
        while not signals:
            await LIBRARY.sleep(0.001)
    os.write(1, b"%d " % record.offset)

async def loop():
    async for record in consumer:
        await work(record)

async def idle():
    async for records in consumer.batches():
        print(*(record.offset for record in records))
        if records[-1].offset == 499:
            os.write(2, b"working\\n")

async def main():
    global consumer
    async with Consumer(sys.argv[1], group=sys.argv[2], topics="t", auto_offset_reset="earliest") as consumer:
        signal.signal(signal.SIGTERM, drain)
        await WAY

signals = []
"""
PROGRAMS = {
    "trio": PROGRAM.replace("LIBRARY", "trio").replace("MODULE", "") + "trio.run(main)",
    "asyncio": PROGRAM.replace("LIBRARY", "asyncio").replace("MODULE", ".aio") + "asyncio.run(main())",
    "blocking": re.sub("async |await ", "", PROGRAM).replace("LIBRARY", "time").replace("MODULE", ".blocking")
    + "main()",
}
WAYS = {
    "loop()": [4],
    "idle()": [500],
    "consumer.handle(work, 'dead')": [4],
    "consumer.run(work, concurrency=4)": range(4, 500),
}


@pytest.fixture(scope="module")
def bootstrap():
    with embedded() as address:
        with blocking.Producer(address) as producer:
            producer.send_columns("t", [b"v"] * 500, keys=[b"%d" % (each % 5) for each in range(500)], partition=0)
        yield address


@pytest.mark.turns("kind")
@pytest.mark.parametrize("kind", PROGRAMS)
@pytest.mark.parametrize("way", WAYS)
def test_sigterm_cuts_off_no_handler_and_repeats_no_record(bootstrap, kind, way):
    command = [sys.executable, "-c", PROGRAMS[kind].replace("WAY", way), bootstrap, group := unique("g")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as program:
        try:
            assert program.stderr.readline() == "working\n"
            program.send_signal(signal.SIGTERM)
            handled, errors = program.communicate(timeout=TIMEOUT)
        finally:
            program.kill()
    assert (program.returncode, errors) == (0, "")
    with blocking.Admin(bootstrap) as admin:
        committed = admin.group_offsets(group)["t", 0].offset
    assert committed in WAYS[way]
    assert sorted(map(int, handled.split())) == list(range(committed))


@pytest.mark.parametrize("kind", kinds.KINDS)
def test_a_drain_may_come_before_the_block(bootstrap, kind):
    async def main():
        consumer = kinds.Consumer(bootstrap)
        consumer.drain()
        async with consumer:
            await consumer.assign({("t", 0): 0})
            assert (await consumer.read(1, TIMEOUT), await consumer.next_columns()) == ([], None)

    kinds.run(kind, main)


async def test_a_consumer_leaves_although_its_join_still_waits_for_another_member(bootstrap):
    group = unique("g")
    async with Admin(bootstrap) as admin:

        async def members():
            return len((await admin.describe_groups([group]))[group].members)

        slow = {"heartbeat_interval": 500, "session_timeout": 1500, "max_poll_interval": 1500}
        async with Consumer(bootstrap, group=group, topics="t", auto_offset_reset="earliest", **slow) as first:
            await anext(first)
            async with Consumer(bootstrap, group=group, topics="t"):
                with trio.fail_after(TIMEOUT):
                    while await members() < 2:
                        await trio.lowlevel.checkpoint()
            assert await members() == 1
