"""`barnabas topic create|list|describe|delete|alter|trim|verify|losses|repair`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Any

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm, confirm_settings, named, warn, will_ask
from barnabas.cli.arguments.options import (
    AsJson,
    Configs,
    Partitions,
    ReplicationFactor,
    noun,
    parse_assignment,
    parse_changes,
    parse_pairs,
)
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import EXIT_FAILED, UsageError
from barnabas.cli.group.reset_offsets import parse_target
from barnabas.cli.terminal.output import Done, show_outcomes
from barnabas.cli.terminal.wrapping import say
from barnabas.cli.topic import repairs
from barnabas.cli.topic import trim as topic_trim
from barnabas.cli.topic.view import add_moves, fetch_topics, show_compared, show_descriptions, show_list
from barnabas.client.admin import TOPIC, Admin, CreatedTopic, NewTopic, TopicDescription
from barnabas.client.errors import BrokerError
from barnabas.operations.losses import deletes_at_once, later_losses, setting_losses, topic_losses
from barnabas.operations.notation import parse_age, parse_partitions
from barnabas.operations.replica_comparison import compare_replicas
from barnabas.operations.trim import execute_trim, plan_trim
from barnabas.protocol.errors import ErrorCode

app = noun("Topics and their partitions.")

Topics = Annotated[list[str], typer.Argument(metavar="TOPIC", show_default=False)]
ASSIGNMENT = "1:2:3,2:3:1"


@app.command()
def create(
    topics: Topics,
    partitions: Partitions = None,
    replication_factor: ReplicationFactor = None,
    config: Configs = None,
    assignment: Annotated[
        str | None,
        typer.Option(metavar=ASSIGNMENT, help="Broker ids of each partition, preferred leader first."),
    ] = None,
    if_not_exists: Annotated[
        bool, typer.Option("--if-not-exists", help="Succeed if the topic exists, and do not change it.")
    ] = False,
    validate_only: Annotated[
        bool, typer.Option("--dry-run", "--validate-only", help="Check the request, but change nothing.")
    ] = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Create topics."""
    if assignment is not None and (partitions is not None or replication_factor is not None):
        raise UsageError("--assignment sets the numbers of partitions and replicas; leave out the other two options")
    configs, assignments = parse_pairs(config, "--config"), parse_assignment(assignment)
    warn(later_losses(configs))
    new = [NewTopic(name, partitions or -1, replication_factor or -1, configs, assignments) for name in topics]
    created = with_admin(access, lambda admin: admin.create_topics(new, validate_only=validate_only))
    outcomes = {
        name: _creation(name, outcome, if_not_exists=if_not_exists, validate_only=validate_only)
        for name, outcome in created.items()
    }
    show_outcomes(outcomes, as_json=as_json)


