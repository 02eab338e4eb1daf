"""The trio client's own checks against brokers that serve what an older release of Apache Kafka serves."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from barnabas.protocol.kafka_releases import RELEASES
from barnabas.testing import kafka
from barnabas.testing.running import Kafka
from tests.support.client.suite import checks
from tests.support.tiers import sample

CHECKS = checks()
NEEDS = {
    "lists in settings": "2.3",
    "removed members": "2.4",
    "refused records": "2.4",
    "administration": "4.1",
    "classic: admin": "3.8",
    "consumer: commits": "4.0",
    "consumer: admin": "4.0",
    "consumer: exactly once": "4.0",
    "consumer: sharing": "4.0",
}
"""The first release that has all that a check does."""


def released(release: str) -> tuple[int, ...]:
    return tuple(map(int, release.split(".")))


@pytest.fixture(scope="module")
def running() -> Iterator[Kafka]:
    with kafka() as started:
        yield started


@pytest.mark.costly
@pytest.mark.parametrize("release", sample(RELEASES, every=10, rest=pytest.mark.proof))
async def test_client(running: Kafka, release: str) -> None:
    running.pretend(release)
    for name, check in CHECKS.items():
        if released(release) >= released(NEEDS.get(name, "2.1")):
            await check(running.bootstrap)
