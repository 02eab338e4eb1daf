"""Every decision can be told in every version of its API. A controller that could not would give up the lead."""

from __future__ import annotations

import pytest

from barnabas.protocol import codec
from barnabas.protocol.api_keys import API_VERSIONS, ApiKey
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages import request_class
from barnabas.server.requests.apis import APIS
from tests.support.nodes.controller_harness import ControllerHarness
from tests.support.security.permissions import sample

DECIDED = [
    (key, version)
    for key, served in APIS.items()
    if served.decided_in is not None
    for version in range(API_VERSIONS[key].min, API_VERSIONS[key].max_stable + 1)
]


@pytest.mark.parametrize(("key", "version"), DECIDED, ids=lambda each: getattr(each, "name", each))
def test_answers_can_be_encoded(key: ApiKey, version: int) -> None:
    cluster = ControllerHarness(checks_acls=True)
    cluster.start(1)
    encoded = memoryview(codec.encode(sample(key, version), version))
    request, _ = codec.decode(request_class(key), version, encoded, 0)
    try:
        answer = cluster.request(request, version)
    except WireError:
        return
    assert codec.encode(answer, version)
