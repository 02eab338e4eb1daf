"""The plugins that come with Barnabas, under the names of the Java classes that they stand for."""

from __future__ import annotations

from typing import Final, Literal

from msgspec import Struct

Kind = Literal["source", "sink", "converter", "header_converter", "transformation", "predicate"]


class Entry(Struct, frozen=True):
    """Where to find a plugin. A configuration may also use the last part of `name`, with or without its suffix."""

    kind: Kind
    name: str
    target: str
    """`module:Class`. A module that begins with a dot lies in `barnabas.connect`."""
    extra: str = "connect"
    """The extra that installs what the module imports."""
    aliases: tuple[str, ...] = ()
    version: str | None = None


SOURCES: Final[tuple[Entry, ...]] = (
    Entry(
        "source",
        "io.debezium.connector.postgresql.PostgresConnector",
        ".connectors.postgres.source:PostgresSource",
        "connect-postgres",
    ),
    *(
        Entry(
            "source", f"io.debezium.connector.{name}Connector", f".connectors.mysql.source:{target}", "connect-mariadb"
        )
        for name, target in (("mysql.MySql", "MysqlSource"), ("mariadb.MariaDb", "MariadbSource"))
    ),
    Entry(
        "source",
        "io.debezium.connector.mongodb.MongoDbConnector",
        ".connectors.mongodb.source:MongodbSource",
        "connect-mongodb",
    ),
    Entry("source", "org.apache.kafka.connect.file.FileStreamSourceConnector", ".connectors.file.source:FileSource"),
    Entry("source", "io.confluent.kafka.connect.datagen.DatagenConnector", ".connectors.datagen.source:Datagen"),
    Entry("source", "barnabas.connect.http.WebhookSourceConnector", ".connectors.http.webhook:Webhook"),
    Entry("source", "io.confluent.connect.jdbc.JdbcSourceConnector", ".connectors.sql.source:SqlSource", "connect-sql"),
    *(
        Entry("source", f"org.apache.kafka.connect.mirror.Mirror{name}Connector", f".connectors.mirror.{target}")
        for name, target in (
            ("Source", "source:MirrorSource"),
            ("Checkpoint", "checkpoints:MirrorCheckpoints"),
            ("Heartbeat", "heartbeats:MirrorHeartbeats"),
        )
    ),
)

SINKS: Final[tuple[Entry, ...]] = (
    Entry("sink", "io.confluent.connect.s3.S3SinkConnector", ".connectors.s3.sink:S3Sink", "connect-s3"),
    Entry(
        "sink",
        "org.apache.iceberg.connect.IcebergSinkConnector",
        ".connectors.iceberg.sink:IcebergSink",
        "connect-iceberg",
        aliases=("io.tabular.iceberg.connect.IcebergSinkConnector",),
    ),
    Entry("sink", "org.apache.kafka.connect.file.FileStreamSinkConnector", ".connectors.file.sink:FileSink"),
    Entry("sink", "io.confluent.connect.http.HttpSinkConnector", ".connectors.http.sink:HttpSink"),
    Entry("sink", "io.confluent.connect.jdbc.JdbcSinkConnector", ".connectors.sql.sink:SqlSink", "connect-sql"),
    Entry(
        "sink",
        "io.debezium.connector.jdbc.JdbcSinkConnector",  # after Confluent's, which therefore has the short name
        ".connectors.sql.debezium_sink:DebeziumSqlSink",
        "connect-sql",
    ),
    Entry(
        "sink", "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector", ".connectors.search.sink:SearchSink"
    ),
    Entry("sink", "com.clickhouse.kafka.connect.ClickHouseSinkConnector", ".connectors.clickhouse.sink:ClickHouseSink"),
    Entry("sink", "com.splunk.kafka.connect.SplunkSinkConnector", ".connectors.splunk.sink:SplunkSink"),
)

