"""One controller and one broker in a thread of this process: the daemons' own code, without a process to start.

The thread runs its own event loop, so any program can use it, whatever loop it runs itself. Ports are bound before
anything else, so that "any free port" needs no second try.
"""

from __future__ import annotations

import contextlib
import os
import tempfile
import threading
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import trio

from barnabas import system
from barnabas.broker.process import run_broker
from barnabas.controller.process import run_controller
from barnabas.local.errors import EmbeddedError
from barnabas.local.layout import WRITE_CACHING, bucket_settings, why_unfit
from barnabas.local.secure.protection import BROKERS, client_listeners
from barnabas.net import polling, real_time
from barnabas.net.addresses import host_port_text
from barnabas.net.descriptors import raise_limit
from barnabas.net.real_clock import RealClock
from barnabas.net.transport import BACKLOG, Listener, Network, TcpNetwork, Transport
from barnabas.protocol.types import random_uuid, uuid_text
from barnabas.runtime.environment import Environment
from barnabas.runtime.failure import cause_of
from barnabas.runtime.logging import set_up_embedded
from barnabas.runtime.process import StopRequest
from barnabas.runtime.settings.settings import Settings
from barnabas.server.startup.format import format_directory
from barnabas.storage.disk.disk import Disk
from barnabas.storage.disk.real_disk import RealDisk
from barnabas.storage.disk.scratch_disk import ScratchDisk

if TYPE_CHECKING:
    from barnabas.local.secure.access import ClientAccess
    from barnabas.local.secure.files import LocalSecurity

HOST: Final = "127.0.0.1"
CONTROLLER_ID: Final = 101
BROKER_ID: Final = 1
START_SECONDS: Final = 120.0
STOP_SECONDS: Final = 60.0
"""Starting and stopping take a fraction of a second. A wait this long means a hang, even on a busy machine."""
_ONE_BROKER: Final = {
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "group.initial.rebalance.delay.ms": 0,
}
"""Kafka's defaults for these need three brokers. Also, a new group does not wait for a second member."""


def _clock_ms() -> int:
    """The later of the real time and the test's. Python's clients stamp records with one and librdkafka with the other,
    and a broker refuses records from its future.
    """
    return int((real_time.wall() + max(0.0, real_time.shift())) * 1000)


def _moved_ms() -> int:
    return int(max(0.0, real_time.shift()) * 1000)


def _retention_lag_ms() -> int:
    return int(max(0.0, -real_time.shift()) * 1000)


class _BoundNetwork:
    """The machine's network, except that one port has been bound already and is handed out when it is asked for."""

    def __init__(self, bound: Listener) -> None:
        self._network: Final[Network] = TcpNetwork()
        self._bound: Final = bound

    async def connect(self, host: str, port: int) -> Transport:
        return await self._network.connect(host, port)

    async def listen(self, host: str, port: int, *, backlog: int = BACKLOG) -> Listener:
        if port == self._bound.port:
            return self._bound
        return await self._network.listen(host, port, backlog=backlog)


