"""The context of a request that the controller's decision may depend on."""

from __future__ import annotations

import msgspec

from barnabas.controller.state.mutation_quota import Mutations
from barnabas.runtime.principal import ANONYMOUS, Principal


class RequestContext(msgspec.Struct, frozen=True):
    """`version` is the request's. `now` is in seconds on a single clock, and `clock_ms` is Unix time in ms."""

    version: int
    now: float
    principal: Principal = ANONYMOUS
    """The sender. For a forwarded request this is the client, not the broker."""
    clock_ms: int = 0
    mutations: Mutations = msgspec.field(default_factory=Mutations)
    """Counts the partitions that the client creates and deletes."""
