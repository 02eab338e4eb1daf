"""What the log says of a failure. It leaves out the error's message, which often quotes the record."""

from __future__ import annotations

import logging
from traceback import walk_tb
from typing import Any

from barnabas.client.dead_letters.headers import name_of
from barnabas.client.positions import ConsumerRecord


def failure_text(record: ConsumerRecord[Any, Any], error: BaseException) -> str:
    """The record's place and the error's class."""
    return f"{record.topic}-{record.partition}, offset {record.offset} failed with {name_of(type(error))}"


def log_retry(record: ConsumerRecord[Any, Any], error: BaseException, failures: int, plan: str) -> None:
    """A first failure is a warning with its frames, so that nobody waits for the last attempt to find a bug."""
    frames = walk_tb(error.__traceback__) if failures == 1 else ()
    trace = "".join(f'\n  File "{at.f_code.co_filename}", line {line}, in {at.f_code.co_name}' for at, line in frames)
    level = logging.WARNING if failures == 1 else logging.INFO
    logging.getLogger("barnabas.client").log(level, "%s; %s%s", failure_text(record, error), plan, trace)
