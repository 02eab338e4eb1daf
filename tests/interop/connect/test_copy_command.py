"""`barnabas copy`, as a user runs it, with real databases."""

import contextlib
import json
import os
import subprocess
from decimal import Decimal

import pytest
from pyiceberg.catalog.sql import SqlCatalog

from barnabas import testing
from tests.support.cli.dev_harness import COMMAND
from tests.support.connect import mariadb_server, postgres_server
from tests.support.connect.clickhouse import servers as clickhouse
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import WorkerProcess
from tests.support.waiting import SECONDS, eventually

pytestmark = [pytest.mark.cluster, pytest.mark.costly]

PASSWORD = postgres_server.PASSWORD
MADE = "SELECT slot_name FROM pg_replication_slots WHERE database = current_database() UNION ALL "
MADE += "SELECT pubname FROM pg_publication"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("copies")


@pytest.fixture(scope="module")
def rest(folder):
    with testing.kafka() as kafka:
        settings = distributed_settings(kafka.bootstrap, "copies")
        settings |= {"barnabas.connect.allowed.paths": str(folder), "offset.flush.interval.ms": "500"}
        with WorkerProcess(folder / "worker", settings) as worker:
            yield worker.rest


@pytest.fixture(scope="module")
def mariadb():
    if lacking := mariadb_server.missing():
        pytest.skip(lacking)
    with mariadb_server.running_mariadb(*mariadb_server.BINLOG) as server:
        yield server


@pytest.fixture
def copy(rest):
    def run(*words, code=0, target_password=PASSWORD):
        variables = {"BARNABAS_SOURCE_PASSWORD": PASSWORD, "BARNABAS_TARGET_PASSWORD": target_password}
        variables |= {"BARNABAS_CONNECT_URL": rest.url}
        pipes = {"stdin": subprocess.DEVNULL, "capture_output": True, "text": True}
        done = subprocess.run([*COMMAND, "copy", *words], env=os.environ | variables, timeout=2 * SECONDS, **pipes)
        print(said := done.stdout + done.stderr)
        assert (done.returncode, PASSWORD in said) == (code, False)
        return done.stdout if "--json" in words else said

    yield run
    for name in rest.ok("GET", "/connectors"):
        rest.ok("DELETE", f"/connectors/{name}")


def url(database, kind="postgresql", user=None):
    return f"{kind}://{user or database.user}@127.0.0.1:{database.port}/{database.name}"


@contextlib.contextmanager
def target_of(kind, server, folder):
    """Its arguments, its password, and a function that reads the orders."""
    if kind == "sql":
        with server.new_database() as database:
            yield [url(database)], PASSWORD, lambda: database.sql("SELECT id, total FROM orders ORDER BY id")
    elif kind == "clickhouse":
        with clickhouse.running("chdb") as port:
            database, query = clickhouse.Database(port), "SELECT id, toString(total) FROM $.orders FINAL ORDER BY id"
            address = f"clickhouse://127.0.0.1:{port}/{database.name}"
            yield [address], clickhouse.PASSWORD, lambda: [(id, Decimal(it)) for id, it in database.rows(query)]
    else:
        (lake := folder / "lake").mkdir()

        def read():
            rows = catalog.load_table("public.orders").scan().to_arrow().to_pylist()
            return sorted((row["id"], row["total"]) for row in rows)

        with SqlCatalog("iceberg", uri=f"sqlite:///{lake}/catalog.db") as catalog:
            yield [f"iceberg://{lake}", "--target-set", "iceberg.control.commit.interval-ms=500"], "", read


