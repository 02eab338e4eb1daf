"""HoldCommits (v0): a backup begins or releases a hold on this broker's commits (`transactions/commit_hold.py`).

A release gets REQUEST_TIMED_OUT if the hold has ended before it.
"""

from __future__ import annotations

from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.hold_commits import HoldCommitsRequest, HoldCommitsResponse
from barnabas.replicated.responses import OnceWaiter
from barnabas.server.requests.dispatch import Handler, Request


def make_handler(parts: BrokerParts) -> Handler:
    hold = parts.transactions.hold

    def handle(request: Request[HoldCommitsRequest]) -> None:
        def grant(granted: tuple[int, list[int]]) -> None:
            request.reply(HoldCommitsResponse(hold=granted[0], coordinators=granted[1]))

        if request.body.release:
            has_lasted = hold.release(request.body.release)
            request.reply(HoldCommitsResponse(error_code=ErrorCode.NONE if has_lasted else ErrorCode.REQUEST_TIMED_OUT))
        else:
            hold.begin(OnceWaiter(grant, lambda error: request.reply(HoldCommitsResponse(error_code=error.code))))

    return handle
