"""Options for PostgreSQL's client library, for each connector that logs in with it."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Final

NO_FILE: Final = f"{os.devnull}/none"
"""Given an empty path, libpq would look in the home folder."""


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
