"""Converts calls of the share coordinator and their outcomes to the five APIs, and back.

All five have the same shape: a request names one group, and lists topics with partitions. The response has a result for
each partition. The fields of a partition have the names of those in `replicated.share_state`.

Version notes: WriteShareGroupState 1 and ReadShareGroupStateSummary 1 have the delivery complete count (KIP-1226).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from msgspec.structs import asdict

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.message import RequestMessage, ResponseMessage
from barnabas.protocol.messages import request_class, response_class
from barnabas.replicated.share_state.calls import Call, Delete, Initialize, Outcome, Read, Summarize, Write
from barnabas.replicated.share_state.values import (
    ShareKey,
    ShareState,
    StateSummary,
    StateWrite,
    state_batches_of,
)


class _Api(NamedTuple):
    """The classes of one API: of its messages, and of their entries for a topic."""

    request: Any
    asked: Any
    response: Any
    result: Any


def _api(key: ApiKey, prefix: str) -> _Api:
    request, response = request_class(key), response_class(key)
    return _Api(request, getattr(request, f"{prefix}Data"), response, getattr(response, f"{prefix}Result"))


_APIS: Final[Mapping[type[Call], _Api]] = {
    Initialize: _api(ApiKey.INITIALIZE_SHARE_GROUP_STATE, "InitializeState"),
    Read: _api(ApiKey.READ_SHARE_GROUP_STATE, "ReadState"),
    Write: _api(ApiKey.WRITE_SHARE_GROUP_STATE, "WriteState"),
    Summarize: _api(ApiKey.READ_SHARE_GROUP_STATE_SUMMARY, "ReadStateSummary"),
    Delete: _api(ApiKey.DELETE_SHARE_GROUP_STATE, "DeleteState"),
}
_KINDS: Final[Mapping[ApiKey, type[Call]]] = {api.request.API_KEY: kind for kind, api in _APIS.items()}


def request_for(calls: Sequence[Call]) -> RequestMessage:
    """The request for calls of one kind and one group."""
    api = _APIS[type(calls[0])]
    topics: dict[bytes, list[Any]] = {}
    for call in calls:
        entry = api.request.PartitionData(partition=call.key.partition, **_fields_of_call(call, api))
        topics.setdefault(call.key.topic_id, []).append(entry)
    asked = [api.asked(topic_id=topic_id, partitions=entries) for topic_id, entries in topics.items()]
    request: RequestMessage = api.request(group_id=calls[0].key.group_id, topics=asked)
    return request


def calls_in(request: Any) -> list[Call]:
    """The calls of a request, in its order."""
    kind = _KINDS[request.API_KEY]
    return [
        _call(kind, ShareKey(request.group_id, topic.topic_id, entry.partition), entry)
        for topic in request.topics
        for entry in topic.partitions
    ]


def response_for(key: ApiKey, outcomes: Mapping[ShareKey, Outcome]) -> ResponseMessage:
    """The response of this API."""
    api = _APIS[_KINDS[key]]
    topics: dict[bytes, list[Any]] = {}
    for share, outcome in outcomes.items():
        entry = api.response.PartitionResult(partition=share.partition, **_fields_of_outcome(outcome, api))
        topics.setdefault(share.topic_id, []).append(entry)
    results = [api.result(topic_id=topic_id, partitions=entries) for topic_id, entries in topics.items()]
    response: ResponseMessage = api.response(results=results)
    return response


def outcomes_in(response: Any, group_id: str) -> dict[ShareKey, Outcome]:
    """The outcomes in a response to a request about this group."""
    kind = _KINDS[response.API_KEY]
    return {
        ShareKey(group_id, topic.topic_id, entry.partition): _outcome(kind, entry)
        for topic in response.results
        for entry in topic.partitions
    }


def _fields_of_call(call: Call, api: _Api) -> dict[str, Any]:
    if isinstance(call, Write):
        return _with_batches(asdict(call.change), api.request.StateBatch)
    if isinstance(call, Read):
        cuts = [api.request.Cut(epoch=epoch, offset=offset) for epoch, offset in call.cuts]
        return {"leader_epoch": call.leader_epoch, "cuts": cuts}
    if isinstance(call, Initialize):
        return {"state_epoch": call.state_epoch, "start_offset": call.start_offset, "finished": list(call.finished)}
    return {name: value for name, value in asdict(call).items() if name != "key"}


def _call(kind: type[Call], key: ShareKey, entry: Any) -> Call:
    if kind is Write:
        batches = state_batches_of(entry.state_batches)
        complete = entry.delivery_complete_count
        return Write(key, StateWrite(entry.state_epoch, entry.leader_epoch, entry.start_offset, complete, batches))
    if kind is Initialize:
        return Initialize(key, entry.state_epoch, entry.start_offset, tuple(entry.finished))
    if kind is Read:
        return Read(key, entry.leader_epoch, tuple((cut.epoch, cut.offset) for cut in entry.cuts))
    return Summarize(key, entry.include_finished) if kind is Summarize else Delete(key)


def _fields_of_outcome(outcome: Outcome, api: _Api) -> dict[str, Any]:
    match outcome:
        case None:
            return {}
        case WireError():
            return {"error_code": outcome.code, "error_message": outcome.message or outcome.code.text}
        case ShareState():
            return _with_batches(asdict(outcome), api.response.StateBatch)
        case StateSummary():
            return asdict(outcome) | {"finished": list(outcome.finished)}


def _outcome(kind: type[Call], entry: Any) -> Outcome:
    if entry.error_code:
        return WireError(ErrorCode.of(entry.error_code), entry.error_message)
    if kind is Read:
        return ShareState(entry.state_epoch, entry.start_offset, state_batches_of(entry.state_batches))
    if kind is Summarize:
        return StateSummary(
            entry.state_epoch,
            entry.leader_epoch,
            entry.start_offset,
            entry.delivery_complete_count,
            entry.waiting_letters,
            tuple(entry.finished),
        )
    return None


def _with_batches(fields: dict[str, Any], batch_class: Any) -> dict[str, Any]:
    fields["state_batches"] = [batch_class(**asdict(batch)) for batch in fields.pop("batches")]
    return fields
