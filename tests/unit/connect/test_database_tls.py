"""Which protection a connection gets. Nothing connects here."""

import pytest

from barnabas.connect.connectors.database_tls import tls_for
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
