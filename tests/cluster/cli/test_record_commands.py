"""`consume` and `produce` against a broker: groups, times, and the guide's recipe for copying a topic."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

import barnabas.testing
from barnabas.cli.kafka_tools.formatter import Printer
from barnabas.client.blocking import Consumer, Producer
from tests.support.cli.command_harness import run_here

pytestmark = pytest.mark.cluster

GUIDE = (Path(__file__).parents[3] / "docs" / "applications" / "commands.md").read_text(encoding="utf-8")
NOON = 1_769_860_800_000
"""2026-01-31T12:00:00 in UTC."""


@pytest.fixture(scope="module")
def bootstrap() -> Iterator[str]:
    """`orders` has three partitions. Record n is in partition n % 3, and was written n seconds after NOON."""
    with barnabas.testing.embedded(settings={"log.retention.ms": "-1"}) as address:
        said(address, "topic create orders --partitions 3")
        with Producer(address) as producer:
            for n in range(9):
                key = b"\xff%d" % n if n % 2 else None
                fields = {"partition": n % 3, "timestamp": NOON + n * 1000, "headers": [("h", None)]}
                producer.send("orders", b"%d" % n, key=key, **fields)
        yield address


def said(bootstrap: str, line: str, stdin: str = "") -> list[str]:
    done = run_here(*line.split(), "--bootstrap", bootstrap, stdin=stdin)
    assert done.returncode == 0, done.stderr
    return sorted(done.stdout.splitlines())


@pytest.mark.costly
@pytest.mark.turns("partitions")
@pytest.mark.long
@pytest.mark.parametrize("partitions", [None, 2, 3, 5])
def test_the_recipe_copies_a_topic(bootstrap: str, partitions: int | None) -> None:
    [recipe] = re.findall(r"this copies a topic:\n\n```sh\n(.*?)```", GUIDE, re.DOTALL)
    copy = f"copy-{partitions}"
    if partitions:
        said(bootstrap, f"topic create {copy} --partitions {partitions}")
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    environment = {**os.environ, "PATH": path, "BARNABAS_BOOTSTRAP": bootstrap}
    done = subprocess.run(["sh", "-c", recipe.replace("copy", copy)], env=environment, capture_output=True, check=True)
    fits = (partitions or 1) >= 3
    assert done.stderr.count(b"has no partition") == (not fits)

    def records(topic: str) -> list[str]:
        changed = {"topic": ""} if fits else {"topic": "", "partition": 0, "offset": 0}
        return sorted(str(json.loads(line) | changed) for line in said(bootstrap, f"consume {topic} --json"))

    assert records(copy) == records("orders")


@pytest.mark.parametrize(
    ("options", "values"),
    [
        ("orders --from 2026-01-31T12:00:07", "78"),
        ("orders --from 2026-01-31T13:00:04+01:00 --partition 1", "47"),
        ("orders --from 2999-01-01", ""),
        ("orders --from 99999d", "012345678"),
        ("orders:0,2 --from 2", "68"),
        ("orders --from 2026-01-31T12:00:07 --group timed", "78"),
        ("orders --from 2 --group numbered", "678"),
    ],
)
def test_where_reading_starts(bootstrap: str, options: str, values: str) -> None:
    assert said(bootstrap, f"consume {options}") == list(values)


def test_a_group_resumes_after_the_last_printed_record(bootstrap: str) -> None:
    first = said(bootstrap, "consume orders --group h --max-records 4")
    assert sorted(first + said(bootstrap, "consume orders -g h")) == list("012345678")
    assert said(bootstrap, "consume orders --group h --from 0") == [], "committed offsets come before --from"


def test_the_last_records_of_each_partition(bootstrap: str) -> None:
    assert said(bootstrap, "consume orders --from -1") == ["6", "7", "8"]
    assert said(bootstrap, "consume orders:0 -o -20 -e") == ["0", "3", "6"]
    assert said(bootstrap, "consume orders --from -1 --group last") == ["6", "7", "8"]


@pytest.mark.parametrize(("start", "warning"), [(3, ""), (NOON, f"--from {NOON} is past the end of orders, offset 3")])
def test_a_start_past_the_end(bootstrap: str, start: int, warning: str) -> None:
    done = run_here("consume", "orders", "--from", str(start), "--bootstrap", bootstrap)
    assert (done.returncode, done.stdout, done.stderr.removeprefix("barnabas: warning: ").strip()) == (0, "", warning)


def test_a_timestamp_is_labelled_with_who_has_set_it(bootstrap: str) -> None:
    labels = []
    said(bootstrap, "topic create stamped")
    for kind in ("CreateTime", "LogAppendTime"):
        said(bootstrap, f"topic alter stamped --set message.timestamp.type={kind}")
        said(bootstrap, "produce stamped", stdin="v\n" * 20)
        labels += [kind.encode()] * 20
    printer = Printer({"print.timestamp": "true"})
    with Consumer(bootstrap) as consumer:
        consumer.assign({("stamped", 0): 0}, stop_at_end=True)
        assert [printer.line(record).partition(b":")[0] for record in consumer] == labels


def test_alter_says_what_it_has_changed_before_a_refusal(bootstrap: str) -> None:
    said(bootstrap, "topic create halves --partitions 2")
    done = run_here("topic", "alter", "halves", "--partitions=1", "--set=segment.ms=99999", "-y", "-b", bootstrap)
    assert (done.returncode, "settings of topic halves are changed" in done.stderr) == (1, True)
