"""Which topics and partitions offsets can be committed for, by name and by id."""

from __future__ import annotations

import pytest

from barnabas.broker.handlers.groups.committed_topics import indexes, without_missing
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.txn_offset_commit import TxnOffsetCommitRequest
from barnabas.protocol.types import ZERO_UUID
from tests.support.nodes.metadata_images import ImageSource, broker, topic

TOPICS = ImageSource(broker(1), *topic("t", 1, 1), *topic("u", 1)).cache.image.topics
ID = topic("t")[0].topic_id
NO_ID = b"n" * 16

Wanted = TxnOffsetCommitRequest.TxnOffsetCommitRequestTopic


def wanted(*partitions: int, name: str = "", topic_id: bytes = ZERO_UUID) -> Wanted:
    parts = [TxnOffsetCommitRequest.TxnOffsetCommitRequestPartition(partition_index=index) for index in partitions]
    return Wanted(name=name, topic_id=topic_id, partitions=parts)


@pytest.mark.parametrize("by_id", [False, True])
def test_what_exists_gets_both_its_name_and_its_id(by_id: bool) -> None:
    asked = wanted(0, 1, topic_id=ID) if by_id else wanted(0, 1, name="t")
    assert without_missing([asked], TOPICS, by_id=by_id) == ([wanted(0, 1, name="t", topic_id=ID)], [])


@pytest.mark.parametrize(
    ("by_id", "error"), [(False, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION), (True, ErrorCode.UNKNOWN_TOPIC_ID)]
)
def test_a_topic_that_does_not_exist(by_id: bool, error: ErrorCode) -> None:
    """The other of name and id does not count, though it be that of a topic."""
    asked = wanted(0, 7, name="t", topic_id=NO_ID) if by_id else wanted(0, 7, name="no", topic_id=ID)
    known, [refused] = without_missing([asked], TOPICS, by_id=by_id)
    assert known == []
    assert refused == (asked, [0, 7], error)


@pytest.mark.parametrize("by_id", [False, True])
def test_partitions_that_do_not_exist(by_id: bool) -> None:
    asked = [wanted(-1, 1, 2, name="t", topic_id=ID), wanted(1, name="u", topic_id=topic("u")[0].topic_id)]
    [known], refused = without_missing(asked, TOPICS, by_id=by_id)
    assert (known.name, indexes(known)) == ("t", [1])
    assert [(each.topic.name, each.partitions, each.error) for each in refused] == [
        ("t", [-1, 2], ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        ("u", [1], ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    ]
