"""The sender of a request, as Apache Kafka names it: a type and a name, such as `User:alice`."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from barnabas.protocol import codec
from barnabas.protocol.errors import RemoteProtocolError
from barnabas.protocol.messages.default_principal_data import DefaultPrincipalData

_VERSION_BYTES: Final = 2


@dataclass(frozen=True, slots=True)
class Principal:
    """Two principals are equal if their types and names are."""

    name: str
    type: str = "User"
    token_authenticated: bool = field(default=False, compare=False)
    """Whether the sender has logged in with a delegation token."""

    def __str__(self) -> str:
        return f"{self.type}:{self.name}"

    def to_bytes(self) -> bytes:
        """The encoding that brokers send to controllers: the version, then the message."""
        version = DefaultPrincipalData.VERSIONS[1]
        data = DefaultPrincipalData(type=self.type, name=self.name, token_authenticated=self.token_authenticated)
        return version.to_bytes(_VERSION_BYTES, "big") + codec.encode(data, version)

    @classmethod
    def from_bytes(cls, data: bytes | memoryview) -> Principal:
        """The opposite of `to_bytes`. RemoteProtocolError if it is malformed or has an unknown version."""
        version, (lowest, highest) = int.from_bytes(data[:_VERSION_BYTES], "big"), DefaultPrincipalData.VERSIONS
        if len(data) < _VERSION_BYTES or not lowest <= version <= highest:
            raise RemoteProtocolError("a principal of an unknown version")
        known, _ = codec.decode(DefaultPrincipalData, version, data, _VERSION_BYTES)
        return cls(known.name, known.type, known.token_authenticated)


ANONYMOUS: Final = Principal("ANONYMOUS")
"""The sender on a connection without a login."""

BROKER: Final = "Broker"
"""The type of a broker that forwards a request of its own. No login leads to this type."""
