"""Plans in the JSON format of `kafka-reassign-partitions`, which lists the brokers for each partition.

    {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 3]}]}

An entry may also name a log directory for each replica: "log_dirs": ["/data/second", "any", "any"].

Another form names only topics, as input for a new plan: {"version": 1, "topics": [{"topic": "orders"}]}.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from barnabas.metadata.placement.hosts import leaves_out_a_host, shared_host
from barnabas.operations.errors import InvalidInput, OperationError
from barnabas.operations.reassignment.directories import Directories
from barnabas.operations.wording import name_of
from barnabas.protocol.types import TopicPartition

Plan = Mapping[TopicPartition, Sequence[int]]
"""The brokers of each partition, preferred leader first."""

_ANY_DIRECTORY: Final = "any"


def read_plan(path: Path | str) -> dict[TopicPartition, tuple[int, ...]]:
    """The plan in a file, without its log directories. InvalidInput says what is wrong, and what to do."""
    return read_plan_with_directories(path)[0]


def read_plan_with_directories(path: Path | str) -> tuple[dict[TopicPartition, tuple[int, ...]], Directories]:
    """The plan in a file, and its log directories. `execute_plan` and `verify_plan` take those as `paths`."""
    path = Path(path)
    entries = _list_of(_document(path), "partitions", path)
    if not entries:
        raise InvalidInput(f"{path} names no partitions; `barnabas reassign generate` makes a plan")
    plan: dict[TopicPartition, tuple[int, ...]] = {}
    directories: dict[int, dict[TopicPartition, str]] = {}
    problems: list[str] = []
    for number, entry in enumerate(entries, start=1):
        tp, replicas, problem = _read_entry(entry, number)
        if problem is None and tp in plan:
            problem = f"{name_of(tp)} is there twice; keep one of the two"
        if problem is None:
            plan[tp] = replicas
            for broker, directory in zip(replicas, entry.get("log_dirs") or (), strict=False):
                if directory != _ANY_DIRECTORY:
                    directories.setdefault(broker, {})[tp] = directory
        else:
            problems.append(problem)
    if problems:
        raise InvalidInput(f"{path}: " + "; ".join(problems) + ". Nothing was started.")
    return plan, directories


def read_topics(path: Path) -> list[str]:
    """The topics that a file names, in either form."""
    document = _document(path)
    entries = _list_of(document, "topics" if "topics" in document else "partitions", path)
    names = [entry.get("topic") if isinstance(entry, dict) else None for entry in entries]
    if not names or not all(isinstance(name, str) and name for name in names):
        raise InvalidInput(f'{path}: expected {{"topics": [{{"topic": "NAME"}}]}}')
    return list(dict.fromkeys(map(str, names)))


def plan_document(plan: Plan) -> dict[str, Any]:
    """The plan as Kafka's tool reads and writes it."""
    partitions = [
        {
            "topic": topic,
            "partition": index,
            "replicas": list(replicas),
            "log_dirs": [_ANY_DIRECTORY] * len(replicas),
        }
        for (topic, index), replicas in sorted(plan.items())
    ]
    return {"version": 1, "partitions": partitions}


def plan_text(plan: Plan) -> str:
    """The same as text."""
    return json.dumps(plan_document(plan), ensure_ascii=False)


def save_plan(path: Path | str, plan: Plan) -> None:
    """Write the plan into a file. OperationError if that fails."""
    try:
        Path(path).write_text(plan_text(plan) + "\n", encoding="utf-8")
    except OSError as error:
        raise OperationError(f"{path} cannot be written: {error.strerror}. Nothing was started.") from error


def _document(path: Path) -> dict[str, Any]:
    try:
        text = path.read_text("utf-8-sig")
    except OSError as error:
        raise InvalidInput(f"{path} cannot be read: {error.strerror}") from error
    except UnicodeDecodeError:
        raise InvalidInput(f"{path} is not UTF-8 text; save it as UTF-8") from None
    try:
        document = json.loads(text)
    except json.JSONDecodeError as error:
        place = f"{path}, line {error.lineno}, column {error.colno}"
        raise InvalidInput(f"{place}: no JSON, which has no comments or trailing commas: {error.msg}") from error
    if not isinstance(document, dict):
        raise InvalidInput(f'{path}: expected {{"version": 1, "partitions": [...]}}')
    if document.get("version", 1) != 1:
        raise InvalidInput(f"{path} has version {json.dumps(document['version'])}; only version 1 is known")
    return document


