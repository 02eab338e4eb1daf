"""Every API of every listener, with all permissions that Apache Kafka's documentation names, and without each of them.

The handler takes whatever it gets, and answers without an error.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from importlib.resources import files
from typing import Any, cast

import pytest

from barnabas.metadata.acls import record_of
from barnabas.metadata.authorizer import Authorizer
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.metadata.records import PartitionRecord, ResourceType, TopicRecord
from barnabas.protocol import codec
from barnabas.protocol.acls import CLUSTER_NAME, Acl, AclOperation, AclResource
from barnabas.protocol.api_keys import API_VERSIONS, ApiKey
from barnabas.protocol.errors import ErrorCode, LocalProtocolError
from barnabas.protocol.framing import RequestHeader
from barnabas.protocol.message import ResponseMessage, Struct
from barnabas.protocol.messages import request_class, response_class
from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest
from barnabas.protocol.messages.describe_cluster import DescribeClusterRequest
from barnabas.protocol.messages.metadata import MetadataRequest
from barnabas.protocol.schema import snake_case
from barnabas.runtime.principal import Principal
from barnabas.server.authorization.coverage import resource_fields, unchecked
from barnabas.server.authorization.guard import PermissionGuard
from barnabas.server.authorization.needs import Each
from barnabas.server.authorization.table import ON_BROKERS, needs_of
from barnabas.server.requests.apis import APIS, FORWARDED
from barnabas.server.requests.dispatch import Request
from barnabas.server.rights import Rights
from tests.support.security.permissions import ID, NEEDED, filled, requirements, sample

SERVED = [
    (node, key)
    for key, served in APIS.items()
    for node in ("broker", "controller")
    if getattr(served, node) is not None and not (node == "broker" and key in FORWARDED and key != 44)
]
REFUSALS = {code for code in ErrorCode if "AUTHORIZATION_FAILED" in code.name}


def texts(message: Any) -> Iterator[str]:
    """Every text in a message."""
    for name, *_ in message.FIELDS:
        content = getattr(message, name)
        for item in content if isinstance(content, list) else [content]:
            if isinstance(item, Struct):
                yield from texts(item)
            elif isinstance(item, str):
                yield item


def codes(message: Any) -> Iterator[int]:
    for name, *_ in message.FIELDS:
        content = getattr(message, name)
        if name in ("error_code", "partition_error_code"):
            yield content
        for item in content if isinstance(content, list) else [content]:
            if isinstance(item, Struct):
                yield from codes(item)


class FakeConnection:
    closed = False
    subject = None
    peer = "10.0.0.9:5000"
    principal = Principal("x")


def image_with(permissions: list[str], has_topic: bool) -> Any:
    delta = MetadataDelta(EMPTY_IMAGE)
    delta.replay(TopicRecord(name="x", topic_id=ID))
    delta.replay(
        PartitionRecord(
            partition_id=0, topic_id=ID, replicas=(1,), isr=(1,), leader=1, leader_epoch=0, partition_epoch=0
        )
    )
    if not has_topic:
        delta = MetadataDelta(EMPTY_IMAGE)
    for number, permission in enumerate(permissions):
        operation, kind, *named = permission.split()
        resource = AclResource[kind]
        name = {AclResource.CLUSTER: CLUSTER_NAME, AclResource.USER: "x:x"}.get(resource, "".join(named) or "x")
        acl = Acl(resource, name, "User:x", AclOperation[operation])
        delta.replay(record_of(number.to_bytes(16, "big"), acl))
    return delta.apply(1, 1)


def asked(
    node: Any,
    key: ApiKey,
    version: int,
    permissions: list[str],
    message: Any = None,
    has_topic: bool = True,
    **rights: Any,
) -> tuple[Any, Any]:
    """What the handler got (None: nothing), and the answer."""
    image = image_with(permissions, has_topic)
    cls = request_class(key)
    encoded = codec.encode(message or sample(key, version), version)
    body, _ = codec.decode(cls, version, memoryview(encoded), 0)
    got: list[Any] = []
    answers: list[Any] = []

    class Recorded(Request[Any]):
        def reply(self, message: ResponseMessage | None) -> None:
            self.amended(message)
            answers.append(message)

    def handler(request: Request[Any]) -> None:
        got.append(request.body)
        response = response_class(key)
        request.reply(cast("Any", filled(response(), response, version)))

    guard = PermissionGuard(node, Rights(Authorizer(**rights), lambda: image))
    header = RequestHeader(key, version, 1, "client")
    request = Recorded(header, body, cast("Any", FakeConnection()), cast("Any", None), 0.0, 0)
    cast("Any", guard(key, handler))(request)
    return (got or [None])[0], answers[0]


@pytest.mark.parametrize(("node", "key"), SERVED, ids=lambda each: getattr(each, "name", each))
def test_each_permission(node: Any, key: ApiKey) -> None:
    needed = requirements(node, key)
    version = API_VERSIONS[key].max_stable
    for choice in range(max(map(len, needed), default=1)):
        granted = [each[min(choice, len(each) - 1)] for each in needed]
        got, answer = asked(node, key, version, granted)
        assert got is not None, granted
        assert not REFUSALS & {*codes(answer)}, granted
        before = len([*texts(answer)])
        for missing in granted:
            got, answer = asked(node, key, version, [each for each in granted if each != missing])
            hidden = len([*texts(answer)]) < before
            assert REFUSALS & {*codes(answer)} or hidden, f"without {missing}"
    if needed:
        got, _ = asked(node, key, version, [], super_users=frozenset({"User:x"}))
        assert got is not None


@pytest.mark.parametrize(("granted", "is_told"), [("DESCRIBE TOPIC", False), ("DESCRIBE CLUSTER", True)])
def test_the_names_of_hosts_need_describe_on_the_cluster(granted: str, is_told: bool) -> None:
    got, _ = asked("broker", ApiKey.DESCRIBE_CLUSTER, 2, [granted], DescribeClusterRequest(include_host_ids=True))
    assert got.include_host_ids == is_told


@pytest.mark.parametrize("name", [None, "x"])
def test_an_old_metadata_request_with_an_id_is_refused_as_a_whole(name: str | None) -> None:
    """An answer of this version cannot hide a name."""
    topic = MetadataRequest.MetadataRequestTopic(name=name, topic_id=ID)
    got, answer = asked("broker", ApiKey.METADATA, 11, [], MetadataRequest(topics=[topic]))
    assert got is None
    assert [(each.name, each.error_code) for each in answer.topics] == [(name or "", ErrorCode.INVALID_REQUEST)]
    assert codec.encode(answer, 11)


@pytest.mark.parametrize(
    ("node", "key", "field"),
    [
        ("broker", ApiKey.PRODUCE, "topic_data"),
        ("broker", ApiKey.METADATA, "topics"),
        ("broker", ApiKey.OFFSET_COMMIT, "topics"),
        ("broker", ApiKey.TXN_OFFSET_COMMIT, "topics"),
        ("controller", ApiKey.DELETE_TOPICS, "topics"),
    ],
)
def test_a_handler_never_gets_an_unknown_id(node: str, key: ApiKey, field: str) -> None:
    """The topic may exist by the time that the handler looks."""
    version = API_VERSIONS[key].max_stable
    granted = ["ALL TOPIC", "ALL GROUP", "ALL TRANSACTIONAL_ID"]
    got, answer = asked(node, key, version, granted, sample(key, version, b"?" * 16))
    assert getattr(got, field) == []
    assert ErrorCode.UNKNOWN_TOPIC_ID in codes(answer)


def test_a_missing_topic_is_not_passed_on_for_deletion_without_permission() -> None:
    request = DeleteTopicsRequest(topic_names=["x", "x"])
    got, answer = asked("controller", ApiKey.DELETE_TOPICS, 5, ["READ TOPIC"], request)
    assert (got, [*codes(answer)]) == (None, [ErrorCode.TOPIC_AUTHORIZATION_FAILED])
    got, answer = asked("controller", ApiKey.DELETE_TOPICS, 5, ["READ TOPIC"], request, has_topic=False)
    assert (got, [*codes(answer)]) == (None, [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])


def test_a_deletion_by_id_that_is_sent_again_keeps_its_first_answer() -> None:
    got, answer = asked("controller", ApiKey.DELETE_TOPICS, 6, ["DELETE TOPIC"], has_topic=False)
    assert got.topics == []
    assert [(each.topic_id, each.error_code) for each in answer.responses] == [(ID, ErrorCode.NONE)]


@pytest.mark.parametrize("key", [ApiKey.ALTER_CONFIGS, ApiKey.INCREMENTAL_ALTER_CONFIGS])
def test_a_broker_authorises_its_own_settings_before_it_tries_them(key: ApiKey) -> None:
    request = sample(key, 1)
    request.resources[0].resource_type = ResourceType.BROKER
    got, answer = asked("broker", key, 1, ["ALL TOPIC"], request)
    assert (got, [*codes(answer)]) == (None, [ErrorCode.CLUSTER_AUTHORIZATION_FAILED])
    assert asked("broker", key, 1, ["ALTER_CONFIGS CLUSTER"], request)[0] is not None


def test_an_api_is_not_served_if_its_line_leaves_out_a_resource(monkeypatch: pytest.MonkeyPatch) -> None:
    by_name_only = Each(AclOperation.READ, AclResource.TOPIC, "topics/name")
    monkeypatch.setitem(ON_BROKERS, ApiKey.OFFSET_COMMIT, [by_name_only])
    with pytest.raises(LocalProtocolError, match="OFFSET_COMMIT do not cover group_id, topics/topic_id"):
        asked("broker", ApiKey.OFFSET_COMMIT, 10, [])


def test_every_field_that_kafka_marks_as_a_resource_is_recognised() -> None:
    """Also in the APIs that are not served yet."""

    def marked(fields: list[Any], structs: dict[str, Any]) -> Iterator[str]:
        for field in fields:
            name = snake_case(field["name"])
            if inner := field.get("fields") or structs.get(field["type"].removeprefix("[]")):
                yield from (f"{name}/{path}" for path in marked(inner, structs))
            elif field.get("entityType") in ("topicName", "groupId", "transactionalId") or name == "topic_id":
                yield name

    schemas = json.loads((files("barnabas.protocol") / "schema" / "messages.json").read_text())
    requests = [each for each in schemas if each["type"] == "request" and each["fields"]]
    assert len(requests) > 80
    for schema in requests:
        structs = {each["name"]: each["fields"] for each in schema.get("commonStructs", ())}
        found = resource_fields(request_class(ApiKey(schema["apiKey"])))
        assert {*marked(schema["fields"], structs)} <= {*found}, schema["name"]


def test_every_api_has_a_line() -> None:
    for node, key in SERVED:
        assert key.name in NEEDED[node], f"{key.name} on {node}s has no line in this test"


def test_every_line_covers_its_api() -> None:
    for key, served in APIS.items():
        for node in ("broker", "controller"):
            if getattr(served, node) is not None:
                assert unchecked(request_class(key), needs_of(key, node)) == [], f"{key.name} on {node}s"
