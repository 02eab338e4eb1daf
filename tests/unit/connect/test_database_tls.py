"""Which protection a connection gets. Nothing connects here."""

import pytest

from barnabas.connect.connectors.clickhouse.settings import ClickHouseSettings
from barnabas.connect.connectors.database_tls import tls_for
from barnabas.connect.connectors.iceberg.settings import IcebergSettings
from barnabas.connect.connectors.mongodb.settings import MongodbSettings


def level(hosts, chosen=None, *, has_ca=False):
    return tls_for(hosts, chosen, has_ca=has_ca, on_loopback="off", way_out="x=y").level


def test_only_this_machine_goes_unverified_by_default():
    assert level(["127.0.0.2", "[::1]", "LocalHost", "/run/db.sock"]) == "off"
    assert level(["127.0.0.1", "db.invalid"]) == "host"
    assert level(["db.invalid"], "if offered") == "if offered"


def test_a_named_ca_is_always_checked():
    levels = [level(["127.0.0.1"], each, has_ca=True) for each in (None, "if offered", "encrypt", "authority")]
    assert levels == ["host", "host", "authority", "authority"]
    with pytest.raises(ValueError, match="switched off"):
        level(["127.0.0.1"], "off", has_ca=True)


@pytest.mark.parametrize(
    ("address", "more", "expected"),
    [
        ("127.0.0.1:1,[::1]:2/", {}, "off"),
        ("127.0.0.1:1/", {"mongodb.ssl.truststore": "ca.pem"}, "host"),
        ("ada:secret@db.invalid:1/", {}, "host"),
        ("db.invalid/?tls=false", {}, "off"),
        ("db.invalid/", {"mongodb.ssl.enabled": "false"}, "off"),
    ],
)
def test_mongodb_follows_the_rule(address, more, expected):
    config = {"mongodb.connection.string": f"mongodb://{address}", "topic.prefix": "shop", **more}
    assert MongodbSettings.parse(config).tls().level == expected


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        ({"hostname": "127.0.0.1"}, False),
        ({"hostname": "127.0.0.1", "ssl.truststore.location": "ca.pem"}, True),
        ({"hostname": "db.invalid"}, True),
        ({"hostname": "db.invalid", "ssl": "false"}, False),
    ],
)
def test_clickhouse_follows_the_rule(config, expected):
    assert ClickHouseSettings.parse(config).uses_tls == expected


@pytest.mark.parametrize(
    ("address", "mode"),
    [("127.0.0.1/db", "prefer"), ("db.invalid/db", "verify-full"), ("db.invalid/db?sslmode=disable", "disable")],
)
def test_icebergs_catalog_follows_the_rule(address, mode):
    config = {"iceberg.tables": "a.b", "iceberg.catalog.type": "jdbc", "iceberg.catalog.warehouse": "file:///lake"}
    settings = IcebergSettings.parse(config | {"name": "lake", "iceberg.catalog.uri": f"postgresql://ada@{address}"})
    assert f"sslmode={mode}" in settings.properties()["uri"]
