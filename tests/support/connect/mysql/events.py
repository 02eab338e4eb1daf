"""Plays a case on a worker, Java's or ours, and brings its events into a form that is the same in every run."""

import zlib

from tests.support.connect.debezium.events import MARKS
from tests.support.connect.debezium.on_a_worker import RunningSource

CLASSES = {
    "mysql": "io.debezium.connector.mysql.MySqlConnector",
    "mariadb": "io.debezium.connector.mariadb.MariaDbConnector",
}


def config_for(database, settings=None, *, prefix="shop"):
    return {
        "topic.prefix": prefix,
        "database.hostname": database.host,
        "database.port": str(database.port),
        "database.user": database.user,
        "database.password": database.password,
        "database.server.id": str(100 + zlib.crc32(f"{prefix} {database.name}".encode()) // 4),
        "database.include.list": database.name,
        "include.schema.changes": "false",
        **(settings or {}),
    }


def worker_config(database, flavor, bootstrap, prefix):
    return config_for(database, prefix=prefix) | {
        "connector.class": CLASSES[flavor],
        "schema.history.internal.kafka.bootstrap.servers": bootstrap,
        "schema.history.internal.kafka.topic": f"history-{prefix}",
        "schema.history.internal.store.only.captured.databases.ddl": "true",
        "topic.creation.default.partitions": "1",
        "topic.creation.default.replication.factor": "1",
    }


def run(database, script):
    return database.sql("SET time_zone = '+00:00', sql_mode = ''", *map(str.strip, script.split(";")))


def prepare(case, database):
    run(database, f"{case.before}; CREATE TABLE {MARKS} (step int PRIMARY KEY); INSERT INTO {MARKS} VALUES (0)")


def play(case, database, wait_for_marks):
    wait_for_marks(1)
    for number, step in enumerate(case.steps, 1):
        run(database, f"{step}; INSERT INTO {MARKS} VALUES ({number})")
        wait_for_marks(number + 1)


def records_of(case, url, bootstrap, database, flavor):
    prepare(case, database)
    source, prefix = RunningSource(url, bootstrap, database), f"{database.name}.shop"
    config = worker_config(database, flavor, bootstrap, prefix)
    source.ask("PUT", "/config", config | {"poll.interval.ms": "20", **case.settings})
    play(case, database, lambda count: source.wait_until(lambda: len(source.records(MARKS)) >= count, "a step is read"))
    source.ask("DELETE", "")
    return source.records()
