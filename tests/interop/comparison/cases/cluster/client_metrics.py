"""Subscriptions to clients' metrics, and what clients ask and push (KIP-714).

Apache Kafka answers these requests without a plugin for metrics too, though it does not announce them.
"""

from __future__ import annotations

from collections.abc import Iterable

from barnabas.protocol.messages.get_telemetry_subscriptions import (
    GetTelemetrySubscriptionsRequest,
    GetTelemetrySubscriptionsResponse,
)
from barnabas.protocol.messages.list_config_resources import ListConfigResourcesRequest
from barnabas.protocol.messages.push_telemetry import PushTelemetryRequest
from barnabas.protocol.records.compression import Compression, compress
from tests.interop.comparison.case import case
from tests.interop.comparison.requests.configuring import (
    APPEND,
    CLIENT_METRICS,
    DELETE,
    SET,
    SUBTRACT,
    alter,
    describe,
    replace,
)
from tests.interop.comparison.talk import Talk

CHOSEN = ("client_instance_id", "subscription_id")
OWN = 7
"""The source of settings that a subscription has itself."""


def is_set(talk: Talk, expected: Iterable[str]) -> bool:
    """Whether broker 1 knows that the case's subscription has just these settings."""
    answer = talk.quietly(describe((CLIENT_METRICS, talk.name(), None)), 4)
    return {each.name for each in answer.results[0].configs if each.config_source == OWN} == set(expected)


def subscribe(talk: Talk, **settings: str) -> None:
    """Make the case's subscription until the case ends, because it may concern the clients of others."""
    wanted = {name.replace("_", "."): value for name, value in settings.items()}
    talk.closing.callback(unsubscribe, talk, wanted)
    talk.quietly(alter(CLIENT_METRICS, talk.name(), *((name, SET, value) for name, value in wanted.items())), 1)
    talk.wait_until(lambda: is_set(talk, wanted))


def unsubscribe(talk: Talk, names: Iterable[str] = ("interval.ms", "match", "metrics")) -> None:
    talk.quietly(alter(CLIENT_METRICS, talk.name(), *((name, DELETE, None) for name in names)), 1)
    talk.wait_until(lambda: is_set(talk, ()))


@case(1, 4)
def described(talk: Talk, version: int) -> None:
    talk.ask(describe((CLIENT_METRICS, talk.name(), None), include_synonyms=True), version)
    talk.ask(describe((CLIENT_METRICS, "", None)), version)
    subscribe(talk, metrics="a, b", interval_ms="1000")
    talk.ask(describe((CLIENT_METRICS, talk.name(), None), include_synonyms=True), version)
    talk.ask(describe((CLIENT_METRICS, talk.name(), ["match"])), version)


@case(0, 1)
def altered(talk: Talk, version: int) -> None:
    for change in (
        ("metrics", SET, "org.apache.kafka.producer.,x"),
        ("metrics", APPEND, "y"),
        ("metrics", SUBTRACT, "x"),
        ("interval.ms", APPEND, "1"),
        ("match", SET, "client_id=a,client_source_port=1.*"),
        ("interval.ms", DELETE, None),
        ("no.such", DELETE, None),
        ("no.such", SET, "1"),
        ("interval.ms", SET, "99"),
        ("interval.ms", SET, "3600001"),
        ("interval.ms", SET, "often"),
        ("match", SET, "client_id"),
        ("match", SET, "client_id="),
        ("match", SET, "client_id=a=b"),
        ("match", SET, "client_name=a"),
        ("match", SET, "client_id=("),
        ("match", SET, ""),
    ):
        talk.ask(alter(CLIENT_METRICS, talk.name(), change), version)
    talk.ask(alter(CLIENT_METRICS, "", ("metrics", SET, "x")), version)
    unsubscribe(talk)


@case(0, 2)
def replaced(talk: Talk, version: int) -> None:
    talk.ask(replace(CLIENT_METRICS, talk.name(), ("metrics", "x")), version)
    talk.ask(replace(CLIENT_METRICS, talk.name(), ("no.such", "x")), version)
    talk.ask(replace(CLIENT_METRICS, talk.name()), version)


@case(0, 1)
def listed(talk: Talk, version: int) -> None:
    subscribe(talk, metrics="x")
    types = [] if version == 0 else [CLIENT_METRICS]
    answer = talk.quietly(ListConfigResourcesRequest(resource_types=types), version)
    talk.note("listed", talk.name() in [each.resource_name for each in answer.config_resources])


def ask(talk: Talk, client_id: bytes = bytes(16)) -> GetTelemetrySubscriptionsResponse:
    request = GetTelemetrySubscriptionsRequest(client_instance_id=client_id)
    answer: GetTelemetrySubscriptionsResponse = talk.ask(request, 0, blur=CHOSEN)
    return answer


@case(0)
def a_client_asks_and_pushes(talk: Talk, version: int) -> None:
    subscribe(talk, metrics="org.a", interval_ms="3600000", match="client_source_address=127.*")
    first = ask(talk)
    ask(talk, first.client_instance_id)
    good = {"client_instance_id": first.client_instance_id, "subscription_id": first.subscription_id}
    talk.ask(PushTelemetryRequest(**good), version)
    talk.ask(PushTelemetryRequest(**good), version)
    talk.ask(PushTelemetryRequest(**good, terminating=True), version)
    talk.ask(PushTelemetryRequest(**good, terminating=True), version)
    talk.ask(PushTelemetryRequest(), version)


@case(0)
def pushes_that_are_refused(talk: Talk, version: int) -> None:
    def push(metrics: bytes = b"", codec: int = 0, wrong: int = 0) -> None:
        asked = ask(talk)
        request = PushTelemetryRequest(
            client_instance_id=asked.client_instance_id,
            subscription_id=asked.subscription_id ^ wrong,
            compression_type=codec,
            metrics=metrics,
        )
        talk.ask(request, version)

    push(wrong=1)
    push(codec=5)
    push(codec=-1)
    push(bytes(1_048_577))
    for codec in Compression:
        push(bytes(compress(codec, b"")), codec)
