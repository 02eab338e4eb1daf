"""Mistakes that would lose records or write nonsense are refused, and the types of NumPy and pandas are understood.

The classes here stand in for those types, with the traits that matter.
"""

import asyncio
import ctypes
from datetime import UTC, datetime
from functools import partial, wraps
from numbers import Integral
from types import SimpleNamespace

import pytest

from barnabas import client
from barnabas.client import ConfigurationError, blocking
from tests.support.client import kinds
from tests.support.client.kinds import Consumer, Producer

pytestmark = [pytest.mark.cluster, pytest.mark.barnabas(topics={"in": 1, "dead": 1})]


def generator(record):
    yield record


async def async_generator(record):
    yield record


@pytest.mark.parametrize("kind", kinds.KINDS)
def test_a_handler_that_cannot_run_takes_no_record(barnabas, kind):
    handled = []

    def with_database(function):
        return wraps(function)(lambda record: function("database", record))

    @with_database
    def store(database, record):
        handled.append(record.value)

    async def handle(handler):
        async with Consumer(barnabas.bootstrap, group="g", auto_offset_reset="earliest") as consumer:
            await consumer.assign([("in", 0)], stop_at_end=True)
            await consumer.handle(handler, client.DeadLetters("dead", attempts=1))

    with blocking.Producer(barnabas.bootstrap) as producer:
        producer.send_columns("in", [b"1", b"2"])
    for handler in (
        generator,
        partial(async_generator),
        lambda record: async_generator(record),
        lambda r: generator(r),
    ):
        with pytest.raises(ConfigurationError, match="handler is a generator"):
            kinds.run(kind, handle, handler)
    for handler in (lambda: None, lambda self, record: None):
        with pytest.raises(ConfigurationError, match="handler must take one argument"):
            kinds.run(kind, handle, handler)
    kinds.run(kind, handle, store)
    assert (handled, barnabas.values("dead")) == ([b"1", b"2"], [])


class Pending:
    def __await__(self):
        yield


def test_a_queue_acknowledges_no_record_whose_handler_has_not_run(barnabas):
    with blocking.Admin(barnabas.bootstrap) as admin:
        admin.alter_configs("group", {"q": {"share.auto.offset.reset": "earliest"}})
    with blocking.Producer(barnabas.bootstrap) as producer:
        producer.send("in", b"job")
    with blocking.ShareConsumer(barnabas.bootstrap, group="q", topics="in") as queue:
        for handler in (generator, lambda: None, lambda record: generator(record), lambda _: Pending()):
            with pytest.raises(ConfigurationError, match="handler"):
                queue.run(handler)
        assert [record.value for record in queue.read(max_wait=60)] == [b"job"]


@pytest.mark.parametrize("consumer", [client.Consumer, blocking.Consumer])
@pytest.mark.parametrize("function", [generator, async_generator])
def test_a_callback_that_cannot_run_is_refused(consumer, function):
    with pytest.raises(ConfigurationError, match="on_revoked is a generator"):
        consumer("127.0.0.1:1", group="g", topics="in", on_revoked=function)


def test_a_membership_for_trio_names_the_one_for_asyncio():
    membership = client.GroupMembership("127.0.0.1:1", group="g", protocol_type="t", protocols={"v": b""}, assign=dict)
    with pytest.raises(ConfigurationError, match="under asyncio, import it from"):
        asyncio.run(membership.__aenter__())


@Integral.register
class Int64:
    def __int__(self):
        return 1_700_000_000_000


class NaT(datetime):
    def timestamp(self):
        raise ValueError("NaTType does not support timestamp")


class DataFrame:
    columns = ("price", "amount")

    def __iter__(self):
        return iter(self.columns)


class Row(ctypes.Structure):
    _fields_ = (("Open", ctypes.c_uint8),)


@pytest.mark.parametrize("kind", kinds.KINDS)
def test_columns_of_data_libraries(barnabas, kind):
    async def main():
        async with Producer(barnabas.bootstrap, value_serializer=str) as producer:
            with pytest.raises(ConfigurationError, match="values is a whole DataFrame"):
                await producer.send_columns("in", DataFrame())
        async with Producer(barnabas.bootstrap) as producer:
            pointers = (ctypes.py_object * 1)(b"a")
            for send in (partial(producer.send, "in", pointers), partial(producer.send_columns, "in", [pointers])):
                with pytest.raises(TypeError, match="not bytes"):
                    await send()
            with pytest.raises(ConfigurationError, match="record 1 of the columns: timestamp must be a point in time"):
                await producer.send_columns("in", [b"", b""], timestamps=[None, NaT(2026, 1, 1, tzinfo=UTC)])
            await producer.send("in", b"a", timestamp=Int64())
            await producer.send_columns("in", [Row(98), b"c"], timestamps=[Int64(), Int64()])
        async with Consumer(barnabas.bootstrap, group="g", enable_auto_commit=False) as consumer:
            await consumer.assign({("in", 0): "earliest"})
            columns = await consumer.next_columns(2)
            await consumer.next_columns()
            await consumer.commit(columns)
            assert (await consumer.committed([("in", 0)]))["in", 0].offset == 2
            assert columns.timestamps == [1_700_000_000_000] * 2

    kinds.run(kind, main)
    assert barnabas.values("in") == [b"a", b"b", b"c"]


class FixedBytes(list):
    dtype = SimpleNamespace(kind="S", itemsize=2)


def test_an_array_that_may_have_dropped_zero_bytes_is_named_once(barnabas, caplog):
    with blocking.Producer(barnabas.bootstrap) as producer:
        for _ in range(2):
            producer.send_columns("in", FixedBytes([b"ab", b"cd"]), keys=FixedBytes([b"ab", b"c"]))
    assert [it.args for it in caplog.records if "zero bytes" in it.getMessage()] == [("keys",)]
