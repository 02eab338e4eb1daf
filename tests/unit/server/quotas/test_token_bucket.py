"""What a client may use of something: see `barnabas.server.quotas.token_bucket`."""

from __future__ import annotations

import random

from barnabas.server.quotas.token_bucket import TokenBucket


def test_who_pauses_as_long_as_told_need_not_pause_again() -> None:
    """Otherwise a loop that sleeps for the rest, which is too short for the clock, would never end."""
    rng = random.Random(1)
    for _ in range(2000):
        now, bucket = rng.uniform(0, 1e6), TokenBucket(rng.uniform(0.01, 1000), 1.0)
        bucket.is_full(now)
        bucket.take(rng.uniform(0, 3000), now)
        now += bucket.pause(now)
        assert bucket.pause(now) == 0.0
