"""Builds each API's response to a request that was refused, as a whole or in part.

Some responses have one error code. Others have one for each thing that was asked for, and the same error is given for
all of them. A path of levels says where these codes go, for example for DescribeProducers:

    topics>topics name / partition_indexes>partitions partition_index=

Each item of the request's `topics` gets an item in the response's `topics` with the same name. Inside it, each of the
`partition_indexes` gets an item in `partitions`, with that number as its `partition_index`. This innermost item carries
the error.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from importlib import import_module
from typing import Any, Final, NamedTuple

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.message import RequestMessage, ResponseMessage, Struct

_PARTITIONS: Final = "topics>topics name topic_id / partitions>partitions partition_index"
_SHARE_STATES: Final = "topics>results topic_id / partitions>partitions partition"
_RESOURCES: Final = "resources>responses resource_type resource_name"

_PATHS: Final[Mapping[ApiKey, tuple[str, ...]]] = {
    ApiKey.PRODUCE: ("topic_data>responses name topic_id / partition_data>partition_responses index",),
    ApiKey.FETCH: ("topics>responses topic topic_id / partitions>partitions partition_index=partition",),
    ApiKey.LIST_OFFSETS: (_PARTITIONS,),
    ApiKey.METADATA: ("topics>topics name topic_id",),
    ApiKey.OFFSET_COMMIT: (_PARTITIONS,),
    ApiKey.OFFSET_FETCH: (
        "groups>groups group_id",
        "topics>topics name / partition_indexes>partitions partition_index=",
    ),
    ApiKey.FIND_COORDINATOR: ("coordinator_keys>coordinators key=",),
    ApiKey.DESCRIBE_GROUPS: ("groups>groups group_id=",),
    ApiKey.CREATE_TOPICS: ("topics>topics name",),
    ApiKey.DELETE_TOPICS: ("topics>responses name topic_id", "topic_names>responses name="),
    ApiKey.DELETE_RECORDS: (_PARTITIONS,),
    ApiKey.OFFSET_FOR_LEADER_EPOCH: ("topics>topics topic / partitions>partitions partition",),
    ApiKey.ADD_PARTITIONS_TO_TXN: (
        "v3_and_below_topics>results_by_topic_v3_and_below name / partitions>results_by_partition partition_index=",
    ),
    ApiKey.WRITE_TXN_MARKERS: (
        "markers>markers producer_id / topics>topics name / partition_indexes>partitions partition_index=",
    ),
    ApiKey.TXN_OFFSET_COMMIT: (_PARTITIONS,),
    ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS: ("users>results",),
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: ("topics>responses name / partitions>partitions partition_index",),
    ApiKey.LIST_PARTITION_REASSIGNMENTS: ("topics>topics name / partition_indexes>partitions partition_index=",),
    ApiKey.ALTER_USER_SCRAM_CREDENTIALS: (
        "deletions>results user=name",
        "upsertions>results user=name",
        "restored>results user=name",
    ),
    ApiKey.ALTER_CLIENT_QUOTAS: ("entries>entries entity",),
    ApiKey.CREATE_ACLS: ("creations>results",),
    ApiKey.DELETE_ACLS: ("filters>filter_results",),
    ApiKey.DESCRIBE_CONFIGS: ("resources>results resource_type resource_name",),
    ApiKey.ALTER_CONFIGS: (_RESOURCES,),
    ApiKey.INCREMENTAL_ALTER_CONFIGS: (_RESOURCES,),
    ApiKey.CREATE_PARTITIONS: ("topics>results name",),
    ApiKey.DELETE_GROUPS: ("groups_names>results group_id=",),
    ApiKey.ELECT_LEADERS: (
        "topic_partitions>replica_election_results topic / partitions>partition_result partition_id=",
    ),
    ApiKey.DESCRIBE_PRODUCERS: ("topics>topics name / partition_indexes>partitions partition_index=",),
    ApiKey.DESCRIBE_TRANSACTIONS: ("transactional_ids>transaction_states transactional_id=",),
    ApiKey.CONSUMER_GROUP_DESCRIBE: ("group_ids>groups group_id=",),
    ApiKey.INITIALIZE_SHARE_GROUP_STATE: (_SHARE_STATES,),
    ApiKey.READ_SHARE_GROUP_STATE: (_SHARE_STATES,),
    ApiKey.WRITE_SHARE_GROUP_STATE: (_SHARE_STATES,),
    ApiKey.DELETE_SHARE_GROUP_STATE: (_SHARE_STATES,),
    ApiKey.READ_SHARE_GROUP_STATE_SUMMARY: (_SHARE_STATES,),
    ApiKey.STREAMS_GROUP_DESCRIBE: ("group_ids>groups group_id=",),
    ApiKey.SHARE_GROUP_DESCRIBE: ("group_ids>groups group_id=",),
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS: ("groups>groups group_id",),
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: ("topics>topics name",),
    ApiKey.ALTER_REPLICA_LOG_DIRS: ("dirs> / topics>results topic_name=name / partitions>partitions partition_index=",),
}
"""Paths for responses that lack a top-level error in some or all versions.

