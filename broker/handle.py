"""The handle of a running broker, which `run_broker` gives to its caller."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

import msgspec

from barnabas.runtime.settings.endpoints import ListenerAddress


class BrokerHandle(msgspec.Struct, frozen=True):
    """A broker that has bound its listeners. `ready` says whether it serves, and `wait_ready` waits for that."""

    broker_id: int
    cluster_id: str
    listeners: list[ListenerAddress]
    """As advertised."""
    http_port: int | None
    ready: Callable[[], bool]
    wait_ready: Callable[[], Awaitable[None]]
    status: Callable[[], dict[str, object]]
    missing: Callable[[], Sequence[str]]
    """The reason why the broker is not ready yet."""
    has_opened_logs: Callable[[], bool]
    """Until this is true, the process can exit without harm."""
