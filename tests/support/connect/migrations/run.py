"""Plays a table's life on real servers. Both copies must become equal with no command.

With mishaps, each copy must become equal and be in sync, or show that it is not.
"""

import contextlib
from decimal import Decimal

from pyiceberg.catalog.sql import SqlCatalog

from barnabas.connect.api.tables import ALARMS
from tests.support.connect.copies.readers import sqlite_rows
from tests.support.connect.debezium import events as postgres
from tests.support.connect.migrations.drawn import COMPARE, KILL
from tests.support.connect.migrations.mishaps import FOREIGN, Mishaps
from tests.support.connect.mysql import events as mysql
from tests.support.waiting import eventually

_CLASSES = {"json": "JsonConverter", "plain": "JsonConverter", "avro": "AvroConverter"}
_ROUTER = "org.apache.kafka.connect.transforms.RegexRouter"


def check(servers, life, migrations, *, with_mishaps=False):
    """Mishaps need a worker that compares. Returns those that happened, and the alarms that they have raised."""
    name, alarms = next(servers.names), {}
    with servers.databases("UTC") as copies, servers.source(life.source) as source:
        folder = servers.folder / name
        folder.mkdir()
        configs = connectors_of(life, name, source, copies, folder)

        def start():
            for connector, config in configs.items():
                servers.rest.configure(connector, config)

        def tasks_of(connector):
            return servers.rest.ok("GET", f"/connectors/{connector}/status")["tasks"]

        def troubles_of(task):
            own = (it for it in task.get("tables", ()) if it["table"].split(".")[-1] == life.table)
            return [it for it in own if with_mishaps or it["state"] != "not compared"]  # only mishaps need that

        def differences():
            columns, excused = ["id", "k", *life.columns], set()
            wanted = {_plain(row) for row in source.sql(f"SELECT {', '.join(columns)} FROM {life.table}")}
            for kind, rows in _copies(life, copies, folder).items():
                sink = f"{name}-{'lake' if kind == 'iceberg' else 'database'}"
                found = [_plain(row.get(each) for each in columns) for row in rows]
                if len(found) == len(wanted) and set(found) == wanted:
                    continue
                shown = [it for task in tasks_of(sink) for it in troubles_of(task) if it["state"] in ALARMS]
                if mishaps.drawn and shown:
                    excused.add(sink)
                    alarms[kind, shown[0]["reason"]] = None
                else:
                    yield f"{kind} lacks {list(wanted - set(found))[:2]}, and has {list(set(found) - wanted)[:2]}"
            for connector in configs.keys() - excused:
                for task in tasks_of(connector):
                    troubles = troubles_of(task)
                    if task["state"] != "RUNNING" or troubles:
                        yield f"{connector} is {task['state']}: {task.get('trace', '')[-600:]} {troubles}"

        def compare():
            try:
                eventually(lambda: not any(differences()), "the copies are equal", pause=0.5)
            except AssertionError:
                raise AssertionError(f"{life}, after {life.migrations} {mishaps.drawn}: {[*differences()]}") from None

        def compare_and(mishap):
            compare()
            if with_mishaps and all(_copies(life, copies, folder).values()):
                mishap()

        mishaps = Mishaps(servers, life, name, copies, folder)
        with contextlib.ExitStack() as stack:
            stack.callback(lambda: [servers.rest.delete(f"/connectors/{each}") for each in configs])
            for statement in life.opening():
                source.sql(statement)
            start()
            compare_and(mishaps.strike)
            for step in life.steps(migrations):
                if step == KILL:
                    servers.replace_worker()
                    start()
                elif step == COMPARE:
                    compare_and(mishaps.strike)
                else:
                    source.sql(step)
            compare_and(mishaps.add_foreign_row)
            compare()
            ids = [row["id"] for row in _copies(life, copies, folder)[life.database]]
            assert (FOREIGN in ids) == ("foreign_row" in mishaps.drawn), f"{life}: another program's row is deleted"
    return mishaps.drawn, list(alarms)


def _plain(row):
    """A copy's column may be wider than its source, or text."""
    texts = (str(each) if each is not None else None for each in row)
    return tuple(Decimal(text) if text and not text.startswith("v") else text for text in texts)


def _copies(life, sessions, folder):
    with SqlCatalog("iceberg", uri=f"sqlite:///{folder}/catalog.db", warehouse=f"file://{folder}") as catalog:
        table = f"lake.{life.table}"
        lake = catalog.load_table(table).scan().to_arrow().to_pylist() if catalog.table_exists(table) else []
    if life.database == "sqlite":
        return {"iceberg": lake, "sqlite": sqlite_rows(folder / "copy.db", life.table)}
    return {"iceberg": lake, life.database: sessions[life.database].rows(life.table)}


def connectors_of(life, name, source, sessions, folder):
    converters = {f"{part}.converter": _CLASSES[life.converter] for part in ("key", "value")}
    if life.converter == "plain":
        converters |= {f"{each}.schemas.enable": "false" for each in converters}
    if life.source == "postgres":
        own = postgres.config_for(source, {"connector.class": postgres.CLASS}, prefix=name)
    else:
        own = mysql.config_for(source, {"connector.class": mysql.CLASSES[life.source]}, prefix=name)
    own |= {"skipped.operations": "none", "poll.interval.ms": 100, "table.check.interval.ms": 500}
    own |= {"incremental.snapshot.chunk.size": 7, "topic.creation.default.partitions": life.partitions}
    own["topic.creation.default.replication.factor"] = 1
    login = sessions[life.database].login if life.database in sessions else {}
    configs = {name: own, **sinks_of(name, folder, life.partitions, login)}
    return {connector: converters | config for connector, config in configs.items()}


def sinks_of(name, folder, partitions, login):
    SqlCatalog("iceberg", uri=f"sqlite:///{folder}/catalog.db").close()  # or a reader races the sink to create it
    sink = {"topics.regex": rf"{name}\.\w+\.\w+", "tasks.max": min(partitions, 2)}
    sink |= {"consumer.override.metadata.max.age.ms": 1000, "consumer.override.session.timeout.ms": 6000}
    sink |= {"consumer.override.heartbeat.interval.ms": 1000}
    sink |= {"transforms": "short", "transforms.short.type": _ROUTER, "transforms.short.regex": r"\w+\.\w+\.(.*)"}
    database = {"connector.class": "JdbcSink", "connection.url": f"jdbc:sqlite:{folder}/copy.db", **login}
    database |= {"insert.mode": "upsert", "pk.mode": "record_key", "transforms.short.replacement": "$1"}
    database |= dict.fromkeys(("delete.enabled", "truncate.enabled", "auto.create", "auto.evolve"), True)
    lake = {
        "connector.class": "IcebergSink",
        "transforms": "short,route",
        "transforms.short.replacement": "lake.$1",
        "transforms.route.type": "org.apache.kafka.connect.transforms.InsertField$Value",
        "transforms.route.topic.field": "table",
        "iceberg.tables.route-field": "table",
        "iceberg.catalog.type": "jdbc",
        "iceberg.catalog.uri": f"jdbc:sqlite:{folder}/catalog.db",
        "iceberg.catalog.warehouse": f"file://{folder}",
        "iceberg.control.commit.interval-ms": 1000,
    }
    lake |= {
        f"iceberg.tables.{each}-enabled": True for each in ("dynamic", "upsert-mode", "auto-create", "evolve-schema")
    }
    return {f"{name}-database": sink | database, f"{name}-lake": sink | lake}
