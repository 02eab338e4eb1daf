"""The program that looks at the cluster for a test, which is itself outside of the hosts' network."""

from __future__ import annotations

import re
from contextlib import closing
from http.client import HTTPConnection
from typing import Any

from confluent_kafka import ElectionType, KafkaException
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

from tests.support.hosts.programs import serve
from tests.support.waiting import SECONDS

_LOOK_SECONDS = 5


class Admin:
    def __init__(self, connection: dict[str, Any]) -> None:
        self._connection = connection

    def create_topic(self, topic: str, partitions: int, config: dict[str, str]) -> None:
        admin = AdminClient(self._connection)
        new = NewTopic(topic, num_partitions=partitions, replication_factor=3, config=config)
        admin.create_topics([new], operation_timeout=SECONDS)[topic].result(SECONDS)

    def lacking(self, brokers: int) -> str | None:
        """Why the cluster is not whole, or None. It asks for the election of preferred leaders."""
        admin = AdminClient(self._connection)  # an older client may still wait for a host that was silent
        try:
            metadata = admin.list_topics(timeout=_LOOK_SECONDS)
            partitions = [each for topic in metadata.topics.values() for each in topic.partitions.values()]
            if len(metadata.brokers) < brokers:
                return f"only the brokers {sorted(metadata.brokers)} are there"
            if any(len(each.isrs) < len(each.replicas) for each in partitions):
                return "replicas are out of sync"
            if any(each.leader != each.replicas[0] for each in partitions):
                admin.elect_leaders(ElectionType.PREFERRED).result()
                return "preferred leaders do not lead"
        except KafkaException as error:
            return str(error)
        return None

    def metric(self, host: str, name: str) -> float:
        """The sum over all labels."""
        with closing(HTTPConnection(host, 9292, timeout=SECONDS)) as connection:
            connection.request("GET", "/metrics")
            page = connection.getresponse().read().decode()
        assert name in page, f"{host} has no {name}"
        return sum(map(float, re.findall(rf"^{name}\b.* (\S+)$", page, re.MULTILINE)))


if __name__ == "__main__":
    serve(Admin)
