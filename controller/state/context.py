"""The context of a request that the controller's decision may depend on."""

from __future__ import annotations

from dataclasses import dataclass, field

from barnabas.controller.state.mutation_quota import Mutations
from barnabas.server.authentication.principal import ANONYMOUS, Principal


@dataclass(frozen=True, slots=True)
class RequestContext:
    """`version` is the request's. `now` is in seconds on a single clock, and `clock_ms` is Unix time in ms."""

    version: int
    now: float
    principal: Principal = ANONYMOUS
    """The sender. For a forwarded request this is the client, not the broker."""
    clock_ms: int = 0
    mutations: Mutations = field(default_factory=Mutations)
    """Counts the partitions that the client creates and deletes."""
