"""What a task remembers besides its stores, and what it tells later tasks. It is the metadata of its offsets."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec

from barnabas.streams.state.timed import FOREVER
from barnabas.streams.steps.step import Held

ALL_STEPS: Final = ""
_MAX_BYTES: Final = 4096
"""The default of `offset.metadata.max.bytes`."""


class Stair(msgspec.Struct, frozen=True, array_like=True):
    """Of a sorted input's records before the offset `end`, those up to this time and offset are processed."""

    end: int
    time: int
    offset: int
    last_time: int
    """That of the record just before `end`. It shows whether records still get the same times."""


class Checkpoint(msgspec.Struct, omit_defaults=True):
    """The time and the marks only grow, but for `rewind`, so those of several inputs merge to the newest."""

    stream_time: int = -1
    marks: dict[str, int] = {}
    watermarks: dict[str, int] = {}
    """By output topic. The task will write nothing older, except for what is `held`."""
    held: dict[str, Held] = {}
    """By the step's name."""
    stairs: dict[int, list[Stair]] = {}
    """Under the offset that they were committed with, so that they lapse if a tool moves it.

    An empty list says that the input's first backlog is still to be sorted.
    """
    input_time: int = -1
    """The time of this offset's own partition."""
    doubt: int = -1
    """Timestamps alone close no window until the task has read all that existed at this time."""

    def time_of(self, mark: str) -> int:
        """A mark, or for "" the stream's time."""
        return self.marks.get(mark, -1) if mark else self.stream_time

    def rewind(self, latest: int) -> bool:
        """Forget the times beyond this one, and say whether there were any."""
        jumped = [name for name, mark in self.marks.items() if mark > latest]
        for name in jumped:
            del self.marks[name]
        self.doubt = self.doubt if self.doubt <= latest else 0
        if self.stream_time <= latest:
            return bool(jumped)
        self.stream_time = -1
        return True

    def text(self) -> str:
        """The metadata for an offset. If it must be shorter, later tasks learn less, and wait longer."""
        if len(data := msgspec.json.encode(self)) > _MAX_BYTES:
            held = {ALL_STEPS: min(self.held.values())} if self.held else {}
            data = msgspec.json.encode(msgspec.structs.replace(self, watermarks={}, held=held))
        return data.decode()

    @classmethod
    def of(cls, text: str) -> Checkpoint:
        """Read the metadata of one offset."""
        try:
            return msgspec.json.decode(text, type=cls)
        except msgspec.DecodeError:
            return cls()  # a tool has set this offset, so time begins anew

    @classmethod
    def newest(cls, texts: Iterable[str], latest: int = FOREVER) -> Checkpoint:
        """Merge the times and marks of committed offsets. A task beyond `latest` must not take the others along."""
        newest = cls()
        for found in (it for it in map(cls.of, texts) if it.stream_time <= latest):
            newest.stream_time = max(newest.stream_time, found.stream_time)
            newest.doubt = max(newest.doubt, found.doubt)
            for name, mark in found.marks.items():
                newest.marks[name] = max(mark, newest.marks.get(name, mark))
        return newest
