"""DeleteRecords."""

from __future__ import annotations

from barnabas.protocol.messages.delete_records import DeleteRecordsRequest
from tests.interop.comparison.case import case
from tests.interop.comparison.requests.build import NO_TOPIC, batch, fetch, list_offsets, produce, wanted
from tests.interop.comparison.requests.transacting import Transactor, look
from tests.interop.comparison.talk import Talk, Topic

ALL = (0, 1, 2)
NEWEST = 2


def delete(*parts: tuple[str, int, int], timeout_ms: int = 10_000) -> DeleteRecordsRequest:
    """Parts are (topic, partition, offset), each in a topic of its own."""
    new = DeleteRecordsRequest
    return new(
        timeout_ms=timeout_ms,
        topics=[
            new.DeleteRecordsTopic(
                name=topic, partitions=[new.DeleteRecordsPartition(partition_index=index, offset=offset)]
            )
            for topic, index, offset in parts
        ],
    )


def filled(talk: Talk, **how: object) -> Topic:
    """A topic with two batches of three records."""
    topic = talk.create(**how)  # type: ignore[arg-type]
    for _ in range(2):
        talk.quietly(produce(9, topic, batch(b"a", b"b", b"c")), 9)
    return topic


@case(*ALL)
def records_before_an_offset(talk: Talk, version: int) -> None:
    topic = filled(talk)
    for offset in (0, 2, 4, 1, 6, -1):
        talk.ask(delete((topic.name, 0, offset)), version)
        talk.ask(list_offsets(topic.name, -2)[0], 4)
    talk.quietly(produce(9, topic, batch(b"d")), 9)
    talk.ask(fetch(12, (topic, [wanted(offset=6)])), 12)


@case(*ALL)
def offsets_out_of_range(talk: Talk, version: int) -> None:
    topic = filled(talk)
    for offset in (7, -2, 1 << 62, -(1 << 63)):
        talk.ask(delete((topic.name, 0, offset)), version)


@case(NEWEST)
def to_the_high_watermark(talk: Talk, version: int) -> None:
    topic = filled(talk, replicas=[1, 2, 3])
    talk.ask(delete((topic.name, 0, -1)), version)
    talk.ask(list_offsets(topic.name, -2)[0], 4)


@case(NEWEST)
def of_an_empty_partition(talk: Talk, version: int) -> None:
    topic = talk.create()
    for offset in (-1, 0, 1):
        talk.ask(delete((topic.name, 0, offset)), version)


@case(*ALL)
def partitions_that_are_not_there(talk: Talk, version: int) -> None:
    topic = filled(talk)
    for name, partition in ((topic.name, 1), (topic.name, -1), (NO_TOPIC.name, 0), ("", 0), ("a b", 0)):
        talk.ask(delete((name, partition, 1)), version)


@case(NEWEST)
def not_the_leader(talk: Talk, version: int) -> None:
    topic = filled(talk, replicas=[1, 2])
    for broker in (2, 3):
        talk.ask(delete((topic.name, 0, 1)), version, broker=broker)


@case(NEWEST)
def cleanup_policies(talk: Talk, version: int) -> None:
    for name, policy in (("c", "compact"), ("cd", "compact,delete"), ("none", "")):
        topic = filled(talk, suffix=name, configs={"cleanup.policy": policy})
        for offset in (2, 99):
            talk.ask(delete((topic.name, 0, offset)), version)


@case(NEWEST)
def internal_topics(talk: Talk, version: int) -> None:
    for broker in (1, 2, 3):
        talk.ask(delete(("__consumer_offsets", 0, 0), ("__transaction_state", 0, -1)), version, broker=broker)


@case(NEWEST)
def several_at_once(talk: Talk, version: int) -> None:
    topic = filled(talk, partitions=2)
    request = delete((topic.name, 0, 1), (NO_TOPIC.name, 0, 1))
    part = DeleteRecordsRequest.DeleteRecordsPartition
    request.topics[0].partitions.extend([part(partition_index=1, offset=1), part(partition_index=0, offset=2)])
    talk.ask(request, version)


@case(NEWEST)
def a_topic_twice(talk: Talk, version: int) -> None:
    topic = filled(talk)
    talk.ask(delete((topic.name, 0, 1), (topic.name, 0, 3)), version)


@case(*ALL)
def nothing(talk: Talk, version: int) -> None:
    talk.ask(DeleteRecordsRequest(timeout_ms=1000), version)
    talk.ask(DeleteRecordsRequest(topics=[DeleteRecordsRequest.DeleteRecordsTopic(name=talk.create().name)]), version)


@case(NEWEST)
def timeouts(talk: Talk, version: int) -> None:
    topic = filled(talk)
    for offset, timeout_ms in ((1, 0), (2, -1), (3, 0x7FFFFFFF)):
        talk.ask(delete((topic.name, 0, offset), timeout_ms=timeout_ms), version)


@case(NEWEST, difference="Open transactions whose records are deleted")
def records_of_an_open_transaction(talk: Talk, version: int) -> None:
    topic = filled(talk)
    writer = Transactor(talk)
    writer.init(5)
    writer.produce(12, topic, b"d", b"e", b"f")
    talk.ask(delete((topic.name, 0, 7)), version)
    look(talk, topic)
    writer.end(5, commit=True)
    writer.settle()
    look(talk, topic)
