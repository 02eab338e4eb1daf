"""`barnabas dev --all`: the parts know each other, and commands find them without options."""

from __future__ import annotations

import json
import shlex
import socket
import ssl
from pathlib import Path

import httpx
import pytest

from barnabas.local.services import SERVICES
from barnabas.testing.processes import free_base_port
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import SECONDS, Dev
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

SOURCE = {
    "name": "lines",
    "connector.class": "FileStreamSource",
    "topic": "lines",
    "value.converter": "io.confluent.connect.avro.AvroConverter",
    "transforms": "wrap",
    "transforms.wrap.type": "org.apache.kafka.connect.transforms.HoistField$Value",
    "transforms.wrap.field": "line",
}
STATEMENTS = """
CREATE STREAM lines WITH (kafka_topic='lines', value_format='AVRO');
CREATE TABLE seen AS SELECT line, COUNT(*) AS times FROM lines GROUP BY line;
"""


def must(line: str) -> str:
    done = run_here(*shlex.split(line))
    assert done.returncode == 0, done
    return done.stdout


def status() -> dict:
    return json.loads(must("dev status --json --dir cluster"))


def wait_until_seen(times: int) -> None:
    query = ("sql", "--json", "-e", "SELECT times FROM seen WHERE line = 'hello';")
    eventually(lambda: f'"TIMES":{times}' in run_here(*query).stdout.replace(" ", ""))


@pytest.mark.costly
def test_a_line_passes_all_parts_of_a_secure_platform(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    directory, file = tmp_path / "work" / "cluster", tmp_path / "lines.txt"
    file.write_text("hello\n")
    Path("source.json").write_text(json.dumps({**SOURCE, "file": str(file)}))
    port = free_base_port(1, 1, services=list(SERVICES))
    options = ("--all", "--secure", "--override", f"connect:barnabas.connect.allowed.paths={file}")
    with Dev(directory, *options, base_port=port) as dev:
        dev.output.wait_for(f"sql.url=https://127.0.0.1:{port + 196}")
        trust = ssl.create_default_context(cafile=directory / "secure" / "authority.pem")
        pages = {"schema.registry": "/subjects", "connect": "/connectors", "sql": "/status", "console": "/topics"}
        pages["bridge"] = "/topics"
        codes = [
            httpx.get(dev.cluster[f"{name}.url"] + path, verify=trust, timeout=SECONDS).status_code
            for name, path in pages.items()
        ]
        assert codes == [401, 401, 401, 303, 401]
        password = (directory / "secure" / "admin.password").read_text()
        assert not [path for path in directory.glob("*-20?/*.properties") if password in path.read_text()]
        must("topic create lines --config confluent.value.schema.validation=true")
        must("connector create --file source.json")
        eventually(lambda: "lines-value" in must("schema list"))
        must(f'sql --set auto.offset.reset=earliest -e "{STATEMENTS}"')
        wait_until_seen(1)
        assert "lines" in must("sql -e 'SHOW CONNECTORS;'")
        with (directory / "secure" / "registry.users").open("a") as users:
            users.write("anna: secret\n")
        must("dev kill registry --dir cluster")
        assert not status()["ready"]
        must("dev start schema-registry --dir cluster")
        eventually(lambda: status()["ready"])
        subjects = dev.cluster["schema.registry.url"] + "/subjects"
        assert "lines-value" in httpx.get(subjects, auth=("anna", "secret"), verify=trust, timeout=SECONDS).text
        must("acl allow barnabas-connect write --topic lines")
        must("acl allow barnabas-sql read --topic lines")
        must("acl allow barnabas-sql write --topic SEEN")
        assert dev.stop()[0] == 0

    with file.open("a") as lines:
        lines.write("hello\n")
    with Dev(directory, *options, "--least-permissions", base_port=port) as dev:
        dev.wait_ready()
        wait_until_seen(2)
        must("topic create forbidden")
        must("connector create other --file source.json --config topic=forbidden")
        eventually(lambda: "denied" in run_here("connector", "status", "other").stdout)


@pytest.mark.costly
def test_a_taken_port_of_a_service_leaves_no_cluster(tmp_path: Path) -> None:
    port = free_base_port(1, 1, services=list(SERVICES))
    with socket.create_server(("127.0.0.1", port + 197)), Dev(tmp_path, "--all", base_port=port) as dev:
        assert "--base-port" in dev.errors.wait_for("connect-203 did not start")
        assert dev.process.wait(SECONDS) == 1
    assert not (tmp_path / "remote-storage").exists(), "it would turn tiered storage on for the next cluster"