class _Nodes:
    """The nodes in the thread, and the state that they report to the thread that started them."""

    def __init__(
        self,
        directory: Path,
        port: int,
        overrides: Mapping[str, str],
        security: LocalSecurity | None,
        *,
        is_scratch: bool,
        broker_overrides: Mapping[str, str],
        cluster_id: str | None,
    ) -> None:
        """`is_scratch`: the directory is removed at the end."""
        self._broker_overrides, self._chosen_id = broker_overrides, cluster_id
        self._directory, self._port, self._overrides, self._security = directory, port, overrides, security
        self._is_scratch = is_scratch
        self.started: Final = threading.Event()
        self.bootstrap: str | None = None
        self.http: str | None = None
        """The broker's address for HTTP, if it has one."""
        self.error: BaseException | None = None
        self._token: trio.lowlevel.TrioToken | None = None
        self._stop: StopRequest | None = None

    def run(self) -> None:
        """The thread's main function."""
        try:
            trio.run(self._main, clock=RealClock())
        except BaseException as error:  # noqa: BLE001 - it is raised again where the block begins or ends
            self.error = cause_of(error)
        finally:
            self.started.set()

    def stop(self) -> None:
        """Ask the nodes to stop; from the other thread."""
        if self._token is not None and self._stop is not None:
            with contextlib.suppress(trio.RunFinishedError):
                self._token.run_sync_soon(self._stop.request, "the block has ended")

    async def _main(self) -> None:
        polling.install()
        self._token, self._stop = trio.lowlevel.current_trio_token(), StopRequest()
        listener = await TcpNetwork().listen(HOST, 0)
        try:
            await self._run_nodes(listener, self._stop)
        finally:
            listener.close()

    async def _run_nodes(self, listener: Listener, stop: StopRequest) -> None:
        environment = Environment(
            network=_BoundNetwork(listener),
            disk=self._disk,
            clock_ms=_clock_ms,
            retention_lag_ms=_retention_lag_ms,
            moved_ms=_moved_ms,
        )
        controller_stop = StopRequest()
        async with trio.open_nursery() as nursery:
            controller = self._settings("controller", CONTROLLER_ID, listener.port)
            await nursery.start(partial(run_controller, controller, environment=environment, stop=controller_stop))
            async with trio.open_nursery() as brokers:
                broker = self._settings("broker", BROKER_ID, listener.port)
                handle = await brokers.start(partial(run_broker, broker, environment=environment, stop=stop))
                await handle.wait_ready()
                self.http = None if handle.http_port is None else f"{HOST}:{handle.http_port}"
                self.bootstrap = ",".join(
                    host_port_text(endpoint.host, endpoint.port)
                    for endpoint in handle.listeners
                    if endpoint.name != BROKERS
                )
                self.started.set()
            controller_stop.request("the broker has stopped")

    def _settings(self, role: str, node_id: int, controller_port: int) -> Settings:
        """The node's settings. Formats its directory if that is new."""
        is_secure = self._security is not None
        clients = client_listeners(f"{HOST}:{self._port}", secure=is_secure)
        protection: Mapping[str, str] = {"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"}
        if self._security is not None:
            protection = self._security.node_settings(role)
        settings = Settings.of(
            {
                "process.roles": role,
                "node.id": node_id,
                "listeners": f"CONTROLLER://{HOST}:{controller_port}" if role == "controller" else clients,
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.bootstrap.servers": f"{HOST}:{controller_port}",
                **protection,
                "log.dirs": str(self._directory / role),
                "http.listener": "none",
                **({**_ONE_BROKER, "barnabas.delayed.forwarder.enable": True} if role == "broker" else {}),
                **(WRITE_CACHING if self._is_scratch else {}),
                **self._overrides,
                **(self._broker_overrides if role == "broker" else {}),
            }
        )
        format_directory(
            settings,
            cluster_id=self._cluster_id(),
            new_uuid=partial(random_uuid, os.urandom),
            standalone=role == "controller",
            ignore_formatted=True,
            records=() if self._security is None else self._security.first_user(),
            disk=self._disk,
        )
        return settings

    def _disk(self, path: str) -> Disk:
        """Settings may name directories that are not ours."""
        is_scratch = self._is_scratch and Path(path).is_relative_to(self._directory)
        return (ScratchDisk if is_scratch else RealDisk)(path)

    def _cluster_id(self) -> str:
        kept = self._directory / "cluster.id"
        if not kept.exists():
            self._directory.mkdir(parents=True, exist_ok=True)
            kept.write_text(self._chosen_id or uuid_text(random_uuid(os.urandom)), encoding="ascii")
        return kept.read_text(encoding="ascii")


@dataclass(frozen=True, slots=True)
class Embedded:
    """Running nodes: the broker's addresses for clients and for HTTP, and what clients of a secure cluster need."""

    bootstrap: str
    http: str | None
    access: ClientAccess | None


@contextlib.contextmanager
def embedded(
    *,
    directory: Path | str | None,
    port: int,
    overrides: Mapping[str, str],
    secure: bool = False,
    broker_overrides: Mapping[str, str] | None = None,
    cluster_id: str | None = None,
    is_scratch: bool = False,
    tiered: bool = False,
) -> Iterator[Embedded]:
    """See `barnabas.testing.embedded`. `is_scratch`: the caller will remove the directory, so it needs no syncs."""
    system.require_unix("a cluster for tests")
    set_up_embedded()
    raise_limit()  # never lowered again: other code may have opened more files by then
    with contextlib.ExitStack() as stack:
        is_scratch = is_scratch or directory is None
        if directory is None:
            directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="barnabas-"))
        if "," in str(directory):
            raise EmbeddedError(f"{why_unfit(Path(directory))}: choose another directory")
        security = None
        if secure:
            from barnabas.local.secure.files import LocalSecurity  # noqa: PLC0415 - needs the extra `security`

            security = LocalSecurity(Path(directory) / "secure")
        bucket = {
            name: text for name, text in bucket_settings(Path(directory), tiered).items() if name not in overrides
        }
        nodes = _Nodes(
            Path(directory),
            port,
            overrides,
            security,
            is_scratch=is_scratch,
            broker_overrides={**bucket, **(broker_overrides or {})},
            cluster_id=cluster_id,
        )
        thread = threading.Thread(target=nodes.run, name="barnabas-embedded", daemon=True)
        thread.start()
        if not nodes.started.wait(START_SECONDS):
            nodes.stop()
            raise EmbeddedError(f"the broker is not ready after {START_SECONDS:.0f} s")
        if nodes.bootstrap is None:
            raise EmbeddedError(f"the broker did not start: {nodes.error}") from nodes.error
        try:
            yield Embedded(nodes.bootstrap, nodes.http, None if security is None else security.access(nodes.bootstrap))
        finally:
            nodes.stop()
            thread.join(STOP_SECONDS)
            if thread.is_alive():
                raise EmbeddedError(f"the nodes did not stop in {STOP_SECONDS:.0f} s")
        if nodes.error is not None:
            raise EmbeddedError(f"the nodes died: {nodes.error}") from nodes.error
