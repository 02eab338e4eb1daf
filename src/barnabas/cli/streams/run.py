"""`barnabas streams run`: run an application in one process, or in several."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

import typer

from barnabas.cli.connection.access import Asked


def run(
    target: Annotated[str, typer.Argument(metavar="MODULE:NAME", help="The App, or a function that returns it.")],
    processes: Annotated[int, typer.Option(metavar="N", min=1, help="How many processes share the tasks.")] = 1,
    state_dir: Annotated[Path | None, typer.Option(metavar="DIR", help="Where the processes keep their state.")] = None,
    metrics: Annotated[
        str | None, typer.Option(metavar="HOST:PORT", help="Serve /metrics. Each process takes the next port.")
    ] = None,
    loop: Annotated[
        Literal["trio", "asyncio"], typer.Option(help="The event loop for the functions of map_async.")
    ] = "trio",
    bootstrap: Annotated[
        str | None, typer.Option(metavar="HOST:PORT,...", help="Use these brokers instead of those in the code.")
    ] = None,
    profile: Annotated[str | None, typer.Option(metavar="NAME", help="Use the cluster of this profile.")] = None,
    command_config: Annotated[
        Path | None, typer.Option(metavar="FILE", help="A Kafka client properties file: bootstrap.servers, ...")
    ] = None,
) -> None:
    """Run a streams application, until SIGTERM or Ctrl-C.

    `barnabas streams run shop:app` runs the object `app` of shop.py. A process that is killed starts again. If one
    fails with an error, all stop.
    """
    from barnabas.cli.streams.process import Launch, run_here, run_several  # noqa: PLC0415 - 100 ms of the help

    launch = Launch(target, Asked(bootstrap, None, profile, command_config), state_dir, metrics, loop)
    if processes == 1:
        run_here(launch)
    else:
        run_several(launch, processes)
