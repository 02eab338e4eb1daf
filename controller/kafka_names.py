"""A controller's series under Kafka's names (`server/dashboards/names.py`)."""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.controller.driver import ControllerDriver
from barnabas.metadata.image import MetadataImage
from barnabas.net.addresses import host_port_text
from barnabas.runtime.monitoring.metrics import Lines, Metrics
from barnabas.server.dashboards import names
from barnabas.server.dashboards.node import write_connections
from barnabas.server.dashboards.series import write
from barnabas.server.listeners.listener import Server


def add_controller_names(metrics: Metrics, driver: ControllerDriver, server: Server) -> None:
    """Only the active controller describes the cluster. Unlike a leader, it also knows the offline partitions."""

    def add(lines: Lines) -> Iterator[None]:
        write(lines, names.CONTROLLER, metrics)
        write_connections(lines, server)
        if driver.active:
            write(lines, names.CLUSTER, metrics)
            write(lines, names.BROKERS, metrics)
            yield from _write_image(lines, driver.controller.committed_image)

    metrics.add_lines(add)


def _write_image(lines: Lines, image: MetadataImage) -> Iterator[None]:
    for broker in image.cluster.unfenced():
        for _, endpoint in sorted(broker.endpoints.items())[:1]:
            write(lines, names.BROKER_INFO, 1, broker.id, host_port_text(endpoint.host, endpoint.port))
    for topic in image.topics:
        write(lines, names.PARTITIONS, len(topic), topic.name)
        for partition in topic:
            write(lines, names.PLACEMENT, partition, topic.name, partition.index)
            yield
