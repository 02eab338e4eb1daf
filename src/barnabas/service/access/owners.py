"""Holds a connector or a persistent query to the rights of the user who configured it, for as long as it runs.

No password is stored, so the brokers cannot be asked as that user. The service reads the ACLs with its own login.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable
from contextlib import asynccontextmanager
from dataclasses import replace
from math import inf
from typing import Final

import trio
from msgspec import Struct

from barnabas.client.background import Background
from barnabas.client.errors import BrokerError, ClientError
from barnabas.metadata.acls import AclsImage
from barnabas.metadata.authorizer import Authorizer, Decision
from barnabas.protocol.acls import ANYTHING, Acl, AclOperation, AclPermission
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.logging import get_logger
from barnabas.service.access.brokers import TRUST_SECONDS
from barnabas.service.access.permissions import AccessError, Permission, on_cluster

log = get_logger("barnabas.access")

ADMINISTER: Final = on_cluster(AclOperation.ALTER)
"""Who has it can grant themselves every other permission. What they create has no owner."""
_SECONDS: Final = 4.0
_NO_LIST: Final = (ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ErrorCode.SECURITY_DISABLED)


class Owner(Struct, frozen=True, omit_defaults=True):
    """It is stored as JSON."""

    name: str
    pinned: tuple[Permission, ...] = ()
    """What the brokers granted for a reason that the service cannot see. Only a denial takes it away."""
    has_password: bool = False
    """Whether the cluster had a SCRAM password for the user. Only then can the service see the user's removal."""


class _Rules:
    """An owner has no address. So an ACL for some hosts allows nothing, and denies on all."""

    def __init__(self, acls: Collection[Acl]) -> None:
        self._as_given: Final = AclsImage.of(acls)
        self._strict: Final = AclsImage.of(
            {replace(acl, host=ANYTHING) if acl.permission == AclPermission.DENY else acl for acl in acls}
        )

    def allows(self, owner: Owner, wanted: Permission) -> bool:
        def decide(acls: AclsImage) -> Decision:
            name = wanted.name or "kafka-cluster"
            return Authorizer().decide(acls, f"User:{owner.name}", ANYTHING, wanted.operation, wanted.resource, name)

        if wanted not in owner.pinned:
            return decide(self._strict).allowed
        decision = decide(self._as_given)
        return decision.allowed or decision.acl is None


class Owners:
    """One for each service. Its methods raise ClientError."""

    def __init__(
        self, list_acls: Callable[[], Awaitable[Collection[Acl]]], list_users: Callable[[], Awaitable[Collection[str]]]
    ) -> None:
        self.sees_acls = True
        """Whether the brokers listed them the last time."""
        self._list_acls: Final = list_acls
        self._list_users: Final = list_users
        self._users: Collection[str] | None = None
        self._acls = frozenset[Acl]()
        self._rules = _Rules(())
        self._read_at = -inf
        self._turn: Final = trio.Lock()

    async def owner(self, name: str, granted: Callable[[], Awaitable[Iterable[Permission]]]) -> Owner:
        """`granted` asks the brokers what they allow this user."""

        async def unexplained() -> set[Permission]:
            found, rules = await granted(), await self._read(0)
            return {each for each in found if not rules.allows(Owner(name), each)}

        if (pinned := await unexplained()) and self.sees_acls:
            await trio.sleep(TRUST_SECONDS)  # a cached answer must not pin a right that was just removed
            pinned &= await unexplained()
        return Owner(name, tuple(sorted(pinned)), name in (self._users or ()))

    async def is_removed(self, owner: Owner) -> bool:
        for max_age in (_SECONDS, 0):
            await self._read(max_age)
            if not owner.has_password or self._users is None or owner.name in self._users:
                return False
        return True

    async def missing(self, owner: Owner, wanted: Collection[Permission]) -> set[Permission]:
        """Only new ACLs can refuse, so a new right works at once."""
        rules = await self._read(_SECONDS)
        if all(rules.allows(owner, each) for each in wanted):
            return set()
        rules = await self._read(0)
        return {each for each in wanted if not rules.allows(owner, each)}

    async def _read(self, max_age: float) -> _Rules:
        oldest = trio.current_time() - max_age
        async with self._turn:
            if self._read_at <= oldest:
                now, acls = trio.current_time(), await self._listed()
                if acls != self._acls:
                    self._acls, self._rules = acls, _Rules(acls)
                self._users, self._read_at = await self._listed_users(), now
            return self._rules

    async def _listed_users(self) -> Collection[str] | None:
        try:
            return await self._list_users()
        except BrokerError as error:
            if error.code not in (*_NO_LIST, ErrorCode.UNSUPPORTED_VERSION):
                raise
            return None

    async def _listed(self) -> frozenset[Acl]:
        try:
            acls = frozenset(await self._list_acls())
        except BrokerError as error:
            if error.code not in _NO_LIST:
                raise
            if self.sees_acls:
                log.warning("the service cannot read the ACLs, so it will miss removed rights", reason=str(error))
            self.sees_acls = False
            return frozenset()
        self.sees_acls = True
        return acls


class OwnerRights:
    """Of one run of a task or a query. Without an owner, everything is allowed."""

    def __init__(self, owners: Owners, owner: Owner | None) -> None:
        self._owners, self._owner = owners, owner
        self._required: Final[set[Permission]] = set()

    async def granted(self, wanted: Iterable[Permission]) -> set[Permission]:
        """Raises ClientError."""
        asked = set(wanted)
        return asked if self._owner is None else asked - await self._owners.missing(self._owner, asked)

    async def require(self, wanted: Iterable[Permission]) -> None:
        """Raises AccessError and ClientError."""
        if self._owner is None:
            return
        needed = set(wanted)
        if await self._owners.is_removed(self._owner):
            raise AccessError(403, f"Its owner {self._owner.name} has been removed.")
        if missing := await self._owners.missing(self._owner, needed):
            raise AccessError(403, f"Its owner {self._owner.name} lacks the permission {min(missing)}.")
        self._required.update(needed)

    @asynccontextmanager
    async def watched(self, wanted: Iterable[Permission]) -> AsyncIterator[None]:
        """Require them. The block ends with AccessError once the owner has lost anything that was required."""
        if self._owner is None:
            yield
            return
        await self.require(wanted)
        async with Background() as nursery:
            nursery.start_soon(self._watch, self._owner)
            yield

    async def _watch(self, owner: Owner) -> None:
        while True:
            await trio.sleep(_SECONDS)
            try:
                await self.require(self._required)
            except ClientError as error:
                log.warning("an owner's rights will be checked later", owner=owner.name, reason=str(error))
