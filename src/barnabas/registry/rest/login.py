"""HTTP basic authentication. One file lists the users, and another their permissions."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Container, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from barnabas.client.text_files import UnreadableText, read_text
from barnabas.registry.permissions import EVERYBODY, Rule, read_rule
from barnabas.registry.rest.passwords import Password, is_plain, parse_password
from barnabas.runtime.http.server import Answer, Handler, HttpRequest
from barnabas.runtime.settings.properties import parse_properties, read_properties

_KEPT_COMMA: Final = "\udfff"
"""Stands for an escaped comma while the file is parsed. No decoded text has a lone surrogate."""
_ESCAPE: Final = re.compile(r"\\.", re.DOTALL)
_ANY_ROLE: Final = frozenset({"*", "**"})


@dataclass(frozen=True, slots=True)
class User:
    """A line of the users file. `may_be_cut`: the first comma could have been meant as a part of the password."""

    password: Password
    roles: frozenset[str]
    may_be_cut: bool

    def has_one_of(self, roles: frozenset[str]) -> bool:
        return not roles.isdisjoint(self.roles | _ANY_ROLE)


def read_users(path: Path | str) -> dict[str, User]:
    """Read a file with lines such as `anna: secret` or `anna: MD5:5ebe...,admin,developer`.

    As in Confluent's registry, roles follow the first comma. A comma after a backslash belongs to the password.
    Raises ValueError if the file is malformed or has no users, and OSError if it cannot be read.
    """
    try:
        text = read_text(path, otherwise="latin-1")
    except UnreadableText as error:
        raise ValueError(f"line {error.line} is not text") from None
    properties, malformed = parse_properties(_ESCAPE.sub(lambda found: found[0].replace("\\,", _KEPT_COMMA), text))
    if malformed:
        raise ValueError(f"line {malformed[0].line}: {malformed[0].reason}")
    if not properties:
        raise ValueError("each line must be `user: password`")
    users = {}
    for entry in properties:
        try:
            password, *roles = map(_restored, entry.value.split(","))
            if not password or not entry.name:
                raise ValueError("each line must be `user: password`")
            may_be_cut = bool(roles) and is_plain(password)
            users[_restored(entry.name)] = User(parse_password(password), frozenset(roles), may_be_cut)
        except ValueError as error:
            raise ValueError(f"line {entry.line}: {error}") from None
    return users


def _restored(text: str) -> str:
    """With its commas, and with each pair of escaped surrogates as one character."""
    return text.replace(_KEPT_COMMA, ",").strip().encode("utf-16", "surrogatepass").decode("utf-16")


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


async def without_role(request: HttpRequest) -> Answer:
    """The answer to a user who has none of `authentication.roles`."""
    return Answer(403, "application/json", json.dumps({"error_code": 403, "message": "Forbidden"}).encode())


def with_login(pages: Mapping[str, Handler], users: Mapping[str, User]) -> Handler:
    """Route each known user to that user's own handler. All other requests get 401."""
    refusal = json.dumps({"error_code": 401, "message": "Unauthorized"}).encode()
    challenge = (("WWW-Authenticate", 'Basic realm="schema registry"'),)

    async def guarded(request: HttpRequest) -> Answer:
        user = known_user(request.header("authorization") or "", users)
        if user is not None:
            return await pages[user](request)
        return Answer(401, "application/json", refusal, challenge)

    return guarded


def known_user(header: str, users: Mapping[str, User]) -> str | None:
    """The user of an Authorization header, if the password is right."""
    scheme, _, given = header.partition(" ")
    try:
        login = base64.b64decode(given.strip(), validate=True)
    except ValueError:
        return None
    try:
        text = login.decode()
    except UnicodeDecodeError:
        text = login.decode("latin-1")  # as Python's requests sends it
    name, _, password = text.partition(":")
    return name if has_password(users, name, password) and scheme.lower() == "basic" else None


def has_password(users: Mapping[str, User], name: str, password: str) -> bool:
    """An unknown name takes as long as a known one."""
    user = users.get(name) or next(iter(users.values()))
    return user.password.matches(password) and name in users


def users_of_setting(path: str, mistakes: list[str]) -> Mapping[str, User]:
    """The users of `barnabas.http.users.file`, and none if it is not set. Adds to `mistakes`."""
    try:
        return read_users(path) if path else {}
    except (OSError, ValueError) as error:
        mistakes.append(f"barnabas.http.users.file: {path}: {error.strerror if isinstance(error, OSError) else error}")
        return {}
