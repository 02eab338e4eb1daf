"""Every service does what docs/reference/services.md says."""

import json
import re
import socket
import ssl
import uuid
from datetime import UTC, datetime

import httpx
import pytest
import trustme

from barnabas.testing import embedded
from barnabas.testing.ports import claimed
from tests.support.deploy.services import COMMANDS, service, url_of
from tests.support.waiting import SECONDS, eventually

each_service = pytest.mark.parametrize("role", COMMANDS)
each_but_the_console = pytest.mark.parametrize("role", [role for role in COMMANDS if role != "console"])
LOGIN = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="{}" password="{}";'


@pytest.fixture(scope="module")
def client():
    """The settings for a secure cluster, as Kafka's clients spell them."""
    with embedded(secure=True) as access:
        given = access.barnabas
        yield {
            "bootstrap.servers": access.bootstrap,
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": given["sasl_mechanism"],
            "sasl.jaas.config": LOGIN.format(given["sasl_username"], given["sasl_password"]),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": given["ssl_cafile"],
        }


@pytest.fixture
def silent():
    """An address that is taken, and never answers."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield f"127.0.0.1:{server.getsockname()[1]}"


def said(folder, role):
    return (folder / f"{role}.log").read_text().splitlines()


@pytest.mark.costly
@each_service
def test_each_mistake_has_a_line_with_its_place(role, tmp_path, silent):
    variable = f"BARNABAS_{role.upper()}_HTTP_MAX_CONNECTIONS"
    settings = {"listners": "x", "bootstrap.servers": silent}
    with service(role, tmp_path, settings, "--override", "listeners=80", **{variable: "many"}) as process:
        assert process.wait(SECONDS) == 2
    assert sorted(line.partition(" such as")[0] for line in said(tmp_path, role)) == [
        "--override: listeners: '80' is not one address",
        f"{variable}: barnabas.http.max.connections: 'many' is not an integer of at least 1",
        f"{role}.properties:1: listners is not a known setting; did you mean listeners?",
    ]


@pytest.mark.turns("role")
@each_service
def test_a_taken_port(role, tmp_path, silent):
    with service(role, tmp_path, {"bootstrap.servers": silent, "listeners": silent}) as process:
        assert process.wait(SECONDS) == 1
    assert said(tmp_path, role)[-1] == f"cannot listen on {silent} (listeners): Address already in use"


def test_a_registry_that_cannot_read_its_users_may_be_restarted(tmp_path, silent):
    with service("registry", tmp_path, {"bootstrap.servers": silent, "barnabas.http.users.file": "late"}) as process:
        assert process.wait(SECONDS) == 1
    assert said(tmp_path, "registry")[-1] == "barnabas.http.users.file: late: No such file or directory"


@pytest.mark.turns("role")
@each_but_the_console
def test_a_wrong_password(role, tmp_path, client):
    with service(role, tmp_path, client, "--override", f"sasl.jaas.config={LOGIN.format('ann', 'guess')}") as process:
        assert process.wait(SECONDS) == 1
    lines = said(tmp_path, role)
    assert "other users can see passwords" in lines[0]
    assert re.fullmatch(r"the [\w ]+ cannot run: .*(password|credentials).*", lines[-1])
    assert "guess" not in "".join(lines)


@pytest.mark.costly
@pytest.mark.turns("role")
@each_but_the_console
def test_without_brokers_it_is_live_and_not_ready(role, tmp_path, silent):
    def is_live():
        try:
            return httpx.get(f"{url}/health/live").status_code == 200
        except httpx.TransportError:
            return False

    with claimed(1, 1) as port:
        url = f"http://127.0.0.1:{port}"
        with service(role, tmp_path, {"bootstrap.servers": silent, "listeners": url}) as process:
            eventually(is_live)
            answer = httpx.get(f"{url}/health/ready", timeout=SECONDS)
            assert (answer.status_code, answer.json()["ready"]) == (503, False)
            process.terminate()
            assert process.wait(SECONDS) == 0


def loopback():
    """IPv6, if this machine has it."""
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return "127.0.0.1"
    return "[::1]"


@pytest.mark.costly
@each_service
def test_from_start_to_stop(role, tmp_path, client):
    authority, trust, channel = trustme.CA(), ssl.create_default_context(), uuid.uuid4().hex
    authority.configure_trust(trust)

    def renew(year):
        end = datetime(year, 1, 1, tzinfo=UTC)
        authority.issue_cert("::1", "127.0.0.1", not_after=end).private_key_and_cert_chain_pem.write_to_path(
            tmp_path / "new"
        )
        (tmp_path / "new").replace(tmp_path / "own.pem")
        return end.timestamp()

    def get(url):
        return httpx.get(url, verify=trust, timeout=SECONDS, trust_env=False)

    def metric(url, name):
        return float(re.search(rf'^barnabas_{name}{{\w+="{role}"}} (.*)', get(f"{url}/metrics").text, re.M)[1])

    end = renew(2090)
    settings = client | {"listeners": f"https://{loopback()}:0", "listeners.https.ssl.keystore.location": "own.pem"}
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd, claimed(1, 1) as port:
        systemd.bind(f"\0{channel}")
        systemd.settimeout(SECONDS)
        variables = {"NOTIFY_SOCKET": f"@{channel}", f"BARNABAS_{role.upper()}_HTTP_LISTENER": f"127.0.0.1:{port}"}
        with service(role, tmp_path, settings, BARNABAS_LOG_FORMAT="json", **variables) as process:
            api, pages = url_of(process), f"http://127.0.0.1:{port}"
            eventually(lambda: b"READY=1" in systemd.recv(1000))
            for url in api, pages:
                is_text = url == api and role != "registry"
                assert get(f"{url}/health/ready").text == ("ok\n" if is_text else '{"ready": true, "missing": []}\n')
                assert (metric(url, "service_ready"), metric(url, "certificate_end_seconds")) == (1, end)
            assert get(f"{pages}/status").json()["role"] == role
            end = renew(2091)
            eventually(lambda: metric(pages, "certificate_end_seconds") == end)
            process.terminate()
            assert process.wait(SECONDS) == 0
    events = [json.loads(line) for line in said(tmp_path, role)]
    assert {event["node"] for event in events} == {role}
    assert {f"{role} ready", "new certificate", "stopping", "node stopped"} <= {event["event"] for event in events}
