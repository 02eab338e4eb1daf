"""Runs the doctor in the background while somebody looks at the overview. All who share a sweep share its findings."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Final

import trio

from barnabas.client.admin import TopicDescription
from barnabas.client.errors import ClientError
from barnabas.console.frame import Link, Plan
from barnabas.console.frame.trust import Age
from barnabas.console.sweep.rows import GroupRow, Picture
from barnabas.console.sweep.tally import History
from barnabas.operations.doctor.causes import Cause, causes
from barnabas.operations.doctor.diagnosis import judge
from barnabas.operations.doctor.examine import examine_snapshot
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.share_groups import ShareGroupProgress
from barnabas.operations.snapshot import Snapshot
from barnabas.operations.wording import counted, listed
from barnabas.protocol.types import uuid_text

_INTERVAL: Final = 60.0
_TIMES_ITS_COST: Final = 20
_LONGEST_INTERVAL: Final = 300.0
_PATIENCE: Final = 1.0
"""Seconds that the first page waits for the doctor."""


class Checkup:
    """The doctor's last findings. It looks again when they are old, or when the sweep sees the cluster change."""

    def __init__(self, link: Link) -> None:
        self._link: Final = link
        self._due = 0.0
        self._seen: object = None
        self._running: trio.Event | None = None
        self._found: tuple[Sequence[Cause], Age, History] | None = None
        self.causes: Sequence[Cause] | None = None
        """What may be shown right after `keep_fresh`."""
        self.failure: str | None = None
        self.taken = 0.0
        link.after_change.append(self._expire)

    async def _expire(self, _: Plan) -> None:
        self._seen = None

    async def keep_fresh(self, picture: Picture, history: History) -> None:
        """Begin an examination if one is due. Waits only if there is nothing to show, and only for a moment."""
        state = _state(picture), history
        is_fading = self._found is not None and self._found[1].seconds >= self._link.trust / 2
        if self._running is None and (state != self._seen or is_fading or trio.current_time() >= self._due):
            self._seen, self._running = state, trio.Event()
            self._link.start_soon(self._examine, picture, history, self._running)
            if self._allowed(history) is None:
                with trio.move_on_after(_PATIENCE):
                    await self._running.wait()
        self.causes = self._allowed(history)

    def _allowed(self, history: History) -> Sequence[Cause] | None:
        if self._found and (self._found[1].seconds >= self._link.trust or self._found[2] is not history):
            self._found = None
        return self._found[0] if self._found else None

    async def _examine(self, picture: Picture, history: History, done: trio.Event) -> None:
        began, age = trio.current_time(), Age()
        silent = [broker.id for broker in picture.brokers if broker.state == "silent"]
        try:
            # In a large cluster these two take too long for the event loop.
            snapshot = await trio.to_thread.run_sync(_snapshot, picture)
            seen = await examine_snapshot(self._link.admin, snapshot, silent=silent)
            self._found = causes(await trio.to_thread.run_sync(judge, seen)), age, history
            self.failure, self.taken = None, time.time()
            age.answered()
        except ClientError as error:
            self.failure = str(error)
        finally:
            now = trio.current_time()
            self._due = now + min(max(_INTERVAL, (now - began) * _TIMES_ITS_COST), _LONGEST_INTERVAL)
            self._running = None
            done.set()


def _state(picture: Picture) -> object:
    """What must not change without the doctor looking again."""
    totals, quorum = picture.totals, picture.quorum
    brokers = [(each.id, each.state, [disk.error for disk in each.disks]) for each in picture.brokers]
    return brokers, totals.offline, totals.under_replicated, quorum and quorum.leader_id


def _snapshot(picture: Picture) -> Snapshot:
    topics = tuple(
        TopicDescription(
            row.name, uuid_text(row.facts.topic_id), row.facts.internal, dict(enumerate(row.facts.partitions))
        )
        for row in picture.topics.ordered()
    )
    queues = {
        row.name: ShareGroupProgress({}, row.lag or 0, None, bool(row.members)) for row in picture.queues.ordered()
    }
    return Snapshot(picture.taken, picture.cluster, topics, share_groups=queues)


def growing_lag(groups: Sequence[GroupRow]) -> Cause:
    """One finding for all groups whose lag grows. The sweep has watched them for longer than the doctor would."""
    names = [group.name for group in groups]
    return Cause(
        Finding(
            Severity.WARNING,
            "growing-lag",
            f"group {names[0]}" if len(names) == 1 else counted(len(names), "group"),
            "its lag grows" if len(names) == 1 else f"their lag grows: {listed(names, most=5)}",
            "producers write faster than consumers read, and retention may delete records before they are read",
            "start the consumers of a group that has no members; otherwise add more, or speed them up",
        )
    )
