"""`barnabas connector verify`, with real databases. The proof of copies runs it on every type."""

import contextlib
import json
import random
import sqlite3
import subprocess
import threading
import time

import pyarrow
import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import OffsetSpec
from pyiceberg.catalog.sql import SqlCatalog

from barnabas.connect.changes.headers import ROW
from tests.support.cli.dev_harness import COMMAND
from tests.support.connect import mariadb_server, postgres_server
from tests.support.connect.copies.servers import running_servers
from tests.support.connect.debezium import events as postgres
from tests.support.connect.mysql import events as mysql
from tests.support.waiting import eventually

pytestmark = [pytest.mark.cluster, pytest.mark.costly]

ROWS = 1100
UNWRAP = {"transforms": "it", "transforms.it.type": "io.debezium.transforms.ExtractNewRecordState"}


@pytest.fixture(scope="module")
def servers():
    if lacking := postgres_server.missing() or mariadb_server.missing():
        pytest.skip(lacking)
    with running_servers() as running:
        yield running


@pytest.fixture
def site(servers):
    with servers.databases("UTC") as origins, servers.databases("UTC") as copies:
        site = Site(servers, origins, copies)
        yield site
        del site._admin
        for name in servers.rest.ok("GET", "/connectors"):
            servers.rest.ok("DELETE", f"/connectors/{name}")


