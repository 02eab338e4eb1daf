from itertools import count

import pytest

import barnabas.testing

_NUMBERS = count()


@pytest.fixture(scope="module")
def kafka():
    with barnabas.testing.kafka(settings={"log.retention.ms": "-1"}) as running:
        yield running


@pytest.fixture
def topic(kafka):
    """A new topic with two partitions."""
    name = f"topic_{next(_NUMBERS)}"
    kafka.create_topic(name, 2)
    return name
