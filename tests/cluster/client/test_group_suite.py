"""Subscriptions, assignors and other protocol types against Barnabas. `tests/interop` runs them with Apache Kafka."""

from __future__ import annotations

import pytest

from barnabas.testing import embedded
from tests.support.client import kinds
from tests.support.client.group_suite import EXAMPLES, checks
from tests.support.client.guide import GIVEN, run_example

pytestmark = pytest.mark.cluster

CHECKS = checks()
QUICK_HEARTBEATS = {"group.consumer.min.heartbeat.interval.ms": 100, "group.consumer.heartbeat.interval.ms": 200}


@pytest.fixture(scope="module")
def bootstrap():
    with embedded(settings=QUICK_HEARTBEATS) as running:
        for example in GIVEN:
            run_example(example, running)
        yield running


@pytest.mark.costly
@pytest.mark.turns("kind")
@pytest.mark.parametrize("name", CHECKS)
@pytest.mark.parametrize("kind", kinds.KINDS)
def test_groups(bootstrap, kind, name):
    kinds.run(kind, CHECKS[name], bootstrap)


@pytest.mark.parametrize("example", EXAMPLES, ids=range(len(EXAMPLES)))
@pytest.mark.parametrize("kind", kinds.KINDS)
def test_the_examples_work(bootstrap, kind, example):
    run_example(example, bootstrap, kind)
