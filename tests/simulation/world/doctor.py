"""Runs the doctor against a simulated cluster."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace
from unittest import mock

import trio

from barnabas.client.admin import Admin, log_dirs
from barnabas.operations.doctor import controllers, examine
from barnabas.operations.doctor.diagnosis import diagnose
from barnabas.operations.doctor.finding import Finding, Severity
from tests.simulation.world.cluster import START_MS, Cluster


def right_time() -> float:
    return START_MS / 1000 + trio.current_time()


async def alarms(cluster: Cluster, host: str = "client-0") -> list[Finding]:
    """The errors and warnings of one examination, from a host with the right time. Run only one at a time."""

    async def connect(to: str, port: int) -> None:
        (await cluster.network.at(host).connect(to, port)).close()

    with (
        mock.patch.object(examine, "connect", connect),
        mock.patch.object(examine, "ask_certificate_end", mock.AsyncMock(return_value=None)),
        mock.patch.object(controllers, "time", SimpleNamespace(time=right_time)),
        mock.patch.object(log_dirs, "describe_log_dirs", partial(log_dirs.describe_log_dirs, wall_clock=right_time)),
    ):
        async with cluster.client(host) as client:
            found = (await diagnose(Admin(client))).findings
    # A simulated disk keeps its huge size when a script takes away its free space.
    return [each for each in found if each.severity is not Severity.NOTE and each.check != "disk-fills-up"]
