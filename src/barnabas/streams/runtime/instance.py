"""One process of a streams application, from the checks of its start to its last report."""

from __future__ import annotations

import threading
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import partial
from math import inf
from typing import Final

import msgspec
import trio

from barnabas import system
from barnabas.client.background import Background
from barnabas.client.cluster import Bootstrap, Cluster
from barnabas.client.errors import ClientError
from barnabas.client.producer.producer import Producer, SupervisedProducer
from barnabas.client.retries import next_round
from barnabas.client.security import SecuritySettings
from barnabas.streams.assignment.plan import Rules
from barnabas.streams.assignment.protocol import OFFER_EPOCH, Offer
from barnabas.streams.queries.listener import listening_of
from barnabas.streams.queries.router import Router
from barnabas.streams.runtime.context import Context
from barnabas.streams.runtime.counts import Counts
from barnabas.streams.runtime.environment import Environment, Worker
from barnabas.streams.runtime.group import Group
from barnabas.streams.runtime.holdings import SessionHoldings
from barnabas.streams.runtime.reporting import report
from barnabas.streams.runtime.reporting.advice import advise
from barnabas.streams.runtime.restorer import Restorer
from barnabas.streams.runtime.session import Session
from barnabas.streams.runtime.stores import Folder, Stores, is_on_disk
from barnabas.streams.runtime.topics import Program, Topics, prepare_topics
from barnabas.streams.runtime.waiting import StartOver, Waiter, Wakeup, log
from barnabas.streams.state import CorruptState, StateError
from barnabas.streams.status import InstanceState, InstanceStatus, StepStatus, instance_key, status_topic

_STATE_POLL_INTERVAL: Final = 0.5
_LAST_WORDS: Final = 5.0
"""Seconds for the last report, and again for closing the folder."""


