"""Runs `barnabas backup`, and reads what it has stored. `SavingSuite` holds for Barnabas and for Apache Kafka."""

import json
import uuid

import pytest
import trio
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from barnabas.backup.store import open_store
from barnabas.client import NewTopic
from barnabas.client.admin import GROUP
from barnabas.client.admin_types import QuotaEntity
from barnabas.client.blocking import Admin
from barnabas.protocol.records.batch import end_txn_marker, iter_batches
from tests.support.cli.command_harness import run_here
from tests.support.tellers import PARTITIONS, Tellers
from tests.support.waiting import SECONDS, eventually


class Saved:
    """A backup, and the options that name its cluster."""

    def __init__(self, place, *cluster, options=None):
        self.place, self.cluster, self.store = str(place), cluster, open_store(str(place), options)
        self._options = [f"--bucket-option={name}={value}" for name, value in (options or {}).items()]

    def command(self, verb, *words):
        return run_here("backup", verb, self.place, *self._options, *words, *(self.cluster if verb == "run" else ()))

    def run(self, *words, code=0):
        done = self.command("run", "--json", *words)
        assert done.returncode == code, done.stderr
        return json.loads(done.stdout)

    def point(self, index=-1):
        return trio.run(self.store.point, trio.run(self.store.points)[index].number)

    def topic(self, name, index=-1):
        return next(topic for topic in self.point(index).topics if topic.name == name)

    def group(self, name):
        return next(group for group in self.point().groups if group.name == name)

    def batches(self, name, number=0, index=-1):
        partition = self.topic(name, index).partitions[number]
        for chunk in partition.chunks:
            batches = iter_batches(trio.run(self.store.chunk, name, number, chunk))
            yield from (batch for batch in batches if batch.last_offset >= partition.start)

    def records(self, name, number=0, index=-1):
        """The offset, key and value of each committed record."""
        start, found, pending = self.topic(name, index).partitions[number].start, [], {}
        for batch in self.batches(name, number, index):
            for record in batch.records():
                if batch.is_control:
                    ended = pending.pop(batch.producer_id, [])
                    found += ended if end_txn_marker(record).commit else []
                elif record.offset >= start:
                    to = pending.setdefault(batch.producer_id, []) if batch.is_transactional else found
                    to.append(
                        (record.offset, *(None if it is None else bytes(it) for it in (record.key, record.value)))
                    )
        return sorted(found)

    def values(self, name, number=0, index=-1):
        return [value for _, _, value in self.records(name, number, index)]


def write(bootstrap, topic, values, key=None, **settings):
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, **settings})
    for value in values:
        producer.produce(topic, value, key, partition=0, headers={"from": "test"})
    assert producer.flush(SECONDS) == 0


def in_transaction(bootstrap, topic, value):
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": uuid.uuid4().hex})
    producer.init_transactions(SECONDS)
    producer.begin_transaction()
    producer.produce(topic, value, partition=0)
    assert producer.flush(SECONDS) == 0
    return producer


def create(admin, name, partitions=1, configs=None):
    created = admin.create_topics([NewTopic(name, partitions, -1, configs or {})])[name]
    eventually(lambda: getattr(admin.describe_topics([name])[name], "topic_id", None) == created.topic_id, name)
    return created


def save_beside_tellers(bootstrap, saved, topic, *, tellers, points, pause=0.0):
    """Take points under a load of transactions, and return them. Those that claim to be exact must be."""
    load, taken = Tellers(topic, tellers, pause), []
    with Admin(bootstrap) as admin:
        create(admin, topic, PARTITIONS, {"retention.ms": "-1"})

    def save():
        for _ in range(points):
            before = dict(load.committed)
            eventually(lambda: all(load.committed[name] > count for name, count in before.items()), "commits")  # noqa: B023
            confirmed = dict(load.committed)
            saved.run()
            taken.append(point := saved.point())
            if not point.inexact:
                load.check([saved.batches(topic, number) for number in range(PARTITIONS)], point.groups, confirmed)

    async def main():
        async with trio.open_nursery() as nursery:
            for name in load.committed:
                nursery.start_soon(load.work, bootstrap, name)
            await trio.to_thread.run_sync(save, abandon_on_cancel=True)
            nursery.cancel_scope.cancel()

    trio.run(main)
    return taken


def _commits(consumer, *offsets):
    """A new Apache Kafka names a group's coordinator before that has loaded its partition."""
    try:
        return consumer.commit(offsets=list(offsets), asynchronous=False)
    except KafkaException as error:
        if error.args[0].code() not in (KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_LOAD_IN_PROGRESS):
            raise
        return None


