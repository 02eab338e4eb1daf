"""The programs of Apache Kafka's `bin` folder, as a script uses them."""

from __future__ import annotations

import io
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

import barnabas.testing
from barnabas.cli.failures import CommandError
from barnabas.cli.kafka_tools.acls import acls
from barnabas.cli.kafka_tools.command import main
from barnabas.cli.kafka_tools.configs import configs
from barnabas.server.authorization.setup import STANDARD
from barnabas.storage.disk.checkpoint import MetaProperties
from tests.support.cli.command_harness import run_here
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster


def run(program: str, bootstrap: str, line: str, text: str = "") -> subprocess.CompletedProcess[str]:
    return run_here(program, "--bootstrap-server", bootstrap, *line.split(), program=main, stdin=text)


def test_a_script(tmp_path: Path) -> None:
    plan = tmp_path / "plan.json"
    plan.write_text('{"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1]}]}')
    with barnabas.testing.embedded() as bootstrap:

        def good(program: str, line: str, text: str = "") -> str:
            done = run(program, bootstrap, line, text)
            assert done.returncode == 0, done.stderr
            return done.stdout

        assert good("kafka-topics", "--create --topic t --config retention.ms=1000000") == "Created topic t.\n"
        assert good("kafka-topics", "--create --topic t --if-not-exists") == ""
        assert "already exists" in run("kafka-topics", bootstrap, "--create --topic t").stderr
        good("kafka-topics", "--alter --topic t --partitions 2")
        assert "PartitionCount: 2" in good("kafka-topics", "--describe --topic t")

        good("kafka-console-producer", "--topic t --reader-property parse.key=true", "k\tone\nk\ttwo\n")
        reading = "--topic t --from-beginning --max-messages 2 --formatter-property print.key=true"
        assert good("kafka-console-consumer", reading) == "k\tone\nk\ttwo\n"
        assert good("kafka-console-consumer", "--topic t --from-beginning --group g --max-messages 1") == "one\n"
        assert good("kafka-console-consumer", "--topic t --timeout-ms 100") == "", "it begins at the end"
        good("kafka-consumer-groups", "--reset-offsets --group g --topic t --to-latest --execute")
        rows = [line.split() for line in good("kafka-consumer-groups", "--describe --group g").splitlines() if line]
        assert {row[5] for row in rows} == {"LAG", "0"}
        assert "g" in good("kafka-consumer-groups", "--list").splitlines()

        good("kafka-configs", "--alter --entity-type topics --entity-name t --add-config segment.bytes=2000000")
        described = good("kafka-configs", "--describe --topic t").splitlines()
        assert "  segment.bytes=2000000 sensitive=false" in described[-1]
        assert "done" in good("kafka-reassign-partitions", f"--verify --reassignment-json-file {plan}")
        assert '"logDir"' in good("kafka-log-dirs", "--describe")
        assert "LeaderId:" in good("kafka-metadata-quorum", "describe --status")
        assert "Observer" in good("kafka-metadata-quorum", "describe --replication")
        gone = "remove-controller -i 9 -d AAAAAAAAAAAAAAAAAAAAAQ"
        assert good("kafka-metadata-quorum", f"{gone} --dry-run --unregister") == (
            "DRY RUN of removing KRaft controller 9 with directory id AAAAAAAAAAAAAAAAAAAAAQ\n"
            "DRY RUN of unregistering KRaft controller 9\n"
        )
        assert "VOTER_NOT_FOUND" in run("kafka-metadata-quorum", bootstrap, gone).stderr
        assert "add-controller has no --unregister" in (
            run("kafka-metadata-quorum", bootstrap, "add-controller --unregister").stderr
        )
        (tmp_path / "meta.properties").write_bytes(MetaProperties("c", 9, bytes(15) + b"\x01").to_file())
        own = tmp_path / "controller.properties"
        own.write_text(
            f"process.roles=controller\nnode.id=9\nlog.dirs={tmp_path}\nlisteners=CONTROLLER://:9093\n"
            "controller.listener.names=CONTROLLER\nclient.id=me\n"
        )
        assert good("kafka-metadata-quorum", f"--command-config {own} add-controller --dry-run") == (
            "DRY RUN of adding controller 9 with directory id AAAAAAAAAAAAAAAAAAAAAQ"
            " and endpoints: CONTROLLER://localhost:9093\n"
        )

        good("kafka-topics", "--delete --topic t")
        gone = run("kafka-topics", bootstrap, "--describe --topic t")
        assert (gone.returncode, "Topic 't' does not exist as expected" in gone.stderr) == (1, True)


