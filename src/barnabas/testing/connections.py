"""The fixture's own connections to its cluster. They avoid brokers that are away, and injected faults spare them."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from barnabas.client.blocking import Admin, Consumer
from barnabas.client.errors import successes
from barnabas.local.probe import probe_status
from barnabas.local.test_controls_client import OrderRefused, StillInUse, order
from barnabas.net import real_time
from barnabas.server.requests.injected_failures import FIXTURE_CLIENT_ID
from barnabas.testing.errors import ClusterError
from barnabas.testing.waiting import POLL_SECONDS

if TYPE_CHECKING:
    from barnabas.local.secure.access import ClientAccess
    from barnabas.protocol.types import TopicPartition
    from barnabas.testing.processes import Cluster

_TIMEOUT: Final = 120.0
"""For what takes a few seconds at most, on a busy machine."""


def wait_until(is_done: Callable[[], object], what: str) -> None:
    """Raises ClusterError if that takes too long."""
    deadline = real_time.monotonic() + _TIMEOUT
    while not is_done():
        if real_time.monotonic() > deadline:
            raise ClusterError(f"waited {_TIMEOUT:g} s in vain until {what}")
        time.sleep(POLL_SECONDS)


class Connections:
    """`controls`: the HTTP addresses of all brokers, in the order of their ids."""

    def __init__(
        self, bootstrap: str, controls: Sequence[str], access: ClientAccess | None, cluster: Cluster | None
    ) -> None:
        self._bootstrap: Final = bootstrap
        self._controls: Final = dict(enumerate(controls, 1))
        self._access: Final = access
        self._cluster: Final = cluster
        self._settings: Final[Mapping[str, Any]] = {
            "client_id": FIXTURE_CLIENT_ID,
            **(access.barnabas if access else {}),
        }
        self._opening: Final = threading.RLock()
        self._admin: Admin | None = None
        self._paused: frozenset[int] = frozenset()
        self._awake = bootstrap

    def close(self) -> None:
        """Close the connections. Later calls open new ones."""
        admin, self._admin = self._admin, None
        if admin is not None:
            admin.close()

    @property
    def admin(self) -> Admin:
        """The admin client. Awaited waits ask for it from several threads."""
        with self._opening:
            return self._open_admin()

    def _open_admin(self) -> Admin:
        brokers = [] if self._cluster is None else self._cluster.brokers
        paused = frozenset(node.id for node in brokers if node.is_paused)
        if self._admin is None or paused != self._paused:
            self.close()
            self._paused = paused
            self._awake = ",".join(node.listener for node in brokers if node.id not in paused) or self._bootstrap
            self._admin = Admin(self._awake, **self._settings).open()
            if paused and self._cluster is not None and any(node.is_running for node in self._cluster.controllers):
                # A paused broker accepts requests and never responds, so wait until nobody is sent there any more.
                wait_until(lambda: not paused & self.unfenced(), "the paused brokers are fenced")
                self.catch_up()
        return self._admin

    def consumer(self, committed: bool, **settings: Any) -> Consumer[Any, Any]:
        """A consumer that is not open yet. Use `admin` first, which finds the brokers that are awake."""
        settings["isolation_level"] = "read_committed" if committed else "read_uncommitted"
        return Consumer(self._awake, **settings, **self._settings)

    def wait_for_markers(self, stable: Mapping[TopicPartition, int]) -> None:
        """A commit returns before readers can see its records. `stable` has the partitions' last stable offsets."""
        ends = successes(self.admin.list_offsets(dict.fromkeys(stable, "latest")))
        if any(stable[tp] < end.offset for tp, end in ends.items()):
            ending = ("PrepareCommit", "PrepareAbort")
            wait_until(lambda: not self.admin.list_transactions(states=ending), "transactions have their markers")

    def unfenced(self) -> set[int]:
        """The brokers that serve clients."""
        return {broker.node.id for broker in self.admin.describe_cluster().brokers if not broker.fenced}

    def catch_up(self) -> None:
        """Wait until every running broker knows of every change that the controller has made so far."""
        last = self.admin.describe_quorum().high_watermark - 1
        for broker in self.running():
            port = int(self._controls[broker].rpartition(":")[2])
            wait_until(
                lambda: (probe_status(port) or {}).get("metadata_offset", -1) >= last,  # noqa: B023 - called at once
                f"broker {broker} has the newest metadata",
            )

    def running(self) -> list[int]:
        """The brokers that can take orders."""
        return [broker for broker in self._controls if self._cluster is None or self._cluster.node(broker).is_running]

    def open_consumers(self) -> str | None:
        """A sentence about the members of groups that are connected, if there are any."""
        password = None if self._access is None else self._access.password
        for broker in self.running():
            try:
                order([self._controls[broker]], "unused", password=password)
            except StillInUse as error:
                return str(error)
            except OrderRefused:
                continue  # it is still starting, so it has no clients
        return None

    def control(self, action: str, broker: int | None = None, **given: Any) -> None:
        """Give an order to one broker, or to all that run."""
        running = self.running()
        if not self._controls:
            raise ClusterError(f"{action} needs the broker's http.listener, which is switched off")
        if broker is not None and broker not in self._controls:
            raise ClusterError(f"there is no broker {broker}, only 1 to {len(self._controls)}")
        if not running or broker not in (None, *running):
            raise ClusterError(f"{action}: {f'broker {broker} does not run' if running else 'no broker runs'}")
        self.control_each(running if broker is None else [broker], action, **given)

    def control_each(self, brokers: Sequence[int], action: str, **given: Any) -> None:
        """Give an order to these brokers."""
        password = None if self._access is None else self._access.password
        try:
            order([self._controls[broker] for broker in brokers], action, password=password, **given)
        except OrderRefused as error:
            raise ClusterError(str(error)) from None
