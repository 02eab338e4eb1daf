"""Requests for the quorum of the metadata log: see `server/quorum/handlers.py`."""

from __future__ import annotations

from collections.abc import Callable

from barnabas.controller.parts import ControllerParts
from barnabas.server.requests.dispatch import Request


def make_handler(parts: ControllerParts) -> Callable[[Request], None]:
    return parts.quorum.handle
