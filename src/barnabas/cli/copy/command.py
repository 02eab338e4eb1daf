"""`barnabas copy create|status|list|delete`."""

from __future__ import annotations

import getpass
import os
from collections.abc import Sequence
from dataclasses import asdict, replace
from datetime import UTC, datetime
from typing import Annotated

import typer

from barnabas.cli.arguments import confirmation
from barnabas.cli.arguments.confirmation import Yes
from barnabas.cli.arguments.options import AsJson, CommandConfig, Profile, noun, parse_pairs
from barnabas.cli.connect.session import Authority, Url, with_worker
from barnabas.cli.connection.access import Asked
from barnabas.cli.copy import copies
from barnabas.cli.copy.addresses import Address, has_password, is_secret, parse, password_variable
from barnabas.cli.copy.connectors import CopyPlan
from barnabas.cli.copy.progress import Progress, follow, progress_of
from barnabas.cli.failures import EXIT_FAILED, UsageError
from barnabas.cli.terminal.output import on_one_line, show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.connect.client import ConnectClient

app = noun("Keep a copy of a database in another database, in Iceberg or in ClickHouse.")

_Name = Annotated[str, typer.Argument(metavar="NAME", show_default=False)]


@app.command()
def create(
    name: _Name,
    source: Annotated[
        str, typer.Argument(metavar="SOURCE", help="postgresql://user@host/database, or mysql:// or mariadb://.")
    ],
    target: Annotated[
        str,
        typer.Argument(
            metavar="TARGET",
            help="The same, or clickhouse://user@host/database, iceberg+https://host/path, "
            "iceberg:///folder or sqlite:///file.",
        ),
    ],
    tables: Annotated[
        list[str] | None, typer.Option(metavar="NAMES", help="Only these, such as orders,sales.items.")
    ] = None,
    exclude: Annotated[list[str] | None, typer.Option(metavar="NAMES", help="All tables but these.")] = None,
    source_set: Annotated[
        list[str] | None, typer.Option(metavar="NAME=VALUE", help="A setting of the source connector.")
    ] = None,
    target_set: Annotated[
        list[str] | None, typer.Option(metavar="NAME=VALUE", help="A setting of the sink connector.")
    ] = None,
    dry_run: Annotated[
        bool, typer.Option("--dry-run", help="Only print the two connectors, without passwords.")
    ] = False,
    no_wait: Annotated[bool, typer.Option("--no-wait", help="Do not follow the first copy.")] = False,
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """Check both sides, start the copy, and follow it until its tables are compared.

    Passwords come from BARNABAS_SOURCE_PASSWORD and BARNABAS_TARGET_PASSWORD, or from a prompt.
    """
    copy = CopyPlan(
        name,
        parse("source", source),
        parse("target", target),
        getpass.getuser(),
        _names(tables, "--tables"),
        _names(exclude, "--exclude"),
        {"source": parse_pairs(source_set, "--source-set"), "target": parse_pairs(target_set, "--target-set")},
    )
    configs = copy.connectors(copies.new_mark()).values()  # a wrong option is refused before a password is asked for
    if dry_run:
        shown = [
            {key: "[hidden]" if is_secret(key) or has_password(value) else value for key, value in it.items()}
            for it in configs
        ]
        show_json([{"name": config.pop("name"), "config": config} for config in shown])
        return
    copy = replace(copy, passwords={it.side: _password(it, copy) for it in (copy.source, copy.target)})

    async def run(client: ConnectClient) -> Progress:
        is_new = await copies.create(client, copy)
        say(f"created copy {name}" if is_new else f"copy {name} exists already", err=as_json)
        if no_wait:
            return await progress_of(client, await copies.find(client, name))
        say("It goes on if you press Ctrl-C.", err=True)
        return await follow(client, name, lambda line: say(_printable(line), err=True))

    _show(with_worker(url, authority, Asked(None, None, profile, command_config), run), as_json=as_json)


def _names(given: Sequence[str] | None, option: str) -> list[str]:
    names = [name.strip() for each in given or () for name in each.split(",")]
    if not all(names):
        raise UsageError(f"{option} has an empty name")
    return names


def _password(address: Address, copy: CopyPlan) -> str:
    variable, settings = password_variable(address.side), copy.overrides[address.side]
    if variable in os.environ:
        return os.environ[variable]
    if not address.needs_password or settings.keys() & {"password", "database.password", "connection.password"}:
        return ""
    if not confirmation.at_terminal():
        raise UsageError(f"set {variable} to the {address.side}'s password, or to nothing if it has none")
    question = f"Password for the {address.side} at {address.authority}"
    return str(typer.prompt(question, default="", show_default=False, hide_input=True, err=True))


@app.command()
def status(
    name: _Name,
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """Show the state of a copy and of its tables. Exits with 1 if it needs your help."""

    async def run(client: ConnectClient) -> Progress:
        return await progress_of(client, await copies.find(client, name))

    _show(with_worker(url, authority, Asked(None, None, profile, command_config), run), as_json=as_json)


def _show(progress: Progress, *, as_json: bool) -> None:
    if as_json:
        show_json(asdict(progress))
    else:
        typer.echo(f"{progress.name}: {progress.state}. Tables: {progress.counts}.")
        if progress.last_equal:
            times = ((table, datetime.fromtimestamp(at / 1000, UTC)) for table, at in progress.last_equal.items())
            show_table(("TABLE", "LAST FOUND EQUAL"), [(it, f"{at:%Y-%m-%d %H:%M:%S} UTC") for it, at in sorted(times)])
        for each in progress.tables:
            typer.echo(on_one_line(f"{each['table']} is {each['state']}: {each['reason']}"))
            if each["command"]:
                typer.echo(f"  {on_one_line(each['command'])}")
        for note in progress.notes:
            typer.echo(_printable(note))
    if progress.has_trouble:
        raise typer.Exit(EXIT_FAILED)


def _printable(text: str) -> str:
    return "\n".join(map(on_one_line, text.splitlines()))


@app.command("list")
def list_copies(
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """List the copies and their states."""

    async def run(client: ConnectClient) -> list[Progress]:
        return [await progress_of(client, each) for each in copies.copies_among(await client.connectors()).values()]

    found = with_worker(url, authority, Asked(None, None, profile, command_config), run)
    if as_json:
        show_json([asdict(each) for each in found])
    elif not found:
        say("there are no copies")
    else:
        show_table(("COPY", "STATE", "TABLES"), [(each.name, each.state, each.counts) for each in found])


@app.command()
def delete(
    name: _Name,
    keep_slot: Annotated[
        bool, typer.Option("--keep-slot", help="Leave PostgreSQL alone, for example because it is gone.")
    ] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """End a copy, and drop its replication slot and its publication. The target keeps its tables."""
    confirmation.ask(f"Delete copy {name}? The target keeps its tables, but gets no more changes.", yes=yes)

    async def run(client: ConnectClient) -> tuple[str, str | None]:
        found = await copies.find(client, name)
        return found.topics, await copies.delete(client, found, keeps_slot=keep_slot)

    prefix, slot = with_worker(url, authority, Asked(None, None, profile, command_config), run)
    if slot:
        statements = f"SELECT pg_drop_replication_slot('{slot}'); DROP PUBLICATION {slot}"
        confirmation.warn([f"if PostgreSQL has this copy's slot, its disk fills up until you run: {statements}"])
    if as_json:
        show_json({"name": name, "topic_prefix": prefix, "slot_left": slot})
    else:
        say(f"deleted copy {name}. Its topics, {prefix}*, keep their records until these expire")
