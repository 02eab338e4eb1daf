"""Requests for the quorum of the metadata log: see `server/quorum/handlers.py`. A fetch is also a sign of life."""

from __future__ import annotations

from collections.abc import Callable

from barnabas.controller.parts import ControllerParts
from barnabas.protocol.messages.fetch import FetchRequest
from barnabas.server.requests.dispatch import Request


def make_handler(parts: ControllerParts) -> Callable[[Request], None]:
    def handle(request: Request) -> None:
        if isinstance(body := request.body, FetchRequest):
            parts.driver.fetched(max(body.replica_id, body.replica_state.replica_id))  # each version has one of them
        parts.quorum.handle(request)

    return handle
