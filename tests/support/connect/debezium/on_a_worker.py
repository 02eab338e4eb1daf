"""Runs a change source on a worker, Java's or ours, through its REST API."""

import httpx
from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from tests.support.connect.debezium.events import CLASS, MARKS, comparable, config_for, play, prepare
from tests.support.waiting import eventually


class RunningSource:
    """A connector whose name and topic prefix are its database's name."""

    def __init__(self, url, bootstrap, database, name=None):
        self._url = f"{url}/connectors/{name or database.name}"
        self._bootstrap = bootstrap
        self._database = database

    def start(self, settings=None, *, offsets=None):
        """`offsets` are those that another worker's API gave."""
        config = config_for(self._database, settings, prefix=self._database.name) | {"connector.class": CLASS}
        config = {"topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "1"} | config
        if offsets is None:
            self.ask("PUT", "/config", config)
            return
        stopped = {"name": self._database.name, "config": config, "initial_state": "STOPPED"}
        httpx.post(self._url.rpartition("/")[0], json=stopped, timeout=None, trust_env=False).raise_for_status()
        self.ask("PATCH", "/offsets", offsets)
        self.ask("PUT", "/resume")

    def stop(self):
        """Returns once the task has written its records and its offset, and has left the slot."""
        self.ask("PUT", "/stop")
        eventually(lambda: self.ask("GET", "/status")["tasks"] == [], "the task has stopped", pause=0.1)
        # A status can go before its task. The task stores its last offset before it leaves the slot.
        eventually(lambda: not self.slot("active"), "the task has left the slot", pause=0.1)

    def slot(self, column):
        rows = self._database.sql(f"SELECT {column} FROM pg_replication_slots WHERE slot_name = current_database()")
        return rows[0][0] if rows else None

    def ask(self, method, path, body=None):
        answer = httpx.request(method, self._url + path, json=body, timeout=None, trust_env=False)
        assert answer.is_success, answer.text
        return answer.json() if answer.content else None

    def wait_until(self, condition, what):
        def holds():
            status = httpx.get(f"{self._url}/status", timeout=None, trust_env=False).json()
            assert all(task["state"] != "FAILED" for task in status.get("tasks", ())), status
            return condition()

        eventually(holds, what, pause=0.1)

    def wait_until_streaming(self):
        query = """SELECT 1 FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid
            WHERE slot_name = current_database() AND state = 'streaming'"""
        self.wait_until(lambda: self._database.sql(query), "the connector streams")

    def wait_for_mark(self, number):
        self.wait_until(lambda: len(self.records(f"public.{MARKS}")) >= number, f"step {number} is read")

    def records(self, suffix=""):
        """All committed records of the connector's topics, or of those whose names end so."""
        settings = {"bootstrap.servers": self._bootstrap, "group.id": "judge", "enable.auto.commit": False}
        consumer = Consumer(settings | {"enable.partition.eof": True, "log_level": 0, "fetch.wait.max.ms": 10})
        try:
            topics = consumer.list_topics(timeout=60).topics
            unread = {name for name in topics if name.startswith(f"{self._database.name}.") and name.endswith(suffix)}
            consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in unread])
            records = []
            while unread:
                message = consumer.poll(60)
                if message.error():
                    unread.discard(message.topic())
                else:
                    records.append((message.topic(), message.key(), message.value(), message.headers() or []))
            return records
        finally:
            consumer.close()


def events_of(case, url, bootstrap, database):
    prepare(case, database)
    source = RunningSource(url, bootstrap, database)
    source.start({"poll.interval.ms": "20", "include.unknown.datatypes": "false", **case.settings})
    source.wait_until_streaming()
    play(case, database, source.wait_for_mark)
    source.stop()
    source.ask("DELETE", "")
    records = [record for record in source.records() if not record[0].endswith(f".{MARKS}")]
    return comparable(records, names={database.name: "shop"})
