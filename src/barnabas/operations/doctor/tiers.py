"""Finds tiered topics whose uploads fail or are far behind, and restores that were not finished."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.doctor.remedies import RESTART
from barnabas.operations.tier.status import TopicTiers
from barnabas.operations.wording import bytes_text, counted, listed, named_brokers

_LONG_WAIT: Final = 900.0
"""Seconds, as in the alert BarnabasUploadLag."""
_MANY_SEGMENTS: Final = 3
"""For brokers that do not say how long segments have waited."""
_URL: Final = "barnabas.remote.storage.url"
_DISKS_FILL: Final = "local segments stay until they are in the bucket, so the disks fill up"


def check(seen: Examination) -> Iterator[Finding]:
    """At most one finding for the brokers' URLs, and one problem and one note for each tiered topic."""
    yield from _differing(seen)
    for topic in seen.tiers:
        if topic.restoring_from is not None:
            yield _unfinished(topic)
        elif topic.error is not None:
            yield _failing(topic)
        elif topic.is_copying and (late := _late(seen, topic)):
            yield _behind(topic, late)
        if notes := [f"{topic.topic}-{number} {x.note}" for number, x in topic.partitions.items() if x and x.note]:
            yield Finding(
                Severity.NOTE,
                "mended-from-bucket",
                f"topic {topic.topic}",
                listed(notes, most=3),
                "records after the bucket's end are lost, and a trim that the bucket had missed is undone",
                "move back offsets that you keep outside the cluster, and repeat such a trim: "
                f"`barnabas topic trim {topic.topic} --to-offset OFFSET`",
            )


def _differing(seen: Examination) -> Iterator[Finding]:
    having: dict[str, list[int]] = {}
    for broker, config in seen.broker_configs.items():
        having.setdefault((config.get(_URL) or "").rstrip("/"), []).append(int(broker))
    if len(having) > 1:
        url, brokers = min(having.items(), key=lambda each: (len(each[1]), each[1]))
        yield Finding(
            Severity.WARNING,
            "differing-buckets",
            named_brokers(brokers),
            f"{_URL} is {url or 'not set'}, unlike on other brokers",
            "after a change of leader, the old records of a tiered topic may be unreadable",
            f"set the same {_URL} on all brokers; after each change, {RESTART}",
            several="brokers",
        )


def _late(seen: Examination, topic: TopicTiers) -> list[int]:
    is_delayed = (seen.topic_configs[topic.topic].get("remote.copy.lag.ms") or "0") != "0"
    return [
        number
        for number, each in topic.partitions.items()
        if each is not None
        if each.lag_seconds >= _LONG_WAIT
        or (each.remote_bytes is None and not is_delayed and each.lag_segments >= _MANY_SEGMENTS)
    ]


def _unfinished(topic: TopicTiers) -> Finding:
    return Finding(
        Severity.WARNING,
        "unfinished-restore",
        f"topic {topic.topic}",
        f"is being restored from {topic.restoring_from}",
        "clients cannot write to it or read from it until the restore is finished",
        "if `barnabas tier restore` no longer runs, run it again with the same arguments",
    )


def _failing(topic: TopicTiers) -> Finding:
    numbers = [number for number, each in topic.partitions.items() if each is not None and each.error]
    return Finding(
        Severity.ERROR,
        "bucket-fails",
        f"topic {topic.topic}",
        f"{counted(len(numbers), 'partition')} cannot use the bucket: {topic.error}",
        f"old records may be unreadable; if uploads fail, {_DISKS_FILL}",
        "check that the brokers reach the store, and that it accepts their keys; "
        f"`barnabas tier verify {topic.topic} --deep` finds corrupt and missing objects",
    )


def _behind(topic: TopicTiers, numbers: list[int]) -> Finding:
    return Finding(
        Severity.WARNING,
        "upload-lag",
        f"topic {topic.topic}",
        f"{bytes_text(topic.lag_bytes)} wait for their upload, in partitions {listed(numbers)}",
        _DISKS_FILL,
        "look for errors in the leaders' logs, for an open transaction (`barnabas transaction list`), and at "
        "remote.log.manager.copy.max.bytes.per.second",
    )
