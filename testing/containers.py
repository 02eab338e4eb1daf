"""Takes the place of testcontainers' Kafka in tests, without containers: only the import changes.

from barnabas.testing.containers import KafkaContainer  # was: from testcontainers.kafka import KafkaContainer

with KafkaContainer() as kafka:
    producer = Producer({"bootstrap.servers": kafka.get_bootstrap_server()})
"""

from __future__ import annotations

from contextlib import AbstractContextManager
from types import TracebackType
from typing import Any, Self

from barnabas.server.setting_variables import kafka_variables
from barnabas.testing import embedded


class KafkaContainer:
    """One broker in this process. The image and the port inside the container are ignored."""

    def __init__(self, image: str = "", port: int = 9093, **settings: Any) -> None:
        self.image = image
        self.port = port
        self._variables: dict[str, str] = {}
        self._running: AbstractContextManager[str] | None = None
        self._bootstrap = ""

    def with_env(self, key: str, value: str) -> Self:
        """Give a setting as Apache Kafka's image takes it: `with_env("KAFKA_NUM_PARTITIONS", "3")`."""
        self._variables[key] = value
        return self

    def with_kraft(self) -> Self:
        """Has no effect, because KRaft is the only mode."""
        return self

    def with_cluster_id(self, cluster_id: str) -> Self:
        """Accepted, but each cluster gets an id of its own."""
        return self

    def start(self, timeout: float = 30) -> Self:
        """Start the broker. Returns when it is ready."""
        settings = {variable.name: variable.text for variable in kafka_variables(self._variables)}
        self._running = embedded(overrides=settings)
        self._bootstrap = self._running.__enter__()
        return self

    def stop(self, force: bool = True, delete_volume: bool = True) -> None:
        """Stop the broker, and delete its data."""
        running, self._running = self._running, None
        if running is not None:
            running.__exit__(None, None, None)

    def get_bootstrap_server(self) -> str:
        """The address for `bootstrap.servers`."""
        return self._bootstrap

    def get_container_host_ip(self) -> str:
        """The broker's host."""
        return self._bootstrap.rpartition(":")[0]

    def get_exposed_port(self, port: int) -> int:
        """The broker's port, whatever port inside the container is asked for."""
        return int(self._bootstrap.rpartition(":")[2])

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        self.stop()


class RedpandaContainer(KafkaContainer):
    """The same under the name of Redpanda's container. There is no schema registry."""
