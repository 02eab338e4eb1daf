"""TLS, and logins that fail."""

import pytest
import trustme

from barnabas.connect.api import ConnectError, SettingError
from tests.support.connect.mariadb_server import PASSWORD
from tests.support.connect.mysql.cases import ORDERS
from tests.support.connect.mysql.events import run
from tests.support.connect.mysql.in_a_driver import drained
from tests.support.logs import capture_logs

REFUSED = (ConnectError, SettingError)


def test_both_sides_check_certificates(running, tmp_path):
    authority = trustme.CA()
    authority.cert_pem.write_to_path(trusted := tmp_path / "trusted.pem")
    trustme.CA().cert_pem.write_to_path(other := tmp_path / "other.pem")
    authority.issue_cert("db.example.org").private_key_and_cert_chain_pem.write_to_path(own := tmp_path / "own.pem")
    with running(f"--ssl-ca={trusted}", f"--ssl-cert={own}", f"--ssl-key={own}") as server:
        run(db := server.new_database(), ORDERS)
        db.sql(f"CREATE USER holder IDENTIFIED BY '{PASSWORD}' REQUIRE X509", "GRANT ALL ON *.* TO holder")
        right = {"database.user": "holder", "database.ssl.mode": "verify_ca"}
        right |= {"database.ssl.truststore": str(trusted), "database.ssl.keystore": str(own)}
        offsets = drained(db, right).offsets
        run(db, "CREATE TABLE t (v longtext); INSERT INTO t VALUES (repeat('x', 999999))")
        assert len(drained(db, right, offsets).records) == 1
        for wrong, reason in (
            ({"database.ssl.mode": "verify_identity"}, "mismatch"),
            ({"database.ssl.truststore": str(other)}, "verify failed"),
            ({"database.ssl.keystore": str(other)}, "must be PEM"),
            ({"database.password": "wrong"}, "Access denied"),
        ):
            with pytest.raises(REFUSED, match=reason):
                drained(db, right | wrong)


def test_missing_rights_do_not_shorten_a_snapshot_silently(db):
    run(db, f"{ORDERS}; CREATE USER {db.name} IDENTIFIED BY '{PASSWORD}'")
    run(db, f"GRANT RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO {db.name}")
    settings = {"database.user": db.name, "table.include.list": ".*orders"}
    with capture_logs(every_thread=True) as logs:
        drained(db, settings)
    assert [each["pattern"] for each in logs if "pattern" in each] == [db.name, ".*orders"]
    run(db, f"GRANT SELECT (id) ON orders TO {db.name}")
    with pytest.raises(ConnectError, match="denied"):
        drained(db, settings)


def test_only_the_default_does_without_tls(db, only):
    only("mariadb")
    drained(db, {"database.ssl.mode": "preferred"})
    with pytest.raises(REFUSED, match="SSL is required"):
        drained(db, {"database.ssl.mode": "required"})


def test_a_server_elsewhere_is_verified_until_the_user_chooses(db, monkeypatch):
    monkeypatch.setattr("barnabas.connect.connectors.database_tls.is_loopback", lambda _: False)
    with pytest.raises(ConnectError, match=r"database\.ssl\.mode=preferred"):
        drained(db, {"database.ssl.mode": ""})
    drained(db, {"database.ssl.mode": "preferred"})
