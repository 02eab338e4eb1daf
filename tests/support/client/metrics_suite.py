"""Asks the clients of a cluster for their own metrics, and finds them on the brokers' pages."""

from __future__ import annotations

import subprocess
import urllib.request
from collections.abc import Iterator

from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from barnabas.metadata.records import ResourceType
from barnabas.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse
from barnabas.testing.processes import Cluster
from tests.support.cli.dev_harness import COMMAND
from tests.support.clusters.wire import Wire
from tests.support.workloads.producer import SETTLE_SECONDS, eventually

_SOURCE = 7


def subscribe(running: Cluster, name: str, *settings: str) -> None:
    """Ask clients ten times a second. Returns when all brokers know it."""
    settings = (*settings, "interval.ms=100")
    changes = [argument for setting in settings for argument in ("--set", setting)]
    command = [*COMMAND, "config", "alter", "client-metrics", name, *changes, "--bootstrap", running.bootstrap]
    subprocess.run(command, check=True, capture_output=True)
    resource = DescribeConfigsRequest.DescribeConfigsResource(
        resource_type=ResourceType.CLIENT_METRICS, resource_name=name, configuration_keys=None
    )
    for broker in running.brokers:
        with Wire(broker.listener) as wire:

            def known(wire: Wire = wire) -> bool:
                answer = wire.ask(DescribeConfigsRequest(resources=[resource]), 4, DescribeConfigsResponse)
                return sum(entry.config_source == _SOURCE for entry in answer.results[0].configs) == len(settings)

            eventually(known)


def pushed(running: Cluster) -> Iterator[Sample]:
    """All that clients have pushed to any broker."""
    for broker in running.brokers:
        with urllib.request.urlopen(f"http://{broker.http}/metrics", timeout=SETTLE_SECONDS) as answer:
            for family in text_string_to_metric_families(answer.read().decode()):
                yield from (sample for sample in family.samples if "client_instance_id" in sample.labels)
