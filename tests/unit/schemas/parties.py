"""All who write and read records with registered schemas. Each takes and gives a value in its own form."""

import itertools
import json
from functools import partial

import trio
from confluent_kafka.schema_registry import SchemaRegistryClient, avro, json_schema, protobuf

from barnabas.client import schemas
from barnabas.client.positions import ConsumerRecord
from barnabas.client.schemas.formats import format_of, written_with
from barnabas.client.schemas.serializers import SchemaSerializer
from barnabas.client.serializer import LookUpFirst
from barnabas.sql.formats import Format
from barnabas.streams import serdes
from barnabas.streams.errors import SchemaNotLookedUp
from tests.support.connect.samples import plugin
from tests.unit.sql.formats.topics import Topic

CONVERTERS = {"AVRO": "AvroConverter", "JSON": "JsonSchemaConverter", "PROTOBUF": "ProtobufConverter"}
LATEST = {"use.latest.version": True, "auto.register.schemas": False}
_numbers = itertools.count()


def looked_up(convert, item):
    try:
        return convert(item)
    except (LookUpFirst, SchemaNotLookedUp) as missing:
        trio.run(missing.look_up)
    return convert(item)


class Parties:
    """Those of one new topic. A party is its function to write, and its function to read."""

    def __init__(self, url, language, schema=None):
        self.url, self.language, self.name = url, language, f"topic{next(_numbers)}"
        self.topic = Topic(url, self.name, None)
        self.format = Format("JSON_SR" if language == "JSON" else language)
        if schema is not None:
            self.text = schema if isinstance(schema, str) else json.dumps(schema)
            self.id = self.topic.register(self.text, language)

    def message_class(self):
        file = format_of(trio.run(written_with, self.topic.registry, self.id))
        return file.class_of(file.name)

    def converter(self, config=None):
        return plugin(CONVERTERS[self.language], {"schema.registry.url": self.url, **(config or {})})

    def client(self, **options):
        writer = SchemaSerializer(self.url, use_latest_version=True, **options)
        reader = schemas.SchemaDeserializer(self.url, **options)
        record = ConsumerRecord(self.name, 0, 0, 0, None, None, [])
        return (
            partial(looked_up, lambda value: writer.encode(value, self.name, is_key=False)),
            partial(looked_up, lambda data: reader.decode(data, record, is_key=False)),
        )

    def streams(self, **options):
        make = {"AVRO": serdes.avro, "JSON": serdes.json_schema, "PROTOBUF": serdes.protobuf}[self.language]
        serde = make(self.url, None, **options).for_topic(self.name, is_key=False)
        return partial(looked_up, serde.encode), partial(looked_up, serde.decode)

    def connect(self, config=None):
        converter = self.converter(LATEST | (config or {}))
        return partial(converter.encode, self.name, None), lambda data: converter.decode(self.name, data)[1]

    def sql(self, columns=None):
        columns = columns or self.topic.columns(self.format)
        return partial(self.topic.write, self.format, columns), partial(self.topic.read, self.format, columns)

    def confluent(self, client: SchemaRegistryClient, message_class=None):
        if self.language == "AVRO":
            pair = avro.AvroSerializer(client, self.text, conf=LATEST), avro.AvroDeserializer(client)
        elif self.language == "JSON":
            pair = json_schema.JSONSerializer(self.text, client, conf=LATEST), json_schema.JSONDeserializer(self.text)
        else:
            writer = protobuf.ProtobufSerializer(message_class, client, LATEST)
            pair = writer, protobuf.ProtobufDeserializer(message_class)
        return [partial(each, ctx=self.topic.context) for each in pair]
