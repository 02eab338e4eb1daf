"""The connector logs in with its own settings, and with nothing of the worker's."""

import psycopg
import pytest
import trustme

from barnabas.connect.api import ConnectError, RetriableError, SettingError
from barnabas.connect.connectors import database_tls
from barnabas.connect.connectors.sql.address import Address
from tests.support.connect.debezium.in_a_driver import Watcher
from tests.support.waiting import eventually


@pytest.fixture
def authority(postgres_server):
    """While the test runs, the server has TLS, and the role `holder` logs in with a certificate."""
    authority, admin = trustme.CA(), postgres_server.admin
    rules = b"hostssl all holder 127.0.0.1/32 cert\n" + (postgres_server.directory / "data/pg_hba.conf").read_bytes()
    postgres_server.write("data/pg_hba.conf", rules)
    own = postgres_server.write("own.pem", authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.bytes())
    trusted = postgres_server.write("trusted.pem", authority.cert_pem.bytes())

    def switch(state):
        admin.sql(f"ALTER SYSTEM SET ssl = {state}")
        admin.sql("SELECT pg_reload_conf()")
        eventually(lambda: admin.value("SHOW ssl") == state, f"TLS is {state}")

    for name, path in {"ssl_cert_file": own, "ssl_key_file": own, "ssl_ca_file": trusted}.items():
        admin.sql(f"ALTER SYSTEM SET {name} = '{path}'")
    admin.sql("DROP ROLE IF EXISTS holder; CREATE ROLE holder LOGIN REPLICATION")
    switch("on")
    yield authority
    switch("off")


def private(path, content):
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(content)
    path.chmod(0o600)
    return str(path)


def holders_pem(authority):
    return authority.issue_cert("holder@example.org", common_name="holder").private_key_and_cert_chain_pem.bytes()


def validate(postgres, settings):
    with Watcher(postgres, settings) as watcher:
        watcher.validate()


def test_a_wrong_password_fails_the_task_and_does_not_show(postgres):
    with Watcher(postgres, {"database.password": "sesame"}) as watcher:
        with pytest.raises(ConnectError, match="password authentication failed") as raised:
            watcher.poll()
        assert not isinstance(raised.value, RetriableError)
        assert "sesame" not in str(raised.value)


def test_the_workers_passwords_are_not_borrowed(postgres, monkeypatch, tmp_path):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PGPASSWORD", postgres.password)
    monkeypatch.setenv("PGPASSFILE", private(tmp_path / ".pgpass", f"*:*:*:*:{postgres.password}\n".encode()))
    monkeypatch.setenv(
        "PGSERVICEFILE", private(tmp_path / "services", f"[own]\npassword={postgres.password}\n".encode())
    )
    monkeypatch.setenv("PGSERVICE", "own")
    with pytest.raises(SettingError, match="no password supplied"):
        validate(postgres, {"database.password": ""})


def test_the_workers_environment_does_not_change_the_session(postgres, monkeypatch):
    postgres.sql("CREATE TABLE t AS SELECT '2024-02-01 10:00Z'::timestamptz(0) AS at")
    variables = {"PGOPTIONS": "-c nonsense=1", "PGSSLMODE": "require", "PGTZ": "Asia/Tokyo", "PGDATESTYLE": "German"}
    with monkeypatch.context() as patch, Watcher(postgres) as watcher:
        for name, value in variables.items():
            patch.setenv(name, value)
        watcher.poll_until(lambda: watcher.records)
    assert watcher.records[0].value["after"] == {"at": "2024-02-01T10:00:00Z"}


def test_tls_checks_the_server_and_shows_the_clients_certificate(postgres, authority, tmp_path):
    own = private(tmp_path / "own.pem", holders_pem(authority))
    settings = {"database.user": "holder", "database.sslmode": "verify-full"}
    settings |= {"database.sslcert": own, "database.sslkey": own}
    validate(postgres, settings | {"database.sslrootcert": private(tmp_path / "right.pem", authority.cert_pem.bytes())})
    stranger = private(tmp_path / "wrong.pem", trustme.CA().cert_pem.bytes())
    with pytest.raises(SettingError, match="certificate verify failed"):
        validate(postgres, settings | {"database.sslrootcert": stranger})


def test_the_workers_certificate_is_not_borrowed(postgres, authority, monkeypatch, tmp_path):
    pem = holders_pem(authority)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PGSSLCERT", private(tmp_path / ".postgresql/postgresql.crt", pem))
    monkeypatch.setenv("PGSSLKEY", private(tmp_path / ".postgresql/postgresql.key", pem))
    with pytest.raises(SettingError, match="requires a valid client certificate"):
        validate(postgres, {"database.user": "holder", "database.sslmode": "require"})


def poll_with(postgres, options):
    url = f"jdbc:postgresql://127.0.0.1:{postgres.port}/postgres?{options}"
    Address.parse(url).connect("postgres", postgres.password, creates=False).close()


@pytest.mark.parametrize("mode", [None, "allow", "prefer", "require"])
def test_a_named_ca_is_the_only_way_in(postgres, authority, tmp_path, mode):
    right = private(tmp_path / "right.pem", authority.cert_pem.bytes())
    wrong = private(tmp_path / "wrong.pem", trustme.CA().cert_pem.bytes())
    settings, option = ({"database.sslmode": mode}, f"&sslmode={mode}") if mode else ({}, "")
    validate(postgres, settings | {"database.sslrootcert": right})
    poll_with(postgres, f"sslrootcert={right}{option}")
    with pytest.raises(SettingError, match="certificate verify failed"):
        validate(postgres, settings | {"database.sslrootcert": wrong})
    with pytest.raises(psycopg.OperationalError, match="certificate verify failed"):
        poll_with(postgres, f"sslrootcert={wrong}{option}")


@pytest.mark.parametrize("has_tls", [False, True])
def test_a_server_elsewhere_is_verified_until_the_user_chooses(postgres, request, monkeypatch, has_tls):
    if has_tls:
        request.getfixturevalue("authority")
    monkeypatch.setattr(database_tls, "is_loopback", lambda _: False)
    with pytest.raises(SettingError, match=r"database\.sslmode=prefer$"):
        validate(postgres, {})
    with pytest.raises(psycopg.OperationalError, match=r"option sslmode=prefer$"):
        poll_with(postgres, "")
    validate(postgres, {"database.sslmode": "prefer"})
    poll_with(postgres, "sslmode=prefer")
