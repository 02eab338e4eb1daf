"""The users as which the parts of a secure development cluster reach each other."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from barnabas.local.secure.access import ClientAccess
from barnabas.local.secure.protection import write_secret

_BESIDE_KAFKA: Final = b"# While this line is here, Kafka's users log in too. Add others as `name: password`."
_OF_FILES: Final = ("barnabas.http.users.file", "barnabas.http.permissions.file", "authentication.")


def user_of(role: str) -> str:
    """The prefix keeps these names apart from the users that people create."""
    return f"barnabas-{role}"


def login_of(role: str, admin: ClientAccess) -> ClientAccess:
    """The same cluster, as this part's own user. The first call makes its password."""
    from barnabas.local.secure.files import new_password  # noqa: PLC0415 - needs the extra `security`

    file = admin.authority.with_name(f"{user_of(role)}.password")
    if not file.exists():
        write_secret(file, new_password())
    return replace(admin, username=user_of(role), password=file.read_text(encoding="ascii"))


def takes_kafka_users(file: Path) -> bool:
    """A file of users that an earlier release or a person has made is the service's only login."""
    return not file.exists() or _BESIDE_KAFKA in file.read_bytes().splitlines()


def login_settings(file: Path, logins: Sequence[ClientAccess], overridden: Collection[str]) -> dict[str, str]:
    """If the file is the only login, it gets these logins beside its other lines."""
    if not file.exists():
        write_secret(file, _BESIDE_KAFKA + b"\n")
    if takes_kafka_users(file) and not any(name.startswith(_OF_FILES) for name in overridden):
        return {"barnabas.http.users.file": str(file), "authentication.method": "AUTO"}
    ours = {login.username.encode(): f"{login.username}: {login.password}".encode() for login in logins}
    lines = [line for line in file.read_bytes().splitlines() if line != _BESIDE_KAFKA]
    others = [line for line in lines if re.split(rb"[:=\s]", line.lstrip())[0] not in ours]
    write_secret(file, b"\n".join([*ours.values(), *others, b""]))
    return {"barnabas.http.users.file": str(file)}
