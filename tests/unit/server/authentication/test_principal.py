"""Principals, and their bytes in envelopes."""

from __future__ import annotations

import pytest

from barnabas.protocol.errors import RemoteProtocolError
from barnabas.runtime.principal import ANONYMOUS, Principal


def test_a_principal_is_its_type_and_name() -> None:
    assert str(Principal("alice")) == "User:alice"
    assert Principal("alice", token_authenticated=True) == Principal("alice")
    assert Principal("alice", "Group") != Principal("alice")


@pytest.mark.parametrize("principal", [ANONYMOUS, Principal("ä:b", "Group", token_authenticated=True)])
def test_principals_as_bytes(principal: Principal) -> None:
    read = Principal.from_bytes(principal.to_bytes())
    assert (read, read.token_authenticated) == (principal, principal.token_authenticated)


@pytest.mark.parametrize("data", [b"", b"\0", b"\0\1", b"\0\0", b"\0\0\5User", b"\xff\xff\5User\2a\0\0"])
def test_malformed_principals(data: bytes) -> None:
    with pytest.raises(RemoteProtocolError):
        Principal.from_bytes(data)
