"""franz-go and librdkafka, in kcat, log in with Kerberos. Java's client does so in test_secure_clients.py, Python's in
tests/cluster/security/test_kerberos.py.
"""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator

import pytest

from barnabas.testing import embedded
from tests.interop.clients import builds
from tests.interop.clients.client import TIMEOUT_SECONDS, Record, Refused, running
from tests.interop.clients.kinds import KINDS
from tests.support.security import kerberos

pytestmark = pytest.mark.cluster

[FRANZ] = [kind for kind in KINDS if kind.name == "franz-go"]


@pytest.fixture(scope="module")
def realm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[kerberos.Kerberos]:
    if (missing := kerberos.missing()) is not None:
        pytest.skip(missing)
    with kerberos.running_kerberos(tmp_path_factory.mktemp("kerberos")) as found:
        yield found


@pytest.fixture(scope="module")
def bootstrap(realm: kerberos.Kerberos) -> Iterator[str]:
    with embedded(settings=kerberos.broker_settings(realm)) as found:
        yield found


def test_franz_go(realm: kerberos.Kerberos, bootstrap: str, monkeypatch: pytest.MonkeyPatch) -> None:
    if (missing := builds.missing(FRANZ.language)) is not None:
        pytest.skip(missing)
    monkeypatch.setenv("CLIENT_MECHANISM", "GSSAPI")
    monkeypatch.setenv("CLIENT_USER", "carol")
    monkeypatch.setenv("CLIENT_KEYTAB", str(realm.keytab("carol")))
    with running(FRANZ, bootstrap) as client:
        client.create("of-franz", replicas=1)
        assert client.produce("of-franz", [Record("k", "v", "h")], codec="none", acks="all", idempotent=True) == [0]
    monkeypatch.setenv("CLIENT_USER", "nobody")
    with running(FRANZ, bootstrap) as client, pytest.raises(Refused):
        client.create("of-nobody", replicas=1)


def test_librdkafka(realm: kerberos.Kerberos, bootstrap: str) -> None:
    if shutil.which("kcat") is None:
        pytest.skip("kcat is not on the PATH: install Debian's package kcat")
    keytab = realm.keytab("dave")
    settings = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "GSSAPI",
        "sasl.kerberos.service.name": "kafka",
        "sasl.kerberos.keytab": keytab,
        "sasl.kerberos.principal": f"dave@{kerberos.REALM}",
    }
    options = [word for name, value in settings.items() for word in ("-X", f"{name}={value}")]
    command = ["kcat", "-b", bootstrap, *options, "-t", "of-kcat"]
    sent = subprocess.run([*command, "-P"], input=b"v\n", capture_output=True, timeout=TIMEOUT_SECONDS, check=False)
    assert sent.returncode == 0, sent.stderr
    read = subprocess.run([*command, "-C", "-e"], capture_output=True, timeout=TIMEOUT_SECONDS, check=False)
    assert read.stdout == b"v\n", read.stderr
