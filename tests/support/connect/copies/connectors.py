"""The connectors of a case, set up as the manual says, and how each sink's copy is read."""

import csv
import json
from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal

import pyarrow.parquet
from pyiceberg.catalog.sql import SqlCatalog

from tests.support.connect.copies.cases import MIRRORS, TABLES
from tests.support.connect.copies.meanings import Micros
from tests.support.connect.copies.readers import arrow_rows, avro_rows, sqlite_rows
from tests.support.connect.debezium import events as postgres
from tests.support.connect.mysql import events as mysql

FOLDER = "the file's folder"
_CLASSES = {"json": "Json", "plain": "Json", "avro": "Avro", "json-schema": "JsonSchema", "protobuf": "Protobuf"}


@dataclass(frozen=True)
class Sink:
    config: dict
    read: Callable[[], list[dict]]
    appends: bool = False
    """It keeps every version of a row."""
    archive: bool = False
    """It may keep a value in the form that the topic has."""


def _converters(case):
    config = {f"{part}.converter": f"{_CLASSES[case.converter]}Converter" for part in ("key", "value")}
    if case.converter == "protobuf":
        return config | {f"{name}.connect.meta.data": "true" for name in config}
    return config | {f"{name}.schemas.enable": "false" for name in config if case.converter == "plain"}


def _transform(type, settings):
    return {"transforms": "it"} | {f"transforms.it.{name}": value for name, value in {"type": type, **settings}.items()}


def _unwrap(deletes):
    return _transform("io.debezium.transforms.ExtractNewRecordState", {"delete.tombstone.handling.mode": deletes})


def source_config(case, name, session):
    """Its topic is NAME.public.t."""
    config = _converters(case) | {"poll.interval.ms": 100}
    if not case.is_captured:
        config |= {"connector.class": "JdbcSource", **session.login, "table.whitelist": "t"}
        config |= {"topic.prefix": f"{name}.public.", "mode": "incrementing", "incrementing.column.name": "rev"}
        if "by-time" in case.features:
            config |= {"mode": "timestamp+incrementing", "timestamp.column.name": "changed"}
        if "only-time" in case.features:
            config["mode"] = "timestamp"
            del config["incrementing.column.name"]
        return config | _transform("org.apache.kafka.connect.transforms.ValueToKey", {"fields": case.key})
    if "incremental" in case.features:
        config |= {"snapshot.mode": "no_data", "incremental.snapshot.chunk.size": 7}
    if "truncate" in case.features:
        config["skipped.operations"] = "none"
    if "strings" in case.features:
        config |= {"decimal.handling.mode": "string", "time.precision.mode": "isostring"}
    if "flat" in case.features:
        config |= _unwrap("delete-to-tombstone")
    return config | (_from_postgres if case.dialect == "postgres" else _from_mariadb)(case, name, session.database)


def _from_postgres(case, name, database):
    config = {"connector.class": postgres.CLASS, "slot.name": name, "table.include.list": "public.t"}
    config["publication.autocreate.mode"] = "filtered"
    if "strings" in case.features:
        config |= {"interval.handling.mode": "string", "hstore.handling.mode": "map"}
    return postgres.config_for(database, config, prefix=name)


def _from_mariadb(case, name, database):
    config = {
        "connector.class": mysql.CLASSES["mariadb"],
        "table.include.list": f"{database.name}.t",
        "bigint.unsigned.handling.mode": "precise",
        "transforms": "it,route" if "flat" in case.features else "route",
        "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
        "transforms.route.regex": ".*",
        "transforms.route.replacement": f"{name}.public.t",
    }
    return mysql.config_for(database, config, prefix=name)


def prepare_sink(case, kind, name, sessions, servers):
    """Bad records go to the topic NAME.refused."""
    folder = servers.folder / name / kind
    folder.mkdir(parents=True)
    family, _, variant = kind.partition("-")
    if kind in TABLES:
        sink = _table(case, family, variant, sessions, folder)
    elif kind == "search":
        sink = _search(f"{name}.public.t", servers.search)
    else:
        sink = {"s3": _s3, "iceberg": _iceberg, "file": _file}[family](case, variant, folder)
    config = sink.config
    config |= _converters(case) | {"topics": f"{name}.public.t", "errors.tolerance": "all"}
    config["errors.deadletterqueue.topic.name"] = f"{name}.refused"
    config["errors.deadletterqueue.context.headers.enable"] = True
    if "by-time" in case.features and family == "s3":
        config["round.fields"] = "changed"  # it is not compared, and its microseconds would stop every row
    if "kill" in case.features:
        config |= {"consumer.override.session.timeout.ms": 6000, "consumer.override.heartbeat.interval.ms": 1000}
    if case.is_captured and kind not in MIRRORS and "flat" not in case.features:
        config |= _unwrap("drop" if sink.appends else "delete-to-tombstone")
    elif sink.appends:
        config |= _transform("io.confluent.connect.transforms.TombstoneHandler", {"behavior": "ignore"})
    return sink


