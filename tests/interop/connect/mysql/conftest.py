import functools

import pytest

from tests.support.connect import mariadb_server
from tests.support.connect.mariadb_server import BINLOG, GTIDS, MYSQLD, running_mariadb, running_mysql
from tests.support.skips import DOES_NOT_APPLY


@pytest.fixture(scope="package", params=["mariadb", pytest.param("mysql", marks=pytest.mark.proof)])
def flavor(request):
    return request.param


@pytest.fixture(scope="package")
def running(flavor):
    """Starts a server, with further options."""
    if flavor == "mysql":
        if not MYSQLD.exists():
            pytest.skip("MySQL is not installed: run `make mysql-server`")
        return functools.partial(running_mysql, *BINLOG, *GTIDS)
    if lacking := mariadb_server.missing():
        pytest.skip(lacking)
    return functools.partial(running_mariadb, *BINLOG)


@pytest.fixture(scope="package")
def server(running):
    with running("--default-time-zone=+05:45") as server:
        yield server


@pytest.fixture
def db(server):
    return server.new_database()


@pytest.fixture
def only(flavor):
    def skip_unless(wanted):
        if wanted not in (None, flavor):
            pytest.skip(f"{DOES_NOT_APPLY} only {wanted} has this")

    return skip_unless
