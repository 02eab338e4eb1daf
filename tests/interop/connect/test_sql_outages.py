"""With errors.tolerance=all, trouble that would meet any record costs the SQL sink no record."""

from contextlib import closing, contextmanager

import pytest

from barnabas.connect.api import ConnectError
from tests.interop.connect import test_sql_connectors
from tests.interop.connect.test_sql_connectors import keyed, sink

db, mariadb = test_sql_connectors.db, test_sql_connectors.mariadb
pytestmark = pytest.mark.xdist_group("sql connectors")

CONFIG = {"insert.mode": "upsert", "pk.mode": "record_key", "pk.fields": "id"}


def statements(breaking, mending):
    @contextmanager
    def trouble(db):
        db.sql(breaking.format(db=db))
        try:
            yield
        finally:
            db.sql(mending.format(db=db))

    return trouble


def locked(statement):
    @contextmanager
    def trouble(db):
        with closing(db.connect(autocommit=False)) as connection:
            connection.cursor().execute(statement)
            yield
            connection.rollback()  # after a mere close, the server frees the locks a moment later

    return trouble


def raising(state):
    function = f"CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE SQLSTATE '{state}'; END $$"
    return statements(f"{function}; CREATE TRIGGER f BEFORE INSERT ON t EXECUTE FUNCTION f()", "DROP TRIGGER f ON t")


READ_ONLY = "ALTER ROLE {db.name}_sink SET default_transaction_read_only = "
TROUBLES = {
    ("postgresql", "revoked"): statements("REVOKE ALL ON t FROM {db.name}_sink", "GRANT ALL ON t TO {db.name}_sink"),
    ("postgresql", "read-only"): statements(READ_ONLY + "on", READ_ONLY + "off"),
    ("postgresql", "locked"): locked("LOCK TABLE t"),
    ("postgresql", "full disk"): raising("53100"),
    ("mariadb", "revoked"): statements(
        "REVOKE ALL ON {db.name}.* FROM {db.name}_sink", "GRANT ALL ON {db.name}.* TO {db.name}_sink"
    ),
    ("mariadb", "read-only"): statements("SET GLOBAL read_only = 1", "SET GLOBAL read_only = 0"),
    ("mariadb", "locked"): locked("SELECT * FROM t FOR UPDATE"),
    ("sqlite", "locked"): locked("BEGIN IMMEDIATE"),
}


def own_user(db):
    name = f"{db.name}_sink" if db.kind != "sqlite" else ""
    if db.kind == "postgresql":
        db.sql(f"CREATE ROLE {name} LOGIN PASSWORD 'p'; GRANT ALL ON t TO {name}")
        db.sql(f"ALTER ROLE {name} SET lock_timeout = 50")
    elif db.kind == "mariadb":
        db.sql(f"CREATE USER {name} IDENTIFIED BY 'p'", f"GRANT ALL ON {db.name}.* TO {name}")
        db.sql("SET GLOBAL innodb_lock_wait_timeout = 0")
    return {"connection.user": name, "connection.password": "p"} if name else {}


def outlast(db, trouble):
    db.sql("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
    first, *later = keyed(*((id, {"n": id}) for id in range(3)))
    with sink(db, CONFIG | own_user(db), tolerant=True) as driver:
        driver.put([first])
        with trouble(db):
            for _ in range(2):
                driver.restart()
                with pytest.raises(ConnectError):
                    driver.put(later)
                assert driver.reported == []
        driver.put(later)
    assert db.sql("SELECT n FROM t ORDER BY id") == [(0,), (1,), (2,)]


@pytest.mark.costly
@pytest.mark.parametrize(("db", "name"), TROUBLES, indirect=["db"])
def test_trouble_with_the_database_refuses_no_record(db, name):
    outlast(db, TROUBLES[db.kind, name])


@pytest.mark.parametrize(
    ("old", "new"), [("TO away", "away RENAME TO t"), ("COLUMN id TO x", "t RENAME COLUMN x TO id")]
)
def test_a_table_or_its_key_that_is_missing_for_a_while_refuses_no_record(db, old, new):
    outlast(db, statements(f"ALTER TABLE t RENAME {old}", f"ALTER TABLE {new}"))