def _list_of(document: dict[str, Any], field: str, path: Path) -> list[Any]:
    entries = document.get(field)
    if not isinstance(entries, list):
        hint = " It names topics only: `barnabas reassign generate --topics-file` makes a plan." * (
            "topics" in document
        )
        raise InvalidInput(f'{path} has no list "{field}".{hint}')
    return entries


def _read_entry(entry: Any, number: int) -> tuple[TopicPartition, tuple[int, ...], str | None]:
    """One partition, its replicas, and what is wrong with them."""
    topic, index, replicas = (
        (entry.get("topic"), entry.get("partition"), entry.get("replicas"))
        if isinstance(entry, dict)
        else (None, None, None)
    )
    if not isinstance(topic, str) or not topic or type(index) is not int or index < 0:
        return ("", -1), (), f'entry {number} needs a "topic" and a "partition" of 0 or more'
    tp = (topic, index)
    if not isinstance(replicas, list) or not all(type(each) is int and each >= 0 for each in replicas):
        return tp, (), f'{name_of(tp)} needs "replicas", a list of broker ids'
    problem = None
    if not replicas:
        problem = f"{name_of(tp)} has no replicas; name at least one broker, or leave the partition out"
    twice = [broker for broker, times in Counter(replicas).items() if times > 1]
    if twice:
        problem = f"{name_of(tp)} names broker {twice[0]} twice; each replica needs a broker of its own"
    directories = entry.get("log_dirs")
    if problem is None and directories is not None:
        is_list = isinstance(directories, list) and all(isinstance(each, str) and each for each in directories)
        if not is_list or len(directories) != len(replicas):
            problem = f'{name_of(tp)} needs a path or "any" in "log_dirs" for each of its {len(replicas)} replicas'
    return tp, tuple(replicas), problem


def problems_of(plan: Plan, partitions: Mapping[str, int], brokers: Mapping[int, str | None]) -> Iterator[str]:
    """Why the cluster cannot carry the plan out. `partitions` has each topic's partition count, and `brokers` has each
    broker's rack.
    """
    for tp, replicas in sorted(plan.items()):
        topic, index = tp
        if topic not in partitions:
            yield f"{name_of(tp)}: there is no topic {topic} (any more); take it out of the plan"
        elif index >= partitions[topic]:
            yield f"{name_of(tp)}: topic {topic} has only partitions 0 to {partitions[topic] - 1}"
        unknown = [broker for broker in replicas if broker not in brokers]
        if unknown:
            known = ", ".join(map(str, sorted(brokers)))
            yield f"{name_of(tp)}: there is no broker {unknown[0]}; the brokers are {known}"


def shared_hosts(plan: Plan, hosts: Mapping[int, str | None]) -> Iterator[str]:
    """The partitions that would be on fewer hosts than they could be."""
    for tp, replicas in sorted(plan.items()):
        if (shared := shared_host(replicas, hosts)) and leaves_out_a_host(replicas, hosts):
            yield f"{name_of(tp)} would have {shared[1]} replicas on the host {shared[0]}"


def lost_racks(plan: Plan, current: Plan, brokers: Mapping[int, str | None]) -> Iterator[str]:
    """The partitions that would be on fewer racks than they could be, or than they are."""
    racks = {rack for rack in brokers.values() if rack is not None}
    for tp, replicas in sorted(plan.items()):
        after = {brokers.get(broker) for broker in replicas} - {None}
        before = {brokers.get(broker) for broker in current.get(tp, ())} - {None}
        if len(after) < min(len(racks), len(replicas)) and before - after:
            left = ", ".join(sorted(map(str, before - after)))
            yield f"{name_of(tp)} would have no replica in rack {left}"
