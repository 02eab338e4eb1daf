"""Quotas of clients: which one counts, and how long a client pauses."""

from __future__ import annotations

import random

import pytest

from barnabas.metadata.quotas import QuotasImage, entity_of
from barnabas.metadata.records import ClientQuotaRecord
from barnabas.server.quotas.limits import ClientQuotas, Quota
from barnabas.server.quotas.token_bucket import TokenBucket

PRODUCED, CONSUMED, WORKED = "producer_byte_rate", "consumer_byte_rate", "request_percentage"


def image(*limits: tuple[dict[str, str | None], str, float]) -> QuotasImage:
    quotas = QuotasImage()
    for names, key, value in limits:
        quotas = quotas.changed_by(ClientQuotaRecord(entity=entity_of(names), key=key, value=value))
    return quotas


def test_a_bucket_lets_a_burst_through() -> None:
    bucket = TokenBucket(2.0, 11.0)
    assert bucket.is_full(1000.0)
    bucket.take(22, 1000.0)
    assert bucket.pause(1000.0) == 0
    bucket.take(6, 1000.0)
    assert bucket.pause(1000.0) == 3
    assert bucket.pause(1002.0) == 1
    assert not bucket.is_full(1013.0)
    assert bucket.is_full(1014.0)
    bucket.take(30, 1014.0)
    bucket.limit = 8.0
    assert bucket.pause(1014.0) == 1, "another limit changes the pause, not what was used"


@pytest.mark.parametrize("seed", range(5))
def test_a_client_that_pauses_gets_its_limit_and_not_more(seed: int) -> None:
    rng, bucket = random.Random(seed), TokenBucket(100.0, 10.0)
    now = used = 0.0
    while now < 5000:
        amount = rng.choice((1, 10, 100, 20_000))
        bucket.take(amount, now)
        used += amount
        now += max(bucket.pause(now), 0.001)
    assert used / now == pytest.approx(100, rel=0.01)


def limited(key: str, value: float, windows: int = 11) -> ClientQuotas:
    quotas = ClientQuotas(windows, 1.0)
    quotas.configure(image(({"client-id": None}, key, value)))
    return quotas


@pytest.mark.parametrize("windows", [1, 2, 11])
def test_a_consumer_gains_nothing_by_reconnecting(windows: int) -> None:
    quotas, read = limited(CONSUMED, 1000.0, windows), 0
    for step in range(1000):
        size = quotas.may_consume(quotas.account("u", "c", 0.0), step / 10, has_paused=False)
        assert size is not None
        assert quotas.pause_after(quotas.account("u", "c", 0.0), step / 10, consumed=size) <= 1.001
        read += size
    assert 90_000 <= read <= 1000 * (windows + 100)


def test_consumers_that_share_a_quota_take_turns() -> None:
    quotas = limited(CONSUMED, 1000.0)
    read, wakes = [0] * 3, [0.0] * 3
    while (now := min(wakes)) < 1000:
        number = wakes.index(now)
        size = quotas.may_consume(quotas.account("u", "c", 0.0), now, has_paused=now > 0) or 0
        read[number] += size
        wakes[number] = now + quotas.pause_after(quotas.account("u", "c", 0.0), now, consumed=size)
    assert sum(read) == pytest.approx(1_000_000, rel=0.02)
    assert min(read) > 300_000


def test_a_huge_batch_is_paid_off_in_short_pauses() -> None:
    quotas = limited(CONSUMED, 1000.0)
    assert quotas.pause_after(quotas.account("u", "c", 0.0), 0.0, consumed=110_000) == 11
    assert quotas.may_consume(quotas.account("u", "c", 0.0), 80.0, has_paused=True) == 0
    assert quotas.may_consume(quotas.account("u", "c", 0.0), 100.0, has_paused=False) == 1000


def test_producers_that_never_paused_leave_no_debt_of_hours() -> None:
    quotas = limited(PRODUCED, 1000.0)
    pauses = [quotas.produced(quotas.account("u", "c", 0.0), 20_000, 5.0 * run) for run in range(1000)]
    assert max(pauses) == 140, "the requests of the last 20 + 11 seconds"
    assert quotas.produced(quotas.account("u", "c", 0.0), 100, 5040.0) == 0


