"""`barnabas token create|list|renew|end`: delegation tokens, with which programs log in as their owner."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Annotated, Any

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError
from barnabas.cli.terminal.output import show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.notation import parse_duration

if TYPE_CHECKING:
    from barnabas.client import Admin
    from barnabas.client.admin.delegation_tokens import DelegationToken

app = noun("Delegation tokens, which let programs authenticate as their owner for a limited time.")

_Id = Annotated[str, typer.Argument(metavar="ID", show_default=False)]


@app.command()
def create(
    owner: Annotated[
        str | None, typer.Option(metavar="USER", help="The user that the token stands for.", show_default="you")
    ] = None,
    renewer: Annotated[list[str] | None, typer.Option(metavar="USER", help="Another user who may renew it.")] = None,
    lifetime: Annotated[
        str | None,
        typer.Option(
            metavar="DURATION", help="Maximum lifetime. The token cannot be renewed beyond it.", show_default="as set"
        ),
    ] = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Make a token, and show its id and password."""
    seconds = None if lifetime is None else parse_duration(lifetime, "--lifetime") / 1000
    made = with_admin(
        access, lambda admin: admin.create_delegation_token(renewers=renewer or (), owner=owner, lifetime=seconds)
    )
    if as_json:
        show_json({**_json(made), "password": made.password})
        return
    say(f"token {made.id} for {made.owner}, until {_time(made.expires)}")
    say(f"password: {made.password}")


@app.command("list")
def list_(as_json: AsJson = False, *, access: Access) -> None:
    """Show the tokens that you may see, without their passwords."""
    found = sorted(with_admin(access, lambda admin: admin.describe_delegation_tokens()), key=lambda each: each.expires)
    if as_json:
        show_json([_json(token) for token in found])
    elif found:
        rows = [
            (token.id, token.owner, ", ".join(token.renewers), _time(token.expires), _time(token.latest))
            for token in found
        ]
        show_table(("token", "owner", "renewers", "ends", "at the latest"), rows)
    else:
        say("there is no token")


@app.command()
def renew(token: _Id, as_json: AsJson = False, *, access: Access) -> None:
    """Extend a token's validity."""

    async def run(admin: Admin) -> float:
        return await admin.renew_delegation_token(await _password(admin, token))

    end = with_admin(access, run)
    if as_json:
        show_json({"id": token, "expires": _time(end)})
    else:
        say(f"token {token} is valid until {_time(end)}")


@app.command()
def end(token: _Id, yes: Yes = False, as_json: AsJson = False, *, access: Access) -> None:
    """Expire a token now. Connections that use it stay open until its original expiry time."""

    async def run(admin: Admin) -> None:
        await admin.end_delegation_token(await _password(admin, token))

    confirm(access, f"End token {token}", "Its clients can no longer log in.", yes=yes)
    with_admin(access, run)
    if as_json:
        show_json({"id": token})
    else:
        say(f"token {token} has ended")


async def _password(admin: Admin, token: str) -> str:
    for each in await admin.describe_delegation_tokens():
        if each.id == token:
            return each.password
    raise CommandError(f"there is no token {token} that you may see")


def _json(token: DelegationToken) -> dict[str, Any]:
    return {
        "id": token.id,
        "owner": token.owner,
        "renewers": list(token.renewers),
        "expires": _time(token.expires),
        "latest": _time(token.latest),
    }


def _time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