@pytest.mark.parametrize("kind", ["sql", "iceberg", "clickhouse"])
def test_a_copy_is_exact_follows_changes_and_begins_anew_after_a_delete(copy, postgres_server, postgres, folder, kind):
    def catch_up():
        wanted = postgres.sql("SELECT id, total FROM orders ORDER BY id")
        eventually(lambda: read() == wanted, "the copy equals its source", pause=0.3)

    postgres.sql(
        """CREATE TABLE orders (id int PRIMARY KEY, total numeric(9, 2), at timestamptz, term interval);
        INSERT INTO orders SELECT n, n / 4.0, now(), '1 month 2 days' FROM generate_series(1, 50) n;
        CREATE SCHEMA sales; CREATE TABLE sales.orders (id int PRIMARY KEY); INSERT INTO sales.orders VALUES (1);
        CREATE TABLE empty (id int PRIMARY KEY); CREATE TABLE "vis(it)s" (page text); CREATE PUBLICATION others"""
    )
    postgres.sql("SELECT pg_create_logical_replication_slot('others', 'pgoutput')")
    with target_of(kind, postgres_server, folder) as (target, password, read):
        create = ["create", "shop", url(postgres), *target, "--exclude", "vis(it)s"]
        assert "shop: in sync. Tables: 2 in sync." in copy(*create, target_password=password)
        assert read() == postgres.sql("SELECT id, total FROM orders ORDER BY id")
        postgres.sql("TRUNCATE orders; INSERT INTO orders SELECT n, n FROM generate_series(1, 9) n")
        postgres.sql("UPDATE orders SET total = 0 WHERE id = 2; DELETE FROM orders WHERE id = 3")
        catch_up()
        assert [each["name"] for each in json.loads(copy("list", "--json"))] == ["shop"]

        copy("delete", "shop")
        assert postgres.sql(MADE) == [("others",), ("others",)]
        postgres.sql("UPDATE orders SET total = 7 WHERE id = 4; DELETE FROM orders WHERE id = 5")
        assert "shop: in sync" in copy(*create, target_password=password)
        assert read() == postgres.sql("SELECT id, total FROM orders ORDER BY id")
        copy("delete", "shop")


def test_it_names_all_that_is_missing_and_the_remedies_are_enough(copy, rest, postgres_server, postgres):
    role = f"reader_{postgres.name}"
    postgres.sql(f"CREATE ROLE {role} LOGIN PASSWORD '{PASSWORD}'")
    postgres.sql("CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1); CREATE TABLE visits (a int)")
    with postgres_server.new_database() as target:
        target.sql("REVOKE CREATE ON SCHEMA public FROM public")
        create = ["create", "shop", url(postgres, user=role), url(target, user=role)]
        said = copy(*create, "--tables", "orders,visits,Orders", code=1)
        assert "public.visits has no primary key" in said
        assert "source: public.Orders is no table" in said
        assert (rest.ok("GET", "/connectors"), postgres.sql(MADE)) == ([], [])
        for line in said.splitlines():
            if (remedy := line.rpartition(": ")[2]).startswith(("GRANT", "ALTER")):
                (postgres if "source: " in line else target).sql(remedy)

        create += ["--tables", "orders"]
        assert "shop: in sync" in copy(*create)
        assert "exists with another table.include.list" in copy(*create, "--tables", "visits", code=1)
        _, source = sorted(rest.ok("GET", "/connectors"))
        rest.ok("DELETE", f"/connectors/{source}")  # as after a failure between the two
        assert f"{source} is missing" in copy("status", "shop", code=1)
        assert "shop: in sync" in copy(*create)
        assert len(postgres.sql(MADE)) == 2

        postgres.sql(f"ALTER ROLE {role} NOLOGIN")
        assert "stopped, but not deleted" in copy("delete", "shop", code=1)
        postgres.sql(f"ALTER ROLE {role} LOGIN")
        copy("delete", "shop")
        assert (rest.ok("GET", "/connectors"), postgres.sql(MADE)) == ([], [])


