"""`barnabas bridge`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from barnabas.bridge.extra import missing_extra
from barnabas.cli import without_typer
from barnabas.cli.broker.start import Overrides
from barnabas.cli.failures import CommandError
from barnabas.cli.help.plain import PlainCommand
from barnabas.local import handover

app = typer.Typer(add_completion=False, rich_markup_mode=None, pretty_exceptions_enable=False)


@app.command(cls=PlainCommand)
def bridge(
    config: Annotated[
        Path | None, typer.Option("--config", metavar="FILE", help="The bridge's properties file.")
    ] = None,
    override: Overrides = None,
) -> None:
    """Serve Kafka over HTTP in the foreground, until SIGTERM or Ctrl-C.

    It has the routes of Strimzi's Bridge and Confluent's REST Proxy, and works with any Kafka cluster. Without
    settings, it listens on 127.0.0.1:8082 and connects to localhost:9092.
    """
    if (advice := missing_extra()) is not None:
        raise CommandError(advice)
    handover.exec_program(without_typer.bridge_command(config), override or [])
