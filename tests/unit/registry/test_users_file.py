"""The registry's users file, as Confluent's registry reads it, and the settings that name it."""

import base64
import sys

import pytest

from barnabas.registry.settings import read_settings
from barnabas.service.access.credentials import Credentials
from barnabas.service.access.users_file import has_password, read_users
from barnabas.service.sources import provided

STORE = {"kafkastore.bootstrap.servers": "a:1"}


def users_of(tmp_path, line):
    (tmp_path / "users").write_text(f"# users\n{line}\n", "utf-8")
    return read_users(tmp_path / "users")


def logs_in(users, login, encoding="utf-8"):
    sent = Credentials.of_header(f"Basic {base64.b64encode(login.encode(encoding)).decode()}")
    return sent is not None and has_password(users, sent.name, sent.secret)


# The hashes and the OBF texts are Jetty's own output.
@pytest.mark.parametrize(
    ("stored", "right", "wrong"),
    [
        ("OBF:1yta1t331v8w1v9q1t331ytc", "secret", "other"),
        ("MD5:5eBe2294EcD0E0F08eAb7690D2A6Ee69", "secret", "other"),
        ("CRYPT:anU6XuURgdBAE", "secret", "other"),
        ("OBF:1thdU0mn3U12o3U0zzgU08tyU12o3U0vhu1th9", "grö,ße", "other"),
        ("MD5:08319627E3514c5aF8B99d87A1CbDf79", "grö,ße", "other"),
        ("CRYPT:annYgPvQx.Avs", "grö,ße", "other"),
        ("MD5:5EBE2294ECD0E0F08EAB7690D2A6EE69", "secret", ""),
        ("MD:SHA-1:e5e9fa1ba31ecd1ae84f75caaa474f3a663f05f4", "secret", "secre"),
        (r"se\,cret", "se,cret", "se"),
        (r"secret\\", "secret\\", "secret"),
        (r"a\=b\u00e4\ud83d\ude00:", "a=bä😀:", "a"),
        ("se\\\n   cret", "secret", "se"),
    ],
)
@pytest.mark.parametrize("roles", ["", " , admin,user"])
def test_forms_of_passwords(tmp_path, stored, right, wrong, roles):
    users = users_of(tmp_path, f"anna: {stored}{roles}")
    assert logs_in(users, f"anna:{right}")
    assert not any(logs_in(users, login) for login in (f"anna:{wrong}", f"anna:{stored}", f"bob:{right}", "anna:\0"))
    assert users["anna"].has_one_of(frozenset({"admin", "x"})) == bool(roles)
    assert users["anna"].has_one_of(frozenset({"**"}))


def test_a_login_is_utf_8(tmp_path):
    users = users_of(tmp_path, "anna=größe")
    assert logs_in(users, "anna:größe")
    assert not logs_in(users, "anna:größe", "latin-1")
    assert Credentials.of_header("Basic ä") is None


@pytest.mark.parametrize(
    "stored",
    ["MD5:xyz", "md5:xyz", "MD:MD2:xyz", "CRYPT:xyz", "OBF:xyz", "BCRYPT:xyz", "$2y$10$xyz", "$apr1$xyz", "{SHA}xyz"],
)
def test_a_hash_that_cannot_be_checked_is_refused(tmp_path, stored):
    with pytest.raises(ValueError, match="line 2: ") as refused:
        users_of(tmp_path, f"anna: {stored},admin")
    assert "xyz" not in str(refused.value)


def test_confluents_settings_name_the_file(tmp_path, monkeypatch):
    (tmp_path / "jaas").write_text(
        'Props { org.eclipse.jetty.jaas.spi.PropertyFileLoginModule required file="/etc/users" debug="false"; };\n'
        "Ldap { org.eclipse.jetty.jaas.spi.LdapLoginModule required; };"
    )
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={tmp_path}/jaas")
    given = STORE | {"authentication.method": "BASIC", "authentication.realm": "Props", "authentication.roles": "a, b"}
    settings = read_settings(given)
    assert (settings.users_file, settings.roles) == ("/etc/users", {"a", "b"})
    for name, value, complaint in (
        ("authentication.realm", "Ldap", "must have one PropertyFileLoginModule"),
        ("authentication.realm", "Other", "needs barnabas.http.users.file"),
        ("authentication.method", "NONE", "would let everyone in"),
        ("authentication.method", "BEARER", "none of NONE, BASIC"),
        ("kafkastore.bootstrap.servers", "SSL://a:1", "set kafkastore.security.protocol=SSL"),
    ):
        with pytest.raises(ValueError, match=complaint):
            read_settings(given | {name: value})


@pytest.mark.parametrize("prefix", ["", "kafkastore."])
def test_config_providers(monkeypatch, prefix):
    given = {
        f"{prefix}config.providers": "env",
        f"{prefix}config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
        "kafkastore.bootstrap.servers": "${env:WHERE_KAFKA_IS}",
    }
    with pytest.raises(ValueError, match=r"kafkastore.bootstrap.servers: there is no environment variable"):
        provided(given, "kafkastore.")
    monkeypatch.setenv("WHERE_KAFKA_IS", "b:1")
    assert read_settings(provided(given, "kafkastore.")).bootstrap == "b:1"


def test_crypt_names_the_package_that_it_lacks(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "passlib.hash", None)
    with pytest.raises(ValueError, match=r"line 2: .*pip install passlib"):
        users_of(tmp_path, "anna: CRYPT:anU6XuURgdBAE")
