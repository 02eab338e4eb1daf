"""Requests for the quorum of the metadata log: see `server/quorum/handlers.py`. A fetch is also a sign of life."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from barnabas.controller.parts import ControllerParts
from barnabas.controller.policy.gate import PolicyGate
from barnabas.controller.policy.questions import cluster_defaults
from barnabas.controller.state.state import ControllerState
from barnabas.protocol.messages.describe_quorum import DescribeQuorumRequest, DescribeQuorumResponse
from barnabas.protocol.messages.fetch import FetchRequest
from barnabas.runtime.settings.definitions import value_text
from barnabas.server.requests.dispatch import Request


def make_handler(parts: ControllerParts) -> Callable[[Request], None]:
    def handle(request: Request) -> None:
        if isinstance(body := request.body, FetchRequest):
            parts.driver.fetched(max(body.replica_id, body.replica_state.replica_id))  # each version has one of them
        elif isinstance(body, DescribeQuorumRequest) and (gate := parts.driver.gate) is not None:
            request.amend(partial(_add_policy, gate, parts.driver.controller.state))
        parts.quorum.handle(request)

    return handle


def _add_policy(gate: PolicyGate, state: ControllerState, response: DescribeQuorumResponse) -> None:
    response.policy_url, response.policy_trouble = gate.url, gate.trouble or ""
    response.policy_defaults = [f"{name}={value_text(value)}" for name, value in cluster_defaults(state).items()]
