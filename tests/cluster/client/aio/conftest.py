import pytest

from barnabas.testing import embedded


@pytest.fixture(scope="package")
def bootstrap():
    with embedded() as running:
        yield running
