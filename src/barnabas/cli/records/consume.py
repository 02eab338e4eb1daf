"""`barnabas consume TOPIC`: records as lines of standard output."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Mapping
from typing import TYPE_CHECKING, Annotated, Any, Final

import trio
import typer

from barnabas.cli.arguments.options import noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import find_topic, in_trio, telling
from barnabas.cli.failures import EXIT_INTERRUPTED, CommandError, UsageError
from barnabas.cli.records.record_lines import HEADERS_END, LineRecord, TextForm, json_line, parse_separator
from barnabas.cli.records.source import (
    Follow,
    From,
    InGroup,
    InQueue,
    IsolationLevel,
    Last,
    MaxRecords,
    Partitions,
    Since,
    Source,
    source_of,
)
from barnabas.cli.schema.options import BareBytes, Registry
from barnabas.cli.terminal.progress import Progress, is_watched, progress_bar
from barnabas.cli.terminal.streams import leave_stdout, write_stdout
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin
from barnabas.client.consumer import Consumer, Start
from barnabas.client.consumer.consumer import MAX_RECORDS
from barnabas.client.consumer.fetcher import ConsumerRecord
from barnabas.client.deserializer import RecordDeserializer
from barnabas.client.groups.committed import CommitFailed
from barnabas.protocol.types import TopicPartition

if TYPE_CHECKING:
    from barnabas.cli.records.consume_where import RecordFilter

app = noun()

_POLL_SECONDS: Final = 0.2
"""How often a member of a group checks whether it has reached the end."""


@app.command()
def consume(
    topic: Annotated[str, typer.Argument(metavar="TOPIC[:PARTITION,...]", show_default=False)],
    start: From = "beginning",
    group: InGroup = None,
    queue: InQueue = None,
    partition: Partitions = None,
    follow: Follow = False,
    max_records: MaxRecords = None,
    where: Annotated[
        str | None,
        typer.Option(metavar="CONDITION", help="Print only records that pass this SQL condition: \"city = 'Oslo'\"."),
    ] = None,
    isolation_level: IsolationLevel = None,
    print_key: Annotated[bool, typer.Option("--print-key", help="Print the key and a tab before the value.")] = False,
    key_separator: Annotated[
        str | None, typer.Option(metavar="TEXT", help="Print the key and this text before the value.")
    ] = None,
    headers: Annotated[
        bool, typer.Option("--headers", help="Print the headers, NAME=VALUE,..., and a tab before each record.")
    ] = False,
    null: Annotated[str, typer.Option(metavar="TEXT", help="Text for a key or value that is null.")] = "null",
    as_json: Annotated[bool, typer.Option("--json", help="Print each whole record as a line of JSON.")] = False,
    schema: Annotated[
        bool, typer.Option("--schema", help="Print values as JSON, decoded with each record's schema.")
    ] = False,
    schema_registry: Registry = None,
    bare_bytes: BareBytes = None,
    *,
    access: Access,
) -> None:
    """Read records, and print one on each line. Stops at the offsets where the topic ended when the command started."""
    if as_json and (print_key or key_separator is not None or headers):
        raise UsageError("--json prints keys and headers anyway; leave out the options for text")
    source = source_of(
        topic,
        partition or (),
        start,
        follow=follow,
        max_records=max_records,
        timeout_seconds=access.timeout,
        group=group,
        isolation=isolation_level,
        queue=queue,
    )
    separator = parse_separator(key_separator) if key_separator is not None else HEADERS_END if print_key else None
    form = TextForm(separator, headers, null.encode())
    deserializer = _deserializer(schema, schema_registry, access, bare_bytes)
    chooser = None
    if where is not None:
        from barnabas.cli.records.consume_where import RecordFilter  # noqa: PLC0415 - loads SQL's compiler

        chooser = RecordFilter(where, source, access, deserializer, schema_registry)
        deserializer = chooser.deserializer
    interrupted = False
    try:
        in_trio(
            _consume,
            access,
            source,
            deserializer,
            _json if as_json else lambda record: form.line(_line(record)),
            chooser,
        )
    except* KeyboardInterrupt:
        interrupted = True
    except* BrokenPipeError:
        leave_stdout()
    if chooser is not None:
        chooser.warn()
    if interrupted and not source.follow:
        raise typer.Exit(EXIT_INTERRUPTED)


def _deserializer(
    schema: bool, registry: str | None, access: Access, bare_bytes: BareBytes
) -> RecordDeserializer[Any] | None:
    if not schema:
        if registry is not None or bare_bytes:
            raise UsageError(f"{'--bare-bytes' if bare_bytes else '--registry'} has no meaning without --schema")
        return None
    from barnabas.cli.schema.records import json_deserializer  # noqa: PLC0415 - 50 ms

    return json_deserializer(registry, access, bare_bytes.value if bare_bytes else None)


async def _consume(
    access: Access,
    source: Source,
    deserializer: RecordDeserializer[Any] | None,
    line: Callable[[ConsumerRecord], bytes],
    chooser: RecordFilter | None,
) -> None:
    settings: dict[str, Any] = {
        "request_timeout": access.timeout,
        "client_id": access.client_id,
        "isolation_level": source.isolation.value,
        "value_deserializer": deserializer,
        **access.security,
    }
    group: dict[str, Any] = {} if source.group is None else {"group": source.group, "enable_auto_commit": False}
    async with (
        Consumer(access.bootstrap, auto_offset_reset="none", **group, **settings) as consumer,
        telling(consumer, access),
    ):
        if source.queue is not None:
            await _consume_queue(consumer, source.queue, source, deserializer, line)
            return
        if source.group is None:
            await print_records(consumer, source, line, chooser)
            await _warn_if_past_end(consumer, source)
            return
        starts, ends = await _bounds_in_group(consumer, source)

    async def skip_to_start(partitions: Collection[TopicPartition]) -> None:
        for tp in starts.keys() & partitions:
            member.seek(*tp, max(starts[tp], member.position(*tp)))

    member: Consumer = Consumer(
        access.bootstrap,
        group=source.group,
        topics=[source.topic],
        auto_offset_reset="latest" if source.start == "latest" else "earliest",
        on_assigned=skip_to_start,
        **settings,
    )
    async with member:
        await _print_as_member(member, source, ends, line)


async def _consume_queue(
    consumer: Consumer,
    group: str,
    source: Source,
    deserializer: RecordDeserializer[Any] | None,
    line: Callable[[ConsumerRecord], bytes],
) -> None:
    from barnabas.cli.records.consume_queue import print_queue, start_if_new  # noqa: PLC0415 - saves 30 ms at start
    from barnabas.client.queues.share_consumer import ShareConsumer  # noqa: PLC0415

    cluster, start = consumer.cluster, source.start
    partitions = [(source.topic, number) for number in (await find_topic(cluster, source.topic)).partitions]
    firsts = await consumer.offsets(dict.fromkeys(partitions, "earliest"))
    ends = await consumer.offsets(dict.fromkeys(partitions, "latest"))
    starts = (
        {"earliest": firsts, "latest": ends}[start]
        if isinstance(start, str)
        else await _offsets(consumer, partitions, start)
    )
    starts = {tp: min(max(starts[tp], firsts[tp]), ends[tp]) for tp in partitions}
    if not await start_if_new(Admin(cluster), group, source.topic, starts) and start != "earliest":
        say(f"barnabas: warning: --from is ignored, because share group {group} has its own start", err=True)
    queue: ShareConsumer[Any, Any] = ShareConsumer(
        cluster,
        group=group,
        topics=[source.topic],
        value_deserializer=deserializer,
        prefetch=False,
        fetch_max_wait=min(_POLL_SECONDS, cluster.request_timeout / 2),
    )
    async with queue:
        await print_queue(queue, group, None if source.follow else ends, source.max_records, line)


async def _warn_if_past_end(consumer: Consumer, source: Source) -> None:
    """Otherwise a mistaken offset, such as a time in milliseconds, would look like an empty topic."""
    if isinstance(source.start, int):
        end = max((await consumer.offsets(dict.fromkeys(consumer.assignment, "latest"))).values(), default=source.start)
        if source.start > end:
            say(f"barnabas: warning: --from {source.start} is past the end of {source.topic}, offset {end}", err=True)


async def _bounds_in_group(
    consumer: Consumer, source: Source
) -> tuple[dict[TopicPartition, int], dict[TopicPartition, int]]:
    """Where --from puts the partitions that have no committed offset, and where all partitions end now."""
    partitions = [(source.topic, number) for number in (await find_topic(consumer.cluster, source.topic)).partitions]
    ends = await consumer.offsets(dict.fromkeys(partitions, "latest"))
    if isinstance(source.start, str):
        return {}, ends
    starts = await _offsets(consumer, ends.keys() - await consumer.committed(partitions), source.start)
    return {tp: min(start, ends[tp]) for tp, start in starts.items()}, ends


async def _print_as_member(
    member: Consumer, source: Source, ends: Mapping[TopicPartition, int], line: Callable[[ConsumerRecord], bytes]
) -> None:
    """Print until the end of this member's partitions, or the maximum. Only printed records are committed."""
    left = math.inf if source.max_records is None else source.max_records
    progress_at = trio.current_time()
    while left and (source.follow or not _has_reached(member, ends)):
        batch = await member.read(int(min(left, MAX_RECORDS)), _POLL_SECONDS)
        if batch:
            await write_stdout(map(line, batch))
            left -= len(batch)
        if batch or source.follow or not _has_joined(member):
            progress_at = trio.current_time()
        elif trio.current_time() - progress_at > source.timeout_seconds:
            if member.assignment:
                raise _stalled(source)
            raise CommandError(f"other members of group {source.group} read all partitions; --follow waits for one")
    if member.assignment:
        await member.commit()


