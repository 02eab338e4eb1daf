"""Elects one operator, through a Lease.

No operator compares its clock with another's. A candidate takes over when it has seen the same Lease for the whole
duration. The holder counts from the moment before it sent its last renewal, and stops after two thirds of the duration.
The last third is for requests that are still on their way.
"""

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime

import trio

from barnabas.kube.api.client import Client
from barnabas.kube.api.errors import ApiError, Conflict
from barnabas.kube.api.objects import LEASE, Key, Object
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)


class Lease:
    def __init__(self, api: Client, key: Key, identity: str, seconds: int = 15) -> None:
        self._api = api
        self._key = key
        self._identity = identity
        self._seconds = seconds
        self._pause = seconds / 7
        self._seen: Object = {}
        self._seen_at = 0.0
        self.held = False
        self.problem: str | None = "the API server has not answered yet"

    async def hold(self, work: Callable[[], Awaitable[object]]) -> None:
        """Wait for the lease, and run `work` under it. Returns when the lease is lost and `work` is cancelled."""
        while (deadline := await self._try()) is None:  # noqa: ASYNC110 - it polls the API server
            await trio.sleep(self._pause)
        log.info("lease acquired", identity=self._identity)
        self.held = True
        try:
            async with trio.open_nursery() as nursery:
                nursery.cancel_scope.deadline = deadline
                nursery.start_soon(work)
                while self._seen.get("holderIdentity") == self._identity:
                    await trio.sleep(self._pause)
                    if (deadline := await self._try()) is not None:
                        nursery.cancel_scope.deadline = deadline
                nursery.cancel_scope.cancel()
        finally:
            self.held = False

    async def release(self) -> None:
        """After the work has stopped, let the next operator begin in a second."""
        with trio.move_on_after(self._seconds / 3):
            try:
                lease = await self._api.get(LEASE, *self._key)
                if lease is not None and lease["spec"].get("holderIdentity") == self._identity:
                    await self._api.replace({**lease, "spec": {**lease["spec"], "leaseDurationSeconds": 1}})
            except ApiError as error:
                log.warning("cannot release the lease", reason=str(error))

    async def _try(self) -> float | None:
        """Take or renew the lease. Returns until when this operator may act."""
        began = trio.current_time()
        problem = "the API server did not answer in time"
        with trio.move_on_after(self._seconds / 3):
            try:
                claimed = await self._claim()
            except Conflict:
                return None
            except ApiError as error:
                problem = str(error)
            else:
                self.problem = None
                return began + self._seconds * 2 / 3 if claimed else None
        if problem != self.problem:
            log.warning("cannot take or renew the lease", reason=problem)
        self.problem = problem
        return None

    async def _claim(self) -> bool:
        lease = await self._api.get(LEASE, *self._key)
        # If somebody deleted the Lease, its last holder may still act.
        if lease is not None and (seen := lease.get("spec", {})) != self._seen:
            self._seen, self._seen_at = seen, trio.current_time()
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        spec = {**self._seen, "holderIdentity": self._identity, "leaseDurationSeconds": self._seconds, "renewTime": now}
        if (holder := self._seen.get("holderIdentity")) != self._identity:
            if holder and trio.current_time() < self._seen_at + self._seen.get("leaseDurationSeconds", self._seconds):
                return False
            spec |= {"acquireTime": now, "leaseTransitions": self._seen.get("leaseTransitions", -1) + 1}
        if lease is None:
            type = {"apiVersion": LEASE.api_version, "kind": LEASE.kind}
            await self._api.create({**type, "metadata": self._key._asdict(), "spec": spec})
        else:
            await self._api.replace({**lease, "spec": spec})
        self._seen = spec
        return True
