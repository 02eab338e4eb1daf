"""From PostgreSQL through a topic to S3 and to a second database, while workers, brokers and targets are killed."""

import contextlib
import itertools
import json

import pytest

from barnabas import testing
from barnabas.storage.bucket.errors import BucketError
from barnabas.storage.bucket.opening import open_bucket
from tests.support import seaweedfs as s3
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import WorkerProcess
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

TOPIC = "shop.public.items"
ROWS_A_ROUND = 200
SOON = {"retry.backoff.ms": 200, "connection.backoff.ms": 200}


def connectors(origin, target, location):
    sql = {"connector.class": "JdbcSinkConnector", "topics": TOPIC, "auto.create": True, **SOON}
    sql |= {"connection.url": target.jdbc_url, "connection.user": target.user, "connection.password": target.password}
    keyed = {"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": True}
    flat = {"transforms": "flat", "transforms.flat.type": "io.debezium.transforms.ExtractNewRecordState"}
    flat |= {"transforms.flat.add.fields": "op", "transforms.flat.delete.tombstone.handling.mode": "rewrite"}
    return {
        "changes": {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.hostname": origin.host,
            "database.port": origin.port,
            "database.user": origin.user,
            "database.password": origin.password,
            "database.dbname": origin.name,
            "plugin.name": "pgoutput",
            "slot.name": "pipeline",
            "topic.prefix": "shop",
            "topic.creation.default.partitions": 2,
            "topic.creation.default.replication.factor": 3,
            "exactly.once.support": "required",
        },
        "copy": sql | keyed | {"table.name.format": "items", "offsets.table": "progress"},
        "history": sql | flat | {"table.name.format": "history", "offsets.table": "progress"},
        "archive": {
            "connector.class": "io.confluent.connect.s3.S3SinkConnector",
            "topics": TOPIC,
            "store.url": location.options["endpoint"],
            "s3.bucket.name": s3.BUCKET,
            "s3.region": "us-east-1",
            "aws.access.key.id": s3.KEY_ID,
            "aws.secret.access.key": s3.SECRET,
            "topics.dir": location.url.rpartition("/")[2],
            "format.class": "io.confluent.connect.s3.format.json.JsonFormat",
            "flush.size": 70,
            "rotate.schedule.interval.ms": 1000,
            **flat,
        },
    }


def archived(bucket):
    with contextlib.suppress(BucketError):
        lines = (line for each in bucket.objects(TOPIC) for line in bucket.get(each.name).data.splitlines())
        return sorted((row["id"], row["__op"]) for row in map(json.loads, lines))
    return []


def history(target):
    exists = target.value("SELECT to_regclass('history') IS NOT NULL")
    return sorted(target.sql("SELECT id, __op FROM history")) if exists else []


@pytest.mark.costly
def test_every_change_arrives_once(postgres, postgres_server, seaweedfs, tmp_path):
    location, numbers = seaweedfs.new_location(), itertools.count(1, ROWS_A_ROUND)
    postgres.sql("CREATE TABLE items (id INT PRIMARY KEY, price NUMERIC(9, 2), changed TIMESTAMPTZ DEFAULT now())")
    postgres.sql("INSERT INTO items VALUES (0, 0.5)")
    expected = [(0, "r")]

    def change():
        ids = range(first := next(numbers), first + ROWS_A_ROUND)
        postgres.sql(f"INSERT INTO items SELECT n, n / 4.0 FROM generate_series({first}, {ids[-1]}) n")
        postgres.sql(f"UPDATE items SET price = price + 1 WHERE id >= {first} AND id % 2 = 0")
        postgres.sql(f"DELETE FROM items WHERE id >= {first} AND id % 5 = 0")
        expected.extend((n, op) for op, step in (("c", 1), ("u", 2), ("d", 5)) for n in ids if n % step == 0)

    with contextlib.ExitStack() as stack:
        kafka = stack.enter_context(testing.cluster(brokers=3, controllers=1))
        target = stack.enter_context(postgres_server.new_database())
        settings = distributed_settings(kafka.bootstrap, "pipeline")
        settings |= {name: "3" for name in settings if name.endswith("replication.factor")}
        settings |= {"exactly.once.source.support": "enabled", "offset.flush.interval.ms": "500"}
        settings |= {"session.timeout.ms": "6000", "heartbeat.interval.ms": "1000"}
        workers = [stack.enter_context(WorkerProcess(tmp_path / name, settings)) for name in "ab"]
        for name, config in connectors(postgres, target, location).items():
            workers[0].rest.configure(name, config)
        eventually(lambda: history(target) == expected, "the snapshot has arrived", pause=0.1)

        def replace_worker(number):
            workers[number].kill()
            workers[number] = stack.enter_context(WorkerProcess(tmp_path / "ab"[number], settings))

        def restart(server):
            server.kill()
            server.start()

        faults = [(replace_worker, 0), (restart, kafka.brokers[0]), (restart, postgres_server)]
        faults += [(replace_worker, 1), (restart, seaweedfs), (restart, kafka.brokers[1])]
        for fault, victim in faults:
            arrived = len(history(target))
            change()
            eventually(lambda: len(history(target)) > arrived, "changes are on their way")  # noqa: B023
            change()
            fault(victim)
            change()

        bucket = open_bucket(location)
        eventually(lambda: len(history(target)) >= len(expected), "the history is whole", pause=0.2)
        eventually(lambda: len(archived(bucket)) >= len(expected), "the archive is whole", pause=0.5)
        assert history(target) == archived(bucket) == sorted(expected)
        rows = "SELECT id, price, changed FROM items ORDER BY id"
        eventually(lambda: target.sql(rows) == postgres.sql(rows), "the copy is the same", pause=0.2)
