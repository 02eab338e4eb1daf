"""The questions that changes put to the policy, and what the controller makes of OPA's responses."""

import json

import pytest
import trio

from barnabas.controller.policy.opa import URL, NoDecision, Opa, configured_opa
from barnabas.controller.policy.questions import questions
from barnabas.controller.state.context import Policy
from barnabas.metadata.records import ResourceType
from barnabas.net.memory import MemoryNetwork
from barnabas.protocol.acls import AclOperation, AclPattern, AclPermission, AclResource
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_mirror_link import AlterMirrorLinkRequest as Link
from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest
from barnabas.protocol.messages.update_mirror_link import UpdateMirrorLinkRequest as Update
from barnabas.runtime.http.server import HttpResponse, HttpServer
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.startup.security_checks import check_security_values
from tests.support.nodes.controller_harness import ControllerHarness
from tests.unit.controller.test_mirror_links import FEATURES

RULE = "http://opa:8181/v1/data/barnabas/deny"


class Recording(Policy):
    def __init__(self, refuses=lambda question: False):
        self.asked, self.refuses = [], refuses

    def refusal(self, state, records):
        new = [*questions(state, records)]
        self.asked += new
        return "no" if any(map(self.refuses, new)) else None


@pytest.fixture
def cluster():
    harness = ControllerHarness(checks_acls=True, static_configs={"log.retention.hours": "1"})
    harness.start(1, 2, 3, features=FEATURES)
    harness.create("t", [1, 2], [2, 3])
    harness.create("own", [1, 2], **{"retention.ms": "5"})
    harness.policy = Recording()
    return harness


def retentions(cluster):
    return [
        (each.topic.name, each.previous.configs["retention.ms"], each.topic.configs["retention.ms"])
        for each in cluster.policy.asked
    ]


def test_a_removed_setting_is_judged_by_its_default(cluster):
    cluster.configure(ResourceType.TOPIC, "own", "retention.ms", None)
    assert retentions(cluster) == [("own", 5, 3_600_000)]


@pytest.mark.parametrize("broker", ["", "2"])
def test_a_new_default_is_judged_for_the_topics_that_inherit_it(cluster, broker):
    cluster.configure(ResourceType.BROKER, broker, "log.retention.ms", "-1")
    assert retentions(cluster) == [("t", 3_600_000, -1)]


def test_moves_their_throttles_and_internal_topics_need_no_verdict(cluster):
    cluster.configure(ResourceType.TOPIC, "t", "leader.replication.throttled.replicas", "0:1")
    cluster.configure(ResourceType.BROKER, "1", "leader.replication.throttled.rate", "1000")
    cluster.reassign("t", 0, [1, 3])
    cluster.create("__consumer_offsets", [1])
    cluster.configure(ResourceType.TOPIC, "__consumer_offsets", "segment.ms", "1000")
    assert cluster.partition().is_reassigning
    assert cluster.policy.asked == []


def test_a_new_replication_factor_is_judged_but_not_its_cancellation(cluster):
    cluster.reassign("t", 0, [1, 2, 3])
    cluster.reassign("t", 0, None)
    [asked] = cluster.policy.asked
    assert (asked.previous.replication_factor, asked.topic.replication_factor) == (2, 3)
    assert cluster.partition().replicas == (1, 2)


def test_a_deletion_by_id_is_refused_by_itself(cluster):
    cluster.policy.refuses = lambda question: question.topic.name == "t"
    ids = [DeleteTopicsRequest.DeleteTopicState(topic_id=cluster.topic(name).id) for name in ("t", "own")]
    response = cluster.request(DeleteTopicsRequest(topics=ids))
    assert [each.error_code for each in response.responses] == [ErrorCode.POLICY_VIOLATION, 0]
    assert [topic.name for topic in cluster.image.topics] == ["t"]


def test_a_link_still_revokes_access_and_grants_none_that_a_refused_denial_would_limit(cluster):
    def copy(**permissions):
        acls = [
            Update.Acl(
                resource_type=AclResource.TOPIC,
                resource_name="t",
                resource_pattern_type=AclPattern.LITERAL,
                principal=f"User:{name}",
                host="*",
                operation=AclOperation.READ,
                permission_type=permission,
            )
            for name, permission in permissions.items()
        ]
        response = cluster.request(Update(link="old", link_id=cluster.image.mirrors.links["old"].link_id, acls=acls))
        return response.error_code, sorted(acl.principal.removeprefix("User:") for acl in cluster.image.acls)

    allow, deny = AclPermission.ALLOW, AclPermission.DENY
    cluster.request(Link(link="old", bootstrap_servers="kafka:9092", acls=1))
    cluster.policy.refuses = lambda question: question.acl["principal"] == "User:eve"
    assert copy(ann=allow, bob=allow, eve=allow) == (ErrorCode.POLICY_VIOLATION, ["ann", "bob"])
    assert copy(ann=allow, cy=allow, eve=deny) == (ErrorCode.POLICY_VIOLATION, ["ann"])


async def refusal_after(status, body):
    async def handle(request):
        await request.read()
        return HttpResponse(status, "application/json", body if isinstance(body, bytes) else json.dumps(body).encode())

    network = MemoryNetwork("opa")
    server = HttpServer(network, "opa:8181", handle)
    await server.bind()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(server.serve)
        try:
            return await Opa(RULE, network, 60).refusal(b"{}")
        except NoDecision as error:
            return error
        finally:
            nursery.cancel_scope.cancel()


@pytest.mark.parametrize(
    ("status", "body"),
    [(200, {}), (200, {"result": True}), (200, {"result": False}), (200, {"result": {}}), (200, {"result": None}),
     (200, {"result": [1]}), (200, b"<html>"), (200, b'{"result":["\xff"]}'), (500, {"result": []})],
)  # fmt: skip
async def test_only_a_set_of_strings_is_a_decision(status, body):
    assert isinstance(await refusal_after(status, body), NoDecision)


async def test_every_reason_refuses_and_fits_into_a_response():
    assert await refusal_after(200, {"result": []}) is None
    assert await refusal_after(200, {"result": ["a", "b"]}) == "a; b"
    assert await refusal_after(200, {"result": [""]})
    assert len((await refusal_after(200, {"result": ["\U0001f600" * 50_000]})).encode()) < 1 << 15


@pytest.mark.parametrize(
    "given",
    [
        {URL: "opa:8181"},
        {URL: "http://opa:8181"},
        {URL: "http://opa:x/v1/data/a"},
        {URL: "http://me:secret@opa/v1/data/a"},
        {URL: RULE, "barnabas.policy.opa.truststore.location": "ca.pem"},
        {URL: RULE.replace("http", "https"), "barnabas.policy.opa.truststore.location": "missing.pem"},
    ],
)
def test_invalid_settings_are_refused(given):
    with pytest.raises(SettingsError, match=[*given][-1]) as raised:
        configured_opa(Settings.of(given), MemoryNetwork("node"))
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize("name", ["create.topic.policy.class.name", "alter.config.policy.class.name"])
def test_the_refusal_of_a_java_policy_names_the_alternative(name):
    with pytest.raises(SettingsError, match=URL):
        check_security_values(Settings.of({name: "com.example.Policy"}))
