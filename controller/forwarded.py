"""Responds to a repeated forwarded request with its original response (`metadata.forwarded_responses`)."""

from __future__ import annotations

from barnabas.controller.controller import Controller, Decision
from barnabas.controller.partitions.topics import described_configs
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.forwarded_responses import TOKEN_WITHOUT_PASSWORD, without_password
from barnabas.metadata.records import NoOpRecord
from barnabas.metadata.users import token_hmac
from barnabas.protocol import codec
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.message import RequestMessage, ResponseMessage
from barnabas.protocol.messages import response_class
from barnabas.protocol.messages.create_delegation_token import CreateDelegationTokenResponse
from barnabas.protocol.messages.create_topics import CreateTopicsResponse
from barnabas.protocol.types import ZERO_UUID
from barnabas.replicated.runtime import Result


def handle_once(
    controller: Controller, request_id: bytes, request: RequestMessage, context: RequestContext, next_offset: int
) -> Decision:
    """Like `Controller.handle`, but a request with a known id changes nothing and gets its first response again.

    A request without an id is always carried out.
    """
    if request_id == ZERO_UUID:
        return controller.handle(request, context, next_offset)
    known = controller.image.forwarded.find(request_id)
    if known is not None and known.api_key == request.API_KEY:
        return Result([], _decoded(controller.state, known))
    tokens = controller.state.config.tokens
    is_for_token = request.API_KEY == ApiKey.CREATE_DELEGATION_TOKEN
    if known is not None and known.api_key == TOKEN_WITHOUT_PASSWORD and is_for_token and tokens is not None:
        token, _ = codec.decode(CreateDelegationTokenResponse, known.version, known.answer, 0)
        token.hmac = token_hmac(tokens.secret, token.token_id)
        return Result([], token)
    decision = controller.handle(request, context, next_offset)
    if not decision.records:
        return decision
    response = _encoded(decision.reply, context.version)
    record = NoOpRecord(request_id=request_id, api_key=request.API_KEY, version=context.version, answer=response)
    return Result([*decision.records, without_password(record)], decision.reply, atomic=decision.atomic)


def _decoded(state: ControllerState, known: NoOpRecord) -> ResponseMessage:
    response, _ = codec.decode(response_class(ApiKey(known.api_key)), known.version, known.answer, 0)
    if isinstance(response, CreateTopicsResponse):
        for topic in response.topics:
            if topic.error_code == ErrorCode.NONE:
                topic.configs = [*described_configs(state, topic.name, topic.replication_factor)]
    return response


def _encoded(response: ResponseMessage, version: int) -> bytes:
    """The encoded response without the configurations of topics. They are long, and the image has them."""
    if not isinstance(response, CreateTopicsResponse):
        return codec.encode(response, version)
    configs = [topic.configs for topic in response.topics]
    for topic in response.topics:
        topic.configs = []
    encoded = codec.encode(response, version)
    for topic, described in zip(response.topics, configs, strict=True):
        topic.configs = described
    return encoded
