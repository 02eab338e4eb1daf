"""The operator as a process: its connection, its lease, and its pages for health and metrics."""

import os
import secrets
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import trio

from barnabas.kube.api.client import Client
from barnabas.kube.api.http import connect
from barnabas.kube.api.lease import Lease
from barnabas.kube.api.objects import OPERATOR, Key
from barnabas.kube.runtime.manager import Manager
from barnabas.kube.runtime.metrics import add_metrics
from barnabas.kube.runtime.reconciler import Reconciler
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.process import NodeProcess, run_process
from barnabas.runtime.settings.settings import Given, Settings
from barnabas.service.program import watched
from barnabas.service.sources import log_variables


@dataclass(frozen=True, slots=True)
class Options:
    image: str
    kubeconfig: Path | None
    namespace: str | None
    watched: Sequence[str]
    http: str | None
    lease_seconds: int
    dns_domain: str


def run(reconcilers: Sequence[type[Reconciler[Any, Any]]], options: Options) -> int:
    """Run until a signal comes or the lease is lost. Returns the exit code."""
    settings = Settings([*log_variables(os.environ), Given("http.listener", options.http or "none", "--http")])
    return run_process(partial(_main, reconcilers, options), settings, node="operator")


async def _main(reconcilers: Sequence[type[Reconciler[Any, Any]]], options: Options, process: NodeProcess) -> None:
    async with connect(options.kubeconfig) as transport:
        api, namespace = Client(transport), options.namespace or transport.namespace
        identity = f"{socket.gethostname()}_{secrets.token_hex(4)}"
        lease = Lease(api, Key(namespace, OPERATOR), identity, options.lease_seconds)
        manager = Manager(
            api,
            reconcilers,
            image=options.image,
            namespace=namespace,
            dns_domain=options.dns_domain,
            watched=options.watched,
        )
        add_metrics(process.metrics, manager, lease)

        def missing() -> list[str]:
            # A standby is ready: otherwise a rolling update would never end.
            if lease.problem:
                return [lease.problem]
            return manager.missing() if lease.held else []

        def status() -> dict[str, object]:
            return {"leader": lease.held, "identity": identity}

        async def lead() -> None:
            await lease.hold(manager.run)
            raise NodeFailure(f"the operator lost its lease: {lease.problem or 'it lapsed, or another one took it'}")

        async with watched(process, "operator", missing, status), trio.open_nursery() as nursery:
            nursery.start_soon(lead)
            process.started()
            await process.stop.wait()
            nursery.cancel_scope.cancel()
        await lease.release()
