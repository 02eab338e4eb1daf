"""The table of routes. The router and the OpenAPI document are both made from it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal

from starlette.responses import Response

from barnabas.bridge.api import consumers, pages, producing, producing_v3, topics
from barnabas.bridge.api.call import V2, Call
from barnabas.bridge.api.producing_v3 import JSON
from barnabas.bridge.clients.records import Record


@dataclass(frozen=True, slots=True)
class Route:
    summary: str
    handle: Callable[[Call], Awaitable[Response]]
    needs: Literal["http.producer.enabled", "http.consumer.enabled"] | None = None
    query: Any = None
    body: Any = None
    takes: Sequence[str] = (V2,)
    result: Any = None
    returns: Sequence[str] = (V2,)
    may_be_empty: bool = False
    status: int = 204
    """Of a response without a result."""


def _producing(summary: str, handle: Callable[[Call], Awaitable[Response]]) -> Route:
    query, body, takes = producing.ProduceQuery, producing.NewRecords, [*producing.FORMATS]
    return Route(summary, handle, "http.producer.enabled", query, body, takes, producing.Produced, may_be_empty=True)


def _reading(summary: str, handle: Callable[[Call], Awaitable[Response]], **more: Any) -> Route:
    return Route(summary, handle, "http.consumer.enabled", **more)


_TOPIC: Final = "/topics/{topic}"
_INSTANCE: Final = "/consumers/{group}/instances/{instance}"
_V3: Final = Route(
    "Produce a record, or many that follow each other in the body",
    producing_v3.produce,
    "http.producer.enabled",
    body=producing_v3.ProduceRequest,
    takes=[JSON],
    result=producing_v3.ProduceResponse,
    returns=[JSON],
)
_PARTITIONS: Final = consumers.TopicPartitions
ROUTES: Final[Mapping[str, Route]] = {
    f"POST {_TOPIC}": _producing("Produce records", producing.to_topic),
    f"POST {_TOPIC}/partitions/{{partition}}": _producing("Produce records to a partition", producing.to_partition),
    f"POST /v3/clusters/{{cluster}}{_TOPIC}/records": _V3,
    f"POST /kafka/v3/clusters/{{cluster}}{_TOPIC}/records": _V3,
    "GET /v3/clusters": Route("Get the cluster's ID", producing_v3.clusters, result=dict, returns=[JSON]),
    f"GET {_TOPIC}/records": _reading(
        "Read a page of records", pages.page, query=pages.PageQuery, result=pages.Page, returns=[JSON]
    ),
    f"GET {_TOPIC}/events": _reading(
        "Follow a topic. The header Last-Event-ID replaces the cursor",
        pages.events,
        query=pages.EventsQuery,
        result=str,
        returns=["text/event-stream"],
    ),
    "GET /brokers": Route("List the brokers", topics.brokers, result=topics.Brokers),
    "GET /topics": Route("List the topics", topics.names, result=list[str]),
    f"GET {_TOPIC}": Route("Describe a topic", topics.topic, result=topics.Topic),
    f"GET {_TOPIC}/partitions": Route("Describe the partitions", topics.partitions, result=list[topics.Partition]),
    f"GET {_TOPIC}/partitions/{{partition}}": Route("Describe a partition", topics.partition, result=topics.Partition),
    f"GET {_TOPIC}/partitions/{{partition}}/offsets": Route(
        "Get a partition's first and next offset", topics.offsets, result=topics.Bounds
    ),
    "POST /admin/topics": Route(
        "Create a topic", topics.create, "http.producer.enabled", body=topics.NewTopic, status=201
    ),
    "POST /consumers/{group}": _reading(
        "Create a consumer instance", consumers.create, body=consumers.NewConsumer, result=consumers.CreatedConsumer
    ),
    f"DELETE {_INSTANCE}": _reading("Delete the instance", consumers.delete),
    f"POST {_INSTANCE}/subscription": _reading("Subscribe", consumers.subscribe, body=consumers.NewSubscription),
    f"GET {_INSTANCE}/subscription": _reading(
        "Get the subscription", consumers.subscription, result=consumers.Subscription
    ),
    f"DELETE {_INSTANCE}/subscription": _reading("Drop all topics and partitions", consumers.unsubscribe),
    f"POST {_INSTANCE}/assignments": _reading("Assign partitions", consumers.assign, body=_PARTITIONS),
    f"GET {_INSTANCE}/assignments": _reading("Get the assigned partitions", consumers.assignment, result=_PARTITIONS),
    f"GET {_INSTANCE}/records": _reading(
        "Poll", consumers.poll, query=consumers.PollQuery, result=list[Record], returns=[*producing.FORMATS]
    ),
    f"POST {_INSTANCE}/offsets": _reading(
        "Commit these offsets, or all delivered records",
        consumers.commit,
        body=consumers.Offsets,
        result=list[consumers.Offset],
        may_be_empty=True,
    ),
    f"GET {_INSTANCE}/offsets": _reading(
        "Get the committed offsets", consumers.committed, body=_PARTITIONS, result=consumers.Offsets
    ),
    f"POST {_INSTANCE}/positions": _reading("Seek to offsets or times", consumers.seek, body=consumers.Positions),
    f"POST {_INSTANCE}/positions/beginning": _reading("Seek to the start", consumers.seek_beginning, body=_PARTITIONS),
    f"POST {_INSTANCE}/positions/end": _reading("Seek to the end", consumers.seek_end, body=_PARTITIONS),
}
