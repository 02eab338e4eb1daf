import pytest

from tests.support.connect.clickhouse.servers import Database, old_server, running


@pytest.fixture(scope="package")
def chdb_port():
    with running("chdb") as port:
        yield port


@pytest.fixture(scope="package")
def old_port():
    if old_server() is None:
        pytest.skip("ClickHouse is not installed: install the package clickhouse-server")
    with running("old") as port:
        yield port


@pytest.fixture
def db(chdb_port):
    return Database(chdb_port)


@pytest.fixture
def old(old_port):
    return Database(old_port)


@pytest.fixture(params=["db", "old"])
def either(request):
    return request.getfixturevalue(request.param)
