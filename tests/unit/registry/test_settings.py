"""The settings of a registry, as its properties file has them."""

from __future__ import annotations

import pytest

from barnabas.registry.settings import node_settings, read_settings, security_of_store

STORE = {"kafkastore.bootstrap.servers": "PLAINTEXT://one:9092,two:9093"}


def test_a_file_of_confluents_registry_is_understood() -> None:
    given = {
        "kafkastore.bootstrap.servers": "PLAINTEXT://one:9092,SASL_SSL://two:9093",
        "listeners": "https://0.0.0.0:8085",
        "kafkastore.security.protocol": "SASL_SSL",
        "kafkastore.timeout.ms": "500",
        "leader.eligibility": "true",
        "schema.compatibility.level": "full_transitive",
        "ssl.keystore.location": "/keys.pem",
    }
    settings = read_settings(given)
    assert (settings.bootstrap, settings.address, settings.encrypts) == ("one:9092,two:9093", "0.0.0.0:8085", True)
    assert (settings.timeout, settings.level, settings.topic) == (0.5, "FULL_TRANSITIVE", "_schemas")
    assert security_of_store(given) == {"security.protocol": "SASL_SSL"}
    assert node_settings(given) == {"http.listener": "none", "ssl.keystore.location": "/keys.pem"}


@pytest.mark.parametrize(
    ("given", "address"),
    [
        ({}, "127.0.0.1:8081"),
        ({"authentication.method": "AUTO"}, "127.0.0.1:8081"),
        ({"authentication.method": "AUTO", "kafkastore.security.protocol": "SASL_SSL"}, "0.0.0.0:8081"),
        ({"barnabas.http.users.file": "users"}, "0.0.0.0:8081"),
        ({"barnabas.http.users.file": "users", "listeners": "http://127.0.0.1:8081"}, "127.0.0.1:8081"),
        ({"listeners": "http://0.0.0.0:8081"}, "0.0.0.0:8081"),
    ],
)
def test_other_machines_reach_it_only_with_a_login_or_on_request(given: dict[str, str], address: str) -> None:
    assert read_settings({**STORE, **given}).address == address


@pytest.mark.parametrize(
    ("given", "mistake"),
    [
        ({"kafkastore.bootstrap.servers": ""}, "kafkastore.bootstrap.servers is required and is not set"),
        ({"kafkastore.topics": "x"}, "kafkastore.topics is not a known setting; did you mean kafkastore.topic?"),
        ({"kafkastore.timeout.ms": "soon"}, "kafkastore.timeout.ms: 'soon' is not an integer of at least 1"),
        ({"schema.compatibility.level": "sideways"}, "schema.compatibility.level: 'SIDEWAYS' is none of"),
        ({"listeners": "localhost"}, "listeners: 'localhost' is not one address"),
        ({"barnabas.http.permissions.file": "rules"}, "barnabas.http.permissions.file needs barnabas.http.users.file"),
    ],
)
def test_mistakes(given: dict[str, str], mistake: str) -> None:
    with pytest.raises(ValueError, match="^" + mistake.replace("?", r"\?")):
        read_settings({**STORE, **given})
