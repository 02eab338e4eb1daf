"""What the search sink says when its server withholds something."""

import json

import pytest

from barnabas.connect.connectors.search.sink import SearchSink
from barnabas.connect.driver import SinkDriver
from tests.support.connect.captured import MILLIS, captured, refusals, warned_of
from tests.support.connect.http_server import http_server

CONFLICT = {"items": [{"index": {"status": 409, "error": {"type": "version_conflict_engine_exception"}}}]}


@pytest.mark.parametrize(
    ("fields", "forbidden", "warning", "name"),
    [
        ({}, "GET /orders/_mapping", "mapping cannot be read", "orders"),
        ({}, "PUT /orders/_mapping", "server chooses the types", "orders"),
        ({"v": {"type": "long"}}, "POST /orders/_search", "do not show the unit", "v"),
        ({}, "", "later versions", "_version"),
    ],
)
def test_it_warns_and_goes_on(fields, forbidden, warning, name):
    mapping = {"properties": fields}

    def answer(request):
        if f"{request.method} {request.path}" == forbidden:
            return 403, {}, ""
        if request.method == "PUT":
            mapping.update(json.loads(request.body))
        return 200, {}, json.dumps(CONFLICT if request.path == "/_bulk" else {"orders": {"mappings": mapping}})

    with http_server() as server, warned_of(warning) as names:
        server.answer = answer
        assert refusals(SinkDriver(SearchSink, {"connection.url": server.url}), captured(0, v=(MILLIS, 1))) == {}
    assert names == [name]
