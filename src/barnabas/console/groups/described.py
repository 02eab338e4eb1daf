"""Describes one group for its pages and actions, and says what to do if it is missing or in use."""

from __future__ import annotations

from barnabas.client.admin import Admin, GroupDescription
from barnabas.client.errors import BrokerError, ClientError
from barnabas.console.frame import Problem
from barnabas.operations.wording import counted, listed
from barnabas.protocol.errors import ErrorCode


async def find(admin: Admin, name: str) -> GroupDescription | None:
    """The group, or None if it does not exist."""
    found = (await admin.describe_groups([name]))[name]
    if isinstance(found, BrokerError) and found.code == ErrorCode.GROUP_ID_NOT_FOUND:
        return None
    if isinstance(found, ClientError):
        raise found
    return found


async def existing(admin: Admin, name: str) -> GroupDescription:
    """The group. Raises Problem if it does not exist."""
    if (group := await find(admin, name)) is None:
        raise missing(name)
    return group


def missing(name: str) -> Problem:
    """The problem of a group that does not exist."""
    advice = "A group begins when its first member joins. It ends when it is deleted, or when its offsets expire."
    return Problem(f"There is no group {name}.", status=404, advice=advice)


def check_idle(group: GroupDescription, why: str) -> None:
    """Raise Problem if the group has members. It names the programs to stop."""
    if group.members:
        clients = listed(sorted({f"{each.client_id or 'a client'} on {each.host}" for each in group.members}), most=5)
        raise Problem(
            f"{noun(group).capitalize()} {group.group} has {counted(len(group.members), 'member')}, {why}.",
            status=409,
            advice=f"Stop {clients}, and try again. A member that crashed leaves when its session times out.",
        )


def noun(group: GroupDescription) -> str:
    """What the console calls the group."""
    return "queue" if group.type == "share" else "group"


def command_for(group: GroupDescription) -> str:
    """The `barnabas` command for groups of this type."""
    return "share" if group.type == "share" else "group"
