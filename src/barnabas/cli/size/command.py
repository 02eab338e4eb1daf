"""`barnabas size`: the partition and disk calculator."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import fields
from typing import Annotated, Any, Final

import typer

from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.failures import UsageError
from barnabas.cli.size.sizing import Capacity, Load, Prices, Size, Tiers, calculate, price_tiers
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.notation import parse_bytes, parse_duration
from barnabas.operations.wording import bytes_text

app = noun()


@app.command()
def size(
    throughput: Annotated[
        str | None, typer.Option(metavar="BYTES", help="Peak produce rate per second, such as 50MB. Or use --messages.")
    ] = None,
    messages: Annotated[
        float | None,
        typer.Option("--rate", "--messages", metavar="RECORDS", min=0.001, help="Peak number of messages per second."),
    ] = None,
    message_size: Annotated[
        str, typer.Option("--record-size", "--message-size", metavar="BYTES", help="Size of a message with its key.")
    ] = "1kB",
    retention: Annotated[str, typer.Option(metavar="DURATION", help="How long to keep records: 12h, 7d.")] = "7d",
    local_retention: Annotated[
        str | None, typer.Option(metavar="DURATION", help="Use tiered storage, and keep records on disk for this long.")
    ] = None,
    disk_price: Annotated[
        float, typer.Option(min=0, metavar="NUMBER", help="Monthly price of a GB of disk, with --local-retention.")
    ] = 0.08,
    bucket_price: Annotated[
        float, typer.Option(min=0, metavar="NUMBER", help="Monthly price of a GB in the bucket.")
    ] = 0.023,
    replication_factor: Annotated[int, typer.Option(min=1, metavar="NUMBER", help="Copies of each partition.")] = 3,
    groups: Annotated[int, typer.Option(min=0, metavar="NUMBER", help="Number of groups that read everything.")] = 1,
    consumers: Annotated[
        int, typer.Option(min=1, metavar="NUMBER", help="Members of one group that read at the same time.")
    ] = 1,
    compression: Annotated[
        float, typer.Option(min=1, metavar="NUMBER", help="Compression ratio: 4 means a quarter of the size.")
    ] = 1.0,
    growth: Annotated[
        float, typer.Option(min=1, metavar="NUMBER", help="Growth to plan for: 2 is twice the load.")
    ] = 1.0,
    partition_throughput: Annotated[
        str, typer.Option(metavar="BYTES", help="Bytes per second that one partition can take.")
    ] = "10MB",
    consumer_throughput: Annotated[
        str, typer.Option(metavar="BYTES", help="Bytes per second that one consumer can read.")
    ] = "10MB",
    broker_disk: Annotated[str, typer.Option(metavar="BYTES", help="Disk space of one broker.")] = "2TB",
    broker_network: Annotated[
        str, typer.Option(metavar="BYTES", help="A broker's bandwidth in each direction; 125MB is 1 Gbit/s.")
    ] = "125MB",
    segment_size: Annotated[str, typer.Option(metavar="BYTES", help="Segment size, as in segment.bytes.")] = "1GiB",
    fill: Annotated[
        float, typer.Option(min=0.1, max=1, metavar="NUMBER", help="Usable fraction of disk, network and CPU.")
    ] = 0.7,
    spare: Annotated[int, typer.Option(min=0, metavar="NUMBER", help="Brokers that may be down.")] = 1,
    as_json: AsJson = False,
) -> None:
    """Calculate the partitions, disk, network, brokers and cores that a load needs, and show the formulas.

    `barnabas perf` measures what a partition and a consumer can do on your machines.
    """
    if (throughput is None) == (messages is None):
        raise UsageError("which load? Give one of --throughput (bytes a second) and --messages (a second)")
    message_bytes = parse_bytes(message_size, "--message-size")
    rate = parse_bytes(throughput, "--throughput") if throughput is not None else (messages or 0) * message_bytes
    load = Load(
        bytes_per_second=rate,
        message_bytes=message_bytes,
        retention_ms=parse_duration(retention, "--retention"),
        replication=replication_factor,
        groups=groups,
        consumers=consumers,
        compression=compression,
        growth=growth,
        local_retention_ms=None if local_retention is None else parse_duration(local_retention, "--local-retention"),
    )
    if (load.local_retention_ms or 0) > load.retention_ms:
        raise UsageError("--local-retention cannot be longer than --retention, which covers both tiers")
    capacity = Capacity(
        partition_bytes_per_second=parse_bytes(partition_throughput, "--partition-throughput"),
        consumer_bytes_per_second=parse_bytes(consumer_throughput, "--consumer-throughput"),
        broker_disk_bytes=parse_bytes(broker_disk, "--broker-disk"),
        broker_network_bytes_per_second=parse_bytes(broker_network, "--broker-network"),
        segment_bytes=parse_bytes(segment_size, "--segment-size"),
        fill=fill,
        spare=spare,
    )
    found = calculate(load, capacity)
    prices = Prices(disk=disk_price, bucket=bucket_price)
    tiers = None if local_retention is None else price_tiers(load, capacity, prices)
    if as_json:
        show_json(_json(found) | ({} if tiers is None else _json(tiers)))
        return
    _show(found, _SHOWN)
    if tiers is not None:
        _show(tiers, _SHOWN_OF_TIERS)


def _count(value: float) -> str:
    return f"{value:,.10g}" if value < 1e9 else f"{value:.3g}"


def _rate(value: float) -> str:
    return f"{bytes_text(value)}/s"


def _money(value: float) -> str:
    return f"{value:,.2f}"


_Lines = tuple[tuple[str, str, Callable[[float], str]], ...]
_SHOWN: Final[_Lines] = (
    ("messages_per_second", "messages a second", _count),
    ("partitions", "partitions", _count),
    ("stored", "stored", bytes_text),
    ("disk", "disk in all", bytes_text),
    ("network_in", "network in, in all", _rate),
    ("network_out", "network out, in all", _rate),
    ("brokers", "brokers", _count),
    ("broker_disk", "disk of a broker", bytes_text),
    ("broker_network_in", "network into a broker", _rate),
    ("broker_network_out", "network out of a broker", _rate),
    ("cores", "cores in all", _count),
    ("broker_cores", "--cores for each host", _count),
)
_SHOWN_OF_TIERS: Final[_Lines] = (
    ("bucket", "in the bucket", bytes_text),
    ("disk_cost", "disks, a month", _money),
    ("bucket_cost", "bucket, a month", _money),
    ("cost", "both tiers, a month", _money),
    ("cost_without_bucket", "disks alone, a month", _money),
)


def _show(found: Size | Tiers, lines: _Lines) -> None:
    for name, title, text in lines:
        figure = getattr(found, name)
        say(f"{title:<24}{text(figure.value):>12}   = {figure.formula}", hang=41)


def _json(found: Size | Tiers) -> dict[str, Any]:
    """Each figure with its formula; partitions, brokers and cores are whole numbers."""
    figures = {field.name: getattr(found, field.name) for field in fields(found)}
    return {name: {"value": figure.value, "formula": figure.formula} for name, figure in figures.items()}
