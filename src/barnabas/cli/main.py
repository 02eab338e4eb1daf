"""The root of the `barnabas` command.

A noun's module is imported on demand, so that `barnabas dev` and the nodes do not wait for the table drawing and the
client that other commands use.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Annotated, Any, Final, NoReturn

import typer
from typer.main import get_command

import barnabas
from barnabas.cli import without_typer
from barnabas.cli.arguments.aliases import NOUNS as PLURALS
from barnabas.cli.arguments.aliases import Group
from barnabas.cli.broker.start import Config, Overrides
from barnabas.cli.broker.start import app as broker
from barnabas.cli.ending import run_to_end
from barnabas.cli.help.plain import PlainCommand
from barnabas.local import handover
from barnabas.protocol.records.loops import describe

SECTIONS: Final[Mapping[str, Mapping[str, str]]] = {
    "Run a cluster": {
        "dev": "A whole cluster on this machine.",
        "secure": "Set up an encrypted cluster and its services.",
        "format": "Prepare a node's directories before its first start.",
        "server": "Run a node in the roles that its file names.",
        "broker": "Run a broker, decommission one, or add one.",
        "controller": "Run a controller.",
        "registry": "Run a schema registry.",
        "connect": "Run a Connect worker.",
        "bridge": "Run an HTTP bridge, to produce and consume without a Kafka client.",
        "operator": "Run clusters on Kubernetes.",
    },
    "Data": {
        "topic": "Topics and their partitions.",
        "produce": "Write records, one from each line of standard input.",
        "consume": "Read records, and print one on each line.",
        "group": "Show and change consumer groups and their offsets.",
        "share": "Show and change share groups, which are work queues.",
        "dead-letters": "Records that failed: see why, and send them back.",
        "delayed": "Records that were sent for later: enable, list, cancel and forward them.",
        "transaction": "Show transactions, and end those that hang.",
        "schema": "Schemas of records, in a schema registry.",
        "streams": "Run, describe and reset streams applications.",
        "query": "Answer a question about topics in standard SQL.",
        "sql": "Transform topics continuously with streaming SQL.",
        "copy": "Keep a copy of a database in a warehouse or a lake.",
        "connector": "Connectors, which move data in and out.",
    },
    "Operation": {
        "apply": "Make topics, users, schemas and connectors as a file says.",
        "export": "Print such a file for a cluster.",
        "balance": "Rebalance partitions and leaders over the brokers.",
        "config": "Configuration of topics, brokers and groups.",
        "cluster": "Show brokers, move leaders, unregister brokers.",
        "disk": "Log directories of brokers, and the replicas in them.",
        "tier": "Tiered storage: show and check a bucket, and restore from it.",
        "backup": "Back up a running cluster to a bucket or a folder, and restore it.",
        "mirror": "Copy another cluster, to move from it or to survive its loss.",
        "reassign": "Move partitions to other brokers.",
        "quorum": "Show the controllers and the metadata log.",
        "features": "Features of the cluster, and their levels.",
        "user": "Users and their passwords, for SASL authentication.",
        "token": "Delegation tokens, which let programs authenticate as a user.",
        "acl": "ACLs: who may do what.",
        "quota": "Quotas: rate limits for clients.",
        "doctor": "Troubleshoot: find out what is wrong, and how to fix it.",
        "notify": "Post the doctor's findings to Slack, ntfy or another webhook.",
        "top": "Watch a cluster.",
        "console": "See and run a cluster in the browser.",
        "log": "Show the contents of a node's files.",
        "metadata": "Read, back up and restore the cluster's metadata in a node's files.",
    },
    "Planning": {
        "perf": "Measure how fast a cluster is.",
        "size": "Calculate how large a cluster must be.",
    },
    "Shell": {
        "completion": "Completion of commands, options and names.",
    },
}
"""The help texts of all commands, so that the help need not import their modules."""

# Each module has `app`, a Typer of one command or of several.
NOUNS: Final[Mapping[str, str]] = {
    "dev": "barnabas.cli.dev.command",
    "secure": "barnabas.cli.secure.command",
    "format": "barnabas.cli.format",
    "topic": "barnabas.cli.topic.command",
    "produce": "barnabas.cli.records.produce",
    "consume": "barnabas.cli.records.consume",
    "group": "barnabas.cli.group.command",
    "share": "barnabas.cli.share.command",
    "dead-letters": "barnabas.cli.records.dead_letters",
    "delayed": "barnabas.cli.records.delayed",
    "transaction": "barnabas.cli.transaction.command",
    "schema": "barnabas.cli.schema.command",
    "connect": "barnabas.cli.connect.worker",
    "connector": "barnabas.cli.connect.connector",
    "copy": "barnabas.cli.copy.command",
    "streams": "barnabas.cli.streams.command",
    "query": "barnabas.cli.query.command",
    "sql": "barnabas.cli.sql.command",
    "apply": "barnabas.cli.declared.apply",
    "export": "barnabas.cli.declared.export",
    "balance": "barnabas.cli.balance.command",
    "config": "barnabas.cli.cluster.config",
    "cluster": "barnabas.cli.cluster.command",
    "disk": "barnabas.cli.cluster.disk",
    "tier": "barnabas.cli.tier.command",
    "backup": "barnabas.cli.backup.command",
    "mirror": "barnabas.cli.mirror.command",
    "reassign": "barnabas.cli.reassign.command",
    "quorum": "barnabas.cli.cluster.quorum",
    "features": "barnabas.cli.cluster.features",
    "user": "barnabas.cli.security.user",
    "token": "barnabas.cli.security.token",
    "acl": "barnabas.cli.security.acl",
    "quota": "barnabas.cli.security.quota",
    "doctor": "barnabas.cli.cluster.doctor",
    "notify": "barnabas.cli.cluster.notify",
    "top": "barnabas.cli.top.command",
    "console": "barnabas.cli.console",
    "bridge": "barnabas.cli.bridge",
    "operator": "barnabas.cli.operator",
    "perf": "barnabas.cli.perf.command",
    "size": "barnabas.cli.size.command",
    "log": "barnabas.cli.log.command",
    "metadata": "barnabas.cli.metadata.command",
    "completion": "barnabas.cli.completion.command",
}


class LazyGroup(Group):
    """Loads a noun by its name. All nouns are loaded only to suggest a correction for an unknown name.

    The types are Any because newer versions of typer bundle click, and older ones import it.
    """

    synonyms = PLURALS
    verbs_as_options = False

    def list_commands(self, ctx: Any) -> list[str]:
        return [name for commands in SECTIONS.values() for name in commands]

    def format_commands(self, ctx: Any, formatter: Any) -> None:
        width = max(map(len, self.list_commands(ctx)))
        for title, commands in SECTIONS.items():
            with formatter.section(title):
                formatter.write_dl([(name.ljust(width), text) for name, text in commands.items()])

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        if args[:1] == ["help"]:
            args = [*args[1:], "--help"]
        return super().parse_args(ctx, ["--version"] if args == ["version"] else args)

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        cmd_name = self.own_name(ctx, cmd_name)
        if cmd_name in self.commands or cmd_name in NOUNS:
            return self._load(cmd_name)
        for name in NOUNS:
            self._load(name)
        return None

    def _load(self, name: str) -> Any:
        if name not in self.commands:
            command = get_command(importlib.import_module(NOUNS[name]).app)
            command.name = name
            self.commands[name] = command
        return self.commands[name]


app = typer.Typer(
    cls=LazyGroup,
    no_args_is_help=True,
    add_completion=False,
    rich_markup_mode=None,
    pretty_exceptions_enable=False,
    context_settings={"help_option_names": ["-h", "--help"]},
)

RegistryConfig = Annotated[Path, typer.Option("--config", metavar="FILE", help="The registry's properties file.")]
OptionalConfig = Annotated[Path | None, typer.Option("--config", metavar="FILE", help="The node's properties file.")]


def _show_version(wanted: bool) -> None:
    if wanted:
        from barnabas.net.polling import obstacle  # noqa: PLC0415 - trio is slow to import

        slower = f"; nodes wake a task for each read, because {reason}" if (reason := obstacle()) else ""
        typer.echo(f"barnabas {barnabas.__version__} ({describe()}{slower})")
        raise typer.Exit()


@app.callback()
def root(
    version: Annotated[
        bool, typer.Option("--version", "-V", is_eager=True, callback=_show_version, help="Show the version and exit.")
    ] = False,
) -> None:
    """A cluster of brokers and controllers that speaks the Apache Kafka protocol."""


app.add_typer(broker, name="broker")


@app.command(cls=PlainCommand)
def server(
    config: OptionalConfig = None,
    override: Overrides = None,
    cores: Annotated[
        str | None, typer.Option("--cores", metavar="N|auto", help="Run this many brokers, one for each core.")
    ] = None,
) -> None:
    """Run a node in the foreground, until SIGTERM or Ctrl-C.

    Its settings name its roles (process.roles). They may also come from environment variables, as in the official image
    of Apache Kafka: KAFKA_NODE_ID is node.id.
    """
    overrides = [*(override or []), *([] if cores is None else [f"barnabas.cores={cores}"])]
    handover.exec_program(without_typer.node_command(None, config), overrides)


@app.command(cls=PlainCommand)
def controller(config: Config, override: Overrides = None) -> None:
    """Run a controller in the foreground, until SIGTERM or Ctrl-C."""
    handover.exec_program(without_typer.node_command("controller", config), override or [])


@app.command(cls=PlainCommand)
def registry(config: RegistryConfig, override: Overrides = None) -> None:
    """Run a schema registry in the foreground, until SIGTERM or Ctrl-C.

    It speaks the REST API of Confluent's registry, and keeps the schemas in a topic of any Kafka cluster.
    """
    handover.exec_program(without_typer.registry_command(config), override or [])


@cache
def _command() -> Any:
    """Built only once, even in a process that runs several commands."""
    return get_command(app)


def main(arguments: Sequence[str] | None = None) -> NoReturn:
    """Run a command (default: the process's arguments) and exit with 0 (done), 1 (failed) or 2 (wrong usage)."""
    words = sys.argv[1:] if arguments is None else arguments  # on Windows, click would expand `*` into file names
    run_to_end("barnabas", lambda: _command()(words, prog_name="barnabas"))
