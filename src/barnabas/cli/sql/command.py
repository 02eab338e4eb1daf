"""`barnabas sql` and its commands. Each imports `barnabas.sql` only when it runs, because that needs an extra."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any

import typer

from barnabas.cli import without_typer
from barnabas.cli.arguments.aliases import in_our_words
from barnabas.cli.arguments.options import Bootstrap, CommandConfig, Noun, Profile, parse_pairs
from barnabas.cli.broker.start import Overrides
from barnabas.cli.connection.access import Asked
from barnabas.cli.failures import UsageError
from barnabas.cli.help.plain import PlainGroup
from barnabas.cli.sql.extra import require_extra
from barnabas.cli.sql.test import run_test
from barnabas.local import handover


class _Group(PlainGroup):
    """Either a command comes first, or the shell's options. The types are Any for the reason that `Verb` gives."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        if args and args[0].startswith(("http://", "https://")):
            args = ["--url", *args]
        elif args and " " in args[0] and not args[0].startswith("-"):
            args = ["--execute", *args]
        is_shell = bool(args) and args[0].startswith("-")
        return super().parse_args(ctx, in_our_words(self, "sql", args) if is_shell else args)


app = Noun(
    cls=_Group, invoke_without_command=True, add_completion=False, rich_markup_mode=None, pretty_exceptions_enable=False
)


@app.callback()
def sql(
    context: typer.Context,
    execute: Annotated[
        list[str] | None, typer.Option("--execute", "-e", metavar="STATEMENTS", help="Run these, and exit.")
    ] = None,
    file: Annotated[
        list[Path] | None, typer.Option("--file", "-f", metavar="FILE", help="Run this script before any -e, and exit.")
    ] = None,
    as_json: Annotated[
        bool, typer.Option("--json", help="Print a line of JSON for each row and each response.")
    ] = False,
    setting: Annotated[
        list[str] | None, typer.Option("--set", metavar="NAME=VALUE", help="A property, as with SET.")
    ] = None,
    define: Annotated[
        list[str] | None, typer.Option("--define", "-d", metavar="NAME=VALUE", help="A variable, as with DEFINE.")
    ] = None,
    url: Annotated[
        str | None,
        typer.Option(
            "--url",
            "--server",
            metavar="URL",
            help="An SQL server, with user:password@ if it needs authentication. Or BARNABAS_SQL_URL.",
            show_default="`barnabas dev --sql` in this directory, or no server",
        ),
    ] = None,
    authority: Annotated[
        Path | None,
        typer.Option("--ca-file", metavar="FILE", help="The CA that signed the server's certificate."),
    ] = None,
    registry: Annotated[str | None, typer.Option(metavar="URL", help="The cluster's schema registry.")] = None,
    bootstrap: Bootstrap = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """Query and transform topics with ksqlDB's SQL.

    Without a command, this is a shell. It sends statements to a server, or else runs them in its own process.
    """
    if context.invoked_subcommand is not None:
        if any(context.params.values()):
            raise UsageError(f"the options of `sql {context.invoked_subcommand}` come after that word")
        return
    require_extra()
    from barnabas.cli.sql.shell import run_shell  # noqa: PLC0415 - needs the extra `sql`
    from barnabas.sql.shell.program import Task  # noqa: PLC0415

    task = Task([*(file or ()), *(execute or ())], parse_pairs(setting, "--set"), parse_pairs(define, "--define"))
    asked = Asked(bootstrap, None, profile, command_config)
    raise typer.Exit(run_shell(task, url, authority, registry, asked, as_json=as_json))


@app.command()
def server(
    config: Annotated[Path, typer.Option("--config", metavar="FILE", help="The server's properties file.")],
    override: Overrides = None,
) -> None:
    """Run a server with ksqlDB's REST API, until SIGTERM or Ctrl-C.

    Servers with the same ksql.service.id share their statements and their work.
    """
    require_extra()
    handover.exec_program(without_typer.sql_command(config), override or [])


app.command("test")(run_test)
