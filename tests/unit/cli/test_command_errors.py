"""Every command that talks to a cluster: what it says when that does not answer, or refuses."""

from __future__ import annotations

from pathlib import Path

import pytest
from typer.main import get_command

from barnabas.cli.main import app
from barnabas.client.errors import BrokerError, ClientError, NoBrokersAvailable, TimedOut
from barnabas.protocol.errors import ErrorCode
from tests.support.cli.command_harness import FakeClient, Run, options_of
from tests.support.registry.memory_registry import MemoryConnections

LINES = [
    "topic create t",
    "topic list",
    "topic describe t",
    "topic delete t",
    "topic alter t --partitions 2",
    "produce t",
    "topic trim t --to-latest --yes",
    "topic verify t",
    "topic losses",
    "topic repair t",
    "disk list",
    "disk move t --broker 1 --to /b",
    "consume t",
    "query SELECT(1)",
    "group list",
    "group describe g",
    "group lag g",
    "group reset-offsets g --topic t --to-earliest",
    "group remove-members g --member m",
    "group delete g",
    "group delete-offsets g --topic t",
    "consume t --queue g",
    "share create q",
    "share list",
    "share describe g",
    "share reset-offsets g --topic t --to-earliest",
    "share delete g",
    "share delete-offsets g --topic t",
    "dead-letters show t",
    "dead-letters replay t",
    "delayed enable t",
    "delayed list t",
    "delayed cancel t k",
    "transaction list",
    "transaction describe x",
    "transaction find-hanging",
    "transaction abort x",
    "transaction abort --topic t:0 --start-offset 1",
    "streams list",
    "streams describe a",
    "streams reset a",
    "config describe topic t",
    "config alter broker 1 --set a=b",
    "cluster describe",
    "cluster elect-leaders",
    "cluster elect-leaders --topic t",
    "cluster forget-broker 3",
    "cluster forget-controller 3",
    "user list",
    "user set u",
    "user remove u",
    "token create",
    "token list",
    "token renew a",
    "token end a",
    "acl allow u read --topic t",
    "acl deny u read --topic t",
    "acl list",
    "acl remove u",
    "acl check u read --topic t",
    "quota list",
    "quota set request_percentage=1 --user u",
    "quota remove --user u",
    "balance",
    "broker drain 3",
    "broker add 3",
    "reassign generate --brokers 1",
    "reassign execute PLAN",
    "reassign verify PLAN",
    "reassign cancel",
    "reassign list",
    "tier status",
    "tier verify",
    "tier restore",
    "backup run folder",
    "backup restore folder",
    "mirror create m --source-bootstrap h:1 --topics t",
    "mirror status",
    "mirror alter m --throttle 0",
    "mirror pause m",
    "mirror resume m",
    "mirror promote m",
    "mirror failover m",
    "mirror recover m",
    "mirror reverse m --source-bootstrap h:1",
    "mirror verify m",
    "mirror delete m",
    "features describe",
    "features alter group.version=1",
    "features upgrade",
    "quorum describe",
    "quorum add 3@h:1",
    "quorum remove 3",
    "doctor",
    "top --once",
    "perf produce t",
    "perf consume t",
    "perf end-to-end t",
    "perf transactions t",
    "produce t --schema latest",
    "consume t --schema",
    "schema list",
    "schema show s",
    "schema show --id 1",
    "schema register s PLAN --type json",
    "schema check s PLAN --type json",
    "schema diff s",
    "schema compatibility s",
    "schema delete s",
    "apply WANTED --yes",
    "export",
]
"""One for each command, at least. PLAN and WANTED are files."""
PLAN = '{"partitions": [{"topic": "t", "partition": 0, "replicas": [1]}]}'
ERRORS: list[tuple[ClientError, str]] = [
    (NoBrokersAvailable([("127.0.0.1:1", "Connection refused")]), "is --bootstrap right?"),
    (BrokerError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "cluster"), "CLUSTER_AUTHORIZATION_FAILED"),
    (TimedOut("X: given up after 15 s; last: h:1: DESCRIBE_CLUSTER v2 #1 was not answered in time"), "/health/ready"),
]


def test_no_command_is_left_out() -> None:
    asking = {"--bootstrap", "--registry"}
    commands = {" ".join(names) for names, options in options_of(get_command(app)).items() if options & asking}
    commands.remove("console")  # it keeps running, and shows errors on its pages
    commands -= {"secure init", "secure add", "secure remove"}  # their --registry names a host to install
    commands.remove("streams run")  # it needs a program, and tests/cluster/streams/test_processes.py has one
    assert {command for command in commands if not any(line.startswith(command) for line in LINES)} == set()


@pytest.mark.turns("as_json")
@pytest.mark.parametrize("error", ERRORS, ids=lambda each: type(each[0]).__name__)
@pytest.mark.parametrize("line", LINES)
@pytest.mark.parametrize("as_json", [False, True])
def test_an_error_is_one_line(
    run: Run, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, line: str, error: tuple[ClientError, str], as_json: bool
) -> None:
    for client in (
        "connection.session.Admin",
        "records.produce.Producer",
        "records.consume.Consumer",
        "perf.command.Cluster",
    ):
        monkeypatch.setattr(f"barnabas.cli.{client}", FakeClient(broken=error[0]))
    MemoryConnections(monkeypatch).broken = error[0]
    plan = tmp_path / "plan"
    plan.write_text(PLAN)
    (wanted := tmp_path / "wanted").write_text("topics: {t: {}}")
    line = line.replace("WANTED", str(wanted))
    result = run(*line.replace("PLAN", str(plan)).split(), *(["--json"] if as_json else []))
    assert (result.code, result.out) == (1, "")
    [said] = result.err.splitlines()
    assert said.startswith("barnabas: ")
    assert error[1] in said
