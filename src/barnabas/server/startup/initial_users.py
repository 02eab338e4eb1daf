"""The initial users of a cluster, as `format --add-scram` names them:

SCRAM-SHA-512=[name=alice,password=alice-secret]
SCRAM-SHA-256=[name=bob,iterations=8192,salt="N3E=",saltedpassword="YCE="]

The setting `barnabas.first.users` has the same, for nodes that are formatted without a command line.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import re
import secrets
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Final

from barnabas.metadata.records import UserScramCredentialRecord
from barnabas.metadata.users import (
    LEAST_ITERATIONS,
    MAX_ITERATIONS,
    OLD_SALT_BYTES,
    SALT_BYTES,
    SCRAM_MECHANISMS,
    UsersImage,
    credential_of,
    salted,
)
from barnabas.runtime.settings.settings import Settings, SettingsError

SETTING: Final = "barnabas.first.users"
REVEALING: Final = "barnabas.users.with.revealing.salt"
OLD: Final = "barnabas.users.with.old.salt"
"""The names under which DescribeConfigs lists such users for `barnabas doctor`, if there are any."""

_ENTRY: Final = re.compile(r"(SCRAM-SHA-\d+)=\[(.*)\]")
_BETWEEN: Final = re.compile(r"(?<=\])[\s,;]+(?=SCRAM-)")
_PAIR: Final = re.compile(r'\s*(name|password|iterations|salt|saltedpassword)=(?:"([^"]*)"|([^,"]*))\s*(?:,|$)')


def random_salt() -> bytes:
    """A node sends the salt to anyone who names the user, so it must say nothing about the password."""
    return secrets.token_bytes(SALT_BYTES)


def configured_users(
    settings: Settings, new_salt: Callable[[], bytes] = random_salt
) -> list[UserScramCredentialRecord]:
    """The users in the setting. Each controller draws other salts, and those of the first leader count."""
    try:
        return [parse_first_user(entry, new_salt) for entry in _entries(settings.optional_str(SETTING) or "")]
    except ValueError as error:
        raise SettingsError([f"{settings.place(SETTING)}: {SETTING}: {error}"]) from None


def changed_users(settings: Settings, formatted: Iterable[object]) -> list[str]:
    """The users in the setting that are not among the records of the format, or have another password there."""
    known = {(each.name, each.mechanism): each for each in formatted if isinstance(each, UserScramCredentialRecord)}
    changed: set[str] = set()
    for entry, user in zip(_entries(settings.optional_str(SETTING) or ""), configured_users(settings), strict=True):
        before = known.get((user.name, user.mechanism))
        if before is None or parse_first_user(entry, partial(bytes, before.salt)).stored_key != before.stored_key:
            changed.add(user.name)
    return sorted(changed)


def doubtful_salts(users: UsersImage, text: str) -> dict[str, list[str]]:
    """The users whose salts are a hash of their passwords, under REVEALING, and those whose salts may be, under OLD.

    Older releases made such salts from the setting. `text` is its value on this node, which may not have it any more.
    """
    derived = {hashlib.sha256(f"salt {entry}".encode()).digest()[:OLD_SALT_BYTES] for entry in _entries(text)}
    found: dict[str, set[str]] = {}
    for user in users.credentials.values():
        if len(user.salt) == OLD_SALT_BYTES and base64.b64encode(user.salt).decode() not in text:
            found.setdefault(REVEALING if user.salt in derived else OLD, set()).add(user.name)
    return {kind: sorted(names) for kind, names in sorted(found.items())}


def _entries(text: str) -> list[str]:
    return [entry for entry in _BETWEEN.split(text.strip()) if entry]


def parse_first_user(text: str, new_salt: Callable[[], bytes]) -> UserScramCredentialRecord:
    """Raises ValueError with the reason, which never shows the password."""
    entry = _ENTRY.fullmatch(text.strip())
    mechanism = next((number for number, name in SCRAM_MECHANISMS.items() if entry and name == entry[1]), None)
    if entry is None or mechanism is None:
        raise ValueError(f"a user is not {' or '.join(SCRAM_MECHANISMS.values())}=[name=...,password=...]")
    given, place = dict[str, str](), 0
    while place < len(entry[2]):
        pair = _PAIR.match(entry[2], place)
        if pair is None:
            raise ValueError(f"part {len(given) + 1} is not name, password, iterations, salt or saltedpassword")
        given[pair[1]], place = pair[2] or pair[3] or "", pair.end()
    if not given.get("name"):
        raise ValueError("a user has no name")
    if ("password" in given) == ("saltedpassword" in given) or ("saltedpassword" in given and "salt" not in given):
        raise ValueError(f"user {given['name']} needs a password, or a saltedpassword with its salt")
    iterations = given.get("iterations", str(LEAST_ITERATIONS))
    if not iterations.isdecimal() or not LEAST_ITERATIONS <= int(iterations) <= MAX_ITERATIONS:
        raise ValueError(f"iterations={iterations} must be {LEAST_ITERATIONS} to {MAX_ITERATIONS}")
    salt = _bytes("salt", given) if "salt" in given else new_salt()
    if "password" in given:
        key = salted(mechanism, given["password"], salt, int(iterations))
    else:
        key = _bytes("saltedpassword", given)
    return credential_of(given["name"], mechanism, salt, key, int(iterations))


def _bytes(name: str, given: Mapping[str, str]) -> bytes:
    try:
        return binascii.a2b_base64(given[name], strict_mode=True)
    except binascii.Error as error:
        raise ValueError(f"{name} is not base64: {error}") from None
