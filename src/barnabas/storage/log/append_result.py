"""The result of an append to a log."""

from __future__ import annotations

from typing import NamedTuple


class AppendResult(NamedTuple):
    """The result of an append: the place of the records in the log."""

    first_offset: int
    last_offset: int
    """first_offset - 1 if nothing was appended."""
    duplicate: bool
    """Whether the records were in the log already. Then the offsets are those of the original append."""
    log_append_time_ms: int
    """The timestamp for the response: -1 unless the topic uses log append time. For a duplicate it is the original
    batch's largest timestamp.
    """
    size: int
    """Bytes appended."""
