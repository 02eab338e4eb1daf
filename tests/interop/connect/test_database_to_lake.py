"""examples/database-to-lake, as a user runs it."""

import contextlib
import itertools
import os
import subprocess
import sys
from pathlib import Path

import pytest
from bson import json_util

from barnabas.testing.ports import claimed
from tests.support.cli.dev_harness import COMMAND, Lines
from tests.support.connect import mariadb_server, mongodb_server, postgres_server
from tests.support.waiting import SECONDS, eventually

pytestmark = [pytest.mark.cluster, pytest.mark.proof]
DEMO = Path(__file__).parents[3] / "examples" / "database-to-lake" / "demo.py"


class Demo:
    def __init__(self, output, catalog):
        self.output, self._catalog = output, catalog

    def rows(self, table):
        rows = (
            self._catalog.load_table(table).scan().to_arrow().to_pylist() if self._catalog.table_exists(table) else []
        )
        return sorted((tuple(row.values()) for row in rows), key=lambda row: row[0])

    def dev(self, *arguments):
        subprocess.run([*COMMAND, "dev", *arguments, "--dir", said(self.output, "cluster: ")], check=True)


def said(output, label):
    return output.wait_for(label).removeprefix(label)


@contextlib.contextmanager
def running_demo(folder, brokers, *arguments):
    from pyiceberg.catalog.sql import SqlCatalog

    with claimed(brokers, 1, services=["connect", "console"]) as port:
        command = [sys.executable, DEMO, *arguments, f"--dir={folder}", f"--base-port={port}", f"--brokers={brokers}"]
        variables = os.environ | {"AWS_EC2_METADATA_DISABLED": "true"}
        process = subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, text=True)
        output = Lines(process.stdout)
        try:
            with SqlCatalog("iceberg", uri=said(output, "catalog: ")) as catalog:
                yield Demo(output, catalog)
        finally:
            process.terminate()
            process.wait(SECONDS)
            print(*output.all(), sep="\n")
        assert process.returncode == 0


def test_without_a_url_it_mirrors_a_shop_of_its_own(tmp_path):
    if lacking := postgres_server.missing():
        pytest.skip(lacking)
    with claimed(1, 0) as port, running_demo(tmp_path, 1, f"--shop-port={port}") as demo:
        eventually(lambda: len(demo.rows("public.customers")) == 100, "all customers are there", pause=0.5)
        before = demo.rows("public.customers")
        eventually(lambda: demo.rows("public.customers") != before, "one has bought more", pause=0.5)
        assert [row[0] for row in demo.rows("public.customers")] == list(range(1, 101))
        demo.output.wait_for("public.orders: commit")


def test_it_mirrors_documents_whose_fields_and_types_vary(tmp_path):
    if lacking := mongodb_server.missing():
        pytest.skip(lacking)

    def catch_up(name):
        def copied():
            return sorted((json_util.loads(row[1]) for row in demo.rows(f"shop.{name}")), key=repr)

        wanted = sorted(shop[name].find(), key=repr)
        eventually(lambda: copied() == wanted, f"{name} equals its source", pause=0.5)

    with mongodb_server.running_mongodb() as servers:
        shop = servers.client.shop
        shop.orders.insert_many([{"total": 1}, {"_id": 1, "total": "one", "items": [1, {"a": None}]}, {"_id": "1"}])
        shop["odd name"].insert_one({})
        with running_demo(tmp_path, 1, servers.url.replace("/?", "/shop?")) as demo:
            demo.output.wait_for("odd name is left out")
            catch_up("orders")
            shop.orders.update_one({"_id": 1}, {"$set": {"total": {"cents": 5}}, "$unset": {"items": 1}})
            shop.orders.update_one({"_id": "1"}, {"$set": {"note": "x" * 15_000_000}})
            shop.orders.delete_one({"total": 1})
            shop["gift-cards"].insert_one({"value": 2.5})
            catch_up("orders")
            catch_up("gift-cards")


