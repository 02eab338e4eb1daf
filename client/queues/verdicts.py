"""What a handler of `ShareConsumer.run` raises if it knows more about a job than the policy does."""

from __future__ import annotations

from typing import Final

from barnabas.client.dead_letters.retry import Retry


class Postponed(Exception):
    """The job has not run, so this is no failure. It stays locked, and its handler is called again after `seconds`."""

    def __init__(self, seconds: float) -> None:
        self.seconds: Final = seconds


class FailedWith(Exception):
    """The job has failed with `error`, and has a policy of its own."""

    def __init__(self, error: Exception, retry: Retry) -> None:
        self.error: Final = error
        self.retry: Final = retry
