"""Bugs of the controller's decisions, and of those who replay them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from barnabas.broker.lifecycle.driver import LifecycleDriver
from barnabas.broker.metadata.loader import MetadataLoader
from barnabas.broker.partitions.leader import LeaderRole
from barnabas.controller import configs as controller_configs
from barnabas.controller import driver
from barnabas.controller.brokers import heartbeats, registration
from barnabas.controller.handlers.envelope import EnvelopeHandler
from barnabas.controller.partitions import alter_partition as isr
from barnabas.controller.partitions import partition_change
from barnabas.controller.partitions.partition_change import Election, Rules
from barnabas.metadata import configs
from barnabas.metadata.maps import Map
from barnabas.metadata.quotas import QuotasImage
from barnabas.metadata.records import UserScramCredentialRecord
from barnabas.metadata.topics import PartitionImage
from barnabas.metadata.users import UsersImage
from barnabas.protocol.types import ZERO_UUID
from barnabas.replicated.runtime import Runtime
from barnabas.server.quorum.committed_batch import CommittedBatch
from barnabas.server.quotas.limits import ClientQuotas
from barnabas.server.quotas.token_bucket import TokenBucket
from barnabas.server.settings import definitions
from tests.simulation.invariants import liveness
from tests.simulation.mutants.mutant import QUORUM, STOPS, Mutant, Patch, nothing, wrapped


def _answer_before_commit(original: Callable[..., None], runtime: Runtime[Any], decide: Any, done: Any) -> None:
    answered: list[object] = []
    original(runtime, decide, answered.append)
    if answered:
        done(answered[0])
    elif runtime._waiting:
        done(runtime._waiting.pop()[2])


def _skip_batches(original: Callable[..., None], loader: MetadataLoader, batches: list[CommittedBatch]) -> None:
    original(loader, batches[-1:])


def _elect_anybody(original: Callable[..., Any], partition: PartitionImage, in_sync: Any, rules: Rules) -> Any:
    return original(partition, in_sync, replace(rules, election=Election.UNCLEAN))


def _keep_eligible(
    partition: PartitionImage, isr: tuple[int, ...], rules: Rules, unclean: int | None
) -> tuple[int, ...]:
    held = set(partition.isr).union(partition.elr).difference(isr) - {unclean}
    return tuple(broker_id for broker_id in partition.replicas if broker_id in held)


def _as_after_a_clean_stop(original: Callable[..., Any], *args: Any, clean: bool) -> Any:
    return original(*args, clean=True)


def _wait_for_all_commits(original: Callable[..., Any], *args: Any) -> Any:
    return replace(original(*args), is_committed=False, waits=True)


def _keep_passwords(users: UsersImage, record: Any) -> UsersImage:
    is_new = isinstance(record, UserScramCredentialRecord)
    return UsersImage(users.credentials.set((record.mechanism, record.name), record)) if is_new else users


def _keep_quotas(quotas: QuotasImage, record: Any) -> QuotasImage:
    return (
        quotas
        if record.value is None
        else QuotasImage(quotas.limits.set(record.entity, Map({record.key: record.value})))
    )


def _is_eligible(self: LeaderRole, follower: Any) -> bool:
    return follower.broker_epoch is not None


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
        seed=1,
        is_common=True,
        kinds=("lost connections",),
        pause=5.0,
        load={"topic_pause": 0.2, "producers": 1, "features": frozenset()},
        circumstances=(wrapped(EnvelopeHandler, "handle", _lose_answers),),
    ),
    Mutant(
        "heartbeats are answered when everything is committed",
        (wrapped(heartbeats, "handle_broker_heartbeat", _wait_for_all_commits),),
        seed=13,
        kinds=("slow syncs",),
        pause=4.0,
        length=8.0,
        seconds=30.0,
    ),
    Mutant(
        "the controller answers before the commit",
        (wrapped(Runtime, "submit", _answer_before_commit),),
        seed=9,
        kinds=QUORUM,
    ),
    Mutant(
        "brokers skip batches of metadata",
        (wrapped(MetadataLoader, "committed", _skip_batches),),
        seed=1,
        is_common=True,
    ),
    Mutant(
        "anybody is elected when nobody is in sync",
        (wrapped(partition_change, "_elect", _elect_anybody),),
        seed=14,
        kinds=STOPS,
    ),
    Mutant(
        "replicas stay eligible while others commit without them",
        (Patch(partition_change, "_elr", _keep_eligible),),
        seed=3,
        kinds=("orderly stop",),
        replicas=(2, 1),
    ),
    Mutant(
        "a broker that crashed counts as one that stopped",
        (wrapped(registration, "changes_with_incarnation", _as_after_a_clean_stop),),
        seed=7,
        kinds=("host crash", "orderly stop"),
        replicas=(2, 2),
    ),
    Mutant(
        "an earlier life of a broker is let into the ISR",
        (Patch(isr, "_check_eligible", nothing), Patch(LeaderRole, "_is_eligible", _is_eligible)),
        seed=18,
        is_common=True,
        kinds=("process crash", "host crash"),
        pause=0.2,
        length=0.2,
    ),
    Mutant(
        "a password that was removed is still there",
        (Patch(UsersImage, "changed_by", _keep_passwords),),
        seed=1,
        is_common=True,
        load={"topic_pause": 0.3},
        extras=("limits",),
        circumstances=_CAREFREE_CONTROLLERS,
    ),
    Mutant(
        "a quota that was removed is still there",
        (Patch(QuotasImage, "changed_by", _keep_quotas),),
        seed=2,
        seconds=1.5,
        is_common=True,
        load={"topic_pause": 0.3},
        extras=("limits",),
        circumstances=(*_CAREFREE_CONTROLLERS, Patch(liveness, "PROGRESS_SECONDS", 5.0)),
    ),
    Mutant(
        "a client with a quota need not pause",
        (Patch(TokenBucket, "take", nothing),),
        seed=1,
        is_common=True,
        load={"topic_pause": 0.3},
        extras=("limits",),
    ),
    Mutant(
        "a consumer's quota does not limit the size of an answer",
        (Patch(ClientQuotas, "may_consume", lambda *_, **__: None),),
        seed=1,
        is_common=True,
        load={"topic_pause": 1.0},
        extras=("limits",),
    ),
    Mutant(
        "a consumer escapes its quota on a new connection",
        (Patch(ClientQuotas, "may_consume", lambda *_, **__: 1),),
        seed=1,
        is_common=True,
        load={"topic_pause": 0.3},
        extras=("limits",),
    ),
    Mutant(
        "a broker that listens elsewhere does not tell the others",
        (Patch(LifecycleDriver, "addresses_changed", nothing),),
        seed=2,
        load={"topic_pause": 0.3},
        extras=("limits",),
    ),
    Mutant(
        "brokers take settings from the metadata that no log can work with",
        (Patch(configs, "reason_unusable", nothing),),
        seed=1,
        is_common=True,
        load={"topic_pause": 0.3},
        extras=("limits",),
        circumstances=_CAREFREE_CONTROLLERS,
    ),
)