_KAFKA: Final = "org.apache.kafka.connect"
_PLAIN: Final = ("ByteArray", "Boolean", "Short", "Integer", "Long", "Float", "Double")
_ALSO_FOR_HEADERS: Final = {
    f"{_KAFKA}.json.JsonConverter": ".converters.json:JsonConverter",
    f"{_KAFKA}.storage.StringConverter": ".converters.plain:StringConverter",
    **{f"{_KAFKA}.converters.{name}Converter": f".converters.plain:{name}Converter" for name in _PLAIN},
}
CONVERTERS: Final[tuple[Entry, ...]] = (
    *(Entry("converter", name, target) for name, target in _ALSO_FOR_HEADERS.items()),
    Entry(
        "converter", "io.confluent.connect.replicator.util.ByteArrayConverter", ".converters.plain:ByteArrayConverter"
    ),
    *(Entry("header_converter", name, target) for name, target in _ALSO_FOR_HEADERS.items()),
    Entry("header_converter", f"{_KAFKA}.storage.SimpleHeaderConverter", ".converters.plain:SimpleHeaderConverter"),
    *(
        Entry(
            "converter", f"io.confluent.connect.{package}.{name}", f".converters.registry.{module}:{name}", "registry"
        )
        for package, module, name in (
            ("avro", "avro", "AvroConverter"),
            ("json", "json_schema", "JsonSchemaConverter"),
            ("protobuf", "protobuf", "ProtobufConverter"),
        )
    ),
)

_ON_KEY_OR_VALUE: Final = {
    "cast": ("Cast",),
    "extract": ("ExtractField",),
    "fields": ("Flatten", "HoistField", "InsertField", "MaskField", "ReplaceField", "SetSchemaMetadata"),
    "headers": ("HeaderFrom",),
    "timestamps": ("TimestampConverter",),
}
_ON_RECORD: Final = {
    "extract": ("ValueToKey",),
    "headers": ("DropHeaders", "InsertHeader"),
    "routing": ("Filter", "RegexRouter", "TimestampRouter"),
}
TRANSFORMS: Final[tuple[Entry, ...]] = (
    *(
        Entry("transformation", f"{_KAFKA}.transforms.{name}${part}", f".transforms.{home}:{name}")
        for module, names in _ON_KEY_OR_VALUE.items()
        for name in names
        for part, home in (("Key", "keys"), ("Value", module))
    ),
    *(
        Entry("transformation", f"{_KAFKA}.transforms.{name}", f".transforms.{module}:{name}")
        for module, names in _ON_RECORD.items()
        for name in names
    ),
    *(
        Entry("transformation", f"io.debezium.transforms.{name}", f".transforms.debezium:{name}")
        for name in ("ExtractNewRecordState", "UnwrapFromEnvelope", "ByLogicalTableRouter", "ToLogicalTopicRouter")
    ),
    Entry(
        "transformation",
        "io.debezium.connector.mongodb.transforms.ExtractNewDocumentState",
        ".transforms.mongodb:ExtractNewDocumentState",
        "connect-mongodb",
    ),
    Entry("transformation", "io.debezium.transforms.outbox.EventRouter", ".transforms.outbox:EventRouter"),
    Entry("transformation", "io.confluent.connect.transforms.TombstoneHandler", ".transforms.routing:TombstoneHandler"),
    *(
        Entry("transformation", f"io.confluent.connect.transforms.{name}{part}", f".transforms.confluent:{name}")
        for name, part in (
            ("Filter", "$Value"),
            ("ReplaceField", "$Value"),
            ("GzipDecompress", "$Value"),
            ("MessageTimestampRouter", ""),
        )
    ),
    Entry("transformation", "io.confluent.connect.transforms.Flatten$Value", ".transforms.fields:Flatten"),
    Entry("transformation", "barnabas.connect.transforms.PythonFunction", ".transforms.function:PythonFunction"),
    *(
        Entry("predicate", f"{_KAFKA}.transforms.predicates.{name}", f".transforms.predicates:{name}")
        for name in ("HasHeaderKey", "RecordIsTombstone", "TopicNameMatches")
    ),
)

BUILTIN: Final = (*SOURCES, *SINKS, *CONVERTERS, *TRANSFORMS)