def _table(case, dialect, variant, sessions, folder):
    table = f"copy_{variant or 'created'}"
    config = {"connector.class": "JdbcSink", "table.name.format": table, "insert.mode": "upsert"}
    config |= {"pk.mode": "record_key", "delete.enabled": True, "auto.create": True, "auto.evolve": True}
    config["truncate.enabled"] = "truncate" in case.features
    if dialect == "sqlite":
        path = folder / "copy.db"
        return Sink(config | {"connection.url": f"jdbc:sqlite:{path}"}, lambda: sqlite_rows(path, table))
    if variant:
        parts = ["id integer", "rev integer"]
        for column in case.columns:
            type = case.last_type(column)
            sql = type.sql if dialect == case.dialect else type.other
            if variant == "narrow" and not column.is_always_filled:
                sql = type.narrow or sql
            if not column.is_added:
                parts.append(f"{column.name} {sql}")
        sessions[dialect].run(f"CREATE TABLE {table} ({', '.join(parts)}, PRIMARY KEY ({case.key}))")
    return Sink(config | sessions[dialect].login, lambda: sessions[dialect].rows(table))


def _json_rows(path):
    return [json.loads(line, parse_float=Decimal) for line in path.read_bytes().splitlines()]


def _csv_rows(path):
    with path.open(newline="", encoding="utf-8") as file:
        return list(csv.DictReader(file))


def _parquet_rows(path):
    with pyarrow.parquet.ParquetFile(path) as file:
        return arrow_rows(file.read())


def _s3(case, format, folder):
    (folder / "bucket").mkdir()
    config = {"connector.class": "S3Sink", "store.url": f"file://{folder}", "s3.bucket.name": "bucket"}
    config |= {"format.class": f"io.confluent.connect.s3.format.{format}.{format.title()}Format"}
    config |= {"flush.size": 1000, "rotate.schedule.interval.ms": 1000}
    for column in case.having("dated"):
        config["partitioner.class"] = "io.confluent.connect.storage.partitioner.DailyPartitioner"
        config |= {"timestamp.extractor": "RecordField", "timestamp.field": column.name}
    rows = {"json": _json_rows, "avro": avro_rows, "parquet": _parquet_rows}[format]

    def read():
        paths = sorted(folder.glob(f"bucket/topics/*.public.t/**/*.{format}"))
        return [row | {FOLDER: path.parts[-4:-1]} for path in paths for row in rows(path)]

    return Sink(config, read, appends=True, archive=True)


def _iceberg(case, variant, folder):
    config = {
        "connector.class": "IcebergSink",
        "iceberg.tables": "lake.t",
        "iceberg.catalog.type": "jdbc",
        "iceberg.catalog.uri": f"jdbc:sqlite:{folder}/catalog.db",
        "iceberg.catalog.warehouse": f"file://{folder}",
        "iceberg.control.commit.interval-ms": 1000,
        "iceberg.tables.auto-create-enabled": True,
        "iceberg.tables.evolve-schema-enabled": True,
        "iceberg.tables.upsert-mode-enabled": variant == "mirror",
    }
    for column in case.having("dated"):
        config["iceberg.tables.default-partition-by"] = f"day({column.name})"

    def read():
        with SqlCatalog("iceberg", uri=f"sqlite:///{folder}/catalog.db", warehouse=f"file://{folder}") as catalog:
            return arrow_rows(catalog.load_table("lake.t").scan().to_arrow()) if catalog.table_exists("lake.t") else []

    return Sink(config, read, appends=not variant)


def _file(_, format, folder):
    path, rows = folder / "copy", _csv_rows if format == "csv" else _json_rows
    config = {"connector.class": "FileStreamSink", "file": str(path), "format": format, "readable.values": "true"}
    return Sink(config, lambda: rows(path) if path.exists() else [], appends=True, archive=True)


def _search(index, client):
    config = {"connector.class": "ElasticsearchSink", "connection.url": str(client.base_url)}
    config |= {"behavior.on.null.values": "delete", "write.method": "upsert", "bulk.size.bytes": 50_000}

    def read():
        if client.post(f"/{index}/_refresh").status_code == 404:
            return []
        found = client.get(f"/{index}/_search?size=10000").raise_for_status().json(parse_float=Decimal)
        fields = client.get(f"/{index}/_mapping").json()[index]["mappings"].get("properties", {})
        client.delete(f"/{index}")
        rows = [each["_source"] for each in found["hits"]["hits"]]
        dates = [name for name, field in fields.items() if field == {"type": "date"}]  # their numbers are milliseconds
        return [row | {it: Micros(1000 * row[it]) for it in dates if type(row.get(it)) is int} for row in rows]

    return Sink(config, read, archive=True)
