"""`barnabas export`."""

from __future__ import annotations

from typing import Annotated

import typer

from barnabas.cli.arguments.options import noun
from barnabas.cli.connect.session import Authority
from barnabas.cli.connection.access import Access
from barnabas.cli.declared.session import ConnectUrl, RegistryUrl, session_for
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
    *,
    access: Access,
) -> None:
    """Print topics, users, ACLs, quotas, schemas and connectors as a YAML file for `barnabas apply`.

    Environment variables stand in the place of secrets.
    """
    session = session_for(only or (), access, registry_url, connect_url, authority)
    text = session.run(lambda platform: export_yaml(platform, scope=scope or (), only=only or ()))
    typer.echo(text.encode(), nl=False)  # YAML is UTF-8 in every locale
