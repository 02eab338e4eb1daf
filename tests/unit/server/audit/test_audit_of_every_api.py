"""The audit log names what each administrative API changed, however large the request. The table of APIs drives it."""

from __future__ import annotations

import json
import os
import re
from itertools import count
from types import SimpleNamespace

import pytest
import trio
import trio.testing

from barnabas.metadata.authorizer import Authorizer
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.metadata.records import DelegationTokenRecord, TopicRecord
from barnabas.metadata.users import token_hmac
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages import request_class, response_class
from barnabas.protocol.types import uuid_text
from barnabas.runtime.environment import Environment
from barnabas.runtime.principal import Principal
from barnabas.runtime.settings.settings import Settings
from barnabas.server.audit.lines import ACTS, SOMETIMES_ACTS, act, line, names_for, parts_of
from barnabas.server.audit.log import AuditLog, Outlet
from barnabas.server.requests.apis import APIS
from barnabas.server.rights import Rights, Subject

READS = re.compile(r"DESCRIBE_|LIST_|GET_|FETCH|FIND_|METADATA|OFFSET_FETCH|OFFSET_FOR_|SYNC_MIRROR_LINK|.*_DESCRIBE$")
OF_CLIENTS = re.compile(
    r"PRODUCE$|PUSH_TELEMETRY|JOIN_GROUP|SYNC_GROUP|.*HEARTBEAT$|OFFSET_COMMIT|INIT_PRODUCER_ID|.*_TXN$|TXN_OFFSET_"
    r"|SHARE_FETCH|SHARE_ACKNOWLEDGE|STREAMS_GROUP_TOPOLOGY_"
)
OF_NODES = re.compile(
    r"ENVELOPE|.*_REGISTRATION$|ALTER_PARTITION$|ASSIGN_REPLICAS_|ALLOCATE_|VOTE|.*_QUORUM_EPOCH$|UPDATE_RAFT_VOTER"
    r"|READ_SHARE_GROUP_STATE|ALTER_MIRROR_PARTITIONS|READ_REPLICA|REPORT_LOST_RECORDS"
)
AUDITED = sorted({*ACTS, *SOMETIMES_ACTS})


def filled(root, kind, names, width):
    """A message with a new name in each text and id, and `width` items in its outermost lists."""
    numbers, fields = count(len(names)), {}
    for name, type_name, *_ in kind.FIELDS:
        item = type_name.removeprefix("[]")

        def make(name=name, item=item):
            if name in ("value", "error_message") and item == "string":
                return "secret"
            if item == "string":
                names.append(f"name-{len(names)}-{next(numbers)}")
                return names[-1]
            if item == "uuid":
                uuid = (len(names) + 1).to_bytes(16, "big")
                names.append(uuid_text(uuid))
                return uuid
            if hasattr(root, item):
                return filled(root, getattr(root, item), names, 1)
            return {"bytes": b"secret", "bool": True, "float64": 0.0}.get(item, 0)

        fields[name] = [make() for _ in range(width)] if type_name.startswith("[]") else make()
    return kind(**fields)


def request(body, client_id="app"):
    user = Principal("alice")
    amendments = []
    return SimpleNamespace(
        principal=user,
        subject=None,
        connection=SimpleNamespace(principal=user, closed=False),
        host="10.0.0.5",
        header=SimpleNamespace(client_id=client_id),
        body=body,
        amend=amendments.append,
        amendments=amendments,
    )


def test_every_api_is_audited_unless_it_reads_or_is_routine_work():
    routine = {key for key in APIS if any(kind.match(key.name) for kind in (READS, OF_CLIENTS, OF_NODES))}
    assert APIS.keys() - routine == {*AUDITED}


@pytest.mark.parametrize("key", AUDITED, ids=lambda key: key.name)
@pytest.mark.parametrize("width", [1, 60])
def test_every_name_and_no_secret_is_logged(key, width):
    names = []
    body = filled(request_class(key), request_class(key), names, width)
    answer = filled(response_class(key), response_class(key), [] if key == ApiKey.CREATE_TOPICS else names, width)
    lines = [line(part, 1, 0).decode() for part in parts_of(act(request(body), answer), most=600)]
    assert max(map(len, lines)) < 1200
    assert {*names} <= set(re.findall(r'"([^"]*)"', "".join(lines)))
    assert "secret" not in "".join(lines)
    assert [json.loads(each).get("part", 1) for each in lines] == list(range(1, len(lines) + 1))


