"""Authenticates to MySQL or MariaDB, for change capture and for the SQL connectors."""

from __future__ import annotations

import socket
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from barnabas.connect.connectors.database_tls import Level, Tls

if TYPE_CHECKING:
    from ssl import SSLContext

TLS_MODES: Final[Mapping[str, Level]] = {
    "disable": "off",
    "disabled": "off",
    "preferred": "if offered",
    "trust": "encrypt",
    "required": "encrypt",
    "verify-ca": "authority",
    "verify_ca": "authority",
    "verify-full": "host",
    "verify_identity": "host",
}
"""The words of both drivers for Java, and what they ask for."""


def log_in(
    tls: Tls, authority: Path | str | None, adjust: Callable[[SSLContext], None], seconds: float, **options: Any
) -> Any:
    """A connection of PyMySQL."""
    import ssl  # noqa: PLC0415 - slow to import

    import pymysql  # noqa: PLC0415 - an extra

    context = None
    if tls.level not in ("off", "if offered"):
        context = ssl.create_default_context(cafile=authority)
        context.check_hostname = tls.level == "host"
        context.verify_mode = ssl.CERT_NONE if tls.level == "encrypt" else ssl.CERT_REQUIRED
    connection: Any = pymysql.connect(
        **options,
        charset="utf8mb4",
        ssl=context,
        ssl_disabled=tls.level == "off",
        connect_timeout=seconds,
        read_timeout=seconds,
        defer_connect=True,
    )
    if tls.level != "off":  # TLS is optional only with a context that the driver has made itself
        adjust(connection.ctx)
    try:
        connection.connect()
    except pymysql.OperationalError as error:
        if "SSL" in str(error):
            error.args = (*error.args[:-1], tls.explained(error.args[-1]))
        raise
    # PyMySQL has no public way to limit only the login, or to notice within hours that the server's host is gone.
    connection._read_timeout = None
    for name, value in ("TCP_KEEPIDLE", 30), ("TCP_KEEPINTVL", 10), ("TCP_KEEPCNT", 3):
        if hasattr(socket, name):
            connection._sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
    return connection
