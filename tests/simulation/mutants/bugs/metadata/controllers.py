"""Bugs of the controller's decisions, and of those who replay them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from barnabas.broker.lifecycle.driver import LifecycleDriver
from barnabas.controller import configs as controller_configs
from barnabas.controller import driver
from barnabas.controller.handlers.envelope import EnvelopeHandler
from barnabas.controller.partitions import partition_change
from barnabas.controller.partitions.partition_change import Election, Rules
from barnabas.metadata.maps import Map
from barnabas.metadata.quotas import QuotasImage
from barnabas.metadata.records import UserScramCredentialRecord
from barnabas.metadata.topics import PartitionImage
from barnabas.metadata.users import UsersImage
from barnabas.protocol.types import ZERO_UUID
from barnabas.runtime.settings import definitions
from barnabas.server.quotas.limits import ClientQuotas
from barnabas.server.quotas.token_bucket import TokenBucket
from tests.simulation.invariants import liveness
from tests.simulation.mutants.mutant import STOPS, Mutant, Patch, nothing, wrapped


def _elect_anybody(original: Callable[..., Any], partition: PartitionImage, in_sync: Any, rules: Rules) -> Any:
    return original(partition, in_sync, replace(rules, election=Election.UNCLEAN))


def _keep_passwords(users: UsersImage, record: Any) -> UsersImage:
    is_new = isinstance(record, UserScramCredentialRecord)
    return UsersImage(users.credentials.set((record.mechanism, record.name), record)) if is_new else users


def _keep_quotas(quotas: QuotasImage, record: Any) -> QuotasImage:
    return (
        quotas
        if record.value is None
        else QuotasImage(quotas.limits.set(record.entity, Map({record.key: record.value})))
    )


def _each_time(original: Callable[..., Any], controller: Any, request_id: bytes, *request: Any) -> Any:
    return original(controller, ZERO_UUID, *request)


class _Unanswered:
    """A request whose connection breaks when it is answered."""

    def __init__(self, request: Any) -> None:
        self._request = request

    def __getattr__(self, name: str) -> Any:
        return getattr(self._request, name)

    def reply(self, _: object) -> None:
        self._request.close("the answer is lost")


def _lose_answers(original: Callable[..., None], handler: EnvelopeHandler, request: Any) -> None:
    """Each controller loses its first answer to every other request."""
    lost, request_id = handler.__dict__.setdefault("lost", set()), request.body.request_id
    is_lost = request_id[0] % 2 and request_id not in lost
    lost.add(request_id)
    original(handler, _Unanswered(request) if is_lost else request)


_CAREFREE_CONTROLLERS: Final = (
    Patch(definitions, "check_broker_value", nothing),
    Patch(controller_configs, "validate_topic_configs", nothing),
)
"""They accept every value, as those of an earlier release did with some."""

MUTANTS: Final = (
    Mutant(
        "a forwarded request is carried out each time that it comes",
        (wrapped(driver, "handle_once", _each_time),),
        promise="cannot be created: .*TOPIC_ALREADY_EXISTS",
        seed=1,
        kinds=("lost connections",),
        pause=5.0,
        load={"topic_pause": 0.2, "producers": 1, "features": frozenset()},
        circumstances=(wrapped(EnvelopeHandler, "handle", _lose_answers),),
    ),
    Mutant(
        "anybody is elected when nobody is in sync",
        (wrapped(partition_change, "_elect", _elect_anybody),),
        promise="was elected, and may not be",
        seed=14,
        kinds=STOPS,
    ),
    Mutant(
        "a password that was removed is still there",
        (Patch(UsersImage, "changed_by", _keep_passwords),),
        promise="the password of .* was removed",
        seed=1,
        load={"topic_pause": 0.3},
        extras=("limits",),
        circumstances=_CAREFREE_CONTROLLERS,
    ),
    Mutant(
        "a quota that was removed is still there",
        (Patch(QuotasImage, "changed_by", _keep_quotas),),
        promise="quotas got nothing done",
        seed=2,
        seconds=1.5,
        load={"topic_pause": 0.3},
        extras=("limits",),
        circumstances=(*_CAREFREE_CONTROLLERS, Patch(liveness, "PROGRESS_SECONDS", 5.0)),
    ),
    Mutant(
        "a client with a quota need not pause",
        (Patch(TokenBucket, "take", nothing),),
        promise="knows the limit .*, and wants a pause|and a pause of 0 ms",
        seed=1,
        load={"topic_pause": 0.3},
        extras=("limits",),
    ),
    Mutant(
        "a consumer's quota does not limit the size of an answer",
        (Patch(ClientQuotas, "may_consume", lambda *_, **__: None),),
        promise="limited reader: .* an answer has",
        seed=1,
        load={"topic_pause": 1.0},
        extras=("limits",),
    ),
    Mutant(
        "a consumer escapes its quota on a new connection",
        (Patch(ClientQuotas, "may_consume", lambda *_, **__: 1),),
        promise="got records on another connection",
        seed=1,
        load={"topic_pause": 0.3},
        extras=("limits",),
    ),
    Mutant(
        "a broker that listens elsewhere does not tell the others",
        (Patch(LifecycleDriver, "addresses_changed", nothing),),
        promise="not recovered .* (is under-replicated|has no leader)",
        seed=8,
        load={"topic_pause": 0.3},
        extras=("limits",),
    ),
)
