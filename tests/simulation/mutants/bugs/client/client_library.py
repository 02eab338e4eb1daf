"""Bugs of the clients, which their own simulation shows."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from barnabas.client.consumer import fetcher
from barnabas.client.groups.classic_member import ClassicMember
from barnabas.client.network import connection
from barnabas.client.network.connection_core import ConnectionCore
from barnabas.client.positions import Position
from barnabas.client.producer import transactions
from barnabas.client.producer.accumulator import Batcher
from barnabas.protocol.api_keys import API_VERSIONS, ApiKey
from barnabas.protocol.errors import ErrorCode
from tests.simulation.client.conversation import run_client_seed
from tests.simulation.client.cut_logs import run_cut_logs_seed
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped


def _move_all_cursors(original: Callable[..., None], position: Position, offset: int, epoch: int = -1) -> None:
    cursor = getattr(position, "cursor", None)
    original(position, offset, epoch)
    if cursor is not None:
        cursor.offset, position.cursor = offset, cursor


def _newest(core: ConnectionCore, api_key: ApiKey, most: int | None = None) -> int:
    return API_VERSIONS[api_key].max_stable if most is None else most


def _is_retriable(code: ErrorCode) -> bool:
    return code.retriable


def _take_it_as_it_is(member: Any, *_: object) -> bool:
    member._returned_to_lead = False
    return False


def _trust_the_first_look(original: Callable[..., None], member: Any, topics: Any, now: float) -> None:
    member._counts = {name: topic.partitions for name, topic in topics.items()} | member._counts
    original(member, topics, now)


def _bug(name: str, *patches: Patch, seed: int = 1, **more: Any) -> Mutant:
    return Mutant(name, patches, seed=seed, alone=run_client_seed, **more)


MUTANTS: Final = (
    Mutant(
        "a reset moves on from where the user was",
        (wrapped(Position, "go_to", _move_all_cursors),),
        promise="is committed up to .* is to be done",
        seed=30,
        alone=run_cut_logs_seed,
    ),
    _bug(
        "requests are sent in the newest version",
        Patch(ConnectionCore, "choose_version", _newest),
        promise="no send was acknowledged",
        seed=2,
    ),
    _bug(
        "an error of the server ends a consumer",
        Patch(fetcher, "may_pass", _is_retriable),
        promise="a consumer failed: .*UNKNOWN_SERVER_ERROR",
        in_ci=True,
    ),
    _bug(
        "a broker that lost a producer's batches gets no more",
        Patch(Batcher, "_has_lost_before", nothing),
        promise="failed: .*OUT_OF_ORDER_SEQUENCE_NUMBER",
    ),
    _bug(
        "an abort without an answer is followed by another epoch",
        Patch(transactions.Transactions, "_abort_again", transactions.Transactions._initialise),
        promise="a lone producer was told: .*PRODUCER_FENCED",
    ),
    _bug(
        "a static leader does not look what was added while it was away",
        Patch(ClassicMember, "_compare", _take_it_as_it_is),
        wrapped(ClassicMember, "described", _trust_the_first_look),
        promise="nobody was given",
        seed=8,
    ),
    _bug("throttle times are ignored", Patch(connection, "_LONGEST_PAUSE", 0.0), promise="before the broker wanted it"),
)
