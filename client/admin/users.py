"""Admin calls that describe and change SCRAM credentials (KIP-554).

Passwords are never sent. The cluster gets only the data that it needs to verify them.
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Iterable
from typing import Final

from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ConfigurationError, check
from barnabas.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
)
from barnabas.protocol.messages.describe_user_scram_credentials import (
    DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
)

_NUMBERS: Final = {"SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2}
_HASHES: Final = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512"}
_SALT_BYTES: Final = 24


async def describe_users(cluster: Cluster, names: Iterable[str]) -> dict[str, dict[str, int] | BrokerError]:
    """The iterations of each user's passwords by mechanism; all users without `names`."""
    new = DescribeUserScramCredentialsRequest
    asked = new(users=[new.UserName(name=name) for name in names])
    response = await cluster.ask(asked, DescribeUserScramCredentialsResponse)
    check(response.error_code, "the users", response.error_message)
    known = {number: name for name, number in _NUMBERS.items()}
    return {
        result.user: BrokerError(result.error_code, f"user {result.user}", result.error_message)
        if result.error_code
        else {known.get(info.mechanism, str(info.mechanism)): info.iterations for info in result.credential_infos}
        for result in response.results
    }


async def set_password(cluster: Cluster, user: str, password: str, mechanism: str, iterations: int) -> None:
    """Raises BrokerError if the cluster refuses it."""
    new, salt = AlterUserScramCredentialsRequest, secrets.token_bytes(_SALT_BYTES)
    number = _number(mechanism)
    if iterations < 1:
        raise ConfigurationError(f"iterations={iterations}; it is 4096 or more")
    salted = hashlib.pbkdf2_hmac(_HASHES[mechanism], password.encode(), salt, iterations)
    change = new.ScramCredentialUpsertion(
        name=user, mechanism=number, iterations=iterations, salt=salt, salted_password=salted
    )
    await _alter(cluster, new(upsertions=[change]))


async def remove_password(cluster: Cluster, user: str, mechanism: str) -> None:
    """Raises BrokerError if the user has no such password."""
    new = AlterUserScramCredentialsRequest
    await _alter(cluster, new(deletions=[new.ScramCredentialDeletion(name=user, mechanism=_number(mechanism))]))


async def _alter(cluster: Cluster, request: AlterUserScramCredentialsRequest) -> None:
    response = await cluster.ask(request, AlterUserScramCredentialsResponse)
    for result in response.results:
        check(result.error_code, f"user {result.user}", result.error_message)


def _number(mechanism: str) -> int:
    if mechanism not in _NUMBERS:
        raise ConfigurationError(f"mechanism={mechanism!r}; it is one of {', '.join(_NUMBERS)}")
    return _NUMBERS[mechanism]
