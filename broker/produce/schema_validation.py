"""Asks the schema registry about the schemas that produced records name, for topics with schema validation.

A broker caches the responses, so it asks once for each schema of a topic. Batches that need a response wait in lanes:
one for each partition and connection, so that a producer's batches keep their order and other producers do not wait.
`schema_ids` decides.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Hashable, Mapping
from typing import TYPE_CHECKING, Final, Protocol

import msgspec
import trio

from barnabas.broker.produce.schema_ids import Claim, claims_of, record_names, wrong
from barnabas.client.errors import ClientError, ConfigurationError, SchemaRegistryError
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.provided_values import hidden
from barnabas.runtime.settings.settings import Settings, SettingsError

if TYPE_CHECKING:
    import random

    from barnabas.client.schemas.failover import RegistryTls
    from barnabas.client.schemas.schema import Schema
    from barnabas.net.transport import Network
    from barnabas.protocol.records.batch import RecordBatch
    from barnabas.storage.log.validator import ProduceRules

log = get_logger(__name__)

Then = Callable[[WireError | None], None]
"""Gets the reason why a batch must not be written, or None."""
URL: Final = "confluent.schema.registry.url"
_USER: Final = "confluent.basic.auth.user.info"
_AUTHORITIES: Final = "confluent.ssl.truststore.location"
_PASSWORD: Final = "confluent.ssl.truststore.password"
_MAX_KNOWN: Final = 10_000
_MAX_QUESTIONS: Final = 10
"""The most registry requests that are under way at the same time."""


class Registry(Protocol):
    """The part of `barnabas.client.schemas.rest.SchemaRegistry` that is used here."""

    async def uses(self, id: int) -> list[tuple[str, int]]:
        """The subjects and versions that have the schema with this id."""
        ...

    async def schema(self, id: int) -> Schema:
        """The schema with this id."""
        ...


class _Waiting(msgspec.Struct, frozen=True):
    """A batch whose records name a schema that the broker has not checked yet."""

    claims: Mapping[Claim, int]
    deadline: float
    then: Then


class SchemaChecks:
    """`spawn` runs an async function in the background."""

    def __init__(self, registry: Registry, spawn: Callable[..., None], timeout: float) -> None:
        """`timeout`: seconds that a batch waits for the registry."""
        self._registry: Final = registry
        self._spawn: Final = spawn
        self._timeout: Final = timeout
        self._known: Final[dict[Claim, None]] = {}
        self._lanes: Final[dict[Hashable, deque[_Waiting]]] = {}
        self._questions: Final = trio.Semaphore(_MAX_QUESTIONS)

    def pass_or_wait(self, lane: Hashable, topic: str, rules: ProduceRules, batch: RecordBatch, then: Then) -> bool:
        """Whether the batch may be written now. If not, `then` is called later. Raises WireError if it never may."""
        claims = claims_of(batch, topic, rules.schemas, rules.max_held_bytes)
        if lane not in self._lanes:
            if claims.keys() <= self._known.keys():
                return True
            self._lanes[lane] = deque()
            self._spawn(self._serve, lane)
        self._lanes[lane].append(_Waiting(claims, trio.current_time() + self._timeout, then))
        return False

    async def _serve(self, lane: Hashable) -> None:
        """Answer the batches of a lane in their order, until there are none."""
        waiting = self._lanes[lane]
        while waiting:
            error = await self._verdict(waiting[0])
            waiting.popleft().then(error)
        del self._lanes[lane]

    async def _verdict(self, batch: _Waiting) -> WireError | None:
        for claim, index in batch.claims.items():
            reason = f"it is silent for {self._timeout:g} s"
            with trio.move_on_at(batch.deadline):
                try:
                    if await self._is_right(claim):
                        continue
                    return wrong(claim, index)
                except ClientError as error:
                    reason = hidden(str(error))  # producers get it
            log.warning("schema registry cannot be asked", schema=claim.id, topic=claim.topic, reason=reason)
            # All clients retry after this error without looking for another leader first.
            text = f"The schema registry does not say what schema {claim.id} is: {reason}"
            return WireError(ErrorCode.NOT_ENOUGH_REPLICAS, text)
        return None

    async def _is_right(self, claim: Claim) -> bool:
        if claim in self._known:
            return True
        async with self._questions:
            try:
                subjects = {subject for subject, _ in await self._registry.uses(claim.id)}
                schema = await self._registry.schema(claim.id) if claim.needs_names else None
            except SchemaRegistryError as error:
                if error.status != 404:
                    raise
                return False
        if not claim.is_right(subjects, () if schema is None else record_names(schema.type, schema.text)):
            return False
        self._known[claim] = None
        if len(self._known) > _MAX_KNOWN:
            del self._known[next(iter(self._known))]
        return True


def schema_checks(
    settings: Settings, network: Network, rng: random.Random, spawn: Callable[..., None]
) -> SchemaChecks | None:
    """None if the settings name no registry. SettingsError if they cannot be used."""
    url, user, authorities = map(settings.optional_str, (URL, _USER, _AUTHORITIES))
    timeout = settings.seconds("barnabas.schema.registry.timeout.ms")
    if not url:
        return None
    from barnabas.client.schemas.rest import SchemaRegistry  # noqa: PLC0415 - saves 30 ms at start

    tls: RegistryTls = {"ssl_cafile": authorities} if authorities else {}
    if password := settings.optional_str(_PASSWORD):
        tls["ssl_ca_password"] = password
    try:
        registry = SchemaRegistry(
            url, basic_auth_user_info=user or None, request_timeout=timeout, network=network, rng=rng, **tls
        )
    except ConfigurationError as error:
        names = {"basic_auth_user_info": _USER, "ssl_cafile": _AUTHORITIES, "ssl_ca_password": _PASSWORD}
        name = next((names[argument] for argument in names if argument in str(error)), URL)
        raise SettingsError([f"{settings.place(name)}: {name}: {error}"]) from None
    return SchemaChecks(registry, spawn, timeout)
