"""Barnabas' additions to DescribeLogDirs: the broker's clock, the logs that it has set aside, the directories that are
too full to take records, and the room that each has for more replicas.

These are tagged fields with numbers far above those that Apache Kafka gives out: its clients skip them, and its brokers
leave them out.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, ClassVar, Final

from barnabas.protocol.message import MAX_VERSION, FieldFacts, ResponseMessage, Struct
from barnabas.protocol.messages.describe_log_dirs import DescribeLogDirsRequest, DescribeLogDirsResponse

_FLEXIBLE: Final = (2, MAX_VERSION)
_FIRST_TAG: Final = 10_000


class LogDirsAnswer(DescribeLogDirsResponse):
    """See the module. `now_ms` is the broker's clock when it answered, -1 if it did not say. `rooms` has a
    number of bytes for each of `results`, or none.
    """

    __slots__ = ("almost_full", "now_ms", "rooms", "set_aside")
    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        *DescribeLogDirsResponse.FIELDS,
        ("now_ms", "int64", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG, -1, True, True),
        ("set_aside", "[]SetAsideLog", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 1, (), True, True),
        ("almost_full", "[]string", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 2, (), True, True),
        ("rooms", "[]int64", _FLEXIBLE, None, _FLEXIBLE, _FIRST_TAG + 3, (), True, True),
    )

    class SetAsideLog(Struct):
        """A folder in a log directory that no replica uses, and its size in bytes."""

        __slots__ = ("folder", "log_dir", "size")
        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("log_dir", "string", (0, MAX_VERSION), None, None, -1, "", False, True),
            ("folder", "string", (0, MAX_VERSION), None, None, -1, "", False, True),
            ("size", "int64", (0, MAX_VERSION), None, None, -1, 0, False, True),
        )

        def __init__(self, *, log_dir: str = "", folder: str = "", size: int = 0) -> None:
            self.log_dir = log_dir
            self.folder = folder
            self.size = size

    def __init__(
        self,
        *,
        now_ms: int = -1,
        set_aside: Iterable[SetAsideLog] = (),
        almost_full: Iterable[str] = (),
        rooms: Iterable[int] = (),
        **fields: Any,
    ) -> None:
        super().__init__(**fields)
        self.now_ms = now_ms
        self.set_aside = list(set_aside)
        self.almost_full = list(almost_full)
        self.rooms = list(rooms)


class LogDirsQuestion(DescribeLogDirsRequest):
    """The request, for callers that want the response with these additions."""

    __slots__ = ()
    ANSWER: ClassVar[type[ResponseMessage] | None] = LogDirsAnswer
