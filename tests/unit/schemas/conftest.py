import pytest

from tests.support.registry.registry_server import registry_in_thread


@pytest.fixture(scope="package")
def url():
    with registry_in_thread() as address:
        yield address
