"""The programs that translate to `barnabas` commands: the producer, storage, server start, and reassignments."""

from __future__ import annotations

import os
from argparse import Namespace
from collections.abc import Iterator, Sequence

from barnabas.cli.failures import UsageError
from barnabas.cli.kafka_tools.options import Options, access_words, option_words
from barnabas.cli.options import parse_pairs

_ACKS = {"-1": "all"}


def console_producer(arguments: Sequence[str]) -> list[str]:
    """`kafka-console-producer`."""
    options = Options("kafka-console-producer", "Write each line of standard input as a record.")
    options.connecting(servers=["--broker-list"], config=["--producer.config"])
    options.add_argument("--topic", required=True, metavar="TOPIC")
    options.lists("--reader-property", "--property")
    options.lists("--command-property", "--producer-property")
    options.add_argument("--compression-codec", nargs="?", const="gzip", metavar="CODEC")
    options.values("--request-required-acks")
    options.flags("--sync")
    options.ignored("--batch-size", "--timeout", "--max-block-ms", "--max-memory-bytes", "--max-partition-memory-bytes")
    options.ignored("--message-send-max-retries", "--metadata-expiry-ms", "--request-timeout-ms", "--retry-backoff-ms")
    options.ignored("--socket-buffer-size")
    found = options.parse_args(arguments)
    client = parse_pairs(found.command_property, "--command-property")
    if secret := [name for name in client if name.startswith(("security.", "sasl.", "ssl."))]:
        raise UsageError(f"{secret[0]} must be in the file of --command-config")
    acks = found.request_required_acks or client.get("acks") or "all"
    codec = found.compression_codec or client.get("compression.type") or "none"
    reading = _reading(parse_pairs(found.reader_property, "--reader-property"))
    return [
        *("produce", found.topic, f"--acks={_ACKS.get(acks, acks)}", f"--compression={codec}"),
        *reading,
        *access_words(found),
    ]


def _reading(properties: dict[str, str]) -> Iterator[str]:
    """The options that say how lines become records."""
    separator = properties.pop("key.separator", "\t")
    if properties.pop("parse.key", "false").lower() == "true":
        yield f"--key-separator={separator}"
    if (null := properties.pop("null.marker", None)) is not None:
        yield f"--null={null}"
    if unknown := [name for name, value in properties.items() if value.lower() != "false"]:
        raise UsageError(f"--reader-property {unknown[0]} does not work here; `barnabas produce` has headers")


def storage(arguments: Sequence[str]) -> list[str]:
    """`kafka-storage`."""
    options = Options("kafka-storage", "Format the directories of a node, or generate a cluster id.")
    options.add_argument("action", choices=("format", "random-uuid"))
    options.add_argument("--config", "-c", metavar="FILE")
    options.add_argument("--cluster-id", "-t", metavar="ID")
    options.add_argument("--initial-controllers", "-I", metavar="ID@HOST:PORT:DIRECTORY-ID,...")
    options.add_argument("--standalone", "-s", action="store_true")
    options.add_argument("--no-initial-controllers", "-N", action="store_true")
    options.add_argument("--ignore-formatted", "-g", action="store_true")
    found = options.parse_args(arguments)
    if found.action == "random-uuid":
        return ["format", "--random-cluster-id"]
    choices = ("--standalone", "--initial-controllers", "--no-initial-controllers", "--ignore-formatted")
    overrides = [f"--override={setting}" for setting in _settings_of_the_container()]
    return ["format", *option_words(found, "--config", "--cluster-id", *choices), *overrides]


def _settings_of_the_container() -> Iterator[str]:
    """In a container, the settings are in variables. Apache Kafka's image writes them into the file first."""
    from barnabas.server.definitions import node_definitions
    from barnabas.server.setting_variables import kafka_variables

    for name, text, variable in kafka_variables(os.environ):
        if name in node_definitions() and variable != "CLUSTER_ID":
            yield f"{name}={text}"


def server_start(arguments: Sequence[str]) -> list[str]:
    """`kafka-server-start`."""
    options = Options("kafka-server-start", "Run a node in the foreground.")
    options.add_argument("config", metavar="FILE")
    options.lists("--override")
    found = options.parse_args(arguments)
    return ["server", f"--config={found.config}", *option_words(found, "--override")]


def reassign_partitions(arguments: Sequence[str]) -> list[str]:
    """`kafka-reassign-partitions`."""
    options = Options("kafka-reassign-partitions", "Move partitions to other brokers.")
    options.connecting()
    options.actions("--generate", "--execute", "--verify", "--cancel", "--list")
    options.values("--reassignment-json-file", "--topics-to-move-json-file", "--broker-list", "--throttle")
    options.flags("--additional", "--disallow-replication-factor-change", "--preserve-throttles")
    options.ignored("--timeout")
    found = options.parse_args(arguments)
    return ["reassign", found.action, *_plan(found), *access_words(found)]


def _plan(found: Namespace) -> list[str]:
    if found.action == "generate":
        if found.broker_list is None or found.topics_to_move_json_file is None:
            raise UsageError("--generate needs --topics-to-move-json-file and --broker-list")
        return [f"--brokers={found.broker_list}", f"--topics-file={found.topics_to_move_json_file}"]
    if found.action != "list" and found.reassignment_json_file is None:
        raise UsageError(f"--{found.action} needs --reassignment-json-file")
    choices = ("--throttle", "--additional", "--disallow-replication-factor-change", "--preserve-throttles")
    plan = [] if found.reassignment_json_file is None else [found.reassignment_json_file]
    return [*plan, *option_words(found, *choices)]
