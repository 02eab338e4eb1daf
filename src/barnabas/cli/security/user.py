"""`barnabas user list|set|remove`: who may log in with SCRAM."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Annotated

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import UsageError
from barnabas.cli.terminal.output import show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.access.users import WHAT_REMAINS, is_super_user, remove_passwords

if TYPE_CHECKING:
    from barnabas.client import Admin

app = noun("Users who log in with a password (SCRAM).")

_Name = Annotated[str, typer.Argument(metavar="USER", show_default=False)]


@app.command("list")
def list_(as_json: AsJson = False, *, access: Access) -> None:
    """Show the users, and for which mechanisms they have a password."""
    found = with_admin(access, lambda admin: admin.describe_users())
    rows = [
        (name, mechanism, iterations)
        for name, passwords in sorted(found.items())
        if isinstance(passwords, dict)
        for mechanism, iterations in passwords.items()
    ]
    if as_json:
        show_json([{"name": name, "mechanism": mechanism, "iterations": number} for name, mechanism, number in rows])
    elif rows:
        show_table(("user", "mechanism", "iterations"), rows)
    else:
        say("no user has a password")


@app.command("set")
def set_(
    name: _Name,
    mechanism: Annotated[str, typer.Option(help="SCRAM-SHA-256 or SCRAM-SHA-512.")] = "SCRAM-SHA-512",
    iterations: Annotated[int, typer.Option(min=4096, max=16384, help="More iterations make guessing slower.")] = 4096,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Set or change a user's password. Prompts for it, or reads it from the first line of standard input."""

    async def run(admin: Admin) -> None:
        known = await admin.describe_users()  # check that the cluster answers before asking for a password
        if name not in known and await is_super_user(admin, name):
            say(f"barnabas: User:{name} is in super.users, so this password will allow everything", err=True)
        await admin.set_password(name, _password(name), mechanism=mechanism, iterations=iterations)

    with_admin(access, run)
    _show(name, [mechanism], f"user {name} has a password for {mechanism}", as_json=as_json)


def _password(name: str) -> str:
    if sys.stdin.isatty():
        return str(typer.prompt(f"Password of {name}", hide_input=True, confirmation_prompt=True))
    password = sys.stdin.readline().rstrip("\r\n")
    if not password:
        raise UsageError("standard input has no password")
    return password


@app.command()
def remove(name: _Name, yes: Yes = False, as_json: AsJson = False, *, access: Access) -> None:
    """Remove all of a user's passwords. Open connections stay open."""

    confirm(access, f"Remove the passwords of user {name}", "Its clients can no longer log in.", yes=yes)
    removed = with_admin(access, lambda admin: remove_passwords(admin, name))
    _show(name, removed, f"user {name} has no password any more\n{WHAT_REMAINS}", as_json=as_json)


def _show(name: str, mechanisms: list[str], text: str, *, as_json: bool) -> None:
    if as_json:
        show_json({"name": name, "mechanisms": mechanisms})
    else:
        say(text)
