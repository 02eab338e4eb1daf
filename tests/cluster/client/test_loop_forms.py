"""Each form of loop, with each ending, on each kind of client. The work stops at offset 2 of six records.

The programs are source text, because the consumer looks at their frames. The blocking form has no `async` or `await`.
"""

import asyncio
import operator
import re
from contextlib import suppress
from itertools import chain, islice
from textwrap import indent

import anyio
import pytest
import trio
from rich.progress import track

from barnabas import client
from barnabas.client import aio, blocking
from barnabas.testing import embedded
from tests.support.client.kinds import KINDS
from tests.support.client.suite import unique

pytestmark = [pytest.mark.cluster, pytest.mark.filterwarnings("ignore:Async generator:ResourceWarning")]

PROGRAM = """
async def each_of(records):
    async for record in records:
        yield record

def delegating(records):
    yield from records

async def polled(read):
    while got := await read():
        yield got

class Counted:
    def __init__(self, records):
        self.records = records
    def __aiter__(self):
        return self
    async def __anext__(self):
        return await anext(self.records)

def mapped(function, records):
    return map(function, records)

async def program(consumer):
{}

async def main():
    async with clients.Consumer(bootstrap, group=group, fetch_max_wait=0.01, auto_commit_interval=3600) as consumer:
        await consumer.assign({{("t", 0): 0}}, stop_at_end=True)
        await program(consumer)
"""
ALL = [0, 1, 2, 3, 4, 5]
TWICE = [0, 1, 2, 2, 3, 4, 5]
ASYNC, BLOCKING = ("trio", "asyncio"), ("blocking",)
DIRECT = {
    "consumer": KINDS,
    "consumer.batches(1)": KINDS,
    "consumer.columns(1)": KINDS,
    "islice(consumer, 9)": BLOCKING,
    "enumerate(consumer)": BLOCKING,
    "mapped(lambda it: it, consumer)": BLOCKING,
}
WRAPPED = {
    "each_of(consumer)": KINDS,
    "each_of(each_of(consumer))": KINDS,
    "(kept := each_of(consumer.batches(1)))": KINDS,
    "(it async for it in consumer)": KINDS,
    "polled(lambda: consumer.next_batch(1))": KINDS,
    "polled(lambda: anext(consumer, None))": KINDS,
    "polled(lambda: asyncio.wait_for(consumer.next_batch(1), 99))": ("asyncio",),
    "Counted(consumer)": KINDS,
    "Counted(aiter(consumer))": KINDS,
    "delegating(consumer)": BLOCKING,
    "track(consumer, total=6, disable=True)": BLOCKING,
}
FAILS = "try:\n async for got in SOURCE: fail_once(got)\nexcept KeyError: pass\n"
STOPS = "async for got in SOURCE:\n if see(got): "
REST = "\nasync for got in SOURCE: see(got)"
ENDINGS = {  # the program, then the offsets that it sees and the commit: directly, and behind a wrapper if they differ
    "end": (REST, (ALL, 6)),
    "drain": (STOPS + "consumer.drain()", (ALL[:3], 3)),
    "error": ("async for got in SOURCE: fail_once(got)", (ALL[:3], None)),
    "caught error": (FAILS, (ALL[:3], 2)),
    "caught error, commit": (FAILS + "await consumer.commit()", (ALL[:3], 2)),
    "caught error, same loop": ("for _ in 'ab':\n" + indent(FAILS, " "), (TWICE, 6)),
    "caught error, other loop": (FAILS + "async for got in consumer: see(got)", (TWICE, 6)),
    "caught error, read": (FAILS + "see(await anext(consumer))", (TWICE[:4], 3)),
    "error in the body": ("async for got in SOURCE:\n with suppress(KeyError): fail_once(got)", (ALL, 6)),
    "cancellation": ("with Scope() as scope:\n" + indent(STOPS, " ") + "await cancel(scope)" + REST, (TWICE, 6)),
    "break": (STOPS + "break", (ALL[:3], 3), (ALL[:3], 2)),
    "return": (STOPS + "return got", (ALL[:3], 3), (ALL[:3], 2)),
    "break, loop": (STOPS + "break" + REST, (ALL, 6), (TWICE, 6)),
    "break, commit": (STOPS + "break\nawait consumer.commit()", (ALL[:3], 3)),
    "commit, break": (STOPS + "await consumer.commit(); break" + REST, (ALL, 6)),
    "commit of offsets, break": (STOPS + "await consumer.commit({('t', 0): 3}); break", (ALL[:3], 3)),
}


@pytest.fixture(scope="module")
def run():
    def run(kind, text):
        def see(got):
            got = got[-1] if type(got) in (list, tuple) else got
            seen.append(got.offsets[0] if isinstance(got, client.Columns) else got.offset)
            return seen == ALL[:3]

        def fail_once(got):
            if see(got):
                raise KeyError

        seen, text = [], PROGRAM.format(indent(text, "    "))
        names = {"bootstrap": bootstrap, "group": unique("g"), "see": see, "fail_once": fail_once, "track": track}
        names |= {"chain": chain, "islice": islice, "suppress": suppress, "asyncio": asyncio, "anyio": anyio}
        names |= {"clients": client if kind == "trio" else aio, "Scope": anyio.CancelScope, "cancel": cancel}
        if kind == "blocking":
            text = re.sub(r"async |await |(?<![a-z])a(?=next|iter)", "", text)
            names |= {"clients": blocking, "Scope": lambda: suppress(KeyboardInterrupt), "cancel": interrupt}
        exec(text, names)
        start = {"trio": trio.run, "asyncio": lambda main: asyncio.run(main()), "blocking": operator.call}[kind]
        with suppress(KeyError):
            start(names["main"])
        return seen, next((at.offset for at in admin.group_offsets(names["group"]).values()), None)

    with embedded() as bootstrap, blocking.Admin(bootstrap) as admin:
        with blocking.Producer(bootstrap) as producer:
            producer.send_columns("t", [b"v"] * 6, partition=0)
        yield run


