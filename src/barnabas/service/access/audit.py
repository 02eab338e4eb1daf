"""The audit log: who has asked a service for which change, and how that has ended."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from secrets import token_hex

from barnabas.runtime.logging import get_logger

_log = get_logger(__name__)


@contextmanager
def audit(service: str, user: str | None, action: str, **details: object) -> Iterator[None]:
    """Surrounds a change. The first line comes before it, so that a crash hides none.

    No argument may hold a config or a record, which can have secrets. So can an error's text.
    """
    write = partial(_log.always, "audit", service=service, user=user, action=action, id=token_hex(8), **details)
    write(outcome="attempted")
    try:
        yield
    except BaseException as error:
        outcome = "failed" if isinstance(error, Exception) else "interrupted"
        write(outcome=outcome, error=type(error).__name__, status=getattr(error, "status", None))
        raise
    write(outcome="succeeded")
