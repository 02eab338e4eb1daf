"""UnregisterController (KIP-1312): forgets a controller that has stopped and will not come back.

A voter is refused here, because only the quorum knows who votes. The active controller decides the rest.
"""

from __future__ import annotations

from collections.abc import Callable

from barnabas.controller.handlers import decide
from barnabas.controller.parts import ControllerParts
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.unregister_controller import UnregisterControllerRequest, UnregisterControllerResponse
from barnabas.server.requests.dispatch import Request


def make_handler(parts: ControllerParts) -> Callable[[Request[UnregisterControllerRequest]], None]:
    decided = decide.make_handler(parts)

    def handle(request: Request[UnregisterControllerRequest]) -> None:
        controller_id = request.body.controller_id
        if parts.driver.active and parts.quorum.is_voter(controller_id):
            reason = f"Controller {controller_id} is a voter of the quorum. Remove it from the voters first."
            request.reply(UnregisterControllerResponse(error_code=ErrorCode.INVALID_REQUEST, error_message=reason))
        else:
            decided(request)

    return handle
