"""The answers to forwarded requests."""

from __future__ import annotations

from typing import Any

import trio

from barnabas.controller.handlers.envelope import open_envelope
from barnabas.protocol import framing
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from barnabas.protocol.messages.envelope import EnvelopeRequest, EnvelopeResponse
from barnabas.runtime.principal import Principal
from barnabas.server.requests.dispatch import Request
from tests.support.nodes.server_harness import ServerHarness


async def test_an_answer_that_cannot_be_sent_fails_alone(nursery: trio.Nursery) -> None:
    """It is a bug of ours, and the controller goes on."""
    harness = ServerHarness(nursery)

    def handle(envelope: Request[EnvelopeRequest]) -> None:
        topic = CreateTopicsResponse.CreatableTopicResult(name=None)  # type: ignore[arg-type]
        open_envelope(envelope, harness.table, lambda: 0).reply(CreateTopicsResponse(topics=[topic]))

    harness.table.register(ApiKey.ENVELOPE, handle)
    harness.table.register(ApiKey.CREATE_TOPICS, lambda request: None)
    await harness.start()
    parts: list[Any] = framing.encode_request(1, "c", CreateTopicsRequest(), 7)
    envelope = EnvelopeRequest(
        request_data=b"".join(parts)[4:],
        request_principal=Principal("u").to_bytes(),
        client_host_address=bytes(4),
        request_id=bytes(16),
    )
    client = await harness.connect()
    for _ in range(2):
        answer = await client.request(envelope, 0)
        assert isinstance(answer, EnvelopeResponse)
        assert answer.error_code == ErrorCode.UNKNOWN_SERVER_ERROR
