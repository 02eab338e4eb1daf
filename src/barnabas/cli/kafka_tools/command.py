"""Runs one of Kafka's programs by its name: `python -m barnabas.cli.kafka_tools kafka-topics --list ...`.

Each program is a function that takes its arguments. Some use the client and print the same output as Kafka's program,
because scripts read it. The others return the arguments of the `barnabas` command that does the same.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final, NoReturn

from barnabas.cli.ending import run_to_end
from barnabas.cli.failures import UsageError

_FOLDER: Final = "barnabas.cli.kafka_tools"
PROGRAMS: Final[Mapping[str, tuple[str, str]]] = {
    "kafka-acls": ("acls", "acls"),
    "kafka-broker-api-versions": ("cluster", "broker_api_versions"),
    "kafka-cluster": ("cluster_tool", "cluster"),
    "kafka-configs": ("configs", "configs"),
    "kafka-console-consumer": ("console_consumer", "console_consumer"),
    "kafka-console-producer": ("console_producer", "console_producer"),
    "kafka-consumer-groups": ("consumer_groups", "consumer_groups"),
    "kafka-delete-records": ("partitions", "delete_records"),
    "kafka-features": ("features", "features"),
    "kafka-get-offsets": ("cluster", "get_offsets"),
    "kafka-leader-election": ("partitions", "leader_election"),
    "kafka-log-dirs": ("cluster", "log_dirs"),
    "kafka-metadata-quorum": ("quorum", "metadata_quorum"),
    "kafka-reassign-partitions": ("translated", "reassign_partitions"),
    "kafka-run-class": ("command", "run_class"),
    "kafka-server-start": ("translated", "server_start"),
    "kafka-storage": ("translated", "storage"),
    "kafka-topics": ("topics", "topics"),
}
"""The module and function of each program."""
_CLASSES: Final[Mapping[str, str]] = {
    "AclCommand": "kafka-acls",
    "BrokerApiVersionsCommand": "kafka-broker-api-versions",
    "ClusterTool": "kafka-cluster",
    "ConfigCommand": "kafka-configs",
    "ConsoleConsumer": "kafka-console-consumer",
    "ConsoleProducer": "kafka-console-producer",
    "ConsumerGroupCommand": "kafka-consumer-groups",
    "DeleteRecordsCommand": "kafka-delete-records",
    "FeatureCommand": "kafka-features",
    "GetOffsetShell": "kafka-get-offsets",
    "LeaderElectionCommand": "kafka-leader-election",
    "LogDirsCommand": "kafka-log-dirs",
    "MetadataQuorumCommand": "kafka-metadata-quorum",
    "ReassignPartitionsCommand": "kafka-reassign-partitions",
    "Kafka": "kafka-server-start",
    "StorageTool": "kafka-storage",
    "TopicCommand": "kafka-topics",
}
"""The program for each of Kafka's main classes. Their packages have changed between releases."""


def main(arguments: Sequence[str] | None = None) -> NoReturn:
    """Run a program (default: the process's arguments), and exit."""
    name, *rest = sys.argv[1:] if arguments is None else arguments
    run_to_end(name, partial(_run, name.removesuffix(".sh"), rest))


def run_class(arguments: Sequence[str]) -> None:
    """`kafka-run-class`, for the classes of the programs that exist here."""
    package, _, name = (arguments[0] if arguments else "").rpartition(".")
    if name not in _CLASSES or not package.startswith(("kafka", "org.apache.kafka")):
        raise UsageError(f"this image has no Java; the first argument must be Kafka's {', '.join(_CLASSES)}")
    _run(_CLASSES[name], arguments[1:])


def _run(name: str, arguments: Sequence[str]) -> None:
    if name not in PROGRAMS:
        raise UsageError(f"there is no such program here; there are {', '.join(PROGRAMS)}")
    module, function = PROGRAMS[name]
    words = getattr(importlib.import_module(f"{_FOLDER}.{module}"), function)(arguments)
    if words is not None:
        from barnabas.cli.main import main as barnabas  # noqa: PLC0415 - typer takes 70 ms

        barnabas(words)
