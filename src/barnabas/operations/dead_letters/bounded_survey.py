"""The survey for a process that serves many users: within the limits of `operations.records`, and with progress."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import aclosing
from functools import partial
from typing import Final

import msgspec

from barnabas.client.admin import Admin
from barnabas.client.dead_letters.headers import read_failure
from barnabas.operations.dead_letters.progress import Choice, Replayed
from barnabas.operations.dead_letters.survey import DeadLetterSurvey, Tally, replayed_so_far
from barnabas.operations.errors import OperationError
from barnabas.operations.records.limits import in_thread
from barnabas.operations.records.pages import read_all
from barnabas.operations.records.reader import TopicReader
from barnabas.operations.records.slices import Entry

_MAX_CAUSES: Final = 1000
_LONGEST_NAME: Final = 1000
_LONGEST_TEXT: Final = 8000


async def bounded_survey(
    admin: Admin, reader: TopicReader, choice: Choice, *, with_replayed: bool, progress: Callable[[int, int], None]
) -> DeadLetterSurvey:
    """Like `survey_dead_letters`. The reader must read only committed records. `progress` gets offsets: done, total."""
    bounds = await reader.bounds(await reader.partitions())
    for error in reader.troubles.values():
        raise error.again()
    replayed = {} if with_replayed else await replayed_so_far(admin, reader.topic)
    spans = {n: range(max(span.start, replayed.get(n, Replayed()).start), span.stop) for n, span in bounds.items()}
    tally, passed, total = Tally(), 0, sum(map(len, spans.values()))
    for number, span in spans.items():
        async with aclosing(read_all(reader, {number: span}, None)) as found:
            async for entries in found:
                await in_thread(partial(_count, tally, entries, choice, replayed.get(number, Replayed())))
                progress(passed + entries[-1].end - span.start, total)
        passed += len(span)
    return tally.survey(reader.topic, choice, spans, with_replayed=with_replayed)


def _count(tally: Tally, entries: Sequence[Entry], choice: Choice, done: Replayed) -> None:
    for entry in entries:
        if entry.problem is not None and not entry.is_hidden:
            raise OperationError(f"partition {entry.partition}: {entry.problem}")
        failure = read_failure(entry.headers)
        if not choice.covers(failure) or done.covers(entry.offset, failure):
            continue
        if any(len(name or "") > _LONGEST_NAME for name in (failure.cause, failure.topic, failure.group)):
            raise OperationError(f"offset {entry.offset} of partition {entry.partition} has overlong headers")
        message, trace = (text and text[:_LONGEST_TEXT] for text in (failure.message, failure.stack_trace))
        tally.add(entry.timestamp, msgspec.structs.replace(failure, message=message, stack_trace=trace))
        if len(tally) > _MAX_CAUSES:
            raise OperationError(f"there are more than {_MAX_CAUSES} causes; `barnabas dead-letters show` lists them")
