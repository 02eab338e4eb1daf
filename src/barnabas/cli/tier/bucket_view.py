"""How the contents of a bucket, their check and their restore are shown."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from typing import Any, Final

import typer

from barnabas.cli.failures import EXIT_FAILED
from barnabas.cli.terminal.output import show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.tier.contents import StoredPartition, StoredTopic
from barnabas.operations.tier.planning import TopicRestore
from barnabas.operations.tier.restore import RestoredTopic
from barnabas.operations.tier.verify import VerifiedTopic
from barnabas.operations.wording import bytes_text, counted

_PARTITION_COLUMNS: Final = ("topic", "partition", "start", "end", "size", "latest record")
_NO_TOPICS: Final = "the bucket holds no topics at this URL; it must have the same prefix as the brokers' URL"
_LAST_MS: Final = 253_402_300_799_000
"""The end of the year 9999. A record may have any time."""


def show_contents(topics: Sequence[StoredTopic], *, by_partition: bool, as_json: bool) -> None:
    """A line for each topic or partition of a bucket."""
    if as_json:
        show_json([_facts(each) for each in topics])
    elif not topics:
        say(_NO_TOPICS)
    elif by_partition:
        rows = ([each.cluster_id, _name(each), *_row(part)] for each in topics for part in each.partitions)
        show_table(["cluster", *_PARTITION_COLUMNS], rows)
    else:
        show_table(
            ["cluster", "topic", "topic id", "partitions", "size", "latest record"],
            ([each.cluster_id, _name(each), each.topic_id, *_totals(each)] for each in topics),
        )
    fail_with(error for each in topics for error in (each.error, *(part.error for part in each.partitions)))


def show_verified(results: Sequence[VerifiedTopic], *, as_json: bool) -> None:
    """A line for each topic, each orphan and each bad object. Exits with 1 if there is a bad one, or no topic."""
    if as_json:
        show_json([_verified_facts(each) for each in results])
    elif results:
        show_table(
            ["cluster", "topic", "segments", "size", "bad objects", "orphans"],
            (
                [
                    each.topic.cluster_id,
                    _name(each.topic),
                    each.segments,
                    bytes_text(each.topic.bytes),
                    len(each.bad_objects),
                    len(each.orphans),
                ]
                for each in results
            ),
        )
        for each in results:
            for name, size in each.orphans.items():
                say(f"orphan: {name} ({bytes_text(size)})")
    fail_with(
        (f"{bad.name}: {bad.reason}" for each in results for bad in each.bad_objects) if results else [_NO_TOPICS]
    )


def show_plan(plans: Sequence[TopicRestore]) -> None:
    """A line for each topic, and its notes."""
    show_table(
        ["topic", "from", "partitions", "size", "latest record", "action"],
        ([each.name, each.source.folder, *_totals(each.source), each.action] for each in plans),
    )
    for each in plans:
        for note in each.notes:
            say(f"{each.name}: {note}")


def show_restored(results: Sequence[RestoredTopic], *, as_json: bool) -> None:
    """Where each restored partition ends. Exits with 1 if a topic was refused or has failed."""
    if as_json:
        show_json([_restored_facts(each) for each in results])
    elif restored := [each for each in results if each.partitions]:
        say(f"\nrestored {counted(len(restored), 'topic')}:")
        show_table(_PARTITION_COLUMNS, ([each.plan.name, *_row(part)] for each in restored for part in each.partitions))
        say(
            "Records from each partition's end on were not in the bucket, and new records get their offsets. "
            "The bucket holds no offsets of groups, no ACLs and no schemas."
        )
    fail_with(each.error and f"{each.plan.name or each.plan.source.topic_id}: {each.error}" for each in results)


def fail_with(errors: Iterable[str | None]) -> None:
    """Print the errors, and exit with 1 if there is one."""
    found = [error for error in errors if error]
    for error in found:
        say(f"barnabas: {error}", err=True)
    if found:
        raise typer.Exit(EXIT_FAILED)


def _name(topic: StoredTopic) -> str:
    return (topic.name or "(unknown)") + " (deleted)" * topic.is_deleted


def _totals(topic: StoredTopic) -> list[object]:
    times = [each.latest_timestamp for each in topic.partitions if each.latest_timestamp is not None]
    return [len(topic.partitions), bytes_text(topic.bytes), _time(max(times, default=None))]


def _row(part: StoredPartition) -> list[object]:
    return [part.partition, part.start_offset, part.end_offset, bytes_text(part.bytes), _time(part.latest_timestamp)]


def _time(ms: int | None) -> str:
    return "-" if ms is None else f"{datetime.fromtimestamp(min(ms, _LAST_MS) / 1000, UTC):%Y-%m-%dT%H:%M:%SZ}"


def _facts(topic: StoredTopic) -> dict[str, Any]:
    return {**asdict(topic), "bytes": topic.bytes}


def _verified_facts(result: VerifiedTopic) -> dict[str, Any]:
    return {
        "cluster_id": result.topic.cluster_id,
        "topic_id": result.topic.topic_id,
        "name": result.topic.name,
        "segments": result.segments,
        "bytes": result.topic.bytes,
        "bad_objects": [asdict(each) for each in result.bad_objects],
        "orphans": [{"name": name, "bytes": size} for name, size in result.orphans.items()],
    }


def _restored_facts(result: RestoredTopic) -> dict[str, Any]:
    plan = result.plan
    return {
        "name": plan.name,
        "action": plan.action,
        "source": _facts(plan.source),
        "replication_factor": plan.replication_factor,
        "settings": dict(plan.settings),
        "notes": list(plan.notes),
        "partitions": [asdict(each) for each in result.partitions],
        "error": result.error,
    }
