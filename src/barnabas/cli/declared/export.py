"""`barnabas export`."""

from __future__ import annotations

from typing import Annotated

import typer
import yaml

from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connect.session import Authority
from barnabas.cli.connection.access import Access
from barnabas.cli.declared.session import ConnectUrl, RegistryUrl, session_for
from barnabas.cli.terminal.output import show_json
from barnabas.operations.declared.declaration import SECTIONS
from barnabas.operations.declared.exporting import export_yaml

app = noun()


@app.command("export")
def export(
    scope: Annotated[
        list[str] | None,
        typer.Option(
            "--scope", metavar="PATTERN", help="Only this name, or this prefix with * after it. Can be repeated."
        ),
    ] = None,
    only: Annotated[
        list[str] | None,
        typer.Option("--only", metavar="SECTION", help=f"One of {', '.join(SECTIONS)}. Can be repeated."),
    ] = None,
    registry_url: RegistryUrl = None,
    connect_url: ConnectUrl = None,
    authority: Authority = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Print topics, users, ACLs, quotas, schemas and connectors as a YAML file for `barnabas apply`.

    Environment variables stand in the place of secrets. With --json, every value is a string.
    """
    session = session_for(only or (), access, registry_url, connect_url, authority)
    text = session.run(lambda platform: export_yaml(platform, scope=scope or (), only=only or ()))
    if as_json:
        show_json(yaml.load(text, yaml.BaseLoader))
    else:
        typer.echo(text.encode(), nl=False)  # YAML is UTF-8 in every locale
