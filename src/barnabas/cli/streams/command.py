"""`barnabas streams run|list|describe|reset`."""

from __future__ import annotations

from typing import Annotated

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.streams.run import run
from barnabas.cli.streams.view import show_application, show_list, show_reset
from barnabas.streams.operations.describe import describe_application, list_applications
from barnabas.streams.operations.reset import plan_reset, reset

app = noun("Run, describe and reset streams applications.")
app.command()(run)

_Application = Annotated[
    str, typer.Argument(metavar="APPLICATION", help="The name that the code gives to App.", show_default=False)
]


@app.command("list")
def list_all(as_json: AsJson = False, *, access: Access) -> None:
    """List the applications with their states, rates and lag."""
    show_list(with_admin(access, list_applications), as_json=as_json)


@app.command()
def describe(application: _Application, as_json: AsJson = False, *, access: Access) -> None:
    """Show an application's instances, tasks, stores and steps, as its instances last reported them."""
    show_application(with_admin(access, lambda admin: describe_application(admin, application)), as_json=as_json)


@app.command("reset")
def reset_application(
    application: _Application,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show what would be deleted.")] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Delete an application's state and offsets, so that its next start is like its first.

    All its instances must have stopped. Its input and output topics stay as they are. Each instance discards its local
    state when it starts again.
    """
    plan = with_admin(access, lambda admin: plan_reset(admin, application))
    if not dry_run:
        harm = f"This deletes its offsets and the topics {', '.join(plan.topics)}."
        confirm(access, f"Reset the application {application}", harm, yes=yes)
        with_admin(access, lambda admin: reset(admin, plan))
    show_reset(plan, dry_run=dry_run, as_json=as_json)
