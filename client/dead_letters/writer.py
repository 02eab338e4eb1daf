"""Writes a dead letter, over the connections of the consumer whose record it was."""

from __future__ import annotations

from typing import Final

from barnabas.client.cluster import Cluster
from barnabas.client.dead_letters.headers import Header, without_stack_trace
from barnabas.client.errors import BrokerError
from barnabas.client.positions import ConsumerRecord
from barnabas.client.producer.producer import SupervisedProducer
from barnabas.protocol.errors import ErrorCode

_TOO_LARGE: Final = (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)


async def write_dead_letter(cluster: Cluster, topic: str, record: ConsumerRecord, headers: list[Header]) -> None:
    """Return when all in-sync replicas have the dead letter. Raises ClientError.

    Its timestamp is the time of the failure. With the record's own, retention might delete it at once.
    """
    # A record that came in a compressed batch may fit only in one. Idempotence would cost a producer id each time.
    async with SupervisedProducer(cluster, compression="gzip", enable_idempotence=False) as producer:
        for each in (headers, without_stack_trace(headers)):
            try:
                await producer.send(topic, record.value, key=record.key, headers=each)
            except BrokerError as error:
                if error.code not in _TOO_LARGE:
                    raise
            else:
                return
    source = f"{record.topic}-{record.partition}, offset {record.offset}"
    advice = f"The dead letter of {source}, is too large: raise this topic's max.message.bytes."
    raise BrokerError(ErrorCode.MESSAGE_TOO_LARGE, f"topic {topic}", advice)
