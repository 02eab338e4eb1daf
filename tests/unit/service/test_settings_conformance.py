"""All services take the same forms of a value."""

import pytest

from barnabas.connect.properties import read_settings as read_connect
from barnabas.connect.rest import settings as connect
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.console import properties as console
from barnabas.registry import settings as registry
from barnabas.runtime.settings.settings import SettingsError
from barnabas.sql.engine.settings import Properties
from barnabas.sql.properties import read_settings as read_sql
from barnabas.sql.rest import settings as sql

BROKERS = {"bootstrap.servers": "127.0.0.1:1"}


def listener(service, name, text, more=None):
    given, mistakes = {f"barnabas.http.{name}": text, **(more or {})}, []
    if service is registry:
        return registry.read_settings(given | {"kafkastore.bootstrap.servers": "127.0.0.1:1"})
    if service is console:
        return console.read_settings(given | {"kafka.bootstrap.servers": "127.0.0.1:1"}).web
    found = service.read_rest_settings(given, mistakes)
    if mistakes:
        raise ValueError(mistakes)
    return found.listener


def number(service, text):
    if service is Properties:
        return Properties({"ksql.max.concurrent.push.queries": text})["ksql.max.concurrent.push.queries"]
    if service is WorkerSettings:
        return WorkerSettings.parse(BROKERS | {"offset.flush.interval.ms": text}).offset_flush_interval_ms
    return listener(service, "max.connections", text).max_connections


@pytest.mark.parametrize("service", [registry, connect, sql, console, Properties, WorkerSettings])
def test_numbers(service):
    assert {number(service, text) for text in ("1000", "+1000", " 01000 ", "1_000")} == {1000}
    for text in ("-5", "1.0", "1e3", "0x10", "1 000", "many", "9" * 5000):
        with pytest.raises((ValueError, SettingsError), match=r"connections|queries|interval"):
            number(service, text)


@pytest.mark.parametrize("service", [registry, connect, sql, console])
def test_lists(service):
    assert listener(service, "allowed.hosts", " a ,, b,").allowed_hosts[:2] == ("a", "b")


@pytest.mark.parametrize("service", [connect, sql, console])
def test_flags(service):
    assert [listener(service, "allow.anonymous", text).allows_anonymous for text in ("TRUE ", "False")] == [True, False]
    with pytest.raises((ValueError, SettingsError), match="neither true nor false"):
        listener(service, "allow.anonymous", "yes")


@pytest.mark.parametrize("service", [registry, connect, sql, console])
def test_auto_is_refused_where_only_certificates_log_in(service, tmp_path):
    prefix = {registry: "kafkastore.", console: "kafka."}.get(service, "")
    auto = "barnabas.console.login" if service is console else "authentication.method"
    given = {auto: "auto", f"{prefix}security.protocol": "SSL"}
    with pytest.raises((ValueError, SettingsError), match=r"no login.*barnabas\.http\.users\.file"):
        listener(service, "users.file", "", given)
    (tmp_path / "users").write_text("anna: secret")
    listener(service, "users.file", str(tmp_path / "users"), given)


def whole(service, given):
    if service is registry:
        return registry.read_settings(given | {"kafkastore.bootstrap.servers": "127.0.0.1:1"})
    if service is console:
        return console.read_settings(given | {"kafka.bootstrap.servers": "127.0.0.1:1"})
    return (read_sql(given) if service is sql else read_connect(given | BROKERS, standalone=True)).rest


@pytest.mark.parametrize("service", [registry, connect, sql])
def test_methods(service):
    assert whole(service, {"access.control.allow.methods": "get, Put"}).methods == ("GET", "PUT")


@pytest.mark.parametrize("service", [registry, connect, sql, console])
def test_unknown_names(service):
    with pytest.raises((ValueError, SettingsError), match="listners is not a known setting; did you mean listeners"):
        whole(service, {"listners": ""})
