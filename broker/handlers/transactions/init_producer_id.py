"""InitProducerId (v0–v5): an id and an epoch for an idempotent producer, or for one that takes over a transactional id.

v3: the producer names its id and epoch to get the next epoch. Without a transactional id it gets a new id instead, as
in Kafka. v4: PRODUCER_FENCED. (v6, two-phase commit, is not stable in Kafka 4.3.)
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.broker.handlers.transactions.transaction_requests import submit, told
from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from barnabas.replicated.responses import OnceWaiter, Waiter
from barnabas.replicated.transactions.init_producer_id import Initialization, ProducerIdentity
from barnabas.server.requests.dispatch import Handler, Request

if TYPE_CHECKING:
    from barnabas.broker.handlers.transactions.transaction_requests import TransactionCoordinators
    from barnabas.broker.produce.producer_ids import ProducerIds

_NONE: Final = -1
_FIRST_VERSION_FENCED: Final = 4


def make_handler(parts: BrokerParts) -> Handler:
    return InitProducerIdHandler(
        parts.transactions.producer_ids,
        parts.transactions.coordinators,
        parts.transactions.after_sync,
        parts.transactions.hold.make_way,
        max_timeout_ms=parts.config.transaction_max_timeout_ms,
    ).handle


class InitProducerIdHandler:
    def __init__(
        self,
        producer_ids: ProducerIds,
        coordinators: TransactionCoordinators,
        after_sync: Callable[[str, Waiter], None],
        make_way: Callable[[str], None],
        *,
        max_timeout_ms: int,
    ) -> None:
        """`max_timeout_ms` is the limit for a transaction."""
        self._producer_ids: Final = producer_ids
        self._coordinators: Final = coordinators
        self._after_sync: Final = after_sync
        self._make_way: Final = make_way
        self._max_timeout_ms: Final = max_timeout_ms

    def handle(self, request: Request[InitProducerIdRequest]) -> None:
        """Respond now, when the controller has granted a block of ids, or when the coordinator's decision is
        committed.
        """
        body = request.body
        error = check(body)
        if error:
            request.reply(_refusal(error))
        elif body.transactional_id is None:
            self._producer_ids.get(partial(_reply, request))
        elif not 0 < body.transaction_timeout_ms <= self._max_timeout_ms:
            request.reply(_refusal(ErrorCode.INVALID_TRANSACTION_TIMEOUT))
        else:
            self._initialize(request, body.transactional_id)

    def _initialize(self, request: Request[InitProducerIdRequest], transactional_id: str) -> None:
        body = request.body
        expected = None if body.producer_id == _NONE else ProducerIdentity(body.producer_id, body.producer_epoch)

        def decide(producer_id: int | None) -> None:
            self._make_way(transactional_id)
            submit(
                self._coordinators,
                transactional_id,
                lambda machine, _, now_ms: machine.handle_init_producer_id(
                    transactional_id, body.transaction_timeout_ms, expected, producer_id, waiter, now_ms
                ),
                waiter,
            )

        def reply(made: Initialization) -> None:
            metadata = made.metadata
            response = InitProducerIdResponse(producer_id=metadata.producer_id, producer_epoch=metadata.producer_epoch)
            if made.ask_again:
                request.reply(_refusal(ErrorCode.CONCURRENT_TRANSACTIONS))
            elif expected is None:
                self._after_sync(transactional_id, OnceWaiter(lambda _: request.reply(response), fail))
            else:
                request.reply(response)

        def fail(error: WireError) -> None:
            request.reply(_refusal(told(error.code, request.version, _FIRST_VERSION_FENCED)))

        waiter = OnceWaiter(reply, fail)
        try:
            machine = self._coordinators.shard(transactional_id).machine
        except WireError as error:
            waiter.fail(error)
            return
        if machine.init_needs_producer_id(transactional_id, expected):
            self._producer_ids.get(decide)
        else:
            decide(None)


def check(body: InitProducerIdRequest) -> ErrorCode:
    """NONE if the request is valid."""
    if (body.producer_id == _NONE) != (body.producer_epoch == _NONE) or body.transactional_id == "":
        return ErrorCode.INVALID_REQUEST
    return ErrorCode.NONE


def _reply(request: Request[InitProducerIdRequest], producer_id: int | None) -> None:
    if producer_id is None:
        request.reply(_refusal(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
    else:
        request.reply(InitProducerIdResponse(producer_id=producer_id, producer_epoch=0))


def _refusal(error: ErrorCode) -> InitProducerIdResponse:
    return InitProducerIdResponse(error_code=error, producer_id=_NONE, producer_epoch=_NONE)
