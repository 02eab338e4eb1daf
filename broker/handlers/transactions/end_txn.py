"""EndTxn (v0–v5): commits or aborts a transaction. The outcome is settled with the response, and markers follow.

v2: PRODUCER_FENCED. v4: TRANSACTION_ABORTABLE. v5: the producer gets the epoch of its next transaction (KIP-890).

A request that may be a late one closes its connection. Its producer has usually done so already. Otherwise it connects
again and repeats the request, which no error code would make it do.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from barnabas.broker.handlers.transactions.transaction_requests import submit, told
from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.end_txn import EndTxnRequest, EndTxnResponse
from barnabas.replicated.responses import OnceWaiter
from barnabas.replicated.transactions.init_producer_id import ProducerIdentity
from barnabas.server.requests.dispatch import Handler, Request

if TYPE_CHECKING:
    from barnabas.broker.handlers.transactions.transaction_requests import TransactionCoordinators
    from barnabas.broker.produce.producer_ids import ProducerIds
    from barnabas.broker.transactions.commit_hold import CommitHold

_FIRST_VERSION_FENCED: Final = 2
_FIRST_VERSION_WITH_EPOCH_BUMP: Final = 5


def make_handler(parts: BrokerParts) -> Handler:
    own = parts.transactions
    return EndTxnHandler(own.coordinators, own.producer_ids, parts.may_be_cut_off, own.after_markers, own.hold).handle


class EndTxnHandler:
    def __init__(
        self,
        coordinators: TransactionCoordinators,
        producer_ids: ProducerIds,
        may_be_cut_off: Callable[[], bool],
        after_markers: Callable[[str, Callable[[], None]], None],
        hold: CommitHold,
    ) -> None:
        self._hold: Final = hold
        self._after_markers: Final = after_markers
        self._may_be_cut_off: Final = may_be_cut_off
        self._coordinators: Final = coordinators
        self._producer_ids: Final = producer_ids

    def handle(self, request: Request[EndTxnRequest]) -> None:
        """Respond once the outcome is committed."""
        body = request.body
        transactional_id = body.transactional_id
        version = 2 if request.version >= _FIRST_VERSION_WITH_EPOCH_BUMP else 0
        producer = ProducerIdentity(body.producer_id, body.producer_epoch)

        def admit(new_producer_id: int | None) -> None:
            if body.committed:
                self._hold.admit_commit(transactional_id, lambda: decide(new_producer_id))
            else:
                self._hold.make_way(transactional_id)
                decide(new_producer_id)

        def decide(new_producer_id: int | None) -> None:
            submit(
                self._coordinators,
                transactional_id,
                lambda machine, _, now_ms: machine.handle_end_transaction(
                    transactional_id,
                    producer,
                    commit=body.committed,
                    version=version,
                    new_producer_id=new_producer_id,
                    connected_at=request.connection.opened_at,
                    waiter=waiter,
                    now_ms=now_ms,
                ),
                waiter,
            )

        def reply(after: ProducerIdentity) -> None:
            response = EndTxnResponse(producer_id=after.producer_id, producer_epoch=after.epoch)
            self._after_markers(transactional_id, lambda: request.reply(response))

        def fail(error: WireError) -> None:
            if error.code is ErrorCode.NETWORK_EXCEPTION:
                request.connection.hang_up("it is too old to end a transaction")
                return
            # The transaction may have begun at a new coordinator, and clients take most refusals as fatal.
            code = ErrorCode.NOT_COORDINATOR if self._may_be_cut_off() else error.code
            request.reply(EndTxnResponse(error_code=told(code, request.version, _FIRST_VERSION_FENCED)))

        waiter = OnceWaiter(reply, fail)
        if self._needs_producer_id(transactional_id, producer.epoch, version):
            self._producer_ids.get(admit)
        else:
            admit(None)

    def _needs_producer_id(self, transactional_id: str, epoch: int, version: int) -> bool:
        try:
            machine = self._coordinators.shard(transactional_id).machine
        except WireError:
            return False
        return machine.end_needs_producer_id(transactional_id, epoch, version)
