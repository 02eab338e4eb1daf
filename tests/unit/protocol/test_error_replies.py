"""Errors in each API's own shape, at each version."""

import weakref
from importlib import import_module

import pytest

from barnabas.protocol import codec
from barnabas.protocol.api_keys import API_VERSIONS, ApiKey
from barnabas.protocol.error_replies import error_reply
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.protocol.messages.elect_leaders import ElectLeadersRequest
from barnabas.protocol.messages.produce import ProduceRequest

NOT_SERVED = {
    ApiKey.ALTER_REPLICA_LOG_DIRS,
    ApiKey.INITIALIZE_SHARE_GROUP_STATE, ApiKey.READ_SHARE_GROUP_STATE, ApiKey.WRITE_SHARE_GROUP_STATE,
    ApiKey.DELETE_SHARE_GROUP_STATE, ApiKey.READ_SHARE_GROUP_STATE_SUMMARY,
}  # fmt: skip
SERVED = [ApiKey(key) for key in API_VERSIONS if key not in NOT_SERVED]
PLAIN = {"string": "x", "uuid": b"u" * 16, "bool": True, "bytes": b"", "compact_bytes": b"", "records": None}


def one_of_each(root, struct, version):
    """A request that asks for one thing in each of its lists."""
    for name, kind, (first, last), *_ in struct.FIELDS:
        if not first <= version <= last or not kind.startswith("[]"):
            continue
        kind = kind.removeprefix("[]")
        inner = getattr(root, kind, None)
        item = PLAIN.get(kind, 1) if inner is None else one_of_each(root, inner(), version)
        setattr(struct, name, [item])
    return struct


def codes(struct):
    for name, kind, *_ in struct.FIELDS:
        value = getattr(struct, name)
        if name in ("error_code", "partition_error_code"):
            yield value
        elif kind.startswith("[]"):
            for item in value or ():
                if hasattr(item, "FIELDS"):
                    yield from codes(item)


@pytest.mark.parametrize("key", SERVED, ids=lambda key: key.name)
def test_every_api_can_refuse_a_whole_request(key):
    module = import_module(f"barnabas.protocol.messages.{key.name.lower()}")
    [kind] = [
        each
        for name, each in vars(module).items()
        if name.endswith("Request") and getattr(each, "API_KEY", None) == key
    ]
    for version in range(kind.VERSIONS[0], kind.VERSIONS[1] + 1):
        request = one_of_each(kind, kind(), version)
        reply = error_reply(request, version, ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "not you")
        decoded, _ = codec.decode(type(reply), version, codec.encode(reply, version))
        has_place = key != ApiKey.DESCRIBE_LOG_DIRS or version >= 3
        assert (ErrorCode.CLUSTER_AUTHORIZATION_FAILED in codes(decoded)) == has_place


def test_the_error_stands_for_each_partition_that_was_asked_for():
    asked = ProduceRequest.PartitionProduceData
    topics = [ProduceRequest.TopicProduceData(name="t", partition_data=[asked(index=1), asked(index=2)])]
    reply = error_reply(ProduceRequest(topic_data=topics), 12, ErrorCode.TOPIC_AUTHORIZATION_FAILED, "no")
    [topic] = reply.responses
    assert topic.name == "t"
    assert [(p.index, p.error_code, p.error_message, p.base_offset) for p in topic.partition_responses] == [
        (1, ErrorCode.TOPIC_AUTHORIZATION_FAILED, "no", -1),
        (2, ErrorCode.TOPIC_AUTHORIZATION_FAILED, "no", -1),
    ]


def test_a_list_that_means_everything_has_no_items_to_fail():
    reply = error_reply(ElectLeadersRequest(topic_partitions=None), 2, ErrorCode.NOT_CONTROLLER)
    assert (reply.error_code, reply.replica_election_results) == (ErrorCode.NOT_CONTROLLER, [])


def test_a_kept_error_holds_nothing_of_the_error_that_led_to_it():
    def refused(segment):
        try:
            try:
                segment.remove(0)
            except KeyError:
                raise WireError(ErrorCode.KAFKA_STORAGE_ERROR) from None
        except WireError as error:
            return without_frames(error), weakref.ref(segment)

    error, segment = refused(set())
    assert (error.code, segment()) == (ErrorCode.KAFKA_STORAGE_ERROR, None)