def test_a_producer_that_pauses_gets_its_limit() -> None:
    quotas, rng = limited(PRODUCED, 100.0), random.Random(1)
    now = used = 0.0
    while now < 50_000:
        size = rng.choice((1, 10, 100, 20_000))
        used += size
        now += max(quotas.produced(quotas.account("u", "c", 0.0), size, now), 0.001)
    assert used / now == pytest.approx(100, rel=0.01)


def test_the_most_specific_quota_counts() -> None:
    """Each of these has a value of its own, and they are taken away one by one."""
    entities: list[dict[str, str | None]] = [
        {"user": "u", "client-id": "c"},
        {"user": "u", "client-id": None},
        {"user": "u"},
        {"user": None, "client-id": "c"},
        {"user": None, "client-id": None},
        {"user": None},
        {"client-id": "c"},
        {"client-id": None},
    ]
    quota = Quota(PRODUCED, lambda limit: TokenBucket(limit, 10.0))
    for first in range(len(entities)):
        left = [(names, PRODUCED, float(value)) for value, names in enumerate(entities, 1) if value > first]
        random.Random(first).shuffle(left)
        quota.configure(image(*left, ({"user": "other", "client-id": "c"}, PRODUCED, 99.0), ({}, CONSUMED, 98.0)))
        found = quota.of("u", "c", 0.0)
        assert found is not None
        assert found.limit == first + 1
    quota.configure(image())
    assert quota.of("u", "c", 0.0) is None


def test_who_shares_a_quota() -> None:
    quota = Quota(PRODUCED, lambda limit: TokenBucket(limit, 10.0))

    def shared(one: tuple[str, str], other: tuple[str, str]) -> bool:
        return quota.of(*one, 0.0) is quota.of(*other, 0.0)

    quota.configure(image(({"user": None}, PRODUCED, 1.0)))
    assert shared(("u", "c"), ("u", "d"))
    assert not shared(("u", "c"), ("v", "c"))
    quota.configure(image(({"client-id": "c"}, PRODUCED, 1.0)))
    assert shared(("u", "c"), ("v", "c"))
    quota.configure(image(({"user": "u", "client-id": None}, PRODUCED, 1.0)))
    assert not shared(("u", "c"), ("u", "d"))


def test_clients_that_are_gone_are_forgotten() -> None:
    quotas = ClientQuotas(11, 1.0)
    quotas.configure(image(({"client-id": None}, PRODUCED, 1.0)))
    for number in range(10_000):
        quotas.produced(quotas.account("u", f"client-{number}", number / 10), 1, number / 10)
    assert len(quotas._produced._buckets) < 1000


def test_the_longest_pause_counts() -> None:
    quotas = ClientQuotas(11, 1.0)
    assert not quotas.is_on
    quotas.configure(
        image(({"user": "u"}, PRODUCED, 10.0), ({"user": "u"}, WORKED, 1.0), ({"user": "u"}, CONSUMED, 9.0))
    )
    assert quotas.is_on
    assert quotas.produced(quotas.account("v", "c", 0.0), 10**9, 0.0) == 0
    assert quotas.pause_after(quotas.account("u", "c", 0.0), 0.0, consumed=100, asked=0.5) == pytest.approx(
        100 / 9 - 10
    )
    assert quotas.produced(quotas.account("u", "c", 0.0), 200, 0.0) == 10
    assert quotas.pause_after(quotas.account("u", "c", 0.0), 0.0, has_produced=True, asked=0.5) == 10
    quotas.worked(quotas.account("u", "c", 0.0), 60.0, 0.0)
    assert quotas.pause_after(quotas.account("u", "c", 0.0), 0.0) == 1, "no longer than a window"
    assert quotas.pause_after(quotas.account("u", "c", 0.0), 0.0, asked=3) == 3
    counted = {key: count for key, count in quotas.throttled.items() if count}
    assert counted == {CONSUMED: 1, PRODUCED: 1, WORKED: 1, "controller_mutation_rate": 1}
    quotas.configure(image())
    assert not quotas.is_on


def test_an_account_is_out_of_date_once_its_bucket_is_forgotten():
    quotas = ClientQuotas(11, 1.0)
    quotas.configure(QuotasImage({(("client-id", None),): {PRODUCED: 100.0}}))
    kept = quotas.account("u", "quiet", 0.0)
    assert kept.edition == quotas.edition
    for number in range(200):
        quotas.account("u", f"client-{number}", 0.0)
    assert quotas.account("u", "quiet", 0.0).produced is not kept.produced
    assert kept.edition != quotas.edition
