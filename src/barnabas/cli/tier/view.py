"""How the tiers of a cluster's topics are shown."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from typing import Any

from barnabas.cli.terminal.output import show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.cli.tier.bucket_view import fail_with
from barnabas.client.admin_types import ReplicaTiers
from barnabas.operations.tier.status import TopicTiers
from barnabas.operations.wording import bytes_text, listed_partitions


def show_status(topics: Sequence[TopicTiers], asked: Sequence[str], *, by_partition: bool, as_json: bool) -> None:
    """A line for each topic or partition. Exits with 1 if a topic fails or is unseen. `asked` are the names given."""
    if as_json:
        show_json([{"topic": each.topic, **tiers_facts(each)} for each in topics])
    else:
        _show_lines(topics, asked, by_partition=by_partition)
    fail_with(map(_failure, topics))


def _failure(topic: TopicTiers) -> str | None:
    if topic.error:
        return f"{topic.topic}: {topic.error}"
    unseen = [(topic.topic, number) for number, each in topic.partitions.items() if each is None]
    return f"no leader reports on {listed_partitions(unseen)}" if unseen and topic.restoring_from is None else None


def _show_lines(topics: Sequence[TopicTiers], asked: Sequence[str], *, by_partition: bool) -> None:
    if not topics and not asked:
        say("no topic has remote.storage.enable=true")
    elif topics and by_partition:
        columns = ["topic", "partition", "start", "local start", "uploaded to", "end", "local", "remote", "upload lag"]
        rows = ([each.topic, number, *_row(part)] for each in topics for number, part in each.partitions.items())
        show_table(columns, rows)
    elif topics:
        show_table(
            ["topic", "partitions", "local", "remote", "upload lag", "state"],
            ([each.topic, len(each.partitions), *_sizes(each), _state(each)] for each in topics),
        )
    for name in sorted(set(asked) - {each.topic for each in topics}):
        say(f"{name}: it does not have remote.storage.enable=true")


def tiers_line(topic: TopicTiers) -> str:
    """`local 2 GB, remote 1.5 TB, upload lag 0 B, ok`."""
    local, remote, lag = _sizes(topic)
    return f"local {local}, remote {remote}, upload lag {lag}, {_state(topic)}"


def tiers_facts(topic: TopicTiers) -> dict[str, Any]:
    """For JSON. A partition whose leader gave no report has only its number."""
    return {
        "state": _state(topic),
        "local_bytes": topic.local_bytes,
        "remote_bytes": topic.remote_bytes,
        "lag_bytes": topic.lag_bytes,
        "lag_seconds": topic.lag_seconds,
        "error": topic.error,
        "restoring_from": topic.restoring_from,
        "partitions": [
            {"partition": number, **({} if part is None else asdict(part))} for number, part in topic.partitions.items()
        ],
    }


def _state(topic: TopicTiers) -> str:
    if topic.restoring_from is not None:
        return "restoring"
    if topic.error is not None:
        return "failing"
    if None in topic.partitions.values():
        return "partly unknown"
    return "ok" if topic.is_copying else "copying disabled"


def _sizes(each: TopicTiers | ReplicaTiers) -> tuple[str, str, str]:
    waited = f" for {each.lag_seconds:.0f} s" if each.lag_seconds >= 1 else ""
    remote = "unknown" if each.remote_bytes is None else bytes_text(each.remote_bytes)
    return bytes_text(each.local_bytes), remote, bytes_text(each.lag_bytes) + waited


def _row(part: ReplicaTiers | None) -> list[object]:
    if part is None:
        return ["-"] * 7
    uploaded = "-" if part.remote_end_offset is None else part.remote_end_offset
    return [part.start_offset, part.local_start_offset, uploaded, part.end_offset, *_sizes(part)]
