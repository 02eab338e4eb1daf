"""`barnabas mirror run`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from barnabas.cli import without_typer
from barnabas.cli.broker.start import Overrides
from barnabas.cli.failures import CommandError
from barnabas.connect.extra import missing_extra
from barnabas.local import handover


def run(
    config: Annotated[Path, typer.Argument(metavar="FILE", help="MirrorMaker's properties file.", show_default=False)],
    clusters: Annotated[
        list[str] | None,
        typer.Option(metavar="ALIAS", help="Run only the flows into this cluster. Repeat it, or use commas."),
    ] = None,
    override: Overrides = None,
) -> None:
    """Run MirrorMaker 2's file, until SIGTERM or Ctrl-C.

    It copies between any Kafka clusters, also in both directions. Processes with the same file share the work.
    """
    if (advice := missing_extra()) is not None:
        raise CommandError(advice)
    targets = [alias.strip() for each in clusters or () for alias in each.split(",")]
    handover.exec_program(without_typer.mirror_maker_command(config, targets), override or [])
