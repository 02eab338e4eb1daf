"""A topic's subjects in a real registry, and its codecs."""

import json
from functools import partial

import trio
from confluent_kafka.serialization import MessageField, SerializationContext

from barnabas.client.schemas import Schema, SchemaRegistry
from barnabas.sql import formats
from barnabas.sql.dialect import STANDARD
from barnabas.sql.formats import Format, samples, schemas
from barnabas.streams.errors import SchemaNotLookedUp

AVRO, PROTOBUF, JSON_SR = Format("AVRO"), Format("PROTOBUF"), Format("JSON_SR")

codec = partial(formats.codec, dialect=STANDARD)


async def infer(registry, topic, keys, values, sample):
    async def parts():
        yield sample

    return await samples.infer(registry, topic, keys, values, parts(), samples.Wishes(STANDARD))


class Topic:
    def __init__(self, url, name, confluent):
        self.name, self.registry, self.confluent = name, SchemaRegistry(url), confluent
        self.context = SerializationContext(name, MessageField.VALUE)

    def register(self, schema, type="AVRO"):
        text = schema if isinstance(schema, str) else json.dumps(schema)
        return self.registry.blocking.register(f"{self.name}-value", Schema(text, type))

    def columns(self, format, is_key=False):
        written = trio.run(partial(schemas.fetch_schema, self.registry, format, self.name, is_key=is_key))
        return schemas.columns_of(format, written, is_key=is_key)

    def write(self, format, columns, row, is_key=False):
        return looked_up(codec(format, columns, is_key=is_key, topic=self.name, registry=self.registry).encode, row)

    def read(self, format, columns, data, is_key=False):
        return looked_up(codec(format, columns, is_key=is_key, topic=self.name, registry=self.registry).decode, data)


def looked_up(convert, item):
    try:
        return convert(item)
    except SchemaNotLookedUp as missing:
        trio.run(missing.look_up)
    return convert(item)


def record(name, /, **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": type} for key, type in fields.items()]}
