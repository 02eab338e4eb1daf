"""A schema registry for tests, in a thread of this process."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.security import SecuritySettings
from barnabas.local.errors import ClusterError
from barnabas.net.transport import TcpNetwork
from barnabas.registry.process import run_registry
from barnabas.registry.settings import RegistrySettings
from barnabas.server.failure import cause_of
from barnabas.server.logging import set_up_embedded
from barnabas.server.requests.injected_failures import FIXTURE_CLIENT_ID

_START_SECONDS: Final = 120.0
_STOP_SECONDS: Final = 60.0
"""Starting and stopping take a fraction of a second. A wait this long means a hang, even on a busy machine."""


class _Thread:
    """The registry, and the state that it reports to the thread that started it."""

    def __init__(self, settings: RegistrySettings, security: SecuritySettings) -> None:
        self._settings, self._security = settings, security
        self.started: Final = threading.Event()
        self.url = ""
        self.error: BaseException | None = None
        self._token: trio.lowlevel.TrioToken | None = None
        self._scope: Final = trio.CancelScope()

    def run(self) -> None:
        """The thread's main function."""
        try:
            trio.run(self._main)
        except BaseException as error:  # noqa: BLE001 - it is raised again where the block begins or ends
            self.error = cause_of(error)
        finally:
            self.started.set()

    def stop(self) -> None:
        """Ask the registry to stop. Called from the other thread."""
        if self._token is not None:
            with suppress(trio.RunFinishedError):
                self._token.run_sync_soon(self._scope.cancel)

    async def _main(self) -> None:
        self._token = trio.lowlevel.current_trio_token()
        with self._scope:
            cluster = Cluster(self._settings.bootstrap, client_id=FIXTURE_CLIENT_ID, **self._security)
            async with cluster, trio.open_nursery() as nursery:
                self.url = await nursery.start(run_registry, self._settings, cluster, TcpNetwork())
                self.started.set()


@contextmanager
def schema_registry(settings: RegistrySettings, security: SecuritySettings) -> Iterator[str]:
    """See `barnabas.testing.schema_registry`."""
    set_up_embedded()
    registry = _Thread(settings, security)
    thread = threading.Thread(target=registry.run, name="barnabas-registry", daemon=True)
    thread.start()
    try:
        if not registry.started.wait(_START_SECONDS) or not registry.url:
            raise ClusterError(f"the schema registry did not start: {registry.error or 'it hangs'}") from registry.error
        yield registry.url
    finally:
        registry.stop()
        thread.join(_STOP_SECONDS)
    if registry.error is not None:
        raise ClusterError(f"the schema registry died: {registry.error}") from registry.error