class Site:
    def __init__(self, servers, origins, copies):
        self.rest, self.origins, self.copies, self.name = servers.rest, origins, copies, next(servers.names)
        self.source, self.sink, self.folder = f"{self.name}-source", f"{self.name}-sink", servers.folder / self.name
        self.folder.mkdir()
        self._admin = servers.admin

    def capture(self, dialect, settings=None):
        """The topic of a table is NAME.TABLE."""
        database, route = self.origins[dialect].database, "transforms.route"
        config = {"status.update.interval.ms": 200, "poll.interval.ms": 50, "incremental.snapshot.chunk.size": 200}
        config |= {"transforms": "route", f"{route}.type": "RegexRouter", f"{route}.regex": r"(\w+)\.\w+\.(\w+)"}
        config |= {f"{route}.replacement": "$1.$2", **(settings or {})}
        if dialect == "postgres":
            config = postgres.config_for(database, config | {"connector.class": postgres.CLASS}, prefix=self.name)
        else:
            config = mysql.config_for(database, config | {"connector.class": mysql.CLASSES[dialect]}, prefix=self.name)
        self.rest.configure(self.source, config)

    def copy_to(self, kind, settings=None):
        config = {"topics.regex": rf"{self.name}\.\w+", "consumer.override.metadata.max.age.ms": 300}
        if kind == "iceberg":
            config |= {"connector.class": "IcebergSink", "iceberg.tables": "lake.t", "iceberg.catalog.type": "jdbc"}
            config["iceberg.catalog.uri"] = f"jdbc:sqlite:{self.folder}/catalog.db"
            config |= {"iceberg.catalog.warehouse": f"file://{self.folder}", "iceberg.control.commit.interval-ms": 1000}
            config |= {f"iceberg.tables.{it}-enabled": True for it in ("auto-create", "evolve-schema", "upsert-mode")}
        else:
            config |= {"connector.class": "JdbcSink", "insert.mode": "upsert", "pk.mode": "record_key"}
            config |= {"delete.enabled": True, "auto.create": True, "auto.evolve": True}
            login = {"connection.url": f"jdbc:sqlite:{self.folder}/copy.db"}
            config |= login if kind == "sqlite" else self.copies[kind].login
        self.rest.configure(self.sink, {key: it for key, it in (config | (settings or {})).items() if it is not None})

    def command(self, *arguments, code):
        line = [*COMMAND, "connector", "verify", self.sink, *arguments, "--url", self.rest.url]
        done = subprocess.run(line, capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr * ("--json" not in arguments)

    def verdicts(self, **request):
        """By the source's table."""
        text = self.rest.post(f"/connectors/{self.sink}/verify", json={"sources": [self.source], **request}).text
        self.last, _ = json.JSONDecoder().raw_decode(text.rpartition("data: ")[2])
        return {it["sources"][0]["table"].partition(".")[2]: it for it in self.last.get("tables", ())}

    def settle(self, *tables):
        def is_equal():
            found = self.verdicts()
            assert found, self.last
            assert not any(it["state"] == "different" for it in found.values()), self.last
            return all((found[table]["state"], found[table]["in_flight"]) == ("equal", 0) for table in tables)

        self.rest.wait_for(self.source, "RUNNING", "RUNNING")
        eventually(lambda: self.rest.ok("GET", f"/connectors/{self.source}/offsets")["offsets"], "it has begun")
        eventually(is_equal, "the copy is equal")
        eventually(self._has_committed, "the sink has committed all")
        eventually(self._has_copied, "the sink has seen that it has all")

    def _has_copied(self):
        counts = [it.get("table_counts", {}) for it in self.rest.ok("GET", f"/connectors/{self.sink}/status")["tasks"]]
        return all(any(it.values()) and not it["copying"] for it in counts)

    def _has_committed(self):
        """Only then does a planted difference count."""
        offsets = self.rest.ok("GET", f"/connectors/{self.sink}/offsets")["offsets"]
        committed = {it["partition"]["kafka_topic"]: it["offset"]["kafka_offset"] for it in offsets}
        topics = [it for it in self._admin.list_topics().topics if it.startswith(f"{self.name}.")]
        ends = self._admin.list_offsets({TopicPartition(topic, 0): OffsetSpec.latest() for topic in topics})
        return all(committed.get(place.topic, 0) >= end.result().offset for place, end in ends.items())

    def spoil(self, kind):
        """Row k7 goes, k8 gets another price, and the row `stray` appears."""
        if kind == "iceberg":
            with SqlCatalog("iceberg", uri=f"sqlite:///{self.folder}/catalog.db") as catalog:
                table = catalog.load_table("lake.t")
                old = table.scan().to_arrow()
                rows = {row["id"]: row for row in old.to_pylist() if row["id"] != "k7"}
                rows |= {"k8": rows["k8"] | {"price": 0}, "stray": rows["k8"] | {"id": "stray"}}
                table.overwrite(pyarrow.Table.from_pylist(list(rows.values()), old.schema))
            return
        table = f"{self.name}_t"
        changes = [f"DELETE FROM {table} WHERE id = 'k7'", f"UPDATE {table} SET price = 0 WHERE id = 'k8'"]
        changes.append(f"INSERT INTO {table} (id) VALUES ('stray')")
        if kind == "sqlite":
            with contextlib.closing(sqlite3.connect(self.folder / "copy.db", timeout=60)) as connection:
                connection.executescript(";".join(changes))
        else:
            self.copies[kind].run(*changes)


def fill(session, rows=ROWS):
    """Collations disagree on the order of these keys."""
    session.run("CREATE TABLE t (id varchar(20) PRIMARY KEY, price decimal(9,2), note text, day date)")
    values = (f"('{'kKä_'[n % 4] if n > 9 else 'k'}{n}', {n}.25, 'secret {n}', '2024-02-29')" for n in range(rows))
    session.run(f"INSERT INTO t VALUES {', '.join(values)}")


@contextlib.contextmanager
def steady_writes(database):
    """One row flips between two values, so that two looks at it may well agree."""
    is_over, rng = threading.Event(), random.Random(1)

    def write():
        with contextlib.closing(database.connect()) as connection, connection.cursor() as cursor:
            for turn in iter(lambda: None if is_over.wait(0.05) else rng.randrange(3, ROWS // 4), None):
                cursor.execute(f"UPDATE t SET price = price + 1 WHERE id = 'k{turn * 4}'")
                cursor.execute("UPDATE t SET price = -price WHERE id = 'k1'")
                cursor.execute(f"DELETE FROM t WHERE id IN ('K{turn * 4 + 1}', 'n{turn}', 'n{turn + 1}')")
                cursor.execute(f"INSERT INTO t (id) VALUES ('n{turn}')")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
        assert writer.is_alive()
    finally:
        is_over.set()
        writer.join()


def named(verdict):
    return [(each["kind"], each["key"]["id"], each["columns"]) for each in verdict["keys"]]


PLANTED = [("missing", "k7", []), ("extra", "stray", []), ("different", "k8", ["price"])]


@pytest.mark.parametrize(
    ("origin", "kind"),
    [("postgres", "mariadb"), ("mariadb", "postgres"), ("postgres", "sqlite"), ("mariadb", "iceberg")],
)
def test_it_names_the_planted_differences_and_no_row_in_flight(site, origin, kind):
    fill(site.origins[origin])
    site.capture(origin)
    site.copy_to(kind)
    site.settle("t")
    assert json.loads(site.command("--json", code=0))["tables"][0]["rows"] == ROWS
    site.spoil(kind)
    assert named(site.verdicts()["t"]) == PLANTED
    with steady_writes(site.origins[origin].database):
        seen = []
        eventually(lambda: seen.append(site.verdicts()["t"]) or sum(it["in_flight"] > 0 for it in seen) >= 2)
        assert [named(each) for each in seen] == [PLANTED] * len(seen)
        shown = site.command(code=1)
    assert "id=k8 differs in price" in shown
    assert "comparing" in shown
    assert "secret" not in shown


def test_what_a_converter_changes_is_no_difference(site):
    """In all chunks but the first, the converter puts the default in place of null."""
    site.origins["postgres"].run(
        "CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 7)",
        f"INSERT INTO t SELECT id, CASE WHEN id < 500 THEN 1 END FROM generate_series(1, {ROWS}) id",
    )
    converter = {"value.converter": "JsonConverter", "value.converter.replace.null.with.default": True}
    site.capture("postgres", converter)
    site.copy_to(
        "postgres", {"transforms": "it", "transforms.it.type": "DropHeaders", "transforms.it.headers": ROW.key}
    )
    site.settle("t")
    site.copies["postgres"].run(f"UPDATE {site.name}_t SET n = 8 WHERE id = 1000 AND n = 7")
    assert named(site.verdicts()["t"]) == [("different", "1000", ["n"])]


def test_repair_takes_a_snapshot_of_the_tables_that_differ(site):
    fill(site.origins["postgres"], 20)
    site.origins["postgres"].run("CREATE TABLE good (id int PRIMARY KEY)", "INSERT INTO good VALUES (1)")
    site.capture("postgres")
    site.copy_to("postgres", {"stale.rows": "remove"})  # the sink has not written the stray row
    site.settle("t", "good")
    site.spoil("postgres")
    site.command("public.good", code=0)
    assert "copies no table public.typo" in site.command("public.typo", code=1)
    [snapshot] = json.loads(site.command("--repair", "--json", code=1))["snapshots"]
    assert (snapshot["connector"], snapshot["state"], snapshot["rows"]) == (site.source, "done", 20)
    eventually(lambda: site.verdicts()["t"]["state"] == "equal", "the copy is repaired")


def test_rows_that_a_connector_has_not_moved_are_neither_equal_nor_different(site):
    fill(site.origins["postgres"], 20)
    site.capture("postgres")
    site.copy_to("postgres")
    site.settle("t")
    for connector, said in (site.sink, "1 rows wait for"), (site.source, "is not running"):
        site.rest.ok("PUT", f"/connectors/{connector}/pause")
        site.rest.wait_for(connector, "PAUSED", "PAUSED")
        site.origins["postgres"].run("UPDATE t SET price = price + 1 WHERE id = 'k3'")
        assert said in site.command(code=1)
        site.rest.ok("PUT", f"/connectors/{connector}/resume")
        site.settle("t")


def test_it_follows_masks_transforms_and_routes(site):
    origin, copy = site.origins["postgres"], site.copies["postgres"]
    fill(origin, 20)
    origin.run("CREATE TABLE more (LIKE t INCLUDING ALL)", "INSERT INTO more VALUES ('m', 1, 'secret', NULL)")
    site.capture("postgres", {"column.mask.with.3.chars": ".*[.]note", "column.exclude.list": ".*[.]day"})
    settings = UNWRAP | {"transforms": "it,rename", "transforms.it.add.fields": "op,source.ts_ms,table,lsn"}
    settings |= {"transforms.rename.type": "ReplaceField$Value", "transforms.rename.renames": "price:cost"}
    settings |= {"transforms.it.delete.tombstone.handling.mode": "rewrite", "round.fields": "cost"}
    columns = "note text, __op text, __source_ts_ms bigint, __table text, __lsn bigint, __deleted text"
    copy.run(f"CREATE TABLE merged (id text PRIMARY KEY, cost numeric(9,1), {columns}, own serial)")
    site.copy_to("postgres", settings | {"table.name.format": "merged"})
    site.settle("more")
    origin.run("UPDATE t SET price = 3.33 WHERE id = 'k3'", "DELETE FROM t WHERE id = 'k4'")
    site.settle("more")
    copy.run("UPDATE merged SET note = 'secret 5', cost = 5.2 WHERE id = 'k5'")
    [verdict] = site.verdicts(tables=["public.t"]).values()
    assert (verdict["rows"], named(verdict)) == (20, [("different", "k5", ["cost", "note"])])
    assert verdict["skipped_columns"] == ["__lsn", "__op", "__source_ts_ms"]


def test_dynamic_routes_and_a_table_that_was_emptied_without_events(site):
    origin = site.origins["postgres"]
    fill(origin, 20)
    origin.run("CREATE TABLE unused (id int PRIMARY KEY)", "CREATE TABLE u (id date PRIMARY KEY)")
    origin.run("INSERT INTO u VALUES ('2024-02-29')")
    site.capture("postgres", {"table.repair.mode": "off"})
    settings = UNWRAP | {"transforms": "it,topic", "transforms.it.delete.tombstone.handling.mode": "rewrite"}
    settings |= {"transforms.topic.type": "InsertField$Value", "transforms.topic.topic.field": "route"}
    settings |= {"iceberg.tables.dynamic-enabled": True, "iceberg.tables.route-field": "route", "iceberg.tables": None}
    site.copy_to("iceberg", settings | {"iceberg.tables.cdc-field": "__deleted"})
    site.settle("t", "u", "unused")
    origin.run("TRUNCATE u")
    found = site.verdicts()
    assert (found["t"]["state"], named(found["u"])) == ("equal", [("extra", "2024-02-29", [])])


def test_what_cannot_be_compared_is_never_equal(site):
    origin = site.origins["postgres"]
    fill(origin, 20)
    origin.run("CREATE TABLE loose (v int)", "CREATE TABLE people (id text PRIMARY KEY)")
    origin.run("INSERT INTO people VALUES ('secret')")
    site.capture("postgres", {"column.mask.with.3.chars": "public.people.id"})
    site.copy_to("postgres")
    site.settle("t")
    site.copies["postgres"].run(f"DROP TABLE {site.name}_t")
    found = site.verdicts()
    assert (found["loose"]["state"], "key" in found["loose"]["reason"]) == ("not compared", True)
    assert (found["people"]["state"], "is hidden" in found["people"]["reason"]) == ("not compared", True)
    assert "secret" not in json.dumps(found)
    assert (found["t"]["state"], found["t"]["missing"]) == ("different", 20)
    site.copy_to("postgres", {"transforms": "it", "transforms.it.type": "TimestampRouter"})
    assert "the time chooses the table" in site.verdicts()["t"]["reason"]
    site.copy_to("postgres", {"insert.mode": "insert"})
    assert "keeps a history" in site.command(code=1)
    assert "neither an SQL sink" in site.rest.post(f"/connectors/{site.source}/verify", json={}).text


def test_a_renamed_hidden_column_is_not_read(site):
    origin = site.origins["postgres"]
    fill(origin, 20)
    site.capture("postgres", {"column.mask.with.3.chars": "public.t.note"})
    site.copy_to("postgres")
    site.settle("t")
    site.rest.ok("PUT", f"/connectors/{site.source}/pause")
    site.rest.wait_for(site.source, "PAUSED", "PAUSED")
    origin.run("ALTER TABLE t RENAME note TO remark")
    assert "public.t.remark may have the values of the hidden column" in site.verdicts()["t"]["reason"]


def test_the_work_ends_when_the_caller_leaves(site):
    origin = site.origins["postgres"]
    fill(origin, 20)
    site.capture("postgres")
    site.copy_to("sqlite")
    site.settle("t")
    site.rest.ok("PUT", f"/connectors/{site.source}/stop")
    sessions = f"SELECT count(*) FROM pg_stat_activity WHERE application_name = 'barnabas {site.name}'"
    eventually(lambda: origin.database.value(sessions) == 0)
    with origin.connection.transaction():
        origin.connection.execute("LOCK t IN ACCESS EXCLUSIVE MODE")
        with site.rest.stream("POST", f"/connectors/{site.sink}/verify", json={}) as answer:
            lines = answer.iter_lines()
            assert any("comparing" in line for line in lines)
            assert origin.database.value(sessions) == 1
        eventually(lambda: origin.database.value(sessions) == 0)


@pytest.fixture
def in_turns(servers):
    """The worker compares by itself, and often."""
    path = servers.folder / "worker.properties"
    before = path.read_text()
    path.write_text(before.replace("compare.enable=false", "compare.interval.ms=500"))
    servers.replace_worker()
    yield
    path.write_text(before)
    servers.replace_worker()


@pytest.mark.parametrize(("dialect", "kind"), [("mariadb", "postgres"), ("postgres", "iceberg")])
def test_the_worker_repairs_a_row_by_a_key_of_several_columns(in_turns, site, dialect, kind):
    def state():
        tasks = site.rest.ok("GET", f"/connectors/{site.sink}/status")["tasks"]
        return [(it["tables"], max(it["last_equal"].values())) for it in tasks if "last_equal" in it]

    database = site.origins[dialect].database
    database.sql("CREATE TABLE t (id int, name varchar(20), n int, PRIMARY KEY (id, name))")
    database.sql("INSERT INTO t VALUES (1, 'it''s', 1), (1, 'other', 1), (2, 'it''s', 1)")
    site.capture(dialect)
    site.copy_to(kind, {"table.name.format": "t"} if kind != "iceberg" else {})
    site.settle("t")
    eventually(state, "it has had its turn")
    unseen = "SET sql_log_bin = 0"
    with database.connect() as connection, connection.cursor() as cursor:
        if dialect == "postgres":
            cursor.execute("SELECT pubname FROM pg_publication")
            unseen = f"ALTER PUBLICATION {cursor.fetchone()[0]} SET (publish = '{{}}')"
        cursor.execute(unseen.format("insert"))
        cursor.execute("UPDATE t SET n = 2 WHERE id = 1 AND name != 'other'")
        cursor.execute(unseen.format("insert, update, delete, truncate"))
    since = time.time() * 1000 + 2000
    eventually(lambda: any(not tables and at > since for tables, at in state()), "it is in sync again")
    assert site.verdicts()["t"]["state"] == "equal"
