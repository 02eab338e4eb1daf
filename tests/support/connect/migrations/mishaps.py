"""What happens to the copies and the topics behind the connectors' backs. A seed draws it."""

import contextlib
import random
import sqlite3

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewPartitions
from pyiceberg.catalog.sql import SqlCatalog

from tests.support.waiting import SECONDS

FOREIGN = 1_000_000


class Mishaps:
    def __init__(self, servers, life, name, sessions, folder):
        self._servers, self._life, self._name, self._sessions, self._folder = servers, life, name, sessions, folder
        self._rng = random.Random(f"mishaps {life.seed}")
        kinds = [each for each in dir(self) if each.startswith("_suffer_")]
        self._kinds = self._rng.sample(kinds, len(kinds))
        self.drawn = []

    def strike(self):
        """The copies must have the table."""
        kind = self._kinds[len(self.drawn) % len(self._kinds)]
        self.drawn.append(kind.removeprefix("_suffer_"))
        getattr(self, kind)()

    def add_foreign_row(self):
        """No repair may delete it. So it comes last, or its alarm would excuse all later mishaps."""
        self.drawn.append("foreign_row")
        self._run(f"INSERT INTO {self._life.table} (id, k) VALUES ({FOREIGN}, {FOREIGN})")

    def _run(self, statement):
        if self._life.database != "sqlite":
            self._sessions[self._life.database].run(statement)
            return
        with contextlib.closing(sqlite3.connect(self._folder / "copy.db", timeout=SECONDS)) as file, file:
            file.execute(statement)

    def _some(self):
        return f"id / 3 * 3 + {self._rng.randrange(3)} = id"

    def _topic(self):
        topics = self._servers.admin.list_topics(timeout=SECONDS).topics
        return next(it for name, it in topics.items() if name.split(".")[::2] == [self._name, self._life.table])

    def _suffer_deleted_rows(self):
        self._run(f"DELETE FROM {self._life.table} WHERE {self._some()}")

    def _suffer_changed_values(self):
        self._run(f"UPDATE {self._life.table} SET {self._rng.choice(list(self._life.columns))} = NULL")

    def _suffer_emptied_table(self):
        self._run(f"DELETE FROM {self._life.table}")

    def _suffer_older_lake(self):
        with SqlCatalog("iceberg", uri=f"sqlite:///{self._folder}/catalog.db") as catalog:
            table = catalog.load_table(f"lake.{self._life.table}")
            table.manage_snapshots().set_current_snapshot(table.history()[0].snapshot_id).commit()

    def _suffer_more_partitions(self):
        topic = self._topic()
        more = NewPartitions(topic.topic, len(topic.partitions) + 2)
        self._servers.admin.create_partitions([more])[topic.topic].result()

    def _suffer_replayed_events(self):
        """As if a tool had sent a topic's first records again."""
        topic, settings = self._topic(), {"group.id": "mishap", "enable.auto.commit": False}
        with contextlib.closing(Consumer(self._servers.client | settings)) as consumer:
            consumer.assign([TopicPartition(topic.topic, number, 0) for number in topic.partitions])
            records = consumer.consume(1, SECONDS) + consumer.consume(20, 0)
        producer = Producer(self._servers.client)
        for it in records:
            producer.produce(topic.topic, it.value(), it.key(), it.partition(), headers=it.headers())
        assert producer.flush(SECONDS) == 0
