"""The context of a request that the controller's decision may depend on."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from barnabas.controller.state.mutation_quota import Mutations
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.records import MetadataRecord
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.runtime.principal import ANONYMOUS, Principal


class Policy:
    """Judges the records of one item of a request. This one allows everything; see `controller/policy/`."""

    def refusal(self, state: ControllerState, records: Sequence[MetadataRecord]) -> str | None:
        """The reason against these records, if there is one."""
        return None

    def check(self, state: ControllerState, records: Sequence[MetadataRecord]) -> None:
        """Raises POLICY_VIOLATION if there is a reason against these records."""
        if (reason := self.refusal(state, records)) is not None:
            raise WireError(ErrorCode.POLICY_VIOLATION, reason)


class RequestContext(msgspec.Struct, frozen=True):
    """`version` is the request's. `now` is in seconds on a single clock, and `clock_ms` is Unix time in ms."""

    version: int
    now: float
    principal: Principal = ANONYMOUS
    """The sender. For a forwarded request this is the client, not the broker."""
    clock_ms: int = 0
    mutations: Mutations = msgspec.field(default_factory=Mutations)
    """Counts the partitions that the client creates and deletes."""
    policy: Policy = Policy()
    is_forwarded: bool = False
    """A broker has checked the request and passed it on."""