def _has_reached(member: Consumer, ends: Mapping[TopicPartition, int]) -> bool:
    read, partitions = member.consumed(with_record_in_hand=True), member.assignment
    return bool(partitions) and all(read.get(tp, -1) >= ends.get(tp, 0) for tp in partitions)


def _has_joined(member: Consumer) -> bool:
    try:
        return member.group_metadata[1].epoch > 0
    except CommitFailed:
        return False


async def _offsets(
    consumer: Consumer, partitions: Collection[TopicPartition], start: int | Since | Last
) -> dict[TopicPartition, int]:
    """A partition without a record since that time starts at its end."""
    if isinstance(start, int):
        return dict.fromkeys(partitions, start)
    ends = await consumer.offsets(dict.fromkeys(partitions, "latest"))
    if isinstance(start, Last):
        firsts = await consumer.offsets(dict.fromkeys(partitions, "earliest"))
        return {tp: max(ends[tp] - start.count, firsts[tp]) for tp in partitions}
    found = await consumer.offsets(dict.fromkeys(partitions, start.ms))
    return {tp: found[tp] if found[tp] >= 0 else ends[tp] for tp in partitions}


async def print_records(
    consumer: Consumer, source: Source, line: Callable[[ConsumerRecord], bytes], chooser: RecordFilter | None = None
) -> None:
    """Print the records of a source until its end, its maximum, or cancellation."""
    partitions = source.partitions or sorted((await find_topic(consumer.cluster, source.topic)).partitions)
    topic_partitions, start = [(source.topic, partition) for partition in partitions], source.start
    starts: Mapping[TopicPartition, Start] = (
        await _offsets(consumer, topic_partitions, start)
        if isinstance(start, Since | Last)
        else dict.fromkeys(topic_partitions, start)
    )
    await consumer.assign(starts, stop_at_end=not source.follow)
    watched = not source.follow and is_watched(prints=True)
    total = await _count(consumer, None if chooser else source.max_records) if watched else 0
    with progress_bar(source.topic, total, watched=watched) as progress:
        ended = await _print(consumer, source, line, progress, chooser)
    if not ended:
        raise _stalled(source)


