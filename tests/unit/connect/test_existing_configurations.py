"""What people bring from Java's Connect, and what they read when their first record fails."""

import contextlib
import sqlite3

import pytest

from barnabas.connect import ConnectError, DataError, Header, SettingError, SinkRecord, Source, SourceRecord
from barnabas.connect.connectors.search.documents import bulk_lines
from barnabas.connect.connectors.search.settings import SearchSettings
from barnabas.connect.connectors.sql.source_settings import SourceSettings
from barnabas.connect.driver import SinkDriver, SourceDriver
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.secrets import Secrets
from barnabas.connect.runtime.settings import WorkerSettings
from tests.support.connect.captured import warned_of
from tests.support.connect.samples import plugin


def test_the_sql_sink_takes_debeziums_class_and_settings(tmp_path):
    config = {
        "connection.url": f"jdbc:sqlite:{tmp_path}/shop.db",
        "connection.username": "anna",
        "insert.mode": "upsert",
        "delete.enabled": "true",
        "primary.key.mode": "record_key",
        "primary.key.fields": "id",
        "schema.evolution": "basic",
        "collection.name.format": "copy_${topic}",
    }
    with SinkDriver(Plugins().load("io.debezium.connector.jdbc.JdbcSinkConnector"), config) as driver:
        driver.send("db.users", [{"name": "ada"}, {"name": "Ada", "age": 36}], key=1)
        driver.send("db.users", [{"name": "bob"}, None], key=2)
    with contextlib.closing(sqlite3.connect(tmp_path / "shop.db")) as database:
        assert database.execute("SELECT * FROM copy_db_users").fetchall() == [(1, "Ada", 36)]


@pytest.mark.parametrize(("quotes", "name"), [("false", "users"), ("true", "Users")])
def test_debeziums_sink_folds_names_unless_it_quotes_them(quotes, name):
    sink = Plugins().load("io.debezium.connector.jdbc.JdbcSinkConnector")
    config = {"connection.url": "jdbc:postgresql://127.0.0.1/shop?user=anna", "quote.identifiers": quotes}
    assert sink(sink.settings_class.parse(config)).settings.folded("Users") == name


def test_the_short_name_is_that_of_confluents_sink():
    assert Plugins().find("JdbcSinkConnector").name == "io.confluent.connect.jdbc.JdbcSinkConnector"


def test_an_old_workers_file_may_name_the_internal_converter_that_is_in_use():
    config = {
        "bootstrap.servers": "127.0.0.1:9092",
        "internal.key.converter": "org.apache.kafka.connect.json.JsonConverter",
        "internal.key.converter.schemas.enable": "false",
    }
    assert WorkerSettings.examine(config)[1] == []
    with pytest.raises(SettingError, match="cannot be changed"):
        WorkerSettings.parse(config | {"internal.value.converter": "io.confluent.connect.avro.AvroConverter"})


@pytest.mark.parametrize("schemas", ["true", "false"])
@pytest.mark.parametrize(
    ("data", "advice"), [(b"u1", "use StringConverter"), (b"\0\0\0\0\1\2", "AvroConverter"), (b'{"a', "truncated$")]
)
def test_what_is_not_json_points_to_a_likelier_converter(schemas, data, advice):
    with pytest.raises(DataError, match=advice):
        plugin("JsonConverter", {"schemas.enable": schemas}).decode("t", data)


def test_a_trace_begins_with_its_error():
    with pytest.raises(DataError) as raised:
        plugin("JsonConverter").decode("t", b"{}")
    first, _, heading, *_ = Secrets({}, Plugins()).trace(raised.value).splitlines()
    assert first.endswith(f"DataError: {raised.value}")
    assert heading == "Traceback (most recent call last):"


def test_debeziums_sink_refuses_in_debeziums_words():
    settings = Plugins().load("io.debezium.connector.jdbc.JdbcSinkConnector").settings_class
    with pytest.raises(SettingError, match=r"primary\.key\.fields: set primary\.key\.mode too"):
        settings.parse({"connection.url": "jdbc:sqlite:a.db", "primary.key.fields": "id"})


def test_a_row_with_a_new_key_does_not_silently_lose_its_large_value(tmp_path):
    row, moved = {"body": "__debezium_unavailable_value"}, [Header("__debezium.oldkey", {"id": 1})]
    record = SinkRecord("t", row, {"id": 2}, headers=moved, partition=0)
    config = {"connection.url": f"jdbc:sqlite:{tmp_path}/a.db", "pk.mode": "record_key", "auto.create": True}
    with SinkDriver(Plugins().load("JdbcSink"), config) as driver, pytest.raises(DataError, match="value of body"):
        driver.put([record])
    with pytest.raises(DataError, match="value of body"):
        bulk_lines(
            record,
            SearchSettings.parse({"connection.url": "http://127.0.0.1:1", "write.method": "upsert"}),
            None,
            pytest.fail,
        )


@pytest.mark.parametrize(
    ("query", "refused"),
    [
        ("SELECT * FROM t LIMIT 100; -- for now", ["query"]),
        ("select * from t\nfetch first row only", ["query"]),
        ("SELECT id, (SELECT n FROM u LIMIT 1) FROM t WHERE v = ' limit 1' AND t.limit > 5 -- LIMIT 5", []),
    ],
)
def test_only_a_bulk_query_may_have_a_limit(query, refused):
    config = {"connection.url": "jdbc:sqlite:a.db", "topic.prefix": "t", "query": query}
    _, problems = SourceSettings.examine(config | {"mode": "incrementing", "incrementing.column.name": "id"})
    assert [each.name for each in problems] == refused
    assert SourceSettings.examine(config | {"mode": "bulk"})[1] == []


def test_confluents_handler_drops_or_refuses_only_tombstones():
    tombstone, empty = SinkRecord("t", None), SinkRecord("t", "")
    assert [plugin("TombstoneHandler").apply(each) for each in (tombstone, empty)] == [None, empty]
    with pytest.raises(DataError, match="tombstone"):
        plugin("TombstoneHandler", {"behavior": "fail"}).apply(tombstone)


@pytest.mark.parametrize(
    ("polled", "advice"),
    [
        (SourceRecord("t", 1), "must return a list"),
        ([{"a": 1}], "the list has a dict"),
        ([SourceRecord("t", 1, source_offset={"at": 1})], "needs a source_partition"),
        ([SourceRecord("t", 1, source_partition="p", source_offset=1)], "must be dicts"),
    ],
)
def test_the_mistakes_of_a_first_source_are_named(polled, advice):
    class First(Source):
        def poll(self):
            return polled

    with SourceDriver(First, {}) as driver, pytest.raises(ConnectError, match=advice):
        driver.poll()


def test_a_large_value_that_an_inserted_row_lacks_is_named(tmp_path):
    config = {"connection.url": f"jdbc:sqlite:{tmp_path}/a.db", "auto.create": True}
    with warned_of("large value") as fields, SinkDriver(Plugins().load("JdbcSink"), config) as driver:
        driver.put([SinkRecord("t", {"n": n, "body": "__debezium_unavailable_value"}, partition=0) for n in (1, 2)])
    assert fields == ["t.body"]
