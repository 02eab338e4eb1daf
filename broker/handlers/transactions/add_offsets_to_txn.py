"""AddOffsetsToTxn (v0–v4): a producer adds the offsets of a group to its transaction.

v2: PRODUCER_FENCED. Producers of the second protocol version do not need this request: TxnOffsetCommit adds the
partition (KIP-890).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.broker.handlers.transactions.transaction_requests import submit, told
from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.add_offsets_to_txn import AddOffsetsToTxnRequest, AddOffsetsToTxnResponse
from barnabas.replicated.responses import OnceWaiter
from barnabas.replicated.transactions.init_producer_id import ProducerIdentity
from barnabas.server.requests.dispatch import Handler, Request

if TYPE_CHECKING:
    from barnabas.broker.handlers.cluster.find_coordinator import CoordinatorLookup
    from barnabas.broker.handlers.transactions.transaction_requests import TransactionCoordinators

_FIRST_VERSION_FENCED: Final = 2


def make_handler(parts: BrokerParts) -> Handler:
    return AddOffsetsToTxnHandler(parts.transactions.coordinators, parts.groups).handle


class AddOffsetsToTxnHandler:
    def __init__(self, coordinators: TransactionCoordinators, groups: CoordinatorLookup) -> None:
        self._coordinators: Final = coordinators
        self._groups: Final = groups

    def handle(self, request: Request[AddOffsetsToTxnRequest]) -> None:
        """Respond once the decision is committed."""
        body, groups = request.body, self._groups

        def reply(error: ErrorCode) -> None:
            request.reply(AddOffsetsToTxnResponse(error_code=told(error, request.version, _FIRST_VERSION_FENCED)))

        def fail(error: WireError) -> None:
            reply(error.code)

        waiter = OnceWaiter(reply, fail)
        partitions = frozenset([(groups.topic, groups.partition_for(body.group_id))])
        producer = ProducerIdentity(body.producer_id, body.producer_epoch)
        submit(
            self._coordinators,
            body.transactional_id,
            lambda machine, _, now_ms: machine.handle_add_partitions(
                body.transactional_id, producer, partitions, 0, waiter, now_ms, request.connection.opened_at
            ),
            waiter,
        )
