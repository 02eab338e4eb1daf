"""A consumer's commits record its topics' partitions, but not at the price of the commit."""

from contextlib import closing

import confluent_kafka
import pytest

from barnabas.client.blocking import Admin, Consumer, Producer


@pytest.mark.barnabas(topics=["orders"], settings={"offset.metadata.max.bytes": 0})
@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_commit_succeeds_where_no_metadata_is_allowed(in_transaction, barnabas):
    with Producer(barnabas.bootstrap) as producer:
        producer.send("orders", b"a book", partition=0)
    settings = {"group": "billing", "topics": "orders", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    with Consumer(barnabas.bootstrap, **settings) as consumer:
        next(iter(consumer))
        if in_transaction:
            with Producer(barnabas.bootstrap, transactional_id="billing") as producer, producer.transaction():
                producer.send_offsets(consumer)
        else:
            consumer.commit()
        assert consumer.committed([("orders", 0)])["orders", 0].offset == 1


@pytest.mark.barnabas(topics={"orders": 1})
def test_offsets_that_are_given_to_a_transaction_record_the_partitions(barnabas):
    settings = {"group": "billing", "topics": "orders", "auto_offset_reset": "latest", "enable_auto_commit": False}
    with Consumer(barnabas.bootstrap, **settings) as consumer:
        while not consumer.assignment:
            consumer.read(max_wait=0.05)
        with Producer(barnabas.bootstrap, transactional_id="billing") as producer, producer.transaction():
            producer.send_offsets(consumer, {("orders", 0): 0})
    with Admin(barnabas.bootstrap) as admin:
        admin.create_partitions({"orders": 2})
    with Producer(barnabas.bootstrap) as producer:
        producer.send("orders", b"a book", partition=1)
    with Consumer(barnabas.bootstrap, **settings) as consumer:
        assert [record.value for record in consumer.read(max_wait=60)] == [b"a book"]


@pytest.mark.barnabas(topics={"orders": 8})
def test_confluent_kafka_reads_the_metadata_of_our_commits(barnabas):
    with Consumer(barnabas.bootstrap, group="billing") as consumer:
        consumer.assign([("orders", number) for number in range(8)])
        consumer.commit()
    theirs = confluent_kafka.Consumer({"bootstrap.servers": barnabas.bootstrap, "group.id": "billing"})
    with closing(theirs):
        asked = [confluent_kafka.TopicPartition("orders", number) for number in range(8)]
        found = {each.metadata for _ in range(20) for each in theirs.committed(asked, 60)}
    assert found == {"barnabas.first.partitions=8"}
