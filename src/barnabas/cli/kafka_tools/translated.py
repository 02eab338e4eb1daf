"""The programs that translate to `barnabas` commands: storage, server start, and reassignments."""

from __future__ import annotations

import os
from argparse import Namespace
from collections.abc import Iterator, Sequence
from pathlib import Path

from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.kafka_tools.connection import access_words
from barnabas.cli.kafka_tools.options import Options, option_words
from barnabas.protocol.types import uuid_text
from barnabas.runtime.settings.definitions import node_definitions
from barnabas.runtime.settings.settings import Settings
from barnabas.runtime.settings.variables import kafka_variables
from barnabas.server.settings.log_dirs import log_directories


def storage(arguments: Sequence[str]) -> list[str] | None:
    """`kafka-storage`."""
    options = Options("kafka-storage", "Format the directories of a node, or generate a cluster id.")
    options.add_argument("action", choices=("format", "info", "random-uuid"))
    options.add_argument("--config", "-c", metavar="FILE")
    options.add_argument("--cluster-id", "-t", metavar="ID")
    options.add_argument("--initial-controllers", "-I", metavar="ID@HOST:PORT:DIRECTORY-ID,...")
    options.add_argument("--standalone", "-s", action="store_true")
    options.add_argument("--no-initial-controllers", "-N", action="store_true")
    options.add_argument("--ignore-formatted", "-g", action="store_true")
    options.lists("--add-scram", "-S")
    advice = "a new cluster has the newest level of each feature"
    options.refuse(advice, "--release-version", "-r", "--feature", "-f")
    choices = ("--standalone", "--initial-controllers", "--no-initial-controllers", "--ignore-formatted", "--add-scram")
    options.only_for("format", "--cluster-id", *choices)
    options.only_for("format info", "--config")
    found = options.read(arguments)
    if found.action == "random-uuid":
        return ["format", "--random-cluster-id"]
    if found.action == "info":
        if found.config is None:
            options.error("info needs --config")
        _show_directories(Path(found.config))
        return None
    overrides = [f"--override={setting}" for setting in _settings_of_the_container(found.config)]
    return ["format", *option_words(found, "--config", "--cluster-id", *choices), *overrides]


def _show_directories(config: Path) -> None:
    """Raises CommandError if a directory is not formatted. Scripts use that to decide whether to format."""
    from barnabas.operations.metadata_backup.archive import owner_of  # noqa: PLC0415 - 95 ms

    settings = Settings.load(config, overrides=list(_settings_of_the_container(config)))
    owners = {directory: owner_of(Path(directory)) for directory in log_directories(settings)}
    if existing := [f"  {directory}" for directory in owners if Path(directory).is_dir()]:
        print(f"Found log director{'y' if len(existing) == 1 else 'ies'}:", *existing, "", sep="\n")
    if (owner := next(filter(None, owners.values()), None)) is not None:
        ids = f"cluster.id={owner.cluster_id}, directory.id={uuid_text(owner.directory_id)}, node.id={owner.node_id}"
        print(f"Found metadata: {{{ids}, version=1}}\n")
    if problems := [f"  {directory} is not formatted." for directory, each in owners.items() if each is None]:
        print(f"Found problem{'s' * (len(problems) > 1)}:", *problems, "", sep="\n")
        raise CommandError("a directory is not formatted")


def _settings_of_the_container(config: Path | str | None) -> Iterator[str]:
    """In a container, the settings are in variables. Apache Kafka's image writes them into the file first."""
    for name, text, _ in kafka_variables(os.environ):
        if name in node_definitions() and name != "barnabas.cluster.id":
            yield f"{name}={text}"
    yield from _log_directory(config)


def _log_directory(config: Path | str | None) -> Iterator[str]:
    """The image's own files name no log directory. With them, a tool must choose the same one as the entry point."""
    from barnabas.local.container.defaults import DEFAULT, PLACEHOLDER  # noqa: PLC0415 - only two tools need it

    if config is None or (file := Path(config).resolve()) not in (DEFAULT, PLACEHOLDER):
        return
    from barnabas.local.container.data import log_directory  # noqa: PLC0415 - 0.2 s

    settings = Settings.load(file, environment=os.environ, with_kafka_variables=True)
    if path := log_directory(settings, is_built_in=file == DEFAULT):
        yield f"log.dirs={path}"


def server_start(arguments: Sequence[str]) -> list[str]:
    """`kafka-server-start`."""
    options = Options("kafka-server-start", "Run a node in the foreground.")
    options.add_argument("config", metavar="FILE")
    options.lists("--override")
    options.refuse("end the command with & to run the node in the background", "-daemon")
    found = options.read(arguments)
    is_named = any(text.startswith("log.dir") for text in found.override or ())
    directory = [] if is_named else [f"--override={setting}" for setting in _log_directory(found.config)]
    return ["server", f"--config={found.config}", *directory, *option_words(found, "--override")]


def reassign_partitions(arguments: Sequence[str]) -> list[str]:
    """`kafka-reassign-partitions`."""
    options = Options("kafka-reassign-partitions", "Move partitions to other brokers.")
    options.connecting()
    options.actions("--generate", "--execute", "--verify", "--cancel", "--list")
    options.values("--reassignment-json-file", "--topics-to-move-json-file", "--broker-list", "--throttle")
    options.flags("--additional", "--disallow-replication-factor-change", "--preserve-throttles")
    options.numbers("--timeout")
    options.only_brokers()
    options.refuse("plans always spread replicas over racks; edit the plan instead", "--disable-rack-aware")
    advice = "set replica.alter.log.dirs.io.max.bytes.per.second with kafka-configs"
    options.refuse(advice, "--replica-alter-log-dirs-throttle")
    options.only_for("generate", "--topics-to-move-json-file", "--broker-list")
    options.only_for("execute verify cancel", "--reassignment-json-file")
    options.only_for("execute", "--throttle", "--additional", "--disallow-replication-factor-change")
    options.only_for("verify cancel", "--preserve-throttles")
    found = options.read(arguments)
    timeout = [] if found.timeout is None else [f"--timeout={max(found.timeout / 1000, 1)}"]
    unasked = ["--yes"] if found.action in ("execute", "cancel") else []  # Kafka's program does not ask
    return ["reassign", found.action, *_plan(found), *timeout, *unasked, *access_words(found)]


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
