"""How long an answer of the cluster may be shown. Nothing tells the console when a user loses a right."""

from __future__ import annotations

from typing import Final

import trio

TRUST_SECONDS: Final = 14.0
"""For Kafka's users, from the moment of the question. A changed ACL has one more second to reach the brokers."""
TOO_SLOW: Final = "it is too slow to be sure that you still have the permissions. The `barnabas` command waits longer"


class Age:
    """Make one before asking."""

    def __init__(self) -> None:
        self._began: Final = _now()

    @property
    def seconds(self) -> float:
        return _now() - self._began


def _now() -> float:
    return trio.current_time()
