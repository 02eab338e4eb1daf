"""The parts of a controller that its handlers use."""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from barnabas.controller.driver import ControllerDriver
from barnabas.server.quorum.handlers import QuorumHandlers
from barnabas.server.requests.dispatch import ApiTable


class ControllerParts(msgspec.Struct, frozen=True):
    """`leader_id` returns the active controller, or -1 if none is known. `table` has the handlers."""

    driver: ControllerDriver
    quorum: QuorumHandlers
    leader_id: Callable[[], int]
    table: ApiTable
