"""Debian's Kerberos server on this machine, with a realm of its own: started by a test, on a free port."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.waiting import eventually

REALM = "BARNABAS.TEST"
PROGRAMS = ("krb5kdc", "kdb5_util", "kadmin.local", "kinit")
PATH = f"{os.environ['PATH']}:/usr/sbin"


def missing() -> str | None:
    """What this machine lacks; None if nothing."""
    try:
        import gssapi  # noqa: F401
    except ImportError:
        return "the package gssapi is not installed"
    lacking = [program for program in PROGRAMS if shutil.which(program, path=PATH) is None]
    return f"{lacking[0]} is not there: install krb5-kdc, krb5-admin-server and krb5-user" if lacking else None


@dataclass(frozen=True, slots=True)
class Kerberos:
    """A running server. Its files are in `directory`."""

    directory: Path

    def keytab(self, *principals: str) -> Path:
        """New principals, and a file with their keys."""
        file = self.directory / f"{principals[0].replace('/', '-')}.keytab"
        for principal in principals:
            self.run("kadmin.local", "-q", f"addprinc -randkey {principal}")
            self.run("kadmin.local", "-q", f"ktadd -k {file} {principal}")
        return file

    def run(self, program: str, *arguments: str) -> None:
        command = [shutil.which(program, path=PATH) or program, *arguments]
        subprocess.run(command, check=True, capture_output=True, timeout=60)


def broker_settings(realm: Kerberos) -> dict[str, str]:
    """A broker whose clients, and itself, log in with tickets."""
    keytab = realm.keytab("kafka/127.0.0.1", "kafka/localhost")
    return {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "GSSAPI",
        "sasl.mechanism.inter.broker.protocol": "GSSAPI",
        "sasl.kerberos.service.name": "kafka",
        "listener.name.plaintext.gssapi.sasl.jaas.config": (
            f'Krb5LoginModule required useKeyTab=true keyTab="{keytab}" principal="kafka/127.0.0.1@{REALM}";'
        ),
    }


@contextmanager
def running_kerberos(directory: Path) -> Iterator[Kerberos]:
    """The variables of this process lead to it."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    (directory / "krb5.conf").write_text(
        f"[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false\ndns_canonicalize_hostname = false\n"
        f"rdns = false\nudp_preference_limit = 1\n[realms]\n{REALM} = {{\nkdc = 127.0.0.1:{port}\n}}\n"
    )
    (directory / "kdc.conf").write_text(
        f"[kdcdefaults]\nkdc_listen = 127.0.0.1:{port}\nkdc_tcp_listen = 127.0.0.1:{port}\n"
        f"[realms]\n{REALM} = {{\ndatabase_name = {directory}/principal\nkey_stash_file = {directory}/stash\n"
        f"acl_file = {directory}/acl\nmax_life = 1h\n}}\n[logging]\nkdc = FILE:{directory}/kdc.log\n"
    )
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KRB5_CONFIG", str(directory / "krb5.conf"))
        patch.setenv("KRB5_KDC_PROFILE", str(directory / "kdc.conf"))
        patch.setenv("KRB5CCNAME", f"FILE:{directory}/tickets")
        kerberos = Kerberos(directory)
        kerberos.run("kdb5_util", "create", "-s", "-r", REALM, "-P", "tests")
        server = subprocess.Popen([shutil.which("krb5kdc", path=PATH) or "krb5kdc", "-n"], stderr=subprocess.DEVNULL)
        try:
            eventually(lambda: _listens(port))
            yield kerberos
        finally:
            server.terminate()
            server.wait(60)


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
