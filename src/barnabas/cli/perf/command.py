"""`barnabas perf produce|consume|end-to-end|transactions`."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable
from typing import Annotated

import typer

from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import in_trio, telling
from barnabas.cli.perf import loads
from barnabas.cli.perf.loads import Plan
from barnabas.cli.perf.measures import Measured
from barnabas.cli.perf.view import show
from barnabas.cli.records.produce import ACKS, AcksOption, CompressionOption
from barnabas.cli.terminal.progress import Progress, is_watched, progress_bar
from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.producer import Producer
from barnabas.operations.notation import parse_bytes

app = noun("Measure how fast a cluster is: rates and latencies.")

Topic = Annotated[str, typer.Argument(metavar="TOPIC", show_default=False)]
Records = Annotated[int, typer.Option(min=1, metavar="NUMBER", help="Number of records.")]
RecordSize = Annotated[str, typer.Option(metavar="BYTES", help="Size of each value: 100, 1kB, 1MiB.")]
Rate = Annotated[float, typer.Option(min=0, metavar="RECORDS", help="Records per second. 0: as fast as possible.")]
AcksChoice = Annotated[
    AcksOption, typer.Option("--acks", help="Replicas that must have a record before it is acknowledged.")
]
Linger = Annotated[
    float, typer.Option(min=0, metavar="MS", help="Time to wait for more records before a batch is sent.")
]
BatchSize = Annotated[str, typer.Option(metavar="BYTES", help="Size of a batch before compression.")]
Compression = Annotated[CompressionOption, typer.Option(help="Compression type for batches.")]


@app.command()
def produce(
    topic: Topic,
    records: Records = 100_000,
    record_size: RecordSize = "1kB",
    rate: Rate = 0.0,
    acks: AcksChoice = AcksOption.ALL,
    linger: Linger = 0.0,
    batch_size: BatchSize = "16KiB",
    compression: Compression = CompressionOption.NONE,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Write records, and time each until it is acknowledged."""
    plan = Plan(topic, records, parse_bytes(record_size, "--record-size"), rate)
    batch_bytes = parse_bytes(batch_size, "--batch-size")

    async def load(cluster: Cluster, progress: Progress) -> Measured:
        async with Producer(
            cluster,
            acks=ACKS[acks],
            linger=linger / 1000,
            batch_size=batch_bytes,
            compression=compression.value,
            delivery_timeout=access.timeout,
        ) as producer:
            return await loads.produce(producer, plan, batch_bytes, progress)

    _run("produce", access, plan, load, as_json=as_json)


@app.command()
def consume(
    topic: Topic,
    records: Records = 100_000,
    rate: Rate = 0.0,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Read up to --records records from the beginning, and time the wait for each batch."""
    plan = Plan(topic, records, rate=rate)

    async def load(cluster: Cluster, progress: Progress) -> Measured:
        async with Consumer(cluster) as consumer:
            return await loads.consume(consumer, plan, access.timeout, progress)

    _run("consume", access, plan, load, as_json=as_json)


@app.command("end-to-end")
def end_to_end(
    topic: Topic,
    records: Records = 1000,
    record_size: RecordSize = "100",
    rate: Rate = 100.0,
    acks: AcksChoice = AcksOption.ALL,
    linger: Linger = 0.0,
    compression: Compression = CompressionOption.NONE,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Write records at a steady pace, and time each until a waiting consumer receives it."""
    plan = Plan(topic, records, parse_bytes(record_size, "--record-size"), rate)

    async def load(cluster: Cluster, progress: Progress) -> Measured:
        async with (
            Producer(
                cluster,
                acks=ACKS[acks],
                linger=linger / 1000,
                compression=compression.value,
                delivery_timeout=access.timeout,
            ) as producer,
            # Use separate connections. On a shared connection, acknowledgements would queue behind waiting fetches.
            Consumer(
                access.bootstrap,
                client_id=access.client_id,
                request_timeout=access.timeout,
                isolation_level="read_uncommitted",  # another program's open transaction is no latency of the cluster
                **access.security,
            ) as consumer,
        ):
            return await loads.end_to_end(producer, consumer, plan, access.timeout, progress)

    _run("end-to-end", access, plan, load, as_json=as_json)


@app.command()
def transactions(
    topic: Topic,
    records: Records = 10_000,
    transaction_size: Annotated[int, typer.Option(min=1, metavar="RECORDS", help="Records in each transaction.")] = 100,
    record_size: RecordSize = "1kB",
    rate: Rate = 0.0,
    linger: Linger = 0.0,
    batch_size: BatchSize = "16KiB",
    compression: Compression = CompressionOption.NONE,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Write records in transactions, one after another, and time each commit."""
    plan = Plan(topic, records, parse_bytes(record_size, "--record-size"), rate)

    async def load(cluster: Cluster, progress: Progress) -> Measured:
        async with Producer(
            cluster,
            transactional_id=f"barnabas-perf-{random.randbytes(4).hex()}",
            linger=linger / 1000,
            batch_size=parse_bytes(batch_size, "--batch-size"),
            compression=compression.value,
            delivery_timeout=access.timeout,
        ) as producer:
            return await loads.transactions(producer, plan, transaction_size, progress)

    _run("transactions", access, plan, load, as_json=as_json)


def _run(
    name: str,
    access: Access,
    plan: Plan,
    load: Callable[[Cluster, Progress], Awaitable[Measured]],
    *,
    as_json: bool,
) -> None:
    async def session() -> Measured:
        with progress_bar(plan.topic, plan.records, watched=is_watched(prints=False)) as progress:
            async with (
                Cluster(
                    access.bootstrap, client_id=access.client_id, request_timeout=access.timeout, **access.security
                ) as cluster,
                telling(cluster, access),
            ):
                return await load(cluster, progress)

    show(name, plan, in_trio(session), as_json=as_json)
