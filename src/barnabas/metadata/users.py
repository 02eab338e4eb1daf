"""Users, their SCRAM credentials and their delegation tokens in the cluster's image.

The image holds no passwords, only the data needed to verify them.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
from collections.abc import Iterator
from functools import lru_cache
from typing import Final, TypeAlias

import msgspec
from msgspec.structs import replace

from barnabas.metadata.maps import Map
from barnabas.metadata.records import (
    DelegationTokenRecord,
    MetadataRecord,
    RemoveDelegationTokenRecord,
    RemoveUserScramCredentialRecord,
    UserScramCredentialRecord,
)

UserRecord: TypeAlias = (
    UserScramCredentialRecord | RemoveUserScramCredentialRecord | DelegationTokenRecord | RemoveDelegationTokenRecord
)

SCRAM_MECHANISMS: Final = {1: "SCRAM-SHA-256", 2: "SCRAM-SHA-512"}
"""By their numbers in requests and records."""


LEAST_ITERATIONS: Final = 4096
MAX_ITERATIONS: Final = 16384
SALT_BYTES: Final = 24
OLD_SALT_BYTES: Final = 16
"""The size of the salts that older releases gave to first users. Some of those were a hash of the password."""
_HASHES: Final = {1: "sha256", 2: "sha512"}


def credential_of(
    name: str, mechanism: int, salt: bytes, salted_password: bytes, iterations: int
) -> UserScramCredentialRecord:
    """The part of a password that the cluster keeps. The password cannot be calculated from it (RFC 5802)."""
    algorithm = _HASHES[mechanism]
    client_key = hmac.digest(salted_password, b"Client Key", algorithm)
    return UserScramCredentialRecord(
        name=name,
        mechanism=mechanism,
        salt=salt,
        stored_key=hashlib.new(algorithm, client_key).digest(),
        server_key=hmac.digest(salted_password, b"Server Key", algorithm),
        iterations=iterations,
    )


def key_bytes(mechanism: int) -> int:
    """The size of a credential's stored key, and of its server key."""
    return hashlib.new(_HASHES[mechanism]).digest_size


def salted(mechanism: int, password: str, salt: bytes, iterations: int) -> bytes:
    """The salted password. Computing it is slow on purpose."""
    return hashlib.pbkdf2_hmac(_HASHES[mechanism], password.encode(), salt, iterations)


def token_hmac(secret: str, token_id: str) -> bytes:
    """The secret of a delegation token. In base64 it is the password."""
    return hmac.digest(secret.encode(), token_id.encode(), "sha512")


@lru_cache(maxsize=1024)
def token_credential(secret: str, token_id: str, mechanism: int) -> UserScramCredentialRecord:
    """The credential for checking a login with a delegation token. It is slow to compute, so the latest are cached."""
    password = base64.b64encode(token_hmac(secret, token_id)).decode()
    salt = hashlib.sha256(f"{mechanism} {token_id}".encode()).digest()
    key = salted(mechanism, password, salt, LEAST_ITERATIONS)
    return credential_of(token_id, mechanism, salt, key, LEAST_ITERATIONS)


class UsersImage(msgspec.Struct, frozen=True):
    """The credentials by mechanism and user, and the tokens by their ids."""

    credentials: Map[tuple[int, str], UserScramCredentialRecord] = msgspec.field(default=Map())
    tokens: Map[str, DelegationTokenRecord] = msgspec.field(default=Map())

    def of(self, user: str) -> dict[int, UserScramCredentialRecord]:
        """A user's credentials by mechanism."""
        return {kind: found for kind in SCRAM_MECHANISMS if (found := self.credentials.get((kind, user))) is not None}

    def changed_by(self, record: UserRecord) -> UsersImage:
        """The image after one more record."""
        match record:
            case UserScramCredentialRecord():
                return replace(self, credentials=self.credentials.set((record.mechanism, record.name), record))
            case RemoveUserScramCredentialRecord() if (key := (record.mechanism, record.name)) in self.credentials:
                return replace(self, credentials=self.credentials.delete(key))
            case DelegationTokenRecord():
                return replace(self, tokens=self.tokens.set(record.token_id, record))
            case RemoveDelegationTokenRecord() if record.token_id in self.tokens:
                return replace(self, tokens=self.tokens.delete(record.token_id))
        return self

    def records(self) -> Iterator[MetadataRecord]:
        """One record per credential and per token."""
        for key in sorted(self.credentials):
            yield self.credentials[key]
        for token_id in sorted(self.tokens):
            yield self.tokens[token_id]
