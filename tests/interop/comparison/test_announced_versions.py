"""What both clusters announce: whatever Barnabas serves, it serves at the versions of Apache Kafka."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages.api_versions import ApiVersionsRequest
from tests.interop.comparison.case import SAID_AT_THE_END, Case
from tests.interop.comparison.conftest import Sides
from tests.interop.comparison.talk import Talk
from tests.interop.comparison.verdict import transcript


def announced(talk: Talk, version: int) -> None:
    answer = talk.quietly(ApiVersionsRequest(client_software_name="test", client_software_version="1"), version)
    talk.note("versions", {ApiKey(api.api_key).name: (api.min_version, api.max_version) for api in answer.api_keys})


def test_every_api_is_served_in_all_its_versions(sides: Sides, record_property: Callable[[str, object], None]) -> None:
    judge, ours = sides
    if ours is None:
        pytest.skip("there is no Barnabas to be compared")
    case = Case("announced", 5, announced, None)
    answers = judge.recorded(case) or transcript(case, judge.running(), "case")
    judge.keep(case, answers)
    kafka, barnabas = answers[0]["versions"], transcript(case, ours, "case")[0]["versions"]
    missing = sorted(kafka.keys() - barnabas.keys())
    record_property(SAID_AT_THE_END, f"Apache Kafka announces besides ({len(missing)} APIs): {', '.join(missing)}")
    differing = {api: (kafka.get(api), versions) for api, versions in barnabas.items() if kafka.get(api) != versions}
    assert differing == {}, "versions announced by Apache Kafka, and by Barnabas"
