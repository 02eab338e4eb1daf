"""Passwords that are kept elsewhere (`config.providers`): the three places, and mistakes, which never show a value."""

from __future__ import annotations

from pathlib import Path

import pytest

from barnabas.cli.connection.access import Asked, resolve
from barnabas.cli.failures import UsageError
from barnabas.runtime.settings.config_providers import ConfigProviders
from barnabas.runtime.settings.settings import Settings, SettingsError

KINDS = {"file": "FileConfigProvider", "dir": "DirectoryConfigProvider", "env": "EnvVarConfigProvider"}
PROVIDERS = {
    "config.providers": "file, dir,env",
    **{f"config.providers.{name}.class": f"org.apache.kafka.common.config.provider.{KINDS[name]}" for name in KINDS},
}


@pytest.fixture
def place(tmp_path: Path) -> Path:
    (tmp_path / "secrets.properties").write_text("one=1\none=first\n")
    (tmp_path / "two").write_text("second\n")
    return tmp_path


def test_the_three_places(place: Path) -> None:
    providers = ConfigProviders(PROVIDERS, {"THREE": "third"})
    text = f"a ${{file:{place}/secrets.properties:one}} b${{dir:{place}:two}}c ${{env:THREE}} ${{other:x}} $5"
    assert providers.resolve(text) == "a first bsecondc third ${other:x} $5"


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("${file:DIR/secrets.properties:two}", "has no two"),
        ("${file:DIR/nothing:one}", "No such file"),
        ("${dir:DIR:three}", "No such file"),
        ("${dir:DIR:../two}", "not the name of a file in"),
        ("${dir:/etc:passwd}", "/etc is not in allowed.paths"),
        ("${dir:DIR/../..:two}", "is not in allowed.paths"),
        ("${env:OTHER}", "no environment variable OTHER"),
        ("${env:a:THREE}", "have no path"),
    ],
)
def test_what_is_not_there(place: Path, text: str, reason: str) -> None:
    settings = PROVIDERS | {
        "config.providers.dir.param.allowed.paths": f"/nowhere,{place}",
        "config.providers.env.param.allowlist.pattern": "T.*",
    }
    with pytest.raises(ValueError, match=reason):
        ConfigProviders(settings, {"THREE": "3", "OTHER": "4"}).resolve(text.replace("DIR", str(place)))


@pytest.mark.parametrize(
    ("changes", "environment", "reason"),
    [
        ({"config.providers.env.class": "com.example.Vault"}, {}, "is com.example.Vault; there are FileConfigProvider"),
        ({"config.providers": "vault"}, {}, "config.providers.vault.class is not set"),
        ({}, {"KAFKA_OPTS": "-Dorg.apache.kafka.automatic.config.providers=none"}, "FileConfigProvider is not allowed"),
    ],
)
def test_providers_that_cannot_be_used(changes: dict[str, str], environment: dict[str, str], reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        ConfigProviders(PROVIDERS | changes, environment)


def test_a_nodes_settings(place: Path) -> None:
    settings = PROVIDERS | {"node.id": "7", "ssl.key.password": f"${{dir:{place}:two}}"}
    found = Settings.of(settings)
    assert found.str("ssl.key.password") == "second"
    assert "second" not in repr(found)
    assert {entry.name for entry in found.unread()} == {"node.id"}
    with pytest.raises(SettingsError) as failed:
        Settings.of(settings | {"node.id": "${env:PATH:x}", "ssl.key.password": "${env:NOTHING}"})
    assert [mistake.partition(" ")[2][:20] for mistake in failed.value.mistakes] == [
        "node.id: environment",
        "ssl.key.password: th",
    ]


def test_a_clients_file(place: Path) -> None:
    file = place / "client.properties"
    lines = [f"{name}={value}" for name, value in PROVIDERS.items()]
    file.write_text("\n".join([*lines, f"ssl.key.password=${{dir:{place}:two}}"]))
    assert resolve(Asked(command_config=file), {}).security == {"ssl_key_password": "second"}
    file.write_text("\n".join([*lines, "client.id=${env:NOTHING}"]))
    with pytest.raises(UsageError, match="no environment variable NOTHING"):
        resolve(Asked(command_config=file), {})


@pytest.mark.parametrize(("kind", "reference"), [("File", "{}/secret:key"), ("Directory", "{}:secret")])
def test_a_secret_that_is_not_utf_8(tmp_path: Path, kind: str, reference: str) -> None:
    (tmp_path / "secret").write_text("key=größe", "latin-1")
    provider = f"org.apache.kafka.common.config.provider.{kind}ConfigProvider"
    providers = ConfigProviders({"config.providers": "p", "config.providers.p.class": provider})
    with pytest.raises(ValueError, match=r"secret.* is not UTF-8 text; save it as UTF-8"):
        providers.resolve(f"${{p:{reference.format(tmp_path)}}}")
