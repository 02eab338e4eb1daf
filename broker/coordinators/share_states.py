"""How a broker's features reach the share coordinator. Kafka calls this the persister."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from barnabas.metadata.log_cuts import Cut
    from barnabas.protocol.errors import WireError
    from barnabas.replicated.share_state.values import ShareKey, ShareState, StateSummary, StateWrite


class ShareStates(Protocol):
    """The stored state of all share partitions, wherever their coordinators are.

    No method waits or raises. `then` is called exactly once, perhaps before the method returns, and must not raise. It
    gets the result once that is committed, or an error. Calls may overtake each other.

    A call is repeated while its coordinator moves, loads or cannot be reached. If that lasts too long, the error is
    COORDINATOR_NOT_AVAILABLE. All other errors are final. After any error a change may have been made, by an attempt
    whose response was lost. Every call can get UNKNOWN_TOPIC_OR_PARTITION, and INVALID_REQUEST for a negative number.
    """

    def initialize(
        self,
        key: ShareKey,
        state_epoch: int,
        start_offset: int,
        then: Callable[[WireError | None], None],
        finished: Sequence[int] = (),
    ) -> None:
        """Create the state, or replace it, with only these finished ranges. FENCED_STATE_EPOCH if its epoch is higher.

        A call with the stored epoch and NO_START_OFFSET counts as a repetition, and changes nothing.
        """
        ...

    def read(
        self,
        key: ShareKey,
        leader_epoch: int,
        then: Callable[[ShareState | WireError], None],
        cuts: tuple[Cut, ...] = (),
    ) -> None:
        """Read the state, and fence the leaders of earlier epochs. State that is older than a cut ends there.

        FENCED_LEADER_EPOCH if a later leader has read it. INVALID_REQUEST if it was not initialised.
        """
        ...

    def write(self, key: ShareKey, change: StateWrite, then: Callable[[WireError | None], None]) -> None:
        """Change the state. The errors are those of `read`, and FENCED_STATE_EPOCH if it was initialised again."""
        ...

    def summarize(
        self, key: ShareKey, then: Callable[[StateSummary | WireError], None], include_finished: bool = False
    ) -> None:
        """Read the start offset and the epochs. This fences nobody."""
        ...

    def delete(self, key: ShareKey, then: Callable[[WireError | None], None]) -> None:
        """Delete the state, if there is one."""
        ...
