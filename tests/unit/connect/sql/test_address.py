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
        ("mysql", "useSSL=true&requireSSL=false&verifyServerCertificate=false", "if offered"),
        ("mariadb", "", "off"),
        ("mariadb", "useSsl=true&trustServerCertificate=true", ssl.CERT_NONE),
        ("mariadb", "useSsl=true&disableSslHostnameVerification=true", ssl.CERT_REQUIRED),
    ],
)
def test_the_options_for_tls(monkeypatch, kind, options, tls):
    monkeypatch.setattr(pymysql, "connect", connect := Mock())
    Address.parse(f"jdbc:{kind}://127.0.0.1/shop?{options}").connect("ada", "", creates=False)
    given = connect.call_args.kwargs
    assert tls == ("off" if given["ssl_disabled"] else given["ssl"].verify_mode if given["ssl"] else "if offered")


@pytest.mark.parametrize(
    ("options", "version"),
    [("enabledTLSProtocols=TLSv1,TLSv1.2", "TLSv1_2"), ("sslMode=REQUIRED&tlsVersions=TLSv1.3", "TLSv1_3")],
)
def test_the_versions_of_tls(monkeypatch, options, version):
    monkeypatch.setattr(pymysql.Connection, "connect", lambda self: setattr(self, "_sock", Mock()))
    context = Address.parse(f"jdbc:mysql://127.0.0.1/shop?{options}").connect("ada", "", creates=False).ctx
    assert context.minimum_version.name == context.maximum_version.name == version


@pytest.mark.parametrize("option", ["enabledTLSProtocols=TLSv1.1", "connectTimeout=soon"])
def test_a_value_that_cannot_be_obeyed_is_refused(option):
    with pytest.raises(ValueError, match=option.partition("=")[0]):
        Address.parse(f"jdbc:mysql://127.0.0.1/shop?{option}")
