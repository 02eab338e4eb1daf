"""Options for PostgreSQL's client library, for each connector that logs in with it."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from barnabas.connect.connectors.database_tls import Level, Tls, tls_for

if TYPE_CHECKING:
    import psycopg

NO_FILE: Final = f"{os.devnull}/none"
"""Given an empty path, libpq would look in the home folder."""
_LEVELS: Final[Mapping[str, Level]] = {
    "disable": "off",
    "allow": "if offered",
    "prefer": "if offered",
    "require": "encrypt",
    "verify-ca": "authority",
    "verify-full": "host",
}
_MODES: Final = {level: mode for mode, level in _LEVELS.items()}


def libpq_tls(host: str, mode: str | None, authority: object, setting: str) -> tuple[Tls, dict[str, str]]:
    """With libpq's options for it. `setting` is the name under which the user gives `mode`. Raises ValueError."""
    import ssl  # noqa: PLC0415 - slow to import

    if mode and mode not in _LEVELS:
        raise ValueError(f"{setting} must be one of {', '.join(_LEVELS)}")
    chosen, way_out = _LEVELS.get(mode or ""), f"{setting}=prefer"
    tls = tls_for([host], chosen, has_ca=bool(authority), on_loopback="if offered", way_out=way_out)
    if tls.level == "host" and not authority:  # the OpenSSL in psycopg's wheel may not know where the system has them
        authority = ssl.get_default_verify_paths().cafile or "system"
    mode = mode if mode and tls.level == chosen else _MODES[tls.level]
    return tls, {"sslmode": mode, "sslrootcert": str(authority or NO_FILE)}


def without_borrowing(options: Mapping[str, object]) -> dict[str, object]:
    """libpq's options, with a value for each one that it would otherwise take from the worker's account.

    That is the PG* variables, ~/.pgpass, the files in ~/.postgresql and a Kerberos ticket. Someone who may create
    connectors must not log in with the worker's credentials, nor have them sent to a server of their choice.
    """
    from psycopg import pq  # noqa: PLC0415 - an extra

    known = {option.keyword.decode(): option for option in pq.Conninfo.get_defaults()}
    neutral = {name: (option.compiled or b"").decode() for name, option in known.items() if option.envvar}
    own = dict.fromkeys(("passfile", "sslcert", "sslkey", "sslrootcert", "sslcrl"), NO_FILE)
    own |= {"gssencmode": "disable", "require_auth": "!gss,!sspi", "sslcertmode": "allow"}
    own |= {"ssl_min_protocol_version": "TLSv1.2", "min_protocol_version": "3.0", "max_protocol_version": "3.0"}
    del neutral["service"]  # it cannot be empty, and a service only fills in the options that have no value
    return {**neutral, **{name: value for name, value in own.items() if name in known}, **options}


def connect(tls: Tls, options: Mapping[str, object], *, autocommit: bool = False) -> psycopg.Connection[Any]:
    import psycopg  # noqa: PLC0415 - an extra

    given: dict[str, Any] = without_borrowing(options)
    try:  # prepared statements break behind PgBouncer, and when a table changes
        return psycopg.connect(autocommit=autocommit, prepare_threshold=None, **given)
    except psycopg.OperationalError as error:
        if re.search("SSL|certificate", str(error)):
            error.args = (tls.explained(error),)
        raise
