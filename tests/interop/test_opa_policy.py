"""The example policy in the real Open Policy Agent, behind TLS and a token, for a secure cluster."""

import shutil
import subprocess
from pathlib import Path

import httpx
import pytest

from barnabas.client.admin import BROKER, TOPIC, NewTopic
from barnabas.client.admin import Admin as TrioAdmin
from barnabas.client.blocking import Admin
from barnabas.client.cluster import Cluster
from barnabas.operations.doctor.diagnosis import diagnose
from barnabas.protocol.acls import Acl, AclOperation, AclResource
from barnabas.protocol.errors import ErrorCode
from barnabas.testing import cluster
from barnabas.testing.processes import free_base_port
from tests.support.cli.apply_commands import Commands
from tests.support.security.tls import authority, client_context
from tests.support.waiting import eventually

ROOT = Path(__file__).parents[2]
OPA = shutil.which("opa", path=ROOT / ".barnabas/opa/bin")
DAY = 86_400_000
AUTHORIZATION = 'package system.authz\ndefault allow := false\nallow if input.identity == "only-for-tests"\n'
MORE = """package barnabas
deny contains sprintf("%s may not delete", [input.principal]) if {
    input.operation == "delete_topic"
    input.topic.name == "kept"
}
deny contains "too many partitions" if input.topic.partitions > 4
deny contains "no ACL for everybody" if input.acl.principal == "User:*"
deny contains "unreachable" if {
    input.topic.name == "faulty"
    to_number(input.topic.name) > 0
}
"""

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif(OPA is None, reason="OPA is not installed: run .ci/programs"),
]


@pytest.fixture(scope="module")
def opa(tmp_path_factory):
    """The settings that lead to it."""
    folder = tmp_path_factory.mktemp("opa")
    certificate = authority().issue_cert("127.0.0.1")
    authority().cert_pem.write_to_path(folder / "ca.pem")
    certificate.private_key_and_cert_chain_pem.write_to_path(folder / "opa.pem")
    (folder / "authorization.rego").write_text(AUTHORIZATION)
    (folder / "more.rego").write_text(MORE)
    address = f"127.0.0.1:{free_base_port(1, 0)}"
    options = ["--addr", address, "--skip-version-check", "--authentication=token", "--authorization=basic"]
    options += ["--tls-cert-file", "opa.pem", "--tls-private-key-file", "opa.pem", "--log-level", "error"]
    policies = [ROOT / "deploy/opa/topics.rego", "authorization.rego", "more.rego"]

    def responds():
        try:
            return httpx.get(f"https://{address}/health", verify=client_context(), trust_env=False).status_code == 401
        except httpx.TransportError:
            return False

    with subprocess.Popen([OPA, "run", "--server", *options, *policies], cwd=folder) as process:
        try:
            eventually(responds, "OPA responds")
            yield {
                "barnabas.policy.opa.url": f"https://{address}/v1/data/barnabas/deny",
                "barnabas.policy.opa.truststore.location": str(folder / "ca.pem"),
                "barnabas.policy.opa.token": "only-for-tests",
                "barnabas.policy.opa.timeout.ms": 20_000,
            }
        finally:
            process.kill()


@pytest.fixture(scope="module")
def running(opa):
    with cluster(brokers=3, secure=True, settings=opa) as running:
        yield running


@pytest.fixture(scope="module")
def admin(running):
    with Admin(running.bootstrap, **running.access.barnabas) as admin:
        yield admin


def refusals(outcomes):
    errors = {key: each for key, each in outcomes.items() if isinstance(each, Exception)}
    assert {each.code for each in errors.values()} <= {ErrorCode.POLICY_VIOLATION}
    return {key: str(each).partition("POLICY_VIOLATION: ")[2] for key, each in errors.items()}


@pytest.mark.parametrize("validate_only", [True, False])
def test_each_new_topic_is_judged_by_itself(admin, validate_only):
    topics = [
        NewTopic("thin", 1, 1),
        NewTopic("personal.default", 1, 3),
        NewTopic("personal.long", 1, 3, {"retention.ms": str(31 * DAY)}),
        NewTopic("personal.forever", 1, 3, {"retention.ms": "-1"}),
        NewTopic("personal.compacted", 1, 3, {"cleanup.policy": "compact"}),
        NewTopic("faulty", 1, 3),
    ]
    refused = refusals(admin.create_topics(topics, validate_only=validate_only))
    assert refused.pop("thin") == "thin needs 3 replicas, not 1"
    assert "responds with 500" in refused.pop("faulty")
    assert sorted(refused) == ["personal.compacted", "personal.forever", "personal.long"]
    found = admin.describe_topics([each.name for each in topics])
    created = [name for name, each in found.items() if not isinstance(each, Exception)]
    assert created == ([] if validate_only else ["personal.default"])


def test_changes_are_judged_by_their_results(admin):
    name = "personal.changed"
    assert not refusals(admin.create_topics([NewTopic(name, 1, 3)]))
    assert "30 days" in refusals(admin.alter_configs(BROKER, {"": {"log.retention.ms": str(90 * DAY)}}))[""]
    assert "30 days" in refusals(admin.alter_configs(TOPIC, {name: {"retention.ms": "-1"}}))[name]
    assert not refusals(admin.alter_configs(TOPIC, {name: {"retention.ms": str(30 * DAY)}}))
    assert refusals(admin.create_partitions({name: 5})) == {name: "too many partitions"}
    assert "not 2" in refusals(admin.alter_partition_reassignments({(name, 0): [1, 2]}))[name, 0]
    assert not refusals(admin.delete_topics([name]))


def test_opa_gets_the_client_and_the_acl(admin, running):
    assert not refusals(admin.create_topics([NewTopic("kept", 1, 3)]))
    assert refusals(admin.delete_topics(["kept"])) == {"kept": f"User:{running.access.username} may not delete"}
    everybody, ann = (Acl(AclResource.TOPIC, "kept", f"User:{name}", AclOperation.READ) for name in ("*", "ann"))
    assert refusals(admin.create_acls([everybody, ann])) == {everybody: "no ACL for everybody"}


def test_the_plan_of_apply_shows_refusals(admin, running, tmp_path):
    assert not refusals(admin.create_topics([NewTopic(name, 1, 3) for name in ("personal.a", "wide", "shrunk")]))
    (login := tmp_path / "login.properties").write_text(running.access.properties)
    commands = Commands(tmp_path, "--bootstrap", running.bootstrap, "--command-config", str(login))
    commands.file.write_text(
        "topics: {new: {replicas: 2}, personal.a: {config: {retention.ms: -1}}, wide: {partitions: 5}, "
        "shrunk: {replicas: 2}}"
    )
    plan = commands.run("apply", str(commands.file), "--dry-run", code=1)
    for words in ("new needs 3 replicas", "personal.a has personal data", "too many partitions", "shrunk needs 3"):
        assert words in plan.stderr
    assert len(admin.describe_topics(["shrunk"])["shrunk"].partitions[0].replicas) == 3


async def test_the_doctor_raises_no_false_alarm(running):
    async with Cluster(running.bootstrap, **running.access.barnabas) as client:
        diagnosis = await diagnose(TrioAdmin(client))
    assert diagnosis.seen.quorum.policy.defaults["retention.ms"] == str(7 * DAY)
    assert [each for each in diagnosis.findings if each.check.startswith("policy")] == []
