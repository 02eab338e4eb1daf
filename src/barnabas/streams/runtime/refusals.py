"""Explains why a broker has refused a record. No policy applies, because the record's step has long finished."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final

from barnabas.client.errors import BrokerError, ClientError
from barnabas.protocol.errors import ErrorCode
from barnabas.streams.errors import StreamsError
from barnabas.streams.task.ready import Output

_OWN_FAULTS: Final = (
    ErrorCode.MESSAGE_TOO_LARGE,
    ErrorCode.RECORD_LIST_TOO_LARGE,
    ErrorCode.INVALID_TIMESTAMP,
    ErrorCode.INVALID_RECORD,
)


def culprits(failures: Sequence[dict[int, ClientError]]) -> list[dict[int, ClientError]]:
    """Of each output's errors, those that blame one record. An error that records share may have hit good ones."""
    hit = Counter(id(error) for errors in failures for error in errors.values())

    def blames(error: ClientError) -> bool:
        return hit[id(error)] == 1 and isinstance(error, BrokerError) and error.code in _OWN_FAULTS

    return [{row: error for row, error in errors.items() if blames(error)} for errors in failures]


def remove(output: Output, rows: Sequence[int]) -> None:
    """Take these records out."""
    for row in sorted(rows, reverse=True):
        del output.keys[row], output.values[row], output.timestamps[row], output.headers[row]


def explained(
    topic: str,
    errors: dict[int, ClientError],
    keys: Sequence[bytes | None],
    values: Sequence[bytes | None],
    timestamps: Sequence[int] = (),
) -> StreamsError | None:
    """The way out, if a record itself is at fault. `errors` is by index, and a whole batch fails with its record."""
    for error in {id(error): error for error in errors.values()}.values():
        if not isinstance(error, BrokerError):
            continue
        rows = [row for row, its_error in errors.items() if its_error is error]
        if error.code == ErrorCode.MESSAGE_TOO_LARGE:
            row = max(rows, key=lambda row: len(values[row] or b""))
            advice = f"has {len(values[row] or b'')} bytes: make it smaller, or raise the topic's max.message.bytes"
        elif error.code == ErrorCode.INVALID_TIMESTAMP and timestamps:
            row = max(rows, key=timestamps.__getitem__)
            advice = (
                f"has the timestamp {timestamps[row]}: filter such records out, or raise the topic's "
                "message.timestamp.after.max.ms or message.timestamp.before.max.ms"
            )
        elif error.code == ErrorCode.INVALID_RECORD and any(keys[row] is None for row in rows):
            advice = 'rekey() or filter it out. If it is the group None, give that a key, or App on_null="skip"'
            return StreamsError(f"{topic} has refused a record without a key: {advice} ({error})")
        else:
            continue
        return StreamsError(f"{topic} has refused a record. The one with the key {keys[row]!r:.200} {advice} ({error})")
    return None
