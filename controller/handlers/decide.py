"""Requests that the active controller decides. The response comes once the decision is committed."""

from __future__ import annotations

from collections.abc import Callable

from barnabas.controller.handlers.envelope import ForwardedRequest
from barnabas.controller.parts import ControllerParts
from barnabas.protocol.types import ZERO_UUID
from barnabas.server.requests.dispatch import Request


def make_handler(parts: ControllerParts) -> Callable[[Request], None]:
    submit = parts.driver.submit

    def handle(request: Request) -> None:
        request_id = request.id if isinstance(request, ForwardedRequest) else ZERO_UUID
        client_id = request.header.client_id or ""
        is_forwarded = isinstance(request, ForwardedRequest)
        submit(
            request.body,
            request.version,
            request.reply,
            request_id,
            request.principal,
            client_id,
            is_forwarded=is_forwarded,
        )

    return handle
