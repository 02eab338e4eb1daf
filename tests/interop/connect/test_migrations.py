"""A fixed sample of `make migrations`: both copies follow each migration, with no command."""

import pytest

from tests.support.connect import mariadb_server, postgres_server
from tests.support.connect.copies.servers import running_servers
from tests.support.connect.migrations.drawn import Life
from tests.support.connect.migrations.run import check

pytestmark = pytest.mark.cluster


@pytest.mark.parametrize(("seed", "source"), [(4, "postgres"), pytest.param(5, "mariadb", marks=pytest.mark.costly)])
def test_the_copies_follow_drawn_migrations(seed, source):
    if lacking := postgres_server.missing() or mariadb_server.missing():
        pytest.skip(lacking)
    with running_servers() as servers:
        servers.allow_any_schema()
        check(servers, Life(seed, source), migrations=3)


@pytest.mark.costly
def test_a_copy_that_is_spoiled_meanwhile_ends_equal_or_shows_that_it_is_not():
    if lacking := postgres_server.missing() or mariadb_server.missing():
        pytest.skip(lacking)
    with running_servers(compares=True) as servers:
        servers.allow_any_schema()
        mishaps, alarms = check(servers, Life(4, "postgres"), migrations=2, with_mishaps=True)
    assert (len(mishaps) > 2, bool(alarms)) == (True, True)
