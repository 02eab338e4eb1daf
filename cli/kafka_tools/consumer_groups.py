"""`kafka-consumer-groups`: lists groups, shows their lag, and changes their offsets."""

from __future__ import annotations

import sys
from argparse import Namespace
from collections.abc import Iterable, Sequence
from functools import partial

from barnabas.cli.failures import UsageError
from barnabas.cli.group_view import fetch_lags
from barnabas.cli.kafka_tools.options import Options, access_of, access_words, good, option_words
from barnabas.cli.session import with_admin
from barnabas.client.admin import Admin, GroupDescription

_COLUMNS = (
    *("GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG"),
    *("CONSUMER-ID", "HOST", "CLIENT-ID"),
)
_WIDTHS = (15, 15, 10, 15, 15, 15, 15, 15, 0)
_TARGETS = ("--to-earliest", "--to-latest", "--to-current")
_TARGETS_WITH_VALUE = ("--to-offset", "--shift-by", "--to-datetime", "--by-duration", "--from-file")


def consumer_groups(arguments: Sequence[str]) -> list[str] | None:
    """The program."""
    options = Options("kafka-consumer-groups", "List groups, show their lag, and change their offsets.")
    options.connecting()
    options.actions("--list", "--describe", "--delete", "--reset-offsets", "--delete-offsets")
    options.lists("--group")
    options.lists("--topic")
    options.flags(
        "--all-groups", "--all-topics", "--offsets", "--members", "--state", "--dry-run", "--execute", *_TARGETS
    )
    options.values(*_TARGETS_WITH_VALUE)
    options.ignored("--timeout")
    found = options.parse_args(arguments)
    if found.action != "list" and not found.group and not (found.all_groups and found.action == "describe"):
        raise UsageError(f"--{found.action} needs --group")
    in_detail = found.members or found.state
    if found.action == "list" and not in_detail:
        with_admin(access_of(found), _list)
    elif found.action == "describe" and not in_detail:
        with_admin(access_of(found), partial(_describe, found))
    else:
        topics = option_words(found, "--topic", "--all-topics")
        targets = option_words(found, *_TARGETS, *_TARGETS_WITH_VALUE, "--dry-run", "--execute")
        return ["group", found.action, *found.group, *topics, *targets, *access_words(found)]
    return None


async def _list(admin: Admin) -> None:
    for group in await admin.list_groups():
        print(group.group)


async def _describe(found: Namespace, admin: Admin) -> None:
    names = found.group or [listed.group for listed in await admin.list_groups()]
    for name, group in sorted(good(await admin.describe_groups(names)).items()):
        lags = await fetch_lags(admin, [name], {})
        if lags.errors:
            raise lags.errors[0]
        members = {member.member_id: member for member in group.members}
        rows: list[list[object]] = []
        for lag in lags.partitions:
            member = members.get(lag.member or "")
            who = (None, None, None) if member is None else (member.member_id, member.host, member.client_id)
            rows.append([name, *lag.place, lag.committed, lag.end, lag.lag, *who])
        rows += [[name, *[None] * 5, m.member_id, m.host, m.client_id] for m in group.members if not m.assigned]
        _warn(group)
        if rows:
            print("", *table([_COLUMNS, *rows]), sep="\n")


def _warn(group: GroupDescription) -> None:
    """Print the same warnings on standard error as Kafka's program."""
    if group.state == "Empty":
        print(f"\nConsumer group '{group.group}' has no active members.", file=sys.stderr)
    elif group.state != "Stable":
        print(f"\nWarning: Consumer group '{group.group}' is rebalancing.", file=sys.stderr)


def table(rows: Iterable[Sequence[object]]) -> list[str]:
    """Rows with the widths of Kafka's program. Cells that are None are dashes."""
    cells = [["-" if cell is None else str(cell) for cell in row] for row in rows]
    widths = [max(least, *map(len, column)) for least, column in zip(_WIDTHS, zip(*cells, strict=True), strict=True)]
    return [" ".join(map(str.ljust, row, widths)).rstrip() for row in cells]
