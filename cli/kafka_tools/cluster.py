"""`kafka-broker-api-versions`, `kafka-get-offsets` and `kafka-log-dirs`: read-only queries to brokers."""

from __future__ import annotations

import json
import re
from argparse import Namespace
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.kafka_tools.options import Options, access_of, good, topic_pattern
from barnabas.cli.session import with_admin
from barnabas.client.admin import Admin
from barnabas.client.admin_types import BrokerDisks
from barnabas.client.offsets import OffsetSpec, Place
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse

_POINTS: Mapping[str, OffsetSpec] = {
    "latest": "latest",
    "earliest": "earliest",
    "max-timestamp": "max_timestamp",
    "-1": "latest",
    "-2": "earliest",
    "-3": "max_timestamp",
}


def broker_api_versions(arguments: Sequence[str]) -> None:
    """`kafka-broker-api-versions`. Many scripts call it to find out whether a broker answers."""
    options = Options("kafka-broker-api-versions", "Show which versions of each API the brokers serve.")
    options.connecting()
    with_admin(access_of(options.parse_args(arguments)), _api_versions)


async def _api_versions(admin: Admin) -> None:
    request = ApiVersionsRequest(client_software_name="barnabas", client_software_version="1")
    for broker in (await admin.describe_cluster()).brokers:
        if broker.fenced:
            continue
        answer = await admin.cluster.ask(request, ApiVersionsResponse, broker=broker.node.id)
        apis = sorted((api.api_key, api.min_version, api.max_version) for api in answer.api_keys)
        node = f"{broker.node.host}:{broker.node.port} (id: {broker.node.id} rack: {broker.node.rack or 'null'}"
        print(f"{node} isFenced: false) -> (", ",\n".join(f"\t{_api(*api)}" for api in apis), ")", sep="\n")


def _api(key: int, lowest: int, highest: int) -> str:
    name = "".join(part.capitalize() for part in ApiKey(key).name.split("_")) if key in set(ApiKey) else "UNKNOWN"
    served = str(lowest) if lowest == highest else f"{lowest} to {highest}"
    return f"{name}({key}): {served} [usable: {highest}]"


def get_offsets(arguments: Sequence[str]) -> None:
    """`kafka-get-offsets`."""
    options = Options("kafka-get-offsets", "Show the ends of partitions, or other points in them.")
    options.connecting(servers=["--broker-list"])
    options.values("--topic", "--partitions")
    options.add_argument("--time", default="latest", metavar="latest|earliest|max-timestamp|MS")
    options.flags("--exclude-internal-topics")
    found = options.parse_args(arguments)
    if found.time not in _POINTS and not found.time.isdecimal():
        raise UsageError(
            f"--time {found.time!r} is neither latest, earliest, max-timestamp nor milliseconds since 1970"
        )
    if not re.fullmatch(r"(\d+(,\d+)*)?", found.partitions or ""):
        raise UsageError(f"--partitions {found.partitions!r} is not a list of numbers such as 0,2")
    with_admin(access_of(found), partial(_offsets, found))


async def _offsets(found: Namespace, admin: Admin) -> None:
    wanted = {int(part) for part in (found.partitions or "").split(",") if part}
    pattern = topic_pattern(found.topic)
    places: list[Place] = [
        (topic.name, index)
        for topic in await admin.list_topics()
        if pattern.fullmatch(topic.name) and not (found.exclude_internal_topics and topic.internal)
        for index in topic.partitions
        if not wanted or index in wanted
    ]
    if not places:
        raise CommandError("Could not match any topic-partitions with the specified filters")
    point = _POINTS[found.time] if found.time in _POINTS else int(found.time)
    offsets = good(await admin.list_offsets(dict.fromkeys(places, point)))
    for (topic, index), at in sorted(offsets.items()):
        if at.offset >= 0:
            print(f"{topic}:{index}:{at.offset}")


def log_dirs(arguments: Sequence[str]) -> None:
    """`kafka-log-dirs`."""
    options = Options("kafka-log-dirs", "Show the log directories of brokers as JSON.")
    options.connecting()
    options.add_argument("--describe", action="store_true", required=True)
    options.add_argument("--broker-list", default="", metavar="ID,...")
    options.add_argument("--topic-list", default="", metavar="TOPIC,...")
    with_admin(access_of(found := options.parse_args(arguments)), partial(_log_dirs, found))


async def _log_dirs(found: Namespace, admin: Admin) -> None:
    topics = {name for name in found.topic_list.split(",") if name}
    known = [broker.node.id for broker in (await admin.describe_cluster()).brokers if not broker.fenced]
    wanted = found.broker_list.split(",") if found.broker_list else [*map(str, known)]
    if unknown := [each for each in wanted if each not in map(str, known)]:
        raise CommandError(f"there is no live broker {unknown[0]}; there are {', '.join(map(str, known))}")
    described = good(await admin.describe_log_dirs(map(int, wanted)))
    print("Querying brokers for log directories information")
    print(f"Received log directory information from brokers {','.join(wanted)}")
    brokers = [{"broker": broker, "logDirs": _directories(disks, topics)} for broker, disks in described.items()]
    print(json.dumps({"version": 1, "brokers": brokers}))


def _directories(disks: BrokerDisks, topics: set[str]) -> list[dict[str, Any]]:
    found = []
    for each in disks.log_directories:
        here = [(place, size, 0, False) for place, size in sorted(each.replicas.items())]
        here += [(place, size, lag, True) for place, (size, lag) in sorted(each.moving_in.items())]
        partitions = [
            {"partition": f"{topic}-{index}", "size": size, "offsetLag": lag, "isFuture": coming}
            for (topic, index), size, lag, coming in here
            if not topics or topic in topics
        ]
        found.append({"logDir": each.path, "error": each.error, "partitions": partitions})
    return found
