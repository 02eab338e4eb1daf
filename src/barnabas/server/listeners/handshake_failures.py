"""Counts and logs the TLS handshakes that a listener refuses. A client that leaves by itself is not refused."""

from __future__ import annotations

import errno
from typing import Final

from barnabas import system
from barnabas.net.tls import CLIENT_HUNG_UP
from barnabas.runtime.monitoring.connection_warnings import Complaints
from barnabas.runtime.monitoring.metrics import ServerStatistics

_CLIENT_LEFT: Final = {system.socket_error(code).strerror for code in (errno.ECONNRESET, errno.EPIPE)}
"""Load balancers and port scanners end their checks with a reset."""


class HandshakeFailures(Complaints):
    """Give it to each `TlsListener`. So every refusal that is counted has its reason in the log."""

    def __init__(self, statistics: ServerStatistics) -> None:
        super().__init__()
        self._statistics: Final = statistics

    def warn(self, event: str, *, reason: str, peer: str, **values: object) -> None:
        if reason == CLIENT_HUNG_UP:
            # The client may have stopped. It may also distrust the certificate, and then only this line tells.
            super().warn("client left", reason=reason, peer=peer, **values)
        elif reason not in _CLIENT_LEFT:
            self._statistics.refused += 1
            super().warn(event, reason=reason, peer=peer, **values)
