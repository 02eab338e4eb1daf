"""Trace context travels in headers with each kind of client, and programs that do not trace pay nothing."""

from __future__ import annotations

import subprocess
import sys

import pytest
from opentelemetry import baggage, context, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind, StatusCode

from barnabas.client import BrokerError, ConfigurationError
from barnabas.testing import embedded
from tests.support.client import kinds
from tests.support.client.kinds import Admin, Consumer, Producer, ShareConsumer
from tests.support.client.suite import new_topic

pytestmark = pytest.mark.cluster
OWN = ("traceparent", b"00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")


@pytest.fixture(scope="module")
def bootstrap():
    with embedded() as running:
        yield running


@pytest.fixture
def spans(monkeypatch):
    """Finds the finished spans of a name. OpenTelemetry lets a process set its provider only once, so this patches."""
    exporter, provider = InMemorySpanExporter(), TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(trace, "_TRACER_PROVIDER", provider)
    return lambda name: [span for span in exporter.get_finished_spans() if span.name.split()[0] == name]


def in_each_kind(check):
    @pytest.mark.parametrize("kind", kinds.KINDS)
    def test(bootstrap, spans, kind):
        async def run():
            await check(bootstrap, await new_topic(bootstrap, partitions=1), spans)

        kinds.run(kind, run)

    return test


def span_ids(links):
    return [link.context.span_id for link in links]


@in_each_kind
async def test_the_trace_goes_on_in_the_consumer(bootstrap, topic, spans):
    tracer = trace.get_tracer("test")
    async with Producer(bootstrap, client_id="shop") as producer:
        for number in range(2):  # a blocking producer takes its first record in another way
            token = context.attach(baggage.set_baggage("number", str(number)))
            with tracer.start_as_current_span("request"):
                await producer.send_soon(topic, None, headers={"source": "shop"})
            context.detach(token)
    async with Consumer(bootstrap, group=topic) as consumer:
        await consumer.assign({(topic, 0): 0}, stop_at_end=True)
        async for record in consumer:
            assert [name for name, _ in record.headers] == ["source", "traceparent", "baggage"]
            with consumer.traced(record), tracer.start_as_current_span("work"):
                assert baggage.get_baggage("number") == str(record.offset)
    assert not trace.get_current_span().get_span_context().is_valid
    chains = list(zip(*map(spans, ("request", "send", "process", "work")), strict=True))
    assert len(chains) == 2
    for offset, (request, send, process, work) in enumerate(chains):
        assert [each.parent.span_id for each in (send, process, work)] == span_ids([request, send, process])
        assert span_ids(process.links) == span_ids([send])
        assert (send.name, send.kind, process.kind) == (f"send {topic}", SpanKind.PRODUCER, SpanKind.CONSUMER)
        both = {
            "messaging.system": "kafka",
            "messaging.destination.name": topic,
            "messaging.destination.partition.id": "0",
            "messaging.kafka.offset": offset,
        }
        assert dict(send.attributes) == both | {
            "messaging.client.id": "shop",
            "messaging.operation.name": "send",
            "messaging.operation.type": "send",
            "messaging.kafka.message.tombstone": True,
        }
        assert process.attributes.items() >= (both | {"messaging.consumer.group.name": topic}).items()


@in_each_kind
async def test_columns_share_a_span_and_a_records_own_context_stays(bootstrap, topic, spans):
    own = [[OWN], [("TraceParent", b"\xff nonsense")], [], []]
    async with Producer(bootstrap, batch_size=200) as producer:
        await producer.send_columns(topic, [b""] * 4, headers=own)
        await producer.send(topic, b"", headers=[OWN])
    columns_span, single = spans("send")
    assert span_ids(columns_span.links) == span_ids(single.links) == [0x00F067AA0BA902B7]
    assert columns_span.attributes["messaging.batch.message_count"] == 4
    async with Consumer(bootstrap) as consumer:
        await consumer.assign({(topic, 0): 0})
        columns = await consumer.next_columns()
        assert [list(pairs) for pairs in columns.headers[:2]] == own[:2]
        assert [len(pairs) for pairs in columns.headers] == [1] * 5
        with consumer.traced(columns):
            consumer.seek(topic, 0, 1)
        with consumer.traced(await consumer.read(2, 30)), pytest.raises(ConfigurationError, match="a record, a list"):
            consumer.traced(b"value")
    of_columns, of_list = spans("process")
    assert (of_columns.parent, span_ids(of_columns.links)) == (None, [0x00F067AA0BA902B7, *span_ids([columns_span])])
    assert (of_list.attributes["messaging.batch.message_count"], len(of_list.links)) == (2, 1)


@in_each_kind
async def test_failures_mark_their_spans(bootstrap, topic, spans):
    async with Producer(bootstrap) as producer:
        with pytest.raises(BrokerError):
            await producer.send(topic, bytes(2_000_000))
        with pytest.raises(BrokerError):
            await producer.send_columns(topic, [b"", bytes(2_000_000)])
    async with Consumer(bootstrap) as consumer:
        await consumer.assign({(topic, 0): 0})
        with pytest.raises(KeyError), consumer.traced(await anext(consumer)):
            raise KeyError("no such customer")
    failed = [(span.status.status_code, span.attributes["error.type"]) for span in spans("send") + spans("process")]
    assert failed == [(StatusCode.ERROR, name) for name in ("MESSAGE_TOO_LARGE", "MESSAGE_TOO_LARGE", "KeyError")]


@in_each_kind
async def test_a_setting_switches_it_off(bootstrap, topic, spans):
    async with Producer(bootstrap, tracing=False) as producer, Consumer(bootstrap, tracing=False) as consumer:
        await producer.send(topic, b"")
        await consumer.assign({(topic, 0): 0})
        with consumer.traced(record := await anext(consumer)):
            assert record.headers == []
    assert spans("send") == spans("process") == []


PROGRAM = """
import sys
from barnabas.client import ConfigurationError
from barnabas.client.blocking import Consumer, Producer

def send(**settings):
    with Producer(sys.argv[1], **settings) as producer, Consumer(sys.argv[1], **settings) as consumer:
        sent = producer.send("untraced", b"")
        consumer.assign({("untraced", sent.partition): sent.offset})
        with consumer.traced(record := next(consumer)):
            print(record.headers, "opentelemetry" in sys.modules, "barnabas.client.spans" in sys.modules)

send()
sys.modules["opentelemetry"] = None
try:
    send(tracing=True)
except ConfigurationError as error:
    print(error)
del sys.modules["opentelemetry"]
import opentelemetry.trace
send()
"""


def test_a_program_without_a_provider_imports_nothing(bootstrap):
    assert subprocess.check_output([sys.executable, "-c", PROGRAM, bootstrap], text=True, timeout=120).splitlines() == [
        "[] False False",
        "tracing=True needs OpenTelemetry: pip install opentelemetry-api",
        "[] True False",
    ]


@in_each_kind
async def test_the_trace_goes_on_in_a_share_consumers_handler(bootstrap, topic, spans):
    async with Admin(bootstrap) as admin, Producer(bootstrap, tracing=False) as producer:
        await admin.alter_share_group_offsets(topic, {(topic, 0): 0})
        await producer.send(topic, b"v", headers=[OWN])

    async def handle(record):
        queue.stop()
        raise ValueError("the handler fails")

    async with ShareConsumer(bootstrap, group=topic, topics=topic) as queue:
        await queue.run(handle)
    [span] = spans("process")
    assert f"{span.context.trace_id:x}".encode() in OWN[1]
    assert span.status.status_code == StatusCode.ERROR