def test_it_copies_mariadb_after_the_remedies(copy, mariadb):
    source, target = mariadb.new_database(), mariadb.new_database()
    source.sql("CREATE TABLE orders (id bigint unsigned PRIMARY KEY, at datetime(6), note text)")
    source.sql(f"INSERT INTO orders VALUES ({2**64 - 1}, '2026-01-02 03:04:05.678901', 'tea')")
    source.sql(f"CREATE USER reader@'127.0.0.1' IDENTIFIED BY '{PASSWORD}'")
    source.sql(*(f"GRANT INSERT ON {each.name}.* TO reader@'127.0.0.1'" for each in (source, target)))
    create = ["create", "maria", url(source, "mariadb", "reader"), url(target, "mariadb", "reader")]
    remedies = [line.rpartition(": ")[2] for line in copy(*create, code=1).splitlines()[1:]]
    assert (len(remedies), target.sql("SHOW TABLES")) == (3, [])
    source.sql(*remedies)
    assert "maria: in sync" in copy(*create)
    assert target.sql("SELECT id, at, note FROM orders") == source.sql("SELECT * FROM orders")
    assert "slot" not in copy("delete", "maria")


def test_it_says_what_is_wrong_with_a_target(copy, rest, postgres, folder):
    def lacks(target, password=""):
        return copy("create", "shop", url(postgres), target, code=1, target_password=password)

    postgres.sql("CREATE TABLE orders (id int PRIMARY KEY)")
    assert "password authentication failed" in lacks(f"{url(postgres)}x", "wrong-one")
    assert f"needs the folder {folder}/absent" in lacks(f"iceberg://{folder}/absent")
    assert f"needs the folder {folder}/absent" in lacks(f"sqlite://{folder}/absent/copy.db")
    assert "  target: the catalog refuses" in lacks(f"iceberg+{rest.url}/no-catalog")
    with clickhouse.running("chdb") as port:
        assert "CREATE DATABASE `absent`" in lacks(f"clickhouse://127.0.0.1:{port}/absent", clickhouse.PASSWORD)
    assert (rest.ok("GET", "/connectors"), postgres.sql(MADE)) == ([], [])


def test_a_partitioned_table_is_one_table_and_names_that_clash_are_refused(copy, postgres, folder):
    postgres.sql(
        """CREATE TABLE orders (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE "Orders" (id int PRIMARY KEY);
        CREATE TABLE orders_1 PARTITION OF orders FOR VALUES FROM (0) TO (9)"""
    )
    create = ["create", "parts", url(postgres), f"sqlite://{folder}/parts.db"]
    assert "public.Orders and public.orders can get the same name" in copy(*create, code=1)
    assert "parts: empty" in copy(*create, "--exclude", "Orders")
    postgres.sql("INSERT INTO orders VALUES (1)")
    eventually(lambda: json.loads(copy("list", "--json"))[0]["state"] == "in sync", "it is compared", pause=0.5)
    assert list(json.loads(copy("status", "parts", "--json"))["last_equal"]) == ["orders"]
    assert "pg_drop_replication_slot" in copy("delete", "parts", "--keep-slot")
    assert len(postgres.sql(MADE)) == 2


def test_a_table_that_waits_before_its_first_event_is_counted(copy, postgres, folder):
    postgres.sql(
        """CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1);
        CREATE TABLE people (id int PRIMARY KEY, ssn text, tail text GENERATED ALWAYS AS (right(ssn, 4)) STORED);
        INSERT INTO people VALUES (1, '123456789')"""
    )
    hiding = ["--source-set", "column.exclude.list=public.people.ssn", "--no-wait"]
    copy("create", "held", url(postgres), f"sqlite://{folder}/held.db", *hiding)
    counts = {"in sync": 1, "waiting": 1}
    eventually(lambda: json.loads(copy("list", "--json"))[0]["table_counts"] == counts, "both count", pause=0.5)
    copy("delete", "held")


def test_it_leaves_the_connectors_of_others_alone(copy, rest, folder):
    rest.configure("lines-sink", {"connector.class": "FileStreamSink", "file": str(folder / "out"), "topics": "t"})
    assert "there is no copy lines" in copy("delete", "lines", code=1)
    create = ["create", "lines", "postgresql://127.0.0.1:29999/shop", f"sqlite://{folder}/copy.db"]
    assert "lines-sink is not a part of this copy" in copy(*create, code=1)
    assert rest.ok("GET", "/connectors") == ["lines-sink"]
