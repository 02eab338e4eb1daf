"""`barnabas features describe|alter|upgrade`: what the cluster may do, by feature and level (KIP-584)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import UsageError
from barnabas.cli.terminal.output import show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.features import upgrade_features

app = noun("Show and change the cluster's features and their levels.")


@app.command()
def describe(as_json: AsJson = False, *, access: Access) -> None:
    """Show each feature with its current level and the levels that the answering broker supports."""
    found = with_admin(access, lambda admin: admin.describe_features())
    if as_json:
        show_json(
            [
                {"name": name, "level": each.level, "lowest": each.lowest, "highest": each.highest}
                for name, each in found.items()
            ]
        )
        return
    rows = ((name, each.level, f"{each.lowest} to {each.highest}") for name, each in found.items())
    show_table(("feature", "level", "supported"), rows)


@app.command()
def alter(
    changes: Annotated[list[str], typer.Argument(metavar="NAME=LEVEL", show_default=False)],
    downgrade: Annotated[
        bool, typer.Option("--downgrade", help="Lower the levels instead of raising them. 0 switches a feature off.")
    ] = False,
    validate_only: Annotated[
        bool, typer.Option("--dry-run", "--validate-only", help="Check the request, but change nothing.")
    ] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Raise features to these levels. Either all of them change, or none does."""
    levels = dict(map(_parse, changes))
    confirm(access, f"Set {', '.join(changes)}", "Some levels cannot be changed back.", yes=yes or validate_only)
    with_admin(access, lambda admin: admin.update_features(levels, downgrade=downgrade, validate_only=validate_only))
    _show(levels, validate_only=validate_only, as_json=as_json)


@app.command()
def upgrade(
    validate_only: Annotated[
        bool, typer.Option("--dry-run", "--validate-only", help="Only check that it could be done.")
    ] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Turn on what the newer release brings, once all nodes run it.

    This raises metadata.version, share.version, streams.version and barnabas.version. It cannot be undone.
    """
    confirm(
        access,
        "Raise metadata.version and the features that come with it",
        "This cannot be undone, and older nodes can no longer join.",
        yes=yes or validate_only,
    )
    levels = with_admin(access, lambda admin: upgrade_features(admin, validate_only=validate_only))
    _show(levels, validate_only=validate_only, as_json=as_json)


def _show(levels: Mapping[str, int], *, validate_only: bool, as_json: bool) -> None:
    if as_json:
        show_json([{"name": name, "level": level, "altered": not validate_only} for name, level in levels.items()])
        return
    for name, level in levels.items():
        say(f"feature {name} {'could be' if validate_only else 'is'} at level {level}")


def _parse(text: str) -> tuple[str, int]:
    name, _, level = text.partition("=")
    if not name or not level.isdecimal():
        raise UsageError(f"{text!r} is not a feature and a level, such as group.version=1")
    return name, int(level)
