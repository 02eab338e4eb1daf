"""HTTP basic authentication. One file lists the users, and another their permissions."""

from __future__ import annotations

import base64
import binascii
import hmac
import json
from collections.abc import Container, Mapping
from pathlib import Path

from barnabas.registry.permissions import EVERYBODY, Rule, read_rule
from barnabas.server.http import Answer, Handler, HttpRequest
from barnabas.server.properties import read_properties


def read_users(path: Path | str) -> dict[str, str]:
    """Read the passwords from a file with lines such as `anna: secret`.

    A role after a comma, as in the files of Confluent's registry, is ignored. Raises ValueError if the file is
    malformed or has no users, and OSError if it cannot be read.
    """
    properties, malformed = read_properties(path)
    if malformed:
        raise ValueError(f"line {malformed[0].line}: {malformed[0].reason}")
    users = {entry.name: entry.value.partition(",")[0].strip() for entry in properties}
    if not users or not all(users.values()):
        raise ValueError("each line must be `user: password`")
    return users


def read_permissions(path: Path | str, users: Container[str]) -> list[Rule]:
    """Read the rules from a file with lines such as `anna: read,write orders-*`.

    Raises ValueError for an invalid line, and OSError if the file cannot be read.
    """
    properties, malformed = read_properties(path)
    if malformed:
        raise ValueError(f"line {malformed[0].line}: {malformed[0].reason}")
    rules = []
    for entry in properties:
        try:
            if entry.name != EVERYBODY and entry.name not in users:
                raise ValueError(f"there is no user {entry.name!r}")
            rules.append(read_rule(entry.name, entry.value))
        except ValueError as error:
            raise ValueError(f"line {entry.line}: {error}") from None
    return rules


def with_login(pages: Mapping[str, Handler], passwords: Mapping[str, str]) -> Handler:
    """Route each known user to that user's own handler. All other requests get 401."""
    refusal = json.dumps({"error_code": 401, "message": "Unauthorized"}).encode()
    challenge = (("WWW-Authenticate", 'Basic realm="schema registry"'),)

    async def guarded(request: HttpRequest) -> Answer:
        user = _known_user(request.header("authorization") or "", passwords)
        if user is not None:
            return await pages[user](request)
        return Answer(401, "application/json", refusal, challenge)

    return guarded


def _known_user(header: str, passwords: Mapping[str, str]) -> str | None:
    scheme, _, given = header.partition(" ")
    try:
        name, _, password = base64.b64decode(given.strip(), validate=True).decode().partition(":")
    except (binascii.Error, UnicodeDecodeError):
        return None
    expected = passwords.get(name)
    same = hmac.compare_digest(password.encode(), (expected or "").encode())
    return name if same and expected is not None and scheme.lower() == "basic" else None