class Instance:
    """A running application. `app.running()` gives you this."""

    def __init__(
        self, program: Program, bootstrap: Bootstrap, security: SecuritySettings, environment: Environment | None
    ) -> None:
        system.require_unix("a streams application")
        self._program: Final = program
        self._application: Final = program.topology.application
        environment = environment or Environment()
        self._environment: Final = environment
        self._connect: Final = partial(
            Cluster,
            bootstrap,
            request_timeout=program.settings.request_timeout,
            network=environment.network,
            rng=environment.rng,
            **security,
        )
        self._folder: Folder | None = None
        self._uses_disk: Final = any(is_on_disk(spec, program.settings) for spec in program.topology.stores.values())
        sorts = any(part.timing.sorts for part in program.topology.sub_topologies)
        self._sorts_on_disk: Final = sorts and not program.settings.in_memory
        self._scope: Final = trio.CancelScope()
        self._token: trio.lowlevel.TrioToken | None = None
        self._thread = 0
        self._is_stopping = False
        self._is_paused = False
        self._state: InstanceState = "starting"
        """While there is no session."""
        self._error = ""
        self._waiter: Final = Waiter()
        self._rates: dict[str, float] = {}
        self.started_at: Final = environment.clock()
        self.name = ""
        """Its client id and transactional id. The next process with this host and state folder has the same."""
        self.address: str | None = None
        """Where it serves queries."""
        self.metrics_port: int | None = None
        self.counts: Final = Counts()
        self.session: Session | None = None
        self.router: Router | None = None
        """It takes queries from the start on."""

    def status(self) -> InstanceStatus:
        """What it is doing now. Any thread may ask."""
        if self._token is not None and threading.get_ident() != self._thread:
            with suppress(trio.RunFinishedError):
                return trio.from_thread.run_sync(self._status, trio_token=self._token)
        return self._status()

    def stop(self) -> None:
        """Let it commit, leave its group and end, within `close_timeout`. Any thread may call this."""
        was_stopping, self._is_stopping = self._is_stopping, True
        if self._token is not None and not was_stopping:
            with suppress(trio.RunFinishedError):
                self._token.run_sync_soon(self._begin_to_stop)

    def pause(self) -> None:
        """Read no more input until `resume`. It keeps its tasks and serves queries. Any thread may call this."""
        self._set_paused(True)

    def resume(self) -> None:
        """Undo `pause`."""
        self._set_paused(False)

    def _set_paused(self, is_paused: bool) -> None:
        self._is_paused = is_paused
        if self._token is None or threading.get_ident() == self._thread:
            self._wake()
        else:
            with suppress(trio.RunFinishedError):
                self._token.run_sync_soon(self._wake)

    def _wake(self) -> None:
        if self.session is not None:
            self.session.context.wakeup.set()

    @asynccontextmanager
    async def in_trio(self) -> AsyncIterator[trio.Event]:
        """The form of `app.running()` for trio, on which the others stand. The event is set at the instance's end."""
        started, ended = trio.Event(), trio.Event()
        self._token, self._thread = trio.lowlevel.current_trio_token(), threading.get_ident()
        if self._is_stopping:
            self._begin_to_stop()
        async with Background() as nursery:
            nursery.start_soon(self._run, started, ended)
            try:
                await started.wait()
                yield ended
            finally:
                self.stop()
                with trio.CancelScope(shield=True):
                    await ended.wait()

    def _status(self) -> InstanceStatus:
        session = self.session
        return InstanceStatus(
            name=self.name,
            host=self._environment.host,
            state=self._current_state(),
            started_at=self.started_at,
            reported_at=self._environment.clock(),
            interval=self._program.settings.status_interval,
            address=self.address,
            waits_for=self._waiter.long_wait if session is None else report.waits_for(session),
            error=self._error,
            warning="" if session is None else report.warning_of(session),
            tasks=[] if session is None else report.tasks_of(session),
            steps={name: StepStatus(rate=self._rates.get(name, 0.0), **it) for name, it in self.counts.steps().items()},
            commits=self.counts.commits.count,
            failed_commits=self.counts.failed_commits,
        )

    def _current_state(self) -> InstanceState:
        return self._state if self.session is None else report.state_of(self.session)

    def _begin_to_stop(self) -> None:
        if self.session is None:
            self._scope.cancel()
        else:
            self.session.processor.stop()
            self._scope.deadline = trio.current_time() + self._program.settings.close_timeout

    async def _run(self, started: trio.Event, ended: trio.Event) -> None:
        worker = self._environment.new_worker()
        try:
            with self._scope:
                await worker.run(self._take_folder)
                async with (
                    self._connect(client_id=self.name) as cluster,
                    SupervisedProducer(cluster, tracing=False) as producer,
                ):
                    await self._run_with(cluster, producer, worker, started)
            self._state = "stopped"
            if self._scope.cancelled_caught and self._scope.deadline < inf:
                self._error = "the stop took longer than close_timeout, so what was not committed is processed again"
                log.warning("%s", self._error)
            started.set()
        finally:
            with trio.move_on_after(_LAST_WORDS, shield=True):  # the user's code may hang
                await worker.run(self._close_folder)
            worker.close()
            ended.set()

    async def _serve_metrics(self, nursery: trio.Nursery) -> None:
        if (address := self._program.settings.metrics_listener) is not None:
            from barnabas.streams.runtime.reporting.metrics import listen  # noqa: PLC0415 - HTTP is slow to import

            self.metrics_port = await listen(nursery, self._environment.network, address, self._status, self.counts)

    async def _serve_queries(self, nursery: trio.Nursery) -> None:
        environment, router = self._environment, Router(SessionHoldings(self._program.topology, lambda: self.session))
        if listening := listening_of(self._program.settings, self._application, environment.host):
            self.address = await router.bind(listening, environment.network, environment.clock)
        await nursery.start(router.serve)
        self.router = router

    def _take_folder(self) -> None:
        """In the worker. Even without stores, the folder lets the next process take this one's place at once."""
        settings, environment = self._program.settings, self._environment
        try:
            self._folder = environment.open_folder(settings.state_dir, self._application, settings.rocksdb_bytes)
        except StateError as error:
            if self._uses_disk:
                raise
            log.info("after a kill, the next process must wait for session_timeout: %s", error)
        token = environment.rng.randbytes(4).hex() if self._folder is None else str(self._folder.process_id)[:8]
        self.name = f"{self._application}-{environment.host}-{token}"

    def _close_folder(self) -> None:
        if self._folder is not None:
            self._folder.close()

    async def _run_with(self, cluster: Cluster, producer: Producer, worker: Worker, started: trio.Event) -> None:
        prepare = partial(prepare_topics, cluster, self._program, producer)
        topics, before = await prepare()
        try:
            async with Background() as nursery:
                await self._serve_metrics(nursery)
                await self._serve_queries(nursery)
                nursery.start_soon(self._keep_reporting, producer)
                nursery.start_soon(advise, cluster, self._program, self.counts)
                log.info("started %s", self.name)
                started.set()
                while not await self._take_part(cluster, producer, worker, topics, list(before.instances)):
                    topics, _ = await self._waiter.insist("the topics", prepare)
        except Exception as error:
            self._state, self._error = "failed", str(error)
            raise
        finally:
            with trio.move_on_after(_LAST_WORDS, shield=True):
                await self._send_status(producer, self._status() if self._error else None)

    async def _take_part(
        self, cluster: Cluster, producer: Producer, worker: Worker, topics: Topics, known: list[str]
    ) -> bool:
        """One session. Returns whether the instance has stopped, and need not start over."""
        program, clock, wakeup = self._program, self._environment.clock, Wakeup()
        try:
            stores = await worker.run(
                partial(
                    Stores, self._folder if self._uses_disk or self._sorts_on_disk else None, program.settings, clock
                )
            )
            offer = partial(self._offer, topics, stores)
            context = Context(
                program=program,
                topics=topics,
                cluster=cluster,
                producer=producer,
                group=Group(cluster, self._application, program.settings, offer, wakeup),
                stores=stores,
                restorer=Restorer(cluster, program.settings, self.counts),
                worker=worker,
                clock=clock,
                counts=self.counts,
                wakeup=wakeup,
                is_paused=lambda: self._is_paused,
            )
            self.session, self._state = Session(context, known), "rebalancing"
            await self.session.run()
        except StartOver as why:
            log.warning("starting over: %s", why)
        except CorruptState as why:
            assert self._folder is not None
            log.warning("rebuilding corrupt state from the changelogs: %s", why)
            await worker.run(self._folder.rebuild)
        finally:
            self.session = None
            self.counts.all_ended()
        return self._is_stopping

    def _offer(self, topics: Topics, stores: Stores) -> Offer:
        settings, topology = self._program.settings, self._program.topology
        offsets: dict[str, dict[int, int]] = {}
        for (store, partition), offset in stores.offsets().items():
            offsets.setdefault(topology.changelog(store), {})[partition] = offset
        return Offer(
            name=self.name,
            host=self._environment.host,
            address=self.address,
            started_at=self.started_at - OFFER_EPOCH,
            layout=topics.layout,
            rules=Rules(settings.standbys, settings.acceptable_lag, settings.max_warmups),
            offsets={topic: at for topic, at in offsets.items() if topic in topics.counts},
        )

    async def _keep_reporting(self, producer: Producer) -> None:
        """Every `status_interval`, and soon after a change of state."""
        last, last_at = self._status(), trio.current_time()
        while True:
            await self._send_status(producer, last)
            with trio.move_on_at(next_round(trio.current_time(), self._program.settings.status_interval)) as interval:
                await self._state_leaves(last.state)
            status, now = self._status(), trio.current_time()
            rates, self._rates = self._rates, report.rates(last, status, now - last_at)
            for line in report.delays(status) if interval.cancelled_caught else ():
                log.info("%s", line)
            last, last_at = status if self._rates == rates else self._status(), now

    async def _state_leaves(self, state: InstanceState) -> None:
        while True:
            if self.session is not None and self._current_state() == state == "running":
                await self.session.context.group.stirred.wait()
            await trio.sleep(_STATE_POLL_INTERVAL)
            if self._current_state() != state:
                return

    async def _send_status(self, producer: Producer, status: InstanceStatus | None) -> None:
        value = None if status is None else msgspec.json.encode(status)
        try:
            await producer.send(status_topic(self._application), value, key=instance_key(self.name))
        except ClientError as error:
            log.warning("the status was not written: %s", error)