def test_a_long_inner_list_keeps_its_name_in_each_part():
    kind = request_class(ApiKey.ELECT_LEADERS)
    body = kind(topic_partitions=[kind.TopicPartitions(topic="orders", partitions=list(range(500)))])
    topics = [
        topic for part in parts_of(act(request(body), None), most=300) for topic in part["asked"]["topic_partitions"]
    ]
    assert {topic["topic"] for topic in topics} == {"orders"}
    assert [number for topic in topics for number in topic["partitions"]] == list(range(500))


def test_zero_is_an_id():
    assert act(request(request_class(ApiKey.UNREGISTER_BROKER)(broker_id=0)), None)["asked"] == {"broker_id": 0}


def test_topics_and_tokens_have_their_names():
    delta = MetadataDelta(EMPTY_IMAGE)
    delta.replay(TopicRecord(name="orders", topic_id=b"t" * 16))
    times = dict.fromkeys(("issue_timestamp_ms", "max_timestamp_ms", "expiry_timestamp_ms"), 1)
    delta.replay(DelegationTokenRecord(token_id="token-1", owner="User:a", requester="User:a", **times))
    image, delete = delta.apply(1, 1), request_class(ApiKey.DELETE_TOPICS)
    body = delete(topics=[delete.DeleteTopicState(name=None, topic_id=b"t" * 16)])
    assert act(request(body), None, names_for(body, image, None))["asked"]["topics"][0]["name"] == "orders"
    for key in (ApiKey.RENEW_DELEGATION_TOKEN, ApiKey.EXPIRE_DELEGATION_TOKEN):
        body = request_class(key)(hmac=token_hmac("key", "token-1"))
        assert act(request(body), None, names_for(body, image, "key"))["asked"]["token_id"] == "token-1"


def test_routine_work_is_no_act():
    leave, markers = request_class(ApiKey.LEAVE_GROUP), request_class(ApiKey.WRITE_TXN_MARKERS)
    for body, client_id, is_act in (
        (leave(members=[leave.MemberIdentity(member_id="m", reason="closing")]), "app", False),
        (leave(members=[leave.MemberIdentity(group_instance_id="i")]), "app", True),
        (markers(), "broker-1-transactions", False),
        (markers(), "barnabas", True),
    ):
        assert SOMETIMES_ACTS[body.API_KEY](request(body, client_id)) == is_act


def test_an_administrator_cannot_hide_behind_the_client_id_of_a_broker():
    asked = request(request_class(ApiKey.WRITE_TXN_MARKERS)(), "broker-1-transactions")
    rights = Rights(Authorizer(frozenset({"User:node"})), lambda: EMPTY_IMAGE)
    for user, is_act in (("alice", True), ("node", False)):
        asked.subject = Subject(rights, Principal(user), asked.host)
        assert SOMETIMES_ACTS[ApiKey.WRITE_TXN_MARKERS](asked) == is_act


async def test_refusals_do_not_crowd_out_an_act():
    outlet, written = Outlet(lambda fields: b"dropped", most_lines=2), []

    async def write(lines):
        written.extend(lines)

    for _ in range(3):
        outlet.add(b"refused")
    outlet.add_act([b"1", b"2", b"3"])
    await outlet.drain(write)
    assert written == [b"refused", b"refused", b"dropped", b"1", b"2", b"3"]


async def test_an_act_is_logged_if_the_client_hangs_up_and_the_node_stops(tmp_path):
    async def at_once(work):
        return work()

    async def handler(_):
        await trio.sleep_forever()

    file = tmp_path / "audit.log"
    file.touch()
    file.chmod(0o644)
    settings = Settings.of({"node.id": 1, "barnabas.audit.log.file": file})
    audit = AuditLog(settings, Environment(threads=at_once), lambda: EMPTY_IMAGE, writes_to_topic=False)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(audit.write_file)
        await trio.testing.wait_all_tasks_blocked()
        with trio.move_on_after(0):
            body = request_class(ApiKey.DELETE_TOPICS)(topic_names=["orders"])
            await audit.noting(ApiKey.DELETE_TOPICS, handler)(request(body))
        nursery.cancel_scope.cancel()
    told = json.loads(file.read_text())
    assert (told["asked"], told["answer"]) == ({"topic_names": ["orders"]}, None)
    assert os.stat(file).st_mode & 0o777 == 0o600
