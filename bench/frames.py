"""A topic into pandas beside confluent-kafka, and a sum's memory: `python -m bench.frames [RECORDS] [--no-memory]`

Each side runs in a process of its own, which reads the topic once to warm up. The CPU is that of the whole process.
"""

from __future__ import annotations

import json
import random
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Final

_TURNS: Final = 3
_PARTITIONS: Final = 3
_SUM: Final = "SELECT product, sum(amount) FROM {} GROUP BY 1"


def _fill(topic: str, count: int, bootstrap: str, registry: str | None) -> None:
    import pyarrow

    from barnabas.frames import write

    rng = random.Random(1)
    rows = [
        {"id": n, "customer": f"customer-{rng.randrange(10_000)}", "product": f"product-{rng.randrange(50)}"}
        | {"amount": rng.randrange(10), "price": rng.randrange(10_000) / 100, "paid": n % 3 > 0}
        | {"city": rng.choice(["Oslo", "Lisbon", "Nairobi"]), "at": 1_769_860_800_000 + n}
        for n in range(min(count, 100_000))
    ]
    table = pyarrow.Table.from_pylist(rows)
    write(pyarrow.concat_tables([table] * (count // len(rows))), topic, bootstrap, key="customer", registry=registry)


def _ours(topic: str, bootstrap: str, registry: str) -> Any:
    from barnabas.frames import scan

    return scan(topic, bootstrap, registry=registry).to_pandas()


def _theirs(topic: str, bootstrap: str, registry: str) -> Any:
    """Only the values become columns, so it does less than a scan."""
    import pandas
    from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from confluent_kafka.schema_registry.avro import AvroDeserializer
    from confluent_kafka.serialization import SerializationContext

    settings = {"bootstrap.servers": bootstrap, "group.id": "bench", "enable.auto.commit": False}
    consumer, rows = Consumer(settings | {"enable.metrics.push": False}), []
    places = [TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(_PARTITIONS)]
    total = sum(consumer.get_watermark_offsets(place)[1] for place in places)
    consumer.assign(places)
    avro, context = AvroDeserializer(SchemaRegistryClient({"url": registry})), SerializationContext(topic, "value")
    while len(rows) < total:
        messages = consumer.consume(min(10_000, total - len(rows)), 1)
        if topic == "avro":
            rows += [avro(each.value(), context) for each in messages]
        else:
            rows += [json.loads(each.value()) for each in messages]
    consumer.close()
    return pandas.DataFrame(rows)


def _side(name: str, *arguments: str) -> None:
    for _ in sys.stdin:
        began = time.process_time()
        frame = (_ours if name == "ours" else _theirs)(*arguments)
        print((time.process_time() - began) / len(frame) * 1e6, len(frame), frame["amount"].sum(), flush=True)


def _compare(topic: str, bootstrap: str, registry: str) -> None:
    def start(name: str) -> subprocess.Popen[str]:
        command = [sys.executable, "-m", "bench.frames", name, topic, bootstrap, registry]
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def turn(process: Any) -> tuple[float, list[str]]:
        print(file=process.stdin, flush=True)
        micros, *result = process.stdout.readline().split()
        return float(micros), result

    with start("ours") as ours, start("theirs") as theirs:
        turns = [(turn(ours), turn(theirs)) for _ in range(_TURNS + 1)][1:]
    assert all(one[1] == other[1] for one, other in turns), turns
    own, peer = (statistics.median(each[side][0] for each in turns) for side in (0, 1))
    print(f"{topic}: {own:.2f} µs a record, confluent-kafka {peer:.2f} µs, ratio {own / peer:.2f}")


def _peak_of_sum(topic: str, bootstrap: str) -> None:
    from barnabas.cli.main import main

    try:
        main(["query", _SUM.format(topic), "--csv", "--bootstrap", bootstrap])
    finally:  # ru_maxrss would begin at the size of the parent
        print(next(line for line in Path("/proc/self/status").read_text().splitlines() if line.startswith("VmHWM")))


def main(count: int, *, with_memory: bool) -> None:
    import barnabas.testing

    with barnabas.testing.kafka(topics=dict.fromkeys(("json", "avro", "tenfold"), _PARTITIONS)) as kafka:
        for topic, registry in (("json", None), ("avro", kafka.schema_registry)):
            _fill(topic, count, kafka.bootstrap, registry)
            _compare(topic, kafka.bootstrap, kafka.schema_registry)
        if not with_memory:
            return
        _fill("tenfold", 10 * count, kafka.bootstrap, None)
        for topic, records in (("json", count), ("tenfold", 10 * count)):
            output = subprocess.check_output([sys.executable, "-m", "bench.frames", "sum", topic, kafka.bootstrap])
            print(f"a sum of {records:,} records: {int(output.split()[-2]) / 1000:.0f} MB")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["ours" | "theirs" as side, *rest]:
            _side(side, *rest)
        case ["sum", *rest]:
            _peak_of_sum(*rest)
        case rest:
            main(next(map(int, filter(str.isdecimal, rest)), 500_000), with_memory="--no-memory" not in rest)
