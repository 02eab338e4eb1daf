"""`barnabas connect standalone|worker`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from barnabas.cli import without_typer
from barnabas.cli.arguments.options import noun
from barnabas.cli.broker.start import Overrides
from barnabas.cli.failures import CommandError
from barnabas.connect.extra import missing_extra
from barnabas.local import handover

app = noun("Run a Connect worker, which moves data in and out of any Kafka cluster.")


@app.command()
def standalone(
    config: Annotated[Path, typer.Argument(metavar="WORKER", help="The worker's properties file.", show_default=False)],
    connectors: Annotated[
        list[Path] | None,
        typer.Argument(metavar="CONNECTOR...", help="Files of connectors: JSON or properties.", show_default=False),
    ] = None,
    override: Overrides = None,
) -> None:
    """Run one worker with these connectors, until SIGTERM or Ctrl-C.

    It keeps the offsets of sources in a file, and forgets connectors that were created through its REST API.
    """
    _run(config, override or [], connectors or [])


@app.command()
def worker(
    config: Annotated[Path, typer.Option("--config", metavar="FILE", help="The worker's properties file.")],
    override: Overrides = None,
) -> None:
    """Run a worker in a group, until SIGTERM or Ctrl-C.

    Workers with the same group.id share their connectors, which they keep in topics.
    """
    _run(config, override or [], None)


def _run(config: Path, overrides: list[str], connectors: list[Path] | None) -> None:
    if (advice := missing_extra()) is not None:
        raise CommandError(advice)
    handover.exec_program(without_typer.connect_command(config, connectors), overrides)
