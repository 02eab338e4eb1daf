"""ShareFetch and ShareAcknowledge in few words. An acknowledgement is `(first offset, last offset, *kinds)`."""

from __future__ import annotations

from barnabas.protocol.messages.share_acknowledge import ShareAcknowledgeRequest
from barnabas.protocol.messages.share_fetch import ShareFetchRequest

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
ONLY_RENEWS = {"is_renew_ack": True, "max_wait_ms": 0, "min_bytes": 0, "max_bytes": 0, "max_records": 0}


def _batches(outer, acknowledgements):
    return [
        outer.AcknowledgementBatch(first_offset=first, last_offset=last, acknowledge_types=kinds)
        for first, last, *kinds in acknowledgements
    ]


def share_fetch(group, member, epoch, topic_id, *acknowledgements, partitions=(0,), forget=(), **rest):
    """The acknowledgements are for each of the partitions."""
    outer = ShareFetchRequest
    batches = _batches(outer, acknowledgements)
    named = [outer.FetchPartition(partition_index=index, acknowledgement_batches=batches) for index in partitions]
    return outer(
        group_id=group,
        member_id=member,
        share_session_epoch=epoch,
        topics=[outer.FetchTopic(topic_id=topic_id, partitions=named)] if named else [],
        forgotten_topics_data=[outer.ForgottenTopic(topic_id=topic_id, partitions=list(forget))] if forget else [],
        **{"max_wait_ms": 30_000, "min_bytes": 1, "max_bytes": 1 << 24, "max_records": 500, "batch_size": 500, **rest},
    )


def share_acknowledge(group, member, epoch, topic_id, *acknowledgements, partitions=(0,), **rest):
    outer = ShareAcknowledgeRequest
    batches = _batches(outer, acknowledgements)
    named = [outer.AcknowledgePartition(partition_index=index, acknowledgement_batches=batches) for index in partitions]
    topics = [outer.AcknowledgeTopic(topic_id=topic_id, partitions=named)] if named else []
    return outer(group_id=group, member_id=member, share_session_epoch=epoch, topics=topics, **rest)


def parts(response):
    """The partitions of either answer."""
    return [partition for topic in response.responses for partition in topic.partitions]


def acquired(response):
    """First offset, last offset and delivery count of each range."""
    return [
        (each.first_offset, each.last_offset, each.delivery_count)
        for partition in parts(response)
        for each in partition.acquired_records
    ]
