"""The kinds of deadlines of streams groups."""

from __future__ import annotations

from typing import Final

STREAMS_SESSION: Final = "streams session"
"""The member was silent for its session timeout."""
TASK_REVOCATION: Final = "task revocation"
"""The member did not give back tasks within its rebalance timeout."""
INITIAL_DELAY: Final = "initial delay"
"""The group has waited long enough for its first members."""

OF_STREAMS_MEMBER: Final = (STREAMS_SESSION, TASK_REVOCATION)
STREAMS_DEADLINES: Final = frozenset({*OF_STREAMS_MEMBER, INITIAL_DELAY})
