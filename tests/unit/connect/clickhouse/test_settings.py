"""Configurations of the kinds that people publish for clickhouse-kafka-connect."""

import pytest

from barnabas.connect import SettingError
from barnabas.connect.connectors.clickhouse.settings import ClickHouseSettings
from barnabas.connect.connectors.clickhouse.sink import ClickHouseSink
from barnabas.connect.runtime.plugins import Plugins

LOCAL = {"hostname": "analytics", "port": "8123", "ssl": "false", "username": "default", "password": ""}
CLOUD = {"hostname": "a1.example.com", "port": "8443", "ssl": "true", "username": "ingest", "password": "secret"}
ACCEPTED = [
    LOCAL | {"database": "shop", "exactlyOnce": "false"},
    LOCAL | {"client_version": "V2", "topic2TableMap": "cdc.public.Entries=entries"},
    LOCAL
    | {"topic2TableMap": "a.orders=orders, a.users=users", "clickhouseSettings": "date_time_input_format=best_effort"},
    LOCAL | {"jdbcConnectionProperties": "?socket_timeout=30000"},
    LOCAL | {"jdbcConnectionProperties": "?load_balancing_policy=random&health_check_interval=5000&failover=2"},
    LOCAL | {"exactlyOnce": "true", "schemas.enable": "false"},
    CLOUD | {"clickhouseSettings": "", "topic2TableMap": ""},
    CLOUD | {"exactlyOnce": "true", "clickhouseSettings": "async_insert=1,wait_for_async_insert=1"},
    CLOUD | {"bufferCount": "100", "bufferFlushTime": "0", "ignorePartitionsWhenBatching": "false"},
    CLOUD | {"security.protocol": "SSL", "jdbcConnectionProperties": "?sslmode=STRICT"},
]
REFUSED = [
    ("dateTimeFormats", "at=yyyy-MM-dd'T'HH:mm:ss"),
    ("jdbcConnectionProperties", "?sslrootcert=ca.pem"),
    ("jdbcConnectionProperties", "?ssl=true"),
    ("clickhouseSettings", "async_insert=1,wait_for_async_insert=0"),
    ("clickhouseSettings", "insert_deduplication_token=a"),
    ("clickhouseSettings", "input_format_allow_errors_num=5"),
    ("suppressTableExistenceException", "true"),
    ("insertFormat", "CSV"),
    ("topic2TableMap", "orders:sales"),
    ("hostname", "http://analytics"),
    ("hostname", "analytics:8123"),
    ("clickhouse.table", "orders"),
]


@pytest.mark.parametrize("config", ACCEPTED)
def test_a_public_configuration_is_accepted(config):
    assert ClickHouseSettings.parse(config).uses_tls == (config["ssl"] == "true")


@pytest.mark.parametrize(("name", "value"), REFUSED)
def test_what_would_not_take_effect_is_refused(name, value):
    with pytest.raises(SettingError) as raised:
        ClickHouseSettings.parse(LOCAL | {name: value})
    assert raised.value.name == name


def test_settings_without_an_effect_are_named():
    assert ClickHouseSettings.parse(ACCEPTED[7]).idle() == ["async_insert"]


def test_a_topic_may_name_its_database():
    split = {"enableDbTopicSplit": "true", "dbTopicSplitChar": ".", "topic2TableMap": "b=c"}
    tables = map(ClickHouseSettings.parse(LOCAL | split).table_of, ["a.b", "b", "a.b.c"])
    assert list(tables) == [("a", "c"), ("default", "c"), ("default", "a.b.c")]


def test_javas_class_names_the_sink():
    assert Plugins().load("com.clickhouse.kafka.connect.ClickHouseSinkConnector") is ClickHouseSink
