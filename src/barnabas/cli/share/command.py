"""`barnabas share create|list|describe|reset-offsets|delete|delete-offsets`."""

from __future__ import annotations

from typing import Annotated

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm, named, warn, will_ask
from barnabas.cli.arguments.options import AsJson, Configs, Partitions, ReplicationFactor, noun, parse_pairs
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.group.command import Group, Groups, reset_command
from barnabas.cli.share.view import fetch_queues, show_list, show_queues
from barnabas.cli.terminal.output import Done, show_outcomes
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin
from barnabas.client.admin.queues import dead_letter_topic
from barnabas.client.errors import BrokerError
from barnabas.operations.arguments import Selection
from barnabas.operations.losses import later_losses
from barnabas.operations.offset_resets import (
    OffsetChange,
    Target,
    apply_changes,
    reset_share_offsets,
    skipping,
)
from barnabas.operations.share_groups import letter_losses

app = noun("Create and manage share groups, which are work queues. `barnabas config alter group` has their settings.")
_FORGOTTEN = (
    "A group then begins anew at its share.auto.offset.reset. By default, it gets all records again, also the "
    "finished ones. With `latest`, as in Apache Kafka, it skips those that wait."
)


@app.command()
def create(
    name: Annotated[str, typer.Argument(metavar="TOPIC", show_default=False)],
    partitions: Partitions = None,
    replication_factor: ReplicationFactor = None,
    config: Configs = None,
    group: Annotated[
        str | None, typer.Option("--group", metavar="GROUP", help="The share group. Default: the topic's name.")
    ] = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Create a work queue: a topic, its dead-letter topic dlq.TOPIC, and a share group's settings.

    The group starts at the oldest record, and reads only committed records. Topics and settings that exist are kept.
    """
    configs = parse_pairs(config, "--config")
    warn(later_losses(configs))
    is_new = with_admin(
        access,
        lambda admin: admin.create_queue(
            name, partitions=partitions or -1, replication_factor=replication_factor or -1, configs=configs, group=group
        ),
    )
    what = f"created queue {name}" if is_new else f"topic {name} exists, and is a queue"
    group, letters = group or name, dead_letter_topic(name)
    facts = {"created": is_new, "group": group, "dead_letters": letters}
    show_outcomes({name: Done(f"{what}: share group {group}, dead letters in {letters}", facts)}, as_json=as_json)


@app.command("list")
def list_groups(
    state: Annotated[list[str] | None, typer.Option(metavar="STATE", help="Stable or Empty.")] = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """List share groups."""
    show_list(with_admin(access, lambda admin: admin.list_share_groups(states=state or ())), as_json=as_json)


@app.command()
def describe(groups: Groups, as_json: AsJson = False, *, access: Access) -> None:
    """Show share groups with their members, start offsets and lag."""
    show_queues(with_admin(access, lambda admin: fetch_queues(admin, groups)), as_json=as_json)


async def _reset(admin: Admin, group: str, target: Target, wanted: Selection, *, execute: bool) -> list[OffsetChange]:
    changes = await reset_share_offsets(admin, group, target, wanted, execute=False)
    for line in await letter_losses(admin, group, skipping(changes)):
        say(f"barnabas: warning: {line}", err=True)
    return await apply_changes(admin, group, changes, is_share=True) if execute else changes


async def _losses(admin: Admin, groups: list[str], topics: list[str] | None = None) -> list[str]:
    lines: list[str] = []
    for group in groups:
        try:
            partitions = await admin.share_group_offsets(group)
        except BrokerError as error:
            lines.append(f"{group}: the effect is not known: {error}")
        else:
            lines += await letter_losses(admin, group, (each for each in partitions if not topics or each[0] in topics))
    return lines


app.command("reset-offsets", help="Reset the start offsets of a share group that has no members.")(
    reset_command(_reset, "start offset")
)


@app.command()
def delete(groups: Groups, yes: Yes = False, as_json: AsJson = False, *, access: Access) -> None:
    """Delete share groups that have no members."""
    losses = with_admin(access, lambda admin: _losses(admin, groups)) if will_ask(yes=yes) else ()
    confirm(access, f"Delete {named('share group', groups)}", _FORGOTTEN, yes=yes, losses=losses)
    deleted = with_admin(access, lambda admin: admin.delete_share_groups(groups))
    outcomes = {
        name: error or Done(f"deleted share group {name}", {"deleted": True}) for name, error in deleted.items()
    }
    show_outcomes(outcomes, as_json=as_json)


@app.command("delete-offsets")
def delete_offsets(
    group: Group,
    topic: Annotated[list[str], typer.Option("--topic", metavar="TOPIC", help="Can be repeated.")],
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Delete the offsets of topics from a share group that has no members."""
    confirm(
        access,
        f"Delete the offsets of share group {group} for {named('topic', topic)}",
        _FORGOTTEN,
        yes=yes,
        losses=with_admin(access, lambda admin: _losses(admin, [group], topic)) if will_ask(yes=yes) else (),
    )
    deleted = with_admin(access, lambda admin: admin.delete_share_group_offsets(group, topic))
    outcomes = {
        name: error or Done(f"deleted the offsets of {name}", {"deleted": True}) for name, error in deleted.items()
    }
    show_outcomes(outcomes, as_json=as_json)