@app.command("list")
def list_topics(
    internal: Annotated[bool, typer.Option("--internal", help="Internal topics too.")] = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """List topics, and how many of their partitions lack a replica or a leader."""

    async def fetch(admin: Admin) -> list[TopicDescription]:
        return await add_moves(admin, await admin.list_topics())

    topics = with_admin(access, fetch)
    show_list([topic for topic in topics if internal or not topic.internal], as_json=as_json)


@app.command()
def describe(
    topics: Annotated[list[str] | None, typer.Argument(metavar="TOPIC", show_default=False)] = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Show topics with their partitions and config overrides. Without a name, show all topics."""
    found = with_admin(access, lambda admin: fetch_topics(admin, topics or None))
    show_descriptions(found, as_json=as_json)


@app.command()
def delete(
    topics: Topics,
    if_exists: Annotated[bool, typer.Option("--if-exists", help="Succeed if a topic does not exist.")] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Permanently delete topics and all their records."""
    if will_ask(yes=yes):
        losses = with_admin(access, lambda admin: topic_losses(admin, topics))
        harm = "All records are lost, also those in a bucket, and so are the groups' offsets."
        confirm(access, f"Delete {named('topic', topics)}", harm, yes=yes, losses=losses)
    deleted = with_admin(access, lambda admin: admin.delete_topics(topics))
    outcomes: dict[str, Done | BrokerError] = {}
    for name, error in deleted.items():
        if error is None:
            outcomes[name] = Done(f"deleted topic {name}", {"deleted": True})
        elif if_exists and error.code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            outcomes[name] = Done(f"topic {name} does not exist", {"deleted": False})
        else:
            outcomes[name] = error
    show_outcomes(outcomes, as_json=as_json)


@app.command()
def alter(
    topics: Topics,
    partitions: Annotated[
        int | None, typer.Option(min=1, metavar="NUMBER", help="Raise the number of partitions to this.")
    ] = None,
    assignment: Annotated[
        str | None, typer.Option(metavar=ASSIGNMENT, help="Broker ids of the new partitions, with --partitions.")
    ] = None,
    config: Configs = None,
    delete_config: Annotated[
        list[str] | None,
        typer.Option("--delete", "--delete-config", metavar="NAME", help="Reset a setting to its default."),
    ] = None,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Add partitions to topics, or change their settings."""
    change = _change(partitions, assignment, config, delete_config)

    if partitions is not None:
        confirm(
            access,
            f"Grow {named('topic', topics)} to {partitions} partitions",
            "Keys move to other partitions, and this cannot be undone.",
            yes=yes,
        )
    warn(later_losses(change.configs))
    if (will_ask(yes=yes) or (not yes and deletes_at_once(change.configs))) and (
        losses := with_admin(access, lambda admin: setting_losses(admin, TOPIC, topics, change.configs))
    ):
        confirm_settings(access, named("topic", topics), losses)
    show_outcomes(with_admin(access, lambda admin: _alter(admin, topics, change)), as_json=as_json)


@app.command()
def trim(
    topics: Annotated[list[str], typer.Argument(metavar="TOPIC[:PARTITION,...]", show_default=False)],
    to_latest: Annotated[bool, typer.Option("--to-latest", help="All current records.")] = False,
    to_offset: Annotated[
        int | None, typer.Option(metavar="OFFSET", min=0, help="All records before this offset.")
    ] = None,
    to_datetime: Annotated[
        str | None,
        typer.Option(
            metavar="TIME", help="All records before this time: 2026-01-31T12:00:00[+01:00]. Default zone: UTC."
        ),
    ] = None,
    by_duration: Annotated[
        str | None, typer.Option(metavar="DURATION", help="All records older than this: 15min, 6h, 7d, 6mo, PT1H30M.")
    ] = None,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Permanently delete the oldest records of topics."""
    if to_latest + sum(each is not None for each in (to_offset, to_datetime, by_duration)) != 1:
        raise UsageError("which records? Give one of --to-latest, --to-offset, --to-datetime, --by-duration")
    age = None if by_duration is None else f"{parse_age(by_duration, '--by-duration')}ms"
    target = parse_target(latest=to_latest, offset=to_offset, datetime_text=to_datetime, duration_text=age)
    wanted = parse_partitions(topics, "TOPIC")
    trims = with_admin(access, lambda admin: plan_trim(admin, wanted, target))
    if will_ask(yes=yes):
        topic_trim.confirm(access, trims)
    topic_trim.show(with_admin(access, lambda admin: execute_trim(admin, trims)), as_json=as_json)


@app.command()
def verify(
    topics: Annotated[
        list[str] | None,
        typer.Argument(metavar="TOPIC[:PARTITION,...]", show_default=False, help="Default: all, also internal ones."),
    ] = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Compare followers with their leaders, record by record. Exits with 1 if one differs, or cannot be read."""
    wanted = parse_partitions(topics or [], "TOPIC")
    compared = with_admin(access, lambda admin: compare_replicas(admin, wanted))
    show_compared(compared, as_json=as_json)
    if any(each.problem for each in compared):
        raise typer.Exit(EXIT_FAILED)


app.command()(repairs.losses)
app.command()(repairs.repair)


@dataclass(frozen=True, slots=True)
class _Change:
    """The changes that `alter` makes to each topic. A name in `configs` with None returns to its default."""

    partitions: int | None
    assignments: Sequence[Sequence[int]]
    configs: Mapping[str, str | None]


def _change(
    partitions: int | None, assignment: str | None, config: list[str] | None, delete_config: list[str] | None
) -> _Change:
    changes = parse_changes(config, "--config", delete_config)
    if assignment is not None and partitions is None:
        raise UsageError("--assignment places new partitions; set their total number with --partitions")
    if partitions is None and not changes:
        raise UsageError("nothing to change; give --partitions, --config or --delete-config")
    return _Change(partitions, parse_assignment(assignment), changes)


async def _alter(admin: Admin, names: Sequence[str], change: _Change) -> dict[str, Done | BrokerError]:
    """Change the settings first, so that a topic whose settings are refused stays unchanged."""
    refused: dict[str, BrokerError | None] = dict.fromkeys(names)
    facts: dict[str, Any] = {}
    if change.configs:
        facts["configs"] = dict(change.configs)
        refused |= await admin.alter_configs(TOPIC, dict.fromkeys(names, change.configs))
    grown = [name for name in names if refused[name] is None]
    if change.partitions is not None and grown:
        facts["partitions"] = change.partitions
        assignments = dict.fromkeys(grown, change.assignments) if change.assignments else None
        refused |= await admin.create_partitions(dict.fromkeys(grown, change.partitions), assignments=assignments)
        for name in grown if change.configs else ():
            if refused[name] is not None:
                say(f"barnabas: the settings of topic {name} are changed, but not its partitions", err=True)
    return {name: error or Done(f"altered topic {name}", facts) for name, error in refused.items()}


def _creation(
    name: str, outcome: CreatedTopic | BrokerError, *, if_not_exists: bool, validate_only: bool
) -> Done | BrokerError:
    if isinstance(outcome, BrokerError):
        if if_not_exists and outcome.code == ErrorCode.TOPIC_ALREADY_EXISTS:
            return Done(f"topic {name} exists already", {"created": False})
        return outcome
    shape = f"partitions {outcome.partitions}, replication factor {outcome.replication_factor}"
    facts = {"partitions": outcome.partitions, "replication_factor": outcome.replication_factor}
    if validate_only:
        return Done(f"topic {name} could be created: {shape}", {"created": False, **facts})
    return Done(f"created topic {name}: {shape}", {"created": True, "topic_id": outcome.topic_id, **facts})