If there are several paths, every path that exists in the version applies. A level that names no response field adds no
level to the response.
"""
_ONLY_PARTS: Final[Mapping[ApiKey, tuple[str, ...]]] = {
    ApiKey.ALTER_SHARE_GROUP_OFFSETS: ("topics>responses topic_name / partitions>partitions partition_index",),
    ApiKey.DELETE_SHARE_GROUP_OFFSETS: ("topics>responses topic_name",),
    ApiKey.OFFSET_DELETE: ("topics>topics name / partitions>partitions partition_index",),
}
"""Paths for responses that have both a top-level error and errors for their parts."""
_CODES: Final = ("error_code", "partition_error_code")
_MESSAGES: Final = ("error_message",)
_UNKNOWN: Final = {
    "base_offset": -1,
    "high_watermark": -1,
    "low_watermark": -1,
    "committed_offset": -1,
    "records": memoryview(b""),
    "node_id": -1,
    "port": -1,
}
"""The values of other fields in an error response for a partition or a coordinator."""
_NOTHING: Final = ("protocol_name", "entries")
"""Fields that are null in a response with an error, if they can be."""


class _Level(NamedTuple):
    """Each item in the request's field gets an item in the response's field. The `same` fields are copied."""

    asked: str
    answered: str
    same: tuple[tuple[str, str], ...]


def error_reply(request: RequestMessage, version: int, code: ErrorCode, message: str | None = None) -> ResponseMessage:
    """The response at `version` to a request that was refused: the error for everything that was asked for.

    `message` is dropped if the response has no field for it.
    """
    response = _new(request)
    _fail(response, version, code, message)
    _fail_parts(response, request, _PATHS.get(request.API_KEY, ()), version, code, message)
    return response


def part_reply(request: RequestMessage, version: int, code: ErrorCode) -> ResponseMessage:
    """A response with this error for every item in this part of a request, but with no top-level error."""
    response = _new(request)
    paths = _PATHS.get(request.API_KEY, ()) + _ONLY_PARTS.get(request.API_KEY, ())
    _fail_parts(response, request, paths, version, code, code.text)
    return response


def _new(request: RequestMessage) -> ResponseMessage:
    module = import_module(f"barnabas.protocol.messages.{request.API_KEY.name.lower()}")
    response: ResponseMessage = getattr(module, request.NAME.removesuffix("Request") + "Response")()
    return response


def _fail_parts(
    response: ResponseMessage,
    request: RequestMessage,
    paths: tuple[str, ...],
    version: int,
    code: ErrorCode,
    message: str | None,
) -> None:
    for levels in map(_levels, paths):
        answered = next(level.answered for level in levels if level.answered)
        if levels[0].asked in _fields(request, version) and answered in _fields(response, version):
            _fail_each(response, response, request, levels, version, code, message)


def _fail_each(
    root: ResponseMessage,
    response: Struct,
    asked: Any,
    levels: tuple[_Level, ...],
    version: int,
    code: ErrorCode,
    message: str | None,
) -> None:
    level, deeper = levels[0], levels[1:]
    if not level.answered:
        for item in getattr(asked, level.asked) or ():
            _fail_each(root, response, item, deeper, version, code, message)
        return
    kind = getattr(root, _fields(response, version)[level.answered].removeprefix("[]"))
    responses = []
    for item in getattr(asked, level.asked) or ():
        each = kind()
        for name, source in level.same:
            if name in _fields(each, version):
                setattr(each, name, getattr(item, source) if source else item)
        if deeper:
            _fail_each(root, each, item, deeper, version, code, message)
        else:
            _fail(each, version, code, message)
        responses.append(each)
    setattr(response, level.answered, [*getattr(response, level.answered), *responses])


def _fail(response: Struct, version: int, code: ErrorCode, message: str | None) -> None:
    """Set the error code and message in `response`, if it has fields for them."""
    fields = _fields(response, version)
    values = {**dict.fromkeys(_CODES, code), **dict.fromkeys(_MESSAGES, message), **_UNKNOWN}
    for name in values.keys() & fields.keys():
        setattr(response, name, values[name])
    for name, _, _, nullable, *_ in response.FIELDS:
        if name in _NOTHING and nullable is not None and nullable[0] <= version <= nullable[1]:
            setattr(response, name, None)


def _fields(struct: Struct, version: int) -> dict[str, str]:
    """The types of the struct's fields in this version, by name."""
    return {name: kind for name, kind, (first, last), *_ in struct.FIELDS if first <= version <= last}


def _levels(path: str) -> tuple[_Level, ...]:
    return tuple(_parsed(path))


def _parsed(path: str) -> Iterator[_Level]:
    for level in path.split(" / "):
        fields, *names = level.split()
        asked, _, answered = fields.partition(">")
        same = (name.partition("=") for name in names)
        yield _Level(asked, answered, tuple((name, source if equals else name) for name, equals, source in same))


def errors_of(message: Struct) -> Iterator[int]:
    """Every `error_code` in a message, at any depth."""
    for field in message.FIELDS:
        value = getattr(message, field[0])
        if field[0] in _CODES:
            yield value
        elif isinstance(value, Struct):
            yield from errors_of(value)
        elif isinstance(value, list) and value and isinstance(value[0], Struct):
            for item in value:
                yield from errors_of(item)