class SavingSuite:
    """Needs the fixture `bootstrap`. Other tests may have left topics there."""

    @pytest.fixture
    def admin(self, bootstrap):
        with Admin(bootstrap) as admin:
            yield admin

    @pytest.fixture
    def topic(self):
        return f"saved-{uuid.uuid4().hex[:8]}"

    @pytest.fixture
    def saved(self, bootstrap, topic, tmp_path):
        return Saved(tmp_path / "backup", "--bootstrap", bootstrap, "--exclude-topics", f"(?!{topic}).*")

    def test_each_run_adds_what_is_new(self, bootstrap, admin, topic, saved):
        created = create(admin, topic, 2, {"retention.ms": "-1"})
        write(bootstrap, topic, [b"a" * 500, b"b"], **{"compression.type": "zstd"})
        first = saved.run()
        write(bootstrap, topic, [b"c"])
        second = saved.run()
        assert (saved.values(topic, index=0), saved.values(topic)) == ([b"a" * 500, b"b"], [b"a" * 500, b"b", b"c"])
        assert second["point"]["size"] == first["point"]["added"] + second["point"]["added"] < 500
        assert (second["warnings"], second["missing"], saved.run()["point"]["added"]) == ([], [], 0)
        found = saved.topic(topic)
        assert (found.id, found.configs, len(found.partitions)) == (created.topic_id, {"retention.ms": "-1"}, 2)
        assert found.inherited_configs["cleanup.policy"] == "delete"
        assert [each["number"] for each in json.loads(saved.command("list", "--json").stdout)] == [1, 2, 3]
        assert saved.command("verify").stdout.startswith("Checked 3 points")

    def test_groups_and_quotas_are_saved_and_no_group_is_ahead(self, bootstrap, admin, topic, saved):
        create(admin, topic, 2)
        write(bootstrap, topic, [b"a", b"b"])
        consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic})
        eventually(lambda: _commits(consumer, TopicPartition(topic, 0, 1, "mine"), TopicPartition(topic, 1, 9)))
        consumer.close()
        queue, entity = f"{topic}-queue", QuotaEntity(user=topic)
        admin.alter_configs(GROUP, {queue: {"share.auto.offset.reset": "earliest"}})
        eventually(lambda: admin.alter_share_group_offsets(queue, {(topic, 0): 2}) == {(topic, 0): None}, "the queue")
        admin.alter_quotas({entity: {"producer_byte_rate": 1e6}})
        eventually(lambda: admin.describe_quotas(entity), "the quota")
        saved.run()
        admin.alter_quotas({entity: {"producer_byte_rate": None}})
        assert [(it.offset, it.metadata[:4]) for it in saved.group(topic).offsets] == [(1, "mine"), (0, "")]
        share = saved.group(queue)
        assert (share.type, [(it.partition, it.offset) for it in share.offsets]) == ("share", [(0, 2)])
        assert share.configs == {"share.auto.offset.reset": "earliest"}
        assert {quota.user: quota.limits for quota in saved.point().quotas}[topic] == {"producer_byte_rate": 1e6}

    def test_an_open_transaction_hides_none_that_has_committed(self, bootstrap, admin, topic, saved):
        create(admin, topic)
        in_transaction(bootstrap, topic, b"aborted").abort_transaction(SECONDS)
        slow = in_transaction(bootstrap, topic, b"open")
        in_transaction(bootstrap, topic, b"committed").commit_transaction(SECONDS)
        eventually(lambda: admin.list_offsets({(topic, 0): "latest"})[topic, 0].offset == 5, "the markers")
        assert (saved.run()["warnings"], saved.point().inexact) == ([], "")
        assert saved.values(topic) == [b"committed"]
        slow.commit_transaction(SECONDS)
        saved.run()
        assert saved.values(topic) == [b"open", b"committed"]

    def test_points_between_the_commits_of_a_producer_are_exact(self, bootstrap, topic, saved):
        points = save_beside_tellers(bootstrap, saved, topic, tellers=1, points=3, pause=1.0)
        assert [each.inexact for each in points] == [""] * 3

    def test_expired_records_and_a_recreated_topic_are_reported(self, bootstrap, admin, topic, saved):
        create(admin, topic)
        write(bootstrap, topic, [b"0", b"1"])
        saved.run()
        admin.delete_records({(topic, 0): 1})
        assert (saved.run()["warnings"], saved.values(topic)) == ([], [b"1"])
        write(bootstrap, topic, [b"2", b"3", b"4"])
        admin.delete_records({(topic, 0): 4})
        assert saved.run()["warnings"] == [f"{topic}-0: offsets 2 to 3 were deleted before a run could save them"]
        assert saved.records(topic) == [(4, None, b"4")]
        admin.delete_topics([topic])
        create(admin, topic)
        write(bootstrap, topic, [b"new"] * 6)
        assert "was recreated" in saved.run()["warnings"][0]
        assert (saved.values(topic), saved.values(topic, index=0)) == ([b"new"] * 6, [b"0", b"1"])
