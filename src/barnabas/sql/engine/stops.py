"""Decides what becomes of a record that a query cannot process, and describes the one that has stopped a query."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Any, Final, Literal

from barnabas.client.positions import ConsumerRecord
from barnabas.sql.catalog import QueryPlan, plans
from barnabas.sql.engine.settings import Properties
from barnabas.sql.errors import EvaluationError
from barnabas.sql.execution.failures import is_failure, is_untimely
from barnabas.sql.execution.guesses import Where, is_asked_for
from barnabas.sql.formats.conversions import Misfit, shown
from barnabas.sql.formats.samples import is_text
from barnabas.sql.language.printing import quote, string
from barnabas.streams.errors import RecordError, StreamsError, UndecodableInput
from barnabas.streams.policies import DeadLetterTopic, Decided, dead_letter_topic

FAILS_ON_UNREADABLE: Final = "ksql.fail.on.deserialization.error"
SKIP_RECORD: Final = "SKIP_RECORD"
DEAD_LETTER_TOPIC: Final = "DEAD_LETTER_TOPIC"
_LONGEST_SHOWN: Final = 1000
_LONGEST_STEM: Final = 200
Report = Callable[[RecordError, ConsumerRecord | None], None]


class Stopped(StreamsError):
    """Its message goes to logs and topics with other readers than the record's, so it has none of the values."""

    def __init__(self, plan: QueryPlan, error: RecordError, record: ConsumerRecord | None) -> None:
        self._error: Final = error
        self._record: Final = record
        self.is_unreadable: Final = isinstance(error, UndecodableInput)
        self.place: Final = (
            f"a result of the step {error.step}, partition {error.partition}"
            if error.offset is None
            else f"the record in topic {error.topic}, partition {error.partition}, offset {error.offset}"
        )
        # Dead letters have all fields of the source, so an ACL for the result's prefix must not cover them.
        stem = re.sub(r"[^\w.-]", "_", f"{plan.sources[0].topic}-{plan.id}", flags=re.ASCII)[:_LONGEST_STEM]
        alter = f"ALTER QUERY {quote(plan.id)} WITH"
        self._dead_letters: Final = f"{alter} ({DEAD_LETTER_TOPIC}={string(dead_letter_topic(stem))});"
        position = string(f"{error.topic}:{error.partition}:{error.offset}")
        self._skip: Final = None if error.offset is None else f"{alter} ({SKIP_RECORD}={position});"
        super().__init__(f"The query has stopped at {self.place}. To go on, run {self._skip or self._dead_letters}")

    @property
    def reason(self) -> str:
        """It may quote the record."""
        cause = self._error.__cause__
        if isinstance(cause, Misfit):
            return f"{self._error.why} (the value is {shown(cause.value)})"
        is_own = isinstance(cause, EvaluationError) and not self.is_unreadable
        return self._error.why.replace(repr(cause), str(cause)) if is_own else self._error.why

    def json(self, *, with_values: bool) -> dict[str, Any]:
        """The fields are in `reports.stop_blocks`."""
        error, record = self._error, self._record
        found = {"place": self.place, "topic": error.topic, "partition": error.partition, "offset": error.offset}
        found |= {"skip": self._skip, "deadLetters": self._dead_letters}
        if with_values:
            key, value = (None, None) if record is None else map(_as_text, (record.key, record.value))
            found |= {"reason": self.reason, "key": key, "value": value}
        return found


def _as_text(data: bytes | None) -> str | None:
    if data is None:
        return None
    text = data.decode() if is_text(data) else f"0x{data[:_LONGEST_SHOWN].hex()}"
    return text if len(text) <= _LONGEST_SHOWN else f"{text[:_LONGEST_SHOWN]}..."


def topic_for_late_rows(plan: QueryPlan, application: str, dead_letters: str) -> str:
    """Nothing for a query that takes rows of any time, or skips the others."""
    is_timed = any(
        isinstance(it, plans.Join) or (isinstance(it, plans.Aggregate) and it.windows is not None)
        for it in plans.all_steps(plan.steps)
    )
    return dead_letters or (dead_letter_topic(application) if is_timed and plan.dialect.stops_at_failures else "")


def stopping(
    plan: QueryPlan,
    properties: Properties,
    conditions: Sequence[Where],
    report: Report,
    *,
    dead_letters: str = "",
    late: str = "",
) -> Decided:
    """The one policy of a query whose dialect `stops_at_failures`. It raises Stopped, and reports what it skips."""

    skips_unreadable = properties[FAILS_ON_UNREADABLE] is False

    def decide(error: RecordError, record: ConsumerRecord | None) -> Literal["skip"] | DeadLetterTopic:
        topic = late if is_untimely(error) else ""
        if is_failure(error):
            if not is_asked_for(conditions, error, record):
                return "skip"
            if dead_letters:
                return DeadLetterTopic(dead_letters)
            if not (skips_unreadable and isinstance(error, UndecodableInput)):
                raise Stopped(plan, error, record) from None
        report(error, record)
        return DeadLetterTopic(topic) if topic else "skip"

    return Decided(decide, tuple(filter(None, (dead_letters, late))), stops=not dead_letters)
