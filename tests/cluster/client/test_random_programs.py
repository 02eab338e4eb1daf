"""However a program uses the clients, its committed records are finished, its transactions are whole, and it ends."""

import pytest

from barnabas.testing import embedded
from tests.support.client.kinds import KINDS
from tests.support.client.programs.witness import BROKER, run_program

pytestmark = pytest.mark.cluster

IN_CI = 20


@pytest.fixture(scope="module")
def bootstrap():
    with embedded(settings=BROKER) as address:
        yield address


@pytest.mark.costly
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("seed", range(IN_CI))
def test_a_program_loses_nothing(bootstrap, kind, seed):
    run_program(bootstrap, kind, seed)


@pytest.mark.proof
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("first", range(IN_CI, 400, 20))
def test_more_programs_lose_nothing(kind, first):
    with embedded(settings=BROKER) as bootstrap:
        for seed in range(first, first + 20):
            run_program(bootstrap, kind, seed)
