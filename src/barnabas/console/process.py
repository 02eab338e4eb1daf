"""Runs a console on trio."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import trio

from barnabas.client.background import Background
from barnabas.console.areas import all_areas
from barnabas.console.frame import Area
from barnabas.console.frame.app import make_app
from barnabas.console.frame.state import Console, Entry
from barnabas.console.settings import ClusterSettings, ConsoleSettings, name_for
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.service.web.server import WebServer

if TYPE_CHECKING:
    from barnabas.runtime.tls import TlsListener


async def run_console(
    settings: ConsoleSettings,
    *,
    areas: Sequence[Area] | None = None,
    tls: TlsListener | None = None,
    metrics: Metrics | None = None,
    task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED,
) -> None:
    """Run until cancelled. `task_status` gets the URL. Raises NodeFailure if the console cannot listen."""
    areas = all_areas() if areas is None else areas
    metrics = metrics or Metrics()
    async with Background() as nursery:
        console = Console(settings, [Entry(a.name, a.title, a.path) for a in areas if a.listed and a.pages], nursery)
        metrics.gauge("barnabas_console_sessions", "Sessions of browsers.", lambda: len(console.sessions))
        metrics.gauge("barnabas_console_users", "Pairs of a user and a cluster.", lambda: len(console.links))
        metrics.gauge(
            "barnabas_console_jobs",
            "Running jobs.",
            lambda: sum(job.is_running for link in console.links for job in link.jobs.values()),
        )
        nursery.start_soon(console.keep_tidy)
        server = WebServer(make_app(console, areas), settings.web, tls=tls, metrics=metrics)
        await server.serve(task_status=task_status)


async def serve_locally(bootstrap: str, client: Mapping[str, Any], task_status: trio.TaskStatus[str]) -> None:
    """Run a console on a free port of 127.0.0.1, inside another program. `client` has its clients' arguments."""
    security = {name: value for name, value in client.items() if name != "client_id"}
    cluster = ClusterSettings(name_for(bootstrap), bootstrap, security, client_id=client["client_id"])
    await run_console(ConsoleSettings((cluster,)), task_status=task_status)