@pytest.fixture(scope="module")
def guarded() -> Iterator[str]:
    """A broker that checks permissions. The tests are a super user."""
    with barnabas.testing.embedded(
        settings={"authorizer.class.name": STANDARD, "super.users": "User:ANONYMOUS"}
    ) as bootstrap:
        yield bootstrap


def test_permissions(guarded: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    def said(line: str) -> str:
        acls(["--bootstrap-server", guarded, *line.split()])
        return capsys.readouterr().out

    def users() -> set[str]:
        return set(re.findall(r"principal=User:(\w+)", said("--list")))

    producer = "--producer --idempotent --allow-principal User:shop --topic orders --transactional-id till"
    added = said(f"--add {producer}")
    assert re.findall("operation=(\\w+)", added) == [
        "WRITE",
        "CREATE",
        "DESCRIBE",
        "WRITE",
        "DESCRIBE",
        "IDEMPOTENT_WRITE",
    ]
    eventually(lambda: users() == {"shop"})
    assert said(f"--add {producer}").count("already exists") == 6
    said(
        "--add --deny-principal User:guest --deny-host 10.0.0.1 --operation DescribeConfigs --topic or "
        "--resource-pattern-type prefixed"
    )
    eventually(lambda: users() == {"shop", "guest"})
    matching = said("--list --topic orders --resource-pattern-type match --principal User:guest")
    assert matching == (
        "ACLs for principal `User:guest`\n"
        "Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=or, patternType=PREFIXED)`:\n"
        "\t(principal=User:guest, host=10.0.0.1, operation=DESCRIBE_CONFIGS, permissionType=DENY)\n\n"
    )
    monkeypatch.setattr("sys.stdin", io.StringIO("n\ny\n"))
    of_guest = "--remove --topic or --resource-pattern-type prefixed"
    assert "delete all ACLs" in said(of_guest)
    assert users() == {"shop", "guest"}
    said(of_guest)
    eventually(lambda: users() == {"shop"})
    said(f"--remove --force {producer}")
    eventually(lambda: users() == set())


def test_quotas_and_passwords(guarded: str, capsys: pytest.CaptureFixture[str]) -> None:
    def said(line: str) -> str:
        configs(["--bootstrap-server", guarded, *line.split()])
        return capsys.readouterr().out

    quota = "--alter --add-config producer_byte_rate=20000000,request_percentage=50"
    assert said(f"{quota} --entity-type users --entity-name shop") == "Completed updating config for user shop.\n"
    assert said(f"{quota} --user-defaults") == "Completed updating default config for users in the cluster.\n"
    said(f"{quota} --entity-type users --entity-name shop --entity-type clients --entity-default")
    said("--alter --ip 10.0.0.1 --add-config connection_creation_rate=5")
    said("--alter --user shop --add-config SCRAM-SHA-256=[iterations=8192,password=secret]")
    limits = "are producer_byte_rate=2.0E7, request_percentage=50.0"
    eventually(lambda: "SCRAM" in said("--describe --entity-type users"))
    assert said("--describe --entity-type users").splitlines() == [
        f"Quota configs for the default user-principal {limits}",
        f"Quota configs for user-principal 'shop' {limits}",
        "SCRAM credential configs for user-principal 'shop' are SCRAM-SHA-256=iterations=8192",
    ]
    both = said("--describe --user shop --entity-type clients")
    assert both == f"Quota configs for user-principal 'shop', the default client-id {limits}\n"
    assert "ip '10.0.0.1' are connection_creation_rate=5.0" in said("--describe --ip 10.0.0.1")
    with pytest.raises(CommandError, match="consumer_byte_rate"):
        said("--alter --user shop --delete-config consumer_byte_rate")
    said("--alter --user shop --delete-config producer_byte_rate,request_percentage")
    said("--alter --user shop --delete-config SCRAM-SHA-256")
    eventually(lambda: said("--describe --user shop") == "")