def _stalled(source: Source) -> CommandError:
    return CommandError(
        f"no record of {source.topic} arrived for {source.timeout_seconds:g} s, though its end is not reached; "
        "`barnabas topic describe` shows whether its partitions have leaders, and can read their bucket if it is tiered"
    )


async def _print(
    consumer: Consumer,
    source: Source,
    line: Callable[[ConsumerRecord], bytes],
    progress: Progress,
    chooser: RecordFilter | None,
) -> bool:
    """Returns True if everything was read, and False if no record arrived for too long."""
    timeout_seconds = float("inf") if source.follow else source.timeout_seconds
    printed = skipped = 0
    while source.max_records is None or printed < source.max_records:
        batch: list[ConsumerRecord] | None = None
        with trio.move_on_after(timeout_seconds) as scope:
            batch = await consumer.next_batch()
        if batch is None:
            return not scope.cancelled_caught
        matches = batch if chooser is None else await chooser.choose(batch)
        skipped += len(batch) - len(matches)
        chosen = matches if source.max_records is None else matches[: source.max_records - printed]
        await write_stdout(map(line, chosen))
        printed += len(chosen)
        progress(printed + skipped)
    return True


async def _count(consumer: Consumer, limit: int | None) -> int:
    """How many records there are to read, assuming that the log has no gaps."""
    total = sum((await consumer.lag()).values())
    return total if limit is None else min(total, limit)


def _line(record: ConsumerRecord) -> LineRecord:
    return LineRecord(record.value, record.key, record.headers)


def _json(record: ConsumerRecord) -> bytes:
    count = getattr(record, "delivery_count", None)  # only a share group's records have one
    return json_line(record.topic, record.partition, record.offset, record.timestamp, _line(record), count)
