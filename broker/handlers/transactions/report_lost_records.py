"""ReportLostRecords (v0): partitions have lost records, and one transaction coordinator must know that.

A request that names only the coordinator's own partition concerns all its producers.
"""

from __future__ import annotations

from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.report_lost_records import ReportLostRecordsRequest, ReportLostRecordsResponse
from barnabas.replicated.responses import OnceWaiter
from barnabas.replicated.transactions.init_producer_id import ProducerIdentity
from barnabas.server.requests.dispatch import Handler, Request


def make_handler(parts: BrokerParts) -> Handler:
    def handle(request: Request[ReportLostRecordsRequest]) -> None:
        new, coordinators = ReportLostRecordsResponse, parts.transactions.coordinators
        lost = [
            ((each.topic, each.partition), [ProducerIdentity(it.producer_id, it.producer_epoch) for it in each.open])
            for each in request.body.partitions
        ]

        def reply(committed: list[tuple[int, int]]) -> None:
            request.reply(new(committed=[new.Committed(index=index, producer_id=it) for index, it in committed]))

        waiter = OnceWaiter(reply, lambda error: request.reply(new(error_code=error.code)))
        try:
            shard = coordinators.shard_at(request.body.coordinator)
        except WireError as error:
            waiter.fail(error)
            return
        if [each for each, _ in lost] == [(coordinators.topic, shard.partition)]:
            shard.submit(lambda machine, _, now_ms: machine.handle_lost_state(waiter, now_ms), waiter)
        else:
            shard.submit(lambda machine, _, now_ms: machine.handle_lost_records(lost, waiter, now_ms), waiter)

    return handle
