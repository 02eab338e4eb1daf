"""What a caller may do with connectors. The methods raise AccessError."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from barnabas.connect.herder.config_records import Config
from barnabas.connect.herder.config_state import Connector
from barnabas.connect.runtime.needs import Needs, to_create, to_use_name
from barnabas.connect.runtime.plan import owner_of, with_owner
from barnabas.connect.runtime.validation import Validation
from barnabas.connect.runtime.worker import Worker
from barnabas.protocol.acls import AclOperation
from barnabas.service.access.callers import Caller
from barnabas.service.access.owners import ADMINISTER, Owner
from barnabas.service.access.permissions import AccessError, on_topic


class Rights:
    """Get them from `of`. They last for one request."""

    def __init__(self, worker: Worker, caller: Caller, *, is_limited: bool) -> None:
        self.is_limited: Final = is_limited
        """False for administrators, and for callers who are not Kafka's users."""
        self._worker, self._caller = worker, caller

    @classmethod
    async def of(cls, worker: Worker, caller: Caller) -> Rights:
        return cls(worker, caller, is_limited=not await caller.granted([ADMINISTER]))

    async def visible(self, connectors: Mapping[str, Connector]) -> dict[str, Connector]:
        """Those that the caller may see and change."""
        found = dict(connectors)
        if not self.is_limited:
            return found
        named = await self._caller.granted(map(to_use_name, found))
        return {name: each for name, each in found.items() if to_use_name(name) in named and await self._covers(each)}

    async def require(self, name: str, connector: Connector | None) -> None:
        """The refusal names no topic. Without the right to the name, it does not tell whether the connector exists."""
        if self.is_limited:
            await self._caller.require([to_use_name(name)])
            if connector is not None and not await self._covers(connector):
                raise AccessError(403, f"{self._caller.name} lacks permissions that the connector {name} may use.")

    async def _covers(self, connector: Connector) -> bool:
        """Topics that are not known yet are sure to be allowed only to the owner."""
        needs, owner = await self._worker.needs(connector.config), owner_of(connector.config)
        is_own = owner is not None and owner.name == self._caller.name
        if needs is None:
            return is_own
        return (needs.is_complete or is_own) and await self._caller.granted(needs.permissions) == needs.permissions

    async def validated(self, config: Config, before: Connector | None) -> tuple[Config, Validation]:
        """Also returns the config to store. No plugin tries it out before the caller is authorised."""
        owner = Owner(self._caller.name or "") if self.is_limited else owner_of(before.config if before else {})

        async def authorise(needs: Needs) -> None:
            nonlocal owner
            await self._caller.require(needs.permissions)
            if owner is not None and self.is_limited:
                owner = await self._owner(owner.name, needs)

        validation = await self._worker.validate(with_owner(config, owner), authorise)
        return with_owner(config, owner), validation

    async def _owner(self, name: str, needs: Needs) -> Owner:
        wanted = needs.permissions.union(*map(to_create, needs.written))
        owner = await self._worker.owners.owner(name, lambda: self._caller.granted(wanted))
        if not (needs.is_complete or self._worker.owners.sees_acls):
            why = "This connector chooses topics as it runs. To check them, the worker needs DESCRIBE on the cluster."
            raise AccessError(403, why)
        return owner

    async def topics(self, operation: AclOperation, topics: Iterable[str]) -> set[str]:
        """Those on which the caller has this permission."""
        return {each.name for each in await self._caller.granted(on_topic(operation, topic) for topic in topics)}
