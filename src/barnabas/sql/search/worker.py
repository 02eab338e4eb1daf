"""The child process of `pool`. The kernel ends it when one request has used up its processor time."""

from __future__ import annotations

import pickle
import signal
import sys
import time
from collections.abc import Sequence
from datetime import tzinfo
from functools import lru_cache
from typing import Final

from barnabas import system
from barnabas.operations.records.where import Decoded, Findings
from barnabas.sql.errors import SqlError
from barnabas.sql.language.parser import parse_expression
from barnabas.sql.search.condition import RecordCondition

_MEMORY: Final = 512 * 1024 * 1024
_TURN_SECONDS: Final = 0.1
_condition: Final = lru_cache(maxsize=16)(RecordCondition)


def _respond(text: str, zone: tzinfo, records: Sequence[Decoded]) -> tuple[list[str], list[bool], Findings] | str:
    try:
        condition = _condition(text, zone)
    except SqlError as error:
        return str(error)
    verdicts, findings, until = list[bool](), Findings(), time.monotonic() + _TURN_SECONDS
    for record in records:
        verdicts.append(condition.matches(record, findings))
        if time.monotonic() > until:
            break
    return condition.fields, verdicts, findings


def main() -> None:
    parse_expression("1")  # the first request is not charged for the grammar
    system.limit_memory(_MEMORY)
    while size := int.from_bytes(sys.stdin.buffer.read(8)):
        seconds, *request = pickle.loads(sys.stdin.buffer.read(size))
        signal.setitimer(signal.ITIMER_PROF, seconds)
        response = pickle.dumps(_respond(*request))
        signal.setitimer(signal.ITIMER_PROF, 0)
        sys.stdout.buffer.write(len(response).to_bytes(8) + response)
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    main()
