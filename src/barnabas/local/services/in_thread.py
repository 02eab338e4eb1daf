"""A service for tests, in a thread of this process."""

from __future__ import annotations

import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, Final

import trio

from barnabas.local.errors import ClusterError
from barnabas.local.services.service import Service
from barnabas.net.real_clock import RealClock
from barnabas.runtime.failure import cause_of
from barnabas.runtime.logging import set_up_embedded
from barnabas.server.requests.injected_failures import FIXTURE_CLIENT_ID

_START_SECONDS: Final = 120.0
_STOP_SECONDS: Final = 60.0
"""Starting and stopping take a fraction of a second. A wait this long means a hang, even on a busy machine."""


class _Thread:
    """The service, and the state that it reports to the thread that started it."""

    def __init__(self, service: Service, bootstrap: str, security: Mapping[str, Any]) -> None:
        self._serve: Final = partial(service.serve, bootstrap, {"client_id": FIXTURE_CLIENT_ID, **security})
        self.started: Final = threading.Event()
        self.url = ""
        self.error: BaseException | None = None
        self._token: trio.lowlevel.TrioToken | None = None
        self._scope: Final = trio.CancelScope()

    def run(self) -> None:
        """The thread's main function."""
        try:
            trio.run(self._main, clock=RealClock())
        except BaseException as error:  # noqa: BLE001 - it is raised again where the block begins or ends
            self.error = cause_of(error)
        finally:
            self.started.set()

    def stop(self) -> None:
        """Ask the service to stop. Called from the other thread."""
        if self._token is not None:
            with suppress(trio.RunFinishedError):
                self._token.run_sync_soon(self._scope.cancel)

    async def _main(self) -> None:
        self._token = trio.lowlevel.current_trio_token()
        with self._scope:
            async with trio.open_nursery() as nursery:
                self.url = await nursery.start(self._serve)
                self.started.set()


@contextmanager
def service_in_thread(service: Service, bootstrap: str, security: Mapping[str, Any]) -> Iterator[str]:
    """Run the service for this cluster during the `with` block, which gets its URL. Raises ClusterError."""
    set_up_embedded()
    running, name = _Thread(service, bootstrap, security), service.name.replace("-", " ")
    thread = threading.Thread(target=running.run, name=f"barnabas-{service.role}", daemon=True)
    thread.start()
    try:
        if not running.started.wait(_START_SECONDS) or not running.url:
            raise ClusterError(f"the {name} did not start: {running.error or 'it hangs'}") from running.error
        yield running.url
    finally:
        running.stop()
        thread.join(_STOP_SECONDS)
    if running.error is not None:
        raise ClusterError(f"the {name} died: {running.error}") from running.error
