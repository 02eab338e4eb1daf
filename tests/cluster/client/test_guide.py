"""Every example of the client's guide, run as it stands there, and with the other kinds of client."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from barnabas.testing import embedded
from tests.support.client.guide import EXAMPLES, GIVEN, run_example
from tests.support.client.kinds import KINDS

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def bootstrap() -> Iterator[str]:
    """A cluster with the records that the examples read."""
    with embedded() as running:
        for example in GIVEN:
            run_example(example, running)
        yield running


@pytest.mark.parametrize("example", EXAMPLES, ids=range(len(EXAMPLES)))
@pytest.mark.parametrize("kind", KINDS)
def test_the_examples_work(bootstrap: str, kind: str, example: str) -> None:
    run_example(example, bootstrap, kind)