async def cancel(scope):
    scope.cancel()
    await anyio.sleep_forever()


def interrupt(_):
    raise KeyboardInterrupt


def cases(table):
    return [(kind, text) for text, kinds in table.items() for kind in kinds]


@pytest.mark.parametrize(("kind", "source"), cases(DIRECT | WRAPPED))
def test_only_a_finished_record_is_passed(run, kind, source):
    found = {name: run(kind, text.replace("SOURCE", source)) for name, (text, *_) in ENDINGS.items()}
    assert found == {name: row[1 if source in DIRECT else -1] for name, row in ENDINGS.items()}


FAILURES = {
    "[fail_once(got) async for got in consumer]": KINDS,
    "for _ in map(fail_once, consumer): pass": BLOCKING,
    "for _ in mapped(fail_once, consumer): pass": BLOCKING,
    "for _ in mapped(fail_once, consumer.batches(1)): pass": BLOCKING,
    "for _ in map(fail_once, islice(consumer, 3)): pass": BLOCKING,
    "for _ in filter(fail_once, zip('abc', consumer)): pass": BLOCKING,
    "def records():\n for got in consumer:\n  try: yield got\n  finally: consumer.commit()\n"
    "for got in records(): fail_once(got)": BLOCKING,
    "with suppress(SystemExit):\n async for got in consumer:\n  try:\n   if see(got): raise SystemExit\n"
    "  finally: await consumer.commit()": KINDS,
    "list(map(fail_once, consumer))": BLOCKING,
    "kept = enumerate(consumer)\nfor got in kept: fail_once(got)": BLOCKING,
    "see(await anext(consumer))\nasync for got in Counted(consumer): fail_once(got)": KINDS,
    "async def task():\n with suppress(KeyError):\n  async for got in each_of(consumer): fail_once(got)\n"
    "async with anyio.create_task_group() as tasks: tasks.start_soon(task)": ASYNC,
}


@pytest.mark.parametrize(("kind", "text"), cases(FAILURES))
def test_a_failure_in_any_other_place_brings_the_record_back(run, kind, text):
    text = f"try:\n{indent(text, ' ')}\nexcept KeyError: pass"
    text += "\nassert all(at.offset <= 2 for at in (await consumer.committed([('t', 0)])).values())"
    assert run(kind, text) == (ALL[:3], 2)
    assert run(kind, text + "\nasync for got in consumer: see(got)") == (TWICE, 6)


def test_a_break_does_not_finish_a_list_that_a_wrapper_has_taken_apart(run):
    text = STOPS.replace("SOURCE", "chain.from_iterable(consumer.batches(2, 99))") + "break"
    assert run("blocking", text) == (ALL[:3], 2)


@pytest.mark.parametrize("kind", KINDS)
def test_a_list_comes_again_only_from_its_committed_offset(run, kind):
    text = STOPS.replace("SOURCE", "(it async for each in consumer.batches(6, 99) for it in each)")
    assert run(kind, text + "await consumer.commit(got); break") == (ALL[:3], 3)


TWO_RECORDS = {
    "see(await anext(consumer)); see(await anext(aiter(consumer)))": KINDS,
    "kept = consumer.batches(1); see(await anext(kept)); see(await anext(kept))": KINDS,
    "async for got in consumer: see(got); see(await anext(consumer)); break": KINDS,
    "async def pairs():\n async for got in consumer: yield got, await anext(consumer); break\n"
    "async for pair in pairs(): see(pair[0]); see(pair[1])": KINDS,
    "async def poll():\n for got in await consumer.read(1, 99): yield got\n"
    "async for got in poll(): see(got)\nsee(await anext(consumer))": KINDS,
    "kept = each_of(consumer.batches(1))\nasync def step(): see(await anext(kept))\nfor _ in 'ab':\n"
    " async with anyio.create_task_group() as tasks: tasks.start_soon(step)\nawait consumer.commit()": ASYNC,
    "async with clients.Producer(bootstrap, transactional_id=group) as producer:\n for _ in 'ab':\n"
    "  async for got in each_of(consumer):\n"
    "   async with producer.transaction(): see(got); await producer.send_offsets(consumer)\n   break": KINDS,
    "for got in islice(consumer, 2): list(map(see, [got]))": BLOCKING,
    "for got in list(islice(consumer, 2)): see(got)": BLOCKING,
    "kept = islice(consumer, 2)\nfor got in kept: see(got)": BLOCKING,
    "[see(got) for got in islice(consumer, 2)]": BLOCKING,
    "for got in each_of(islice(consumer, 2)): see(got)": BLOCKING,
    "for got in enumerate(consumer): see(got); see(*islice(consumer, 1)); break": BLOCKING,
}


@pytest.mark.parametrize(("kind", "text"), cases(TWO_RECORDS))
def test_a_healthy_program_repeats_nothing(run, kind, text):
    assert run(kind, f"for _ in 'ab':\n try:\n{indent(text, '  ')}\n except KeyError: pass") == (ALL[:4], 4)
