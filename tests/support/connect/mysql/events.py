"""Plays a case on a worker, Java's or ours, and brings its events into a form that is the same in every run."""

import json
import re
import zlib
from pathlib import Path

from tests.support.connect.debezium.events import MARKS, comparable
from tests.support.connect.debezium.on_a_worker import RunningSource

RECORDED = Path(__file__).with_name("recorded")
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


def numbers(count):
    """A derived table whose column n counts from 0."""
    digits, places = " UNION ALL ".join(f"SELECT {n} d" for n in range(10)), range(len(str(count - 1)))
    total, tables = " + ".join(f"{10**n} * d{n}.d" for n in places), ", ".join(f"({digits}) d{n}" for n in places)
    return f"(SELECT {total} n FROM {tables} WHERE {total} < {count}) numbers"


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


def steady(records, database_name):
    """Leaves out the known differences. docs/connect/mysql.md lists them."""

    def counts(topic, key, value, headers):
        payload = json.loads(value)["payload"] if value else {}
        if "ddl" in payload:
            return payload["source"]["snapshot"] == "false"
        return not topic.endswith(MARKS)

    kept = [each for each in records if counts(*each)]
    later = [each for each in kept if each[0].endswith(".transaction")][2:]  # those of the marks
    names = {f"{database_name}.shop": "shop", database_name: "db"}
    return comparable([each for each in kept if each not in later], names=names, steady=_steady)


def _steady(value, rank, *, is_boundary):
    source, transaction = value.get("source") or {}, value if is_boundary else value.get("transaction")
    for part in (value, source):
        part.update({name: "any" for name in ("ts_ms", "ts_us", "ts_ns", "file", "thread") if part.get(name)})
    for part, name in ((source, "gtid"), (transaction or {}, "id")):
        if part.get(name):
            part[name] = rank("gtid", re.split("[:-]", part[name])[-1])
    if source:
        source["pos"] = rank("pos", source["pos"])
    for change in value.get("tableChanges", ()):
        change["table"], value["ddl"] = None, value["ddl"].partition(" `")[0]
    for name, text in (value.get("after") or {}).items():
        if isinstance(text, str):  # Debezium's snapshot and stream spell these differently
            value["after"][name] = text.replace(" ", "") if text[:1] == "{" else text.replace(".120000Z", ".12Z")
