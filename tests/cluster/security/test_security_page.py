"""docs/operate/security.md: its commands make a secure cluster of three nodes, which asks clients for a password."""

from __future__ import annotations

import re
from contextlib import ExitStack
from pathlib import Path

import pytest
import trio

from barnabas.client import Producer
from barnabas.client.errors import AuthenticationFailed, BrokerError
from barnabas.protocol.records.loops import COMPILED
from barnabas.testing.processes import free_base_port
from tests.support.cli.dev_harness import COMMAND, SECONDS
from tests.support.clusters import forked
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

ROOT = Path(__file__).resolve().parents[3]
PAGE = (ROOT / "docs" / "operate" / "security.md").read_text(encoding="utf-8")
SECTION = PAGE.partition("## A secure cluster without systemd")[2]
SCRIPTS = re.findall(r"^```sh\n(.*?)^```$", SECTION, re.DOTALL | re.MULTILINE)
OFFSETS = (0, 3, 6)
"""Each node has three ports."""


def run(line: str, directory: Path, stdin: str = "") -> str:
    ended = forked.run([*COMMAND, *line.split()[1:]], cwd=directory, stdin=stdin)
    assert ended.returncode == 0, ended.stderr
    return ended.stdout


@pytest.mark.costly
def test_the_page_makes_a_secure_cluster(tmp_path: Path) -> None:
    ports = [free_base_port(3, 1) + offset for offset in OFFSETS]
    make, copy, node, check = SCRIPTS
    for number, port in enumerate(ports, start=1):
        make = make.replace(f"node-{number}.example", f"127.0.0.1:{port}")
    assert "Next:" in run(f"{make.strip()} --config-dir {tmp_path}/etc --data-dir {tmp_path}/data", tmp_path)
    assert copy.count("scp secure/node-") == 3
    with ExitStack() as stack:
        for port in ports:
            folder = tmp_path / "secure" / f"127.0.0.1-{port}"
            file = folder / "server.properties"
            text = (
                file.read_text().replace(f"{tmp_path}/etc", str(folder)).replace(f"{tmp_path}/data", f"{folder}/data")
            )
            file.write_text(text)
            prepare, start = node.replace("/etc/barnabas", str(folder)).splitlines()
            run(prepare, tmp_path)
            log = stack.enter_context((folder / "log").open("w"))
            server = forked.Process([*COMMAND, *start.split()[1:]], stdout=log, stderr=log)
            stack.callback(server.wait, SECONDS)
            stack.callback(server.terminate)
        doctor, user, permission = check.splitlines()
        doctor = f"{doctor} --between 0"
        eventually(lambda: not forked.run([*COMMAND, *doctor.split()[1:]], cwd=tmp_path).returncode)
        assert f"0 errors, 0 warnings, {0 if COMPILED else 1} note" in run(doctor, tmp_path)
        run(user, tmp_path, "hush\n")
        with pytest.raises(BrokerError, match="TOPIC_AUTHORIZATION_FAILED"):
            trio.run(_send, ports[0], tmp_path / "secure" / "authority.pem", "hush")
        run(permission, tmp_path)
        trio.run(_send, ports[0], tmp_path / "secure" / "authority.pem", "hush")
        with pytest.raises(AuthenticationFailed, match="invalid credentials"):
            trio.run(_send, ports[0], tmp_path / "secure" / "authority.pem", "wrong")


async def _send(port: int, authority: Path, password: str) -> None:
    async with Producer(
        f"127.0.0.1:{port}",
        security_protocol="SASL_SSL",
        ssl_cafile=str(authority),
        sasl_mechanism="SCRAM-SHA-512",
        sasl_username="orders",
        sasl_password=password,
    ) as producer:
        await producer.send("orders", b"1")
