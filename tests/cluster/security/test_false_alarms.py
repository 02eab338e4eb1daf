"""What a healthy listener with TLS reports to the alerts."""

from __future__ import annotations

import socket
import ssl
import struct
import time
import urllib.request
from datetime import UTC, datetime, timedelta

import pytest
import trio

from barnabas.net.addresses import parse_host_port
from barnabas.operations.doctor.certificates import ask_certificate_end
from barnabas.testing import cluster
from tests.support.cli.command_harness import run_here
from tests.support.security import tls
from tests.support.waiting import SECONDS, eventually

pytestmark = pytest.mark.costly


def issue(file, days):
    issued = tls.authority().issue_cert(tls.HOST, not_after=datetime.now(UTC) + timedelta(days=days))
    issued.private_key_and_cert_chain_pem.write_to_path(file.with_suffix(".new"))
    file.with_suffix(".new").replace(file)


@pytest.fixture(scope="module")
def keystore(tmp_path_factory):
    issue(file := tmp_path_factory.mktemp("certificates") / "node.pem", 20)
    tls.authority().cert_pem.write_to_path(file.with_name("authority.pem"))
    return file


@pytest.fixture(scope="module")
def broker(keystore):
    settings = {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SSL",
        "ssl.keystore.location": str(keystore),
        "ssl.truststore.location": str(keystore.with_name("authority.pem")),
    }
    with cluster(brokers=1, controllers=1, settings=settings) as running:
        yield running.brokers[0]


def metric(broker, name):
    with urllib.request.urlopen(f"http://{broker.http}/metrics", timeout=SECONDS) as page:
        return next(float(line.split()[-1]) for line in page.read().decode().splitlines() if line.startswith(name))


def test_only_a_failed_handshake_is_a_refusal(broker):
    address, before = parse_host_port(broker.listener), metric(broker, "barnabas_connections_accepted_total")
    socket.create_connection(address).close()
    with socket.create_connection(address) as resetting:  # as HAProxy's checks do
        resetting.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        eventually(lambda: metric(broker, "barnabas_connections_accepted_total") >= before + 2)
    with socket.create_connection(address) as leaving:  # as a node does that stops at this moment
        outgoing = ssl.MemoryBIO()
        with pytest.raises(ssl.SSLWantReadError):
            ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname=tls.HOST).do_handshake()
        leaving.sendall(outgoing.read())
        leaving.shutdown(socket.SHUT_WR)
        assert leaving.makefile("rb").read(), "the broker has begun the handshake"
    assert trio.run(ask_certificate_end, *address)
    with socket.create_connection(address) as plain:
        plain.sendall(b"not a TLS handshake")
        eventually(lambda: "does not speak TLS" in broker.log.read_text())
    assert metric(broker, "barnabas_connections_refused_total") == 1
    assert broker.log.read_text().count("connection refused") == 1
    eventually(lambda: "hung up during the TLS handshake" in broker.log.read_text())


def test_a_renewal_shows_without_a_new_connection(broker, keystore):
    assert metric(broker, "barnabas_certificate_end_seconds") < time.time() + 21 * 86400
    issue(keystore, 800)
    eventually(lambda: metric(broker, "barnabas_certificate_end_seconds") > time.time() + 700 * 86400)


def test_the_doctor_shows_its_certificate_to_a_listener_that_needs_one(keystore, tmp_path):
    authority = keystore.with_name("authority.pem")
    issue(own := tmp_path / "own.pem", 10)
    settings = {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SSL",
        "ssl.client.auth": "required",
        "ssl.keystore.location": str(own),
        "ssl.truststore.location": str(authority),
    }
    (file := tmp_path / "client.properties").write_text(
        f"security.protocol=SSL\nssl.ca.location={authority}\nssl.certificate.location={own}\nssl.key.location={own}\n"
    )
    with cluster(brokers=1, controllers=1, settings=settings) as running:
        [broker] = running.brokers
        said = run_here("doctor", "--between", "0", "-b", broker.listener, "--command-config", str(file))
        assert "its certificate expires" in said.stdout
        assert metric(broker, "barnabas_connections_refused_total") == 0
