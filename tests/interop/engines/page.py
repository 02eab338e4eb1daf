"""The examples of the manual's pages, and their input."""

import json
import re

from barnabas.client.blocking import Consumer, Producer
from tests.support.kafka.apache_kafka import ROOT

PAGE = "".join((ROOT / "docs" / name).read_text() for name in ("streams/flink-and-spark.md", "connect/java-workers.md"))


def example(containing, cluster):
    [found] = [block for block in re.findall(r"```\w+\n(.*?)```", PAGE, re.DOTALL) if containing in block]
    return found.replace("127.0.0.1:9092", cluster.bootstrap)


def view(number):
    return {"userid": f"User_{number % 5}", "pageid": f"Page_{number}"}


def write_views(cluster, numbers):
    """Each comes twice: in a committed transaction, and in an aborted one."""
    with Producer(cluster.bootstrap, transactional_id="views") as producer:
        for end in (producer.commit_transaction, producer.abort_transaction):
            producer.begin_transaction()
            for each in map(view, numbers):
                producer.send("pageviews", json.dumps(each).encode(), key=each["userid"].encode())
            producer.flush()
            end()


def read(cluster, topic, isolation="read_committed"):
    with Consumer(cluster.bootstrap, isolation_level=isolation) as consumer:
        consumer.assign({(topic, partition): "earliest" for partition in range(3)}, stop_at_end=True)
        return sorted((json.loads(record.value) for record in consumer), key=lambda each: int(each["pageid"][5:]))
