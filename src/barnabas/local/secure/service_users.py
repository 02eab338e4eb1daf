"""The users as which the parts of a secure development cluster reach each other."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from barnabas.local.secure.access import ClientAccess
from barnabas.local.secure.protection import write_secret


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


def login_settings(file: Path, logins: Sequence[ClientAccess]) -> dict[str, str]:
    """Kafka's users log in, unless the service has a file of users. That gets these logins, beside its other lines."""
    if not file.exists():
        return {"authentication.method": "BASIC"}
    ours = {login.username.encode(): f"{login.username}: {login.password}".encode() for login in logins}
    lines = file.read_bytes().splitlines()
    others = [line for line in lines if re.split(rb"[:=\s]", line.lstrip())[0] not in ours]
    write_secret(file, b"\n".join([*ours.values(), *others, b""]))
    return {"barnabas.http.users.file": str(file)}
