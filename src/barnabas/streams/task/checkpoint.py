"""What a task remembers besides its stores. It is committed as the metadata of its offsets."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec


class Checkpoint(msgspec.Struct, omit_defaults=True):
    """Every number only grows, so the checkpoints of several inputs merge to the newest."""

    stream_time: int = -1
    marks: dict[str, int] = {}

    def newest_sent(self, topic: str) -> int:
        """The highest timestamp that the task has sent to a topic that windows watch, or -1."""
        return self.marks.get(f"{topic}/sent", -1)

    def sent(self, topic: str, timestamp: int) -> None:
        """Raise `newest_sent`."""
        self.marks[f"{topic}/sent"] = max(timestamp, self.newest_sent(topic))

    def text(self) -> str:
        """The metadata for an offset."""
        return msgspec.json.encode(self).decode()

    @classmethod
    def newest(cls, texts: Iterable[str]) -> Checkpoint:
        """Merge the metadata of committed offsets."""
        newest = cls()
        for text in texts:
            try:
                found = msgspec.json.decode(text, type=cls)
            except msgspec.DecodeError:
                continue  # a tool has set this offset, so time begins anew
            newest.stream_time = max(newest.stream_time, found.stream_time)
            for name, mark in found.marks.items():
                newest.marks[name] = max(mark, newest.marks.get(name, mark))
        return newest
