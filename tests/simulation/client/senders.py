"""A sender without settings learns of every record or field that does not reach its topic."""

from __future__ import annotations

from contextlib import suppress

from barnabas.client import Producer, RecordsDropped
from barnabas.client.admin_types import NewTopic
from barnabas.client.schemas.formats import format_of
from barnabas.client.schemas.schema import Schema, WithReferences

ORDER = '{"type": "record", "name": "Order", "fields": [{"name": "discount", "type": "int", "default": 0}]}'


async def flush_after_a_refusal(shop):
    await shop.admin.create_topics([NewTopic("small", 1, 1, configs={"max.message.bytes": "200"})])
    told = []
    with suppress(RecordsDropped):  # a long-running program would learn nothing from its close
        async with Producer(shop.client) as producer:
            for size in 1, 1000, 1:
                await producer.send_soon("small", b"x" * size, timestamp=1)
                try:
                    await producer.flush()
                except RecordsDropped:
                    told.append(size)
    assert told == [1000], f"the sender was told of {told}"


async def misspelt_key(shop):
    format, told = format_of(WithReferences(Schema(ORDER))), []
    async with Producer(shop.client, value_serializer=format.encode) as producer:
        for key in "discount", "discont":
            try:
                await producer.send("t", {key: 5}, timestamp=1)
            except ValueError:
                told.append(key)
    assert told == ["discont"], f"the sender was told of {told}"
