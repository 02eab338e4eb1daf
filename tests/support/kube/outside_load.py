"""librdkafka at work: `outside_load WRITE_AT READ_AT FOLDER`. It knows no names, so both need IP addresses.

A producer logs in with a password, and a member of a group with a certificate. Both read their files only once. On
SIGTERM the program reads the topic again, and checks that each record is there once and in order.
"""

import json
import signal
import sys
import threading
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from tests.support.kube.load import PARTITIONS, TOPIC


def read(consumer, counts, *, may_repeat):
    for record in consumer.consume(1000, 0.5):
        assert record.error() is None, record.error()
        assert int(record.value()) == record.offset() <= counts[record.partition()]
        assert may_repeat or record.offset() == counts[record.partition()]
        counts[record.partition()] = record.offset() + 1


def delivered(error, record):
    assert error is None, error


def main(write_at, read_at, folder):
    files = {name: Path(folder, name).read_text() for name in ("ca.crt", "password", "user.crt", "user.key")}
    shared = {"ssl.ca.pem": files["ca.crt"], "enable.metrics.push": False}
    writing = {"bootstrap.servers": write_at, "security.protocol": "SASL_SSL", "enable.idempotence": True}
    writing |= {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "steady", "sasl.password": files["password"]}
    reading = {"bootstrap.servers": read_at, "security.protocol": "SSL", "auto.offset.reset": "earliest"}
    reading |= {"group.id": TOPIC, "ssl.certificate.pem": files["user.crt"], "ssl.key.pem": files["user.key"]}
    producer, member, ending = Producer(shared | writing), Consumer(shared | reading), threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: ending.set())
    member.subscribe([TOPIC])
    sent, counts = 0, [0] * PARTITIONS
    while not ending.is_set():
        for partition in range(PARTITIONS):
            producer.produce(TOPIC, b"%d" % sent, partition=partition, on_delivery=delivered)
        sent += 1
        producer.poll(0)
        read(member, counts, may_repeat=True)
        print(json.dumps({"read": min(counts)}), flush=True)
    producer.flush()
    member.close()
    checker, counts = Consumer(shared | reading | {"enable.auto.commit": False}), [0] * PARTITIONS
    checker.assign([TopicPartition(TOPIC, each, 0) for each in range(PARTITIONS)])
    while min(counts) < sent:
        read(checker, counts, may_repeat=False)
    assert {checker.get_watermark_offsets(each) for each in checker.assignment()} == {(0, sent)}
    checker.close()
    print(json.dumps({"checked": sum(counts)}), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