@pytest.fixture(params=["postgresql", "mariadb"])
def source(request):
    if lacking := postgres_server.missing() or mariadb_server.missing():
        pytest.skip(lacking)
    if request.param == "postgresql":
        with postgres_server.running_postgres() as server:
            yield request.param, server, server.admin
    else:
        with mariadb_server.running_mariadb(*mariadb_server.BINLOG) as server:
            server.new_database().sql("SET GLOBAL innodb_flush_log_at_trx_commit = 1")  # or a crash loses logged rows
            yield request.param, server, server.new_database()


def test_the_lake_ends_equal_to_the_database_after_alters_and_kills(source, tmp_path):
    kind, server, database = source
    is_postgres, numbers = kind == "postgresql", itertools.count(1)
    schema = "public" if is_postgres else database.name

    def write():
        """A bounded amount, so that a slow machine has no more work than a quick one."""
        for n in itertools.islice(numbers, 8):
            rows = (
                f"({id}, 0, {id}.25, repeat('{id}', {3000 if id % 7 == 0 else 1}))" for id in range(n * 20, n * 20 + 20)
            )
            database.sql(f"INSERT INTO orders (id, n, total, note) VALUES {', '.join(rows)}")
            database.sql(f"UPDATE orders SET n = n + 1 WHERE mod(id, 41) = {n % 41}")
            database.sql(f"UPDATE orders SET id = -id WHERE id = {n * 14}")
            database.sql(f"DELETE FROM orders WHERE mod(id, 97) = {n % 97}")
            database.sql(f"INSERT INTO carts (id) VALUES ({n})")

    def catch_up(carts="*"):
        for table, columns in (("orders", "*"), ("carts", carts)):
            rows, name = database.sql(f"SELECT {columns} FROM {table} ORDER BY id"), f"{schema}.{table}"
            eventually(lambda rows=rows, name=name: demo.rows(name) == rows, f"{name} equals its source", pause=0.5)

    database.sql("CREATE TABLE orders (id integer PRIMARY KEY, n integer NOT NULL, total decimal(9, 2), note text)")
    database.sql("CREATE TABLE carts (id integer PRIMARY KEY, old integer NOT NULL DEFAULT 1)")
    database.sql("CREATE TABLE visits (page text)")
    if is_postgres:
        database.sql("ALTER TABLE orders ALTER note SET STORAGE EXTERNAL")
    write()
    url = f"{kind}://{database.user}:{database.password}@127.0.0.1:{database.port}/{database.name}"
    with running_demo(tmp_path, 3, url) as demo:
        demo.output.wait_for("visits is left out")
        database.sql("DELETE FROM visits")
        write()
        catch_up()
        database.sql("ALTER TABLE orders ADD state varchar(9) NOT NULL DEFAULT 'new'")
        write()
        demo.dev("kill", "connect")
        database.sql("UPDATE orders SET n = n + 1")
        database.sql("ALTER TABLE orders " + ("ALTER id TYPE bigint" if is_postgres else "MODIFY id bigint"))
        database.sql("UPDATE orders SET n = n + 1")
        database.sql("ALTER TABLE orders ALTER id SET DEFAULT 0")
        database.sql("UPDATE orders SET n = n + 1")
        write()
        demo.dev("start", "connect")
        catch_up()
        database.sql("ALTER TABLE orders " + ("ALTER n TYPE bigint" if is_postgres else "MODIFY n bigint"))
        database.sql("UPDATE orders SET n = n + 5000000000, state = 'paid' WHERE mod(id, 5) = 0")
        write()
        demo.dev("kill", "broker-1")
        write()
        catch_up()
        demo.dev("start", "broker-1")
        database.sql("CREATE TABLE coupons (id integer PRIMARY KEY)")
        database.sql("INSERT INTO coupons VALUES (1)")
        eventually(lambda: demo.rows(f"{schema}.coupons") == [(1,)], "a new table has joined", pause=0.5)
        database.sql("ALTER TABLE carts DROP old")
        database.sql("TRUNCATE carts")
        write()
        server.kill()
        server.start()
        write()
        catch_up(carts="id, NULL")
        demo.output.wait_for("warning: the source has dropped or renamed a column")
    if is_postgres:
        assert database.sql("SELECT 1 FROM pg_replication_slots UNION SELECT 1 FROM pg_publication") == []
