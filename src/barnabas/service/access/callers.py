"""Who makes a request, and what the cluster's ACLs let them do."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Final, Protocol

from barnabas.service.access.credentials import Credentials
from barnabas.service.access.permissions import AccessError, Permission


class Authority(Protocol):
    """`Brokers` is the real one."""

    async def granted(self, credentials: Credentials, wanted: Collection[Permission] = ()) -> set[Permission]: ...

    async def user_of(self, token: Credentials) -> str: ...


class Caller:
    """A Kafka user has credentials and an authority. A user of a file has only credentials, and `NOBODY` has neither.

    The last two have the service's own rights. An object lasts for one request, and its methods raise AccessError.
    """

    def __init__(self, credentials: Credentials | None = None, authority: Authority | None = None) -> None:
        self.credentials: Final = credentials
        self._authority: Final = authority
        self._required: Final[set[Permission]] = set()

    @property
    def name(self) -> str | None:
        return None if self.credentials is None else self.credentials.name

    @property
    def is_kafka_user(self) -> bool:
        return self._authority is not None

    async def named_by_brokers(self) -> Caller:
        """For a name that owns something, or goes into the audit log. A token's subject need not be its user."""
        if self.credentials is None or self._authority is None or not self.credentials.is_token:
            return self
        return Caller(replace(self.credentials, name=await self._authority.user_of(self.credentials)), self._authority)

    async def granted(self, wanted: Iterable[Permission]) -> set[Permission]:
        """Those of these permissions that the caller has. Many at once cost little more than one."""
        if self.credentials is None or self._authority is None:
            return set(wanted)
        return await self._authority.granted(self.credentials, set(wanted))

    async def require(self, wanted: Iterable[Permission]) -> None:
        """403 unless the caller has them all. `confirm` asks for them again."""
        if not self.is_kafka_user:
            return
        needed = set(wanted)
        if missing := needed - await self.granted(needed):
            raise AccessError(403, f"{self.name} lacks the permission {min(missing)}.")
        self._required.update(needed)

    async def confirm(self) -> None:
        """Check the login again, and all that the request has required."""
        await self.require(self._required)


NOBODY: Final = Caller()
"""The caller of a service without a login."""
