"""Each kind of share consumer against Apache Kafka: what `tests/cluster` asks of it with Barnabas."""

from __future__ import annotations

import pytest

from tests.support.client import kinds
from tests.support.client.queue_suite import CHECKS


@pytest.mark.parametrize("name", CHECKS)
@pytest.mark.parametrize("kind", ["trio", *(pytest.param(each, marks=pytest.mark.proof) for each in kinds.KINDS[1:])])
def test_share_consumer(kafka_of_one, kind, name):
    kinds.run(kind, CHECKS[name], kafka_of_one.bootstrap)
