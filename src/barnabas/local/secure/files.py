"""The certificates and the first user of an encrypted cluster on this machine, as `barnabas dev --secure` and
`barnabas.testing` start it.
"""

from __future__ import annotations

import secrets
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from barnabas.local.secure.access import CLIENT_FILE, ClientAccess
from barnabas.local.secure.certificates import Authority
from barnabas.local.secure.protection import (
    AUTHORITY_FILE,
    FIRST_USER,
    NODE_FILE,
    PASSWORD_FILE,
    local_protection,
    write_secret,
)
from barnabas.metadata.records import MetadataRecord
from barnabas.metadata.users import LEAST_ITERATIONS, SALT_BYTES, SCRAM_MECHANISMS, credential_of, salted

_HOST_NAMES: Final = ("localhost", "127.0.0.1", "::1")
_PASSWORD_BYTES: Final = 18


class LocalSecurity:
    """The files in a directory of their own. They are made once, except for the nodes' certificate, which is renewed at
    each start.
    """

    def __init__(self, directory: Path) -> None:
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        (directory / ".gitignore").write_text("*\n", encoding="ascii")
        has_authority = (directory / AUTHORITY_FILE).exists()
        authority = Authority(directory) if has_authority else Authority.create(directory)
        write_secret(directory / NODE_FILE, authority.issue(_HOST_NAMES))
        if not (directory / PASSWORD_FILE).exists():
            write_secret(directory / PASSWORD_FILE, new_password())
        self._directory: Final = directory

    def node_settings(self, role: str) -> dict[str, str]:
        """See `local_protection`."""
        return local_protection(self._directory, role)

    def first_user(self) -> Sequence[MetadataRecord]:
        """The user's credentials for all mechanisms."""
        password = _password(self._directory)
        salt = secrets.token_bytes(SALT_BYTES)
        return [
            credential_of(FIRST_USER, kind, salt, salted(kind, password, salt, LEAST_ITERATIONS), LEAST_ITERATIONS)
            for kind in SCRAM_MECHANISMS
        ]

    def access(self, bootstrap: str, registry_url: str | None = None) -> ClientAccess:
        """The settings for clients. They are also in the file `client.properties`."""
        found = replace(access_in(self._directory, bootstrap), registry_url=registry_url)
        write_secret(self._directory / CLIENT_FILE, found.properties)
        return found


def access_in(directory: Path, bootstrap: str) -> ClientAccess:
    """The settings for clients, from the existing files."""
    return ClientAccess(bootstrap, FIRST_USER, _password(directory), directory / AUTHORITY_FILE)


def new_password() -> str:
    """Letters and digits, which mean the same in every file and shell."""
    return secrets.token_hex(_PASSWORD_BYTES)


def _password(directory: Path) -> str:
    return (directory / PASSWORD_FILE).read_text(encoding="ascii")
