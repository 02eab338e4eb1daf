"""Writes decisions to `_schemas`, one at a time, from any node of the registry. No leader is elected.

It follows the steps of `service.topic_log.Follower`, so every decision sees all that were committed before it, and no
id is given out twice. Schemas often come in bursts, so it keeps its producer between decisions.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final, TypeVar

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.producer import Producer
from barnabas.protocol.errors import ErrorCode
from barnabas.registry.decisions.decision import Decision
from barnabas.registry.errors import RegistryError, store_failed, timed_out, too_large
from barnabas.registry.log.reader import LogReader
from barnabas.registry.long_work import LongWork, Results
from barnabas.registry.records import LastIds, encode
from barnabas.registry.state import State
from barnabas.registry.workers import Workers

T = TypeVar("T")
_FIRST_GUESS: Final = 0.05
_LONGEST_USUAL: Final = 0.5


_REFUSALS: Final = frozenset(
    {
        ErrorCode.TOPIC_AUTHORIZATION_FAILED,
        ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
        ErrorCode.INVALID_TIMESTAMP,
        ErrorCode.INVALID_RECORD,
        ErrorCode.POLICY_VIOLATION,
    }
)
"""Broker errors that do not go away by themselves."""
_TOO_LARGE: Final = (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)


@dataclass(slots=True, eq=False)
class _Job:
    """A decision to write, and its outcome."""

    decide: Callable[[State], Decision[Any]]
    done: trio.Event = field(default_factory=trio.Event)
    answer: Any = None
    error: RegistryError | None = None
    tried: int | None = None
    """The offset of its first record, set just before the commit. From then on the job may have taken effect."""
    abandoned: bool = False
    """Whether the caller has stopped waiting for it."""
    trouble: str = ""
    """The reason why the last attempt failed."""
    results: Results = field(default_factory=Results)
    missing: LongWork | None = None
    """Long work that the decision needs first. The writer does not wait for it."""


class LogWriter:
    """See the module's text. Start `run` as a task."""

    def __init__(
        self,
        cluster: Cluster,
        reader: LogReader,
        transactional_id: str,
        timeout: float,
        now_ms: Callable[[], int | None] = lambda: None,
        workers: Workers | None = None,
    ) -> None:
        """`timeout`: seconds that a client waits for its change. `now_ms`: the clock of the records, by default the
        machine's.
        """
        self._workers: Final = workers or Workers()
        self._now_ms: Final = now_ms
        self._cluster: Final = cluster
        self._reader: Final = reader
        self._transactional_id: Final = transactional_id
        self._timeout: Final = timeout
        self._usual_time = _FIRST_GUESS
        """Seconds that a change takes, from the start of its transaction to the answer."""
        self._send, self._jobs = trio.open_memory_channel[_Job](math.inf)

    async def write(self, decide: Callable[[State], Decision[T]]) -> T:
        """Decide, and return the answer once the decision is committed. `decide` may be called several times.

        Raises the RegistryError of `decide`, or one that says why nothing can be written.
        """
        job = _Job(decide)

        async def decide_now() -> Decision[T]:
            return decide(self._reader.state)

        with trio.move_on_after(self._timeout) as scope:
            try:
                await self._reader.catch_up()
                try:
                    decision = await self._workers.finish(decide_now, job.results)
                    if not decision.records:
                        return decision.answer
                except RegistryError as error:
                    if error.is_of_request:
                        raise
                await self._written(job)
            except ClientError as error:
                raise store_failed(str(error)) from None
            finally:
                job.abandoned = True
                if job.tried is not None:
                    self._reader.in_doubt.pop(job.tried, None)
        if scope.cancelled_caught:
            raise timed_out(job.trouble or "the brokers do not answer")
        if job.error is not None:
            raise job.error
        answer: T = job.answer
        return answer

    async def _written(self, job: _Job) -> None:
        """Return when `run` has carried it out."""
        self._send.send_nowait(job)
        await job.done.wait()
        while job.missing is not None:
            await self._workers.do(job.missing, job.results)
            job.missing, job.done = None, trio.Event()
            self._send.send_nowait(job)
            await job.done.wait()

    async def run(self) -> None:
        """Write jobs as they arrive, until cancelled."""
        waiting: _Job | None = None
        while True:
            job = waiting or await self._jobs.receive()
            try:
                async with self._new_producer() as producer:
                    while True:
                        waiting = job
                        if not job.abandoned:
                            await self._carry_out(job, producer)
                        job.done.set()
                        waiting = None
                        job = await self._jobs.receive()
            except (ClientError, RegistryError) as error:
                job.trouble = str(error)
                job.error = None if job.tried is not None else _refusal(error)
                if job.error is not None:
                    waiting = None
                    job.done.set()
                # Another node is probably writing, so let it finish. Taking the id back now would abort its
                # transaction.
                await trio.sleep(self._usual_time * (1 + 2 * self._cluster.rng.random()))

    def _new_producer(self) -> Producer[bytes, bytes | None]:
        return Producer(
            self._cluster, transactional_id=self._transactional_id, transaction_timeout=max(self._timeout, 1.0)
        )

    async def _carry_out(self, job: _Job, producer: Producer[bytes, bytes | None]) -> None:
        """Raises ClientError if it must be tried again, with another producer."""
        reader, began = self._reader, trio.current_time()
        await producer.begin_transaction()
        await reader.catch_up()
        if job.tried is not None and reader.in_doubt.get(job.tried, True):
            await producer.abort_transaction()  # the unanswered commit did succeed
            return
        decision: Decision[Any] | RegistryError
        try:
            with job.results.at_hand():
                decision = job.decide(reader.state)
        except RegistryError as error:
            decision = error
        except LongWork as work:  # the subject has changed since `write` decided
            job.missing = work
            await producer.abort_transaction()
            return
        records = () if isinstance(decision, RegistryError) else decision.records
        # A refusal also depends on the state that was read. Write a record for it too, to prove that the log had
        # nothing newer.
        pairs = map(encode, records or [LastIds(dict(reader.state.last_ids))])
        try:
            offsets = await reader.send_at_end(producer, pairs, self._now_ms())
        except ClientError:
            await producer.abort_transaction()
            raise
        if job.tried is not None:
            reader.in_doubt.pop(job.tried, None)
            job.tried = None
        if isinstance(decision, RegistryError):
            job.error = decision
        else:
            job.answer = decision.answer
        if not records:
            await producer.abort_transaction()
            return
        job.tried = offsets[0]
        reader.in_doubt[job.tried] = False
        await producer.commit_transaction()
        await reader.wait_for(offsets[-1])
        self._usual_time = min((self._usual_time + trio.current_time() - began) / 2, _LONGEST_USUAL)


def _refusal(error: Exception) -> RegistryError | None:
    """The error for a client whose change the brokers will never accept."""
    if not isinstance(error, BrokerError):
        return None
    if error.code in _TOO_LARGE:
        return too_large("for the topic (max.message.bytes)")
    return store_failed(str(error)) if error.code in _REFUSALS else None
