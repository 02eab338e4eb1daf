"""Evaluates users' conditions in child processes, because no thread can be stopped or held to an amount of memory."""

from __future__ import annotations

import pickle
import signal
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import tzinfo
from functools import partial
from typing import Final

import trio

from barnabas.operations.errors import InvalidInput
from barnabas.operations.records.where import Decoded, Findings, Where

CPU_SECONDS: Final = 3.0
_MAX_WORKERS: Final = 3


class SearchPool:
    """Workers start when they are needed, and end with the nursery. Requests take turns in order of arrival."""

    def __init__(self, nursery: trio.Nursery) -> None:
        self._nursery: Final = nursery
        self._idle: Final[list[trio.Process]] = []
        self._turns: Final = trio.Semaphore(_MAX_WORKERS)

    async def condition(self, text: str, zone: tzinfo) -> Where:
        """Raises InvalidInput, with the position of the mistake."""
        return _Condition(self, text, zone, (await self.ask(text, zone, ()))[0])

    async def ask(self, text: str, zone: tzinfo, records: Sequence[Decoded]) -> tuple[list[str], list[bool], Findings]:
        async with self._turns:
            worker, data = await self._worker(), None
            try:
                data = await _exchange(worker, pickle.dumps((CPU_SECONDS, text, zone, records)))
            finally:
                if data is None:
                    worker.kill()
                else:
                    self._idle.append(worker)
        if data is None:
            is_slow = await worker.wait() == -signal.SIGPROF
            why = f"needs more than {CPU_SECONDS:g} s for one record" if is_slow else "ran out of memory, or failed"
            raise InvalidInput(f"The condition {why}. Make it simpler.")
        response: tuple[list[str], list[bool], Findings] | str = pickle.loads(data)
        if isinstance(response, str):
            raise InvalidInput(response[:1].upper() + response[1:])
        return response

    async def _worker(self) -> trio.Process:
        while self._idle:
            if (idle := self._idle.pop()).poll() is None:
                return idle
        command, pipe = [sys.executable, "-P", "-m", f"{__package__}.worker"], subprocess.PIPE
        # In a session of its own, it does not get the terminal's Ctrl-C.
        run = partial(trio.run_process, command, stdin=pipe, stdout=pipe, check=False, start_new_session=True)
        worker = await self._nursery.start(run)
        assert isinstance(worker, trio.Process)
        return worker


async def _exchange(worker: trio.Process, request: bytes) -> bytes | None:
    """None if the worker has ended."""
    assert worker.stdio is not None
    try:
        await worker.stdio.send_all(len(request).to_bytes(8) + request)
    except trio.BrokenResourceError:
        return None
    data = b""
    async for more in worker.stdio:
        data += more
        if len(data) == 8 + int.from_bytes(data[:8]):
            return data[8:]
    return None


@dataclass(frozen=True, slots=True)
class _Condition:
    pool: SearchPool
    text: str
    zone: tzinfo
    fields: Sequence[str]

    async def test(self, records: Sequence[Decoded]) -> tuple[list[bool], Findings]:
        return (await self.pool.ask(self.text, self.zone, records))[1:]
