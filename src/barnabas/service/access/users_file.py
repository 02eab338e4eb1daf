"""A file of users, who log in instead of Kafka's and have the service's own rights."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from barnabas.runtime.settings.properties import parse_properties
from barnabas.service.access.passwords import Password, is_plain, parse_password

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


def read_users(path: Path | str, *, may_be_empty: bool = False) -> dict[str, User]:
    """Read a file with lines such as `anna: secret` or `anna: MD5:5ebe...,admin,developer`.

    As in Confluent's registry, roles follow the first comma. A comma after a backslash belongs to the password.
    Raises ValueError if the file is malformed or has no users, and OSError if it cannot be read.
    """
    try:
        text = Path(path).read_text("utf-8-sig")
    except UnicodeDecodeError:
        raise ValueError("the file is not UTF-8 text; save it as UTF-8") from None
    properties, malformed = parse_properties(_ESCAPE.sub(lambda found: found[0].replace("\\,", _KEPT_COMMA), text))
    if malformed:
        raise ValueError(f"line {malformed[0].line}: {malformed[0].reason}")
    if not (properties or may_be_empty):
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


def has_password(users: Mapping[str, User], name: str, password: str) -> bool:
    """An unknown name takes as long as a known one."""
    user = users.get(name) or next(iter(users.values()))
    return user.password.matches(password) and name in users


def users_of_setting(path: str, mistakes: list[str], *, may_be_empty: bool = False) -> Mapping[str, User]:
    """The users of `barnabas.http.users.file`, and none if it is not set. Adds to `mistakes`."""
    try:
        return read_users(path, may_be_empty=may_be_empty) if path else {}
    except (OSError, ValueError) as error:
        mistakes.append(f"barnabas.http.users.file: {path}: {error.strerror if isinstance(error, OSError) else error}")
        return {}
