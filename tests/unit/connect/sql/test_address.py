"""Which TLS a URL asks of MariaDB's driver."""

import ssl
from unittest.mock import Mock

import pymysql
import pytest

from barnabas.connect.connectors.sql.address import Address


@pytest.mark.parametrize(
    ("kind", "options", "tls"),
    [
        ("mysql", "", "if offered"),
        ("mysql", "sslMode=PREFERRED&useSSL=false", "if offered"),
        ("mysql", "requireSSL=false&verifyServerCertificate=false", "if offered"),
        ("mysql", "requireSSL=false&verifyServerCertificate=true", ssl.CERT_REQUIRED),
        ("mysql", "useSSL=TRUE", ssl.CERT_REQUIRED),
        ("mysql", "requireSSL=true&verifyServerCertificate=false", ssl.CERT_NONE),
        ("mysql", "useSSL=false", "off"),
        ("mysql", "sslMode=DISABLED", "off"),
        ("mariadb", "", "off"),
    ],
)
def test_the_options_for_tls(monkeypatch, kind, options, tls):
    monkeypatch.setattr(pymysql, "connect", connect := Mock())
    Address.parse(f"jdbc:{kind}://127.0.0.1/shop?{options}").connect("ada", "", creates=False)
    given = connect.call_args.kwargs
    assert tls == ("off" if given["ssl_disabled"] else given["ssl"].verify_mode if given["ssl"] else "if offered")
