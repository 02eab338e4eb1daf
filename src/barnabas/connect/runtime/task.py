"""A task as its herder sees it: something to run, pause and stop, which restarts itself after a failure."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import AsyncExitStack
from math import inf
from typing import Final

import trio
from msgspec.structs import replace

from barnabas.client.background import Background
from barnabas.client.retries import next_round
from barnabas.connect.api import FatalError
from barnabas.connect.api.signals import STORE_OFFSETS, Inbox, Posted, SignalledSource
from barnabas.connect.api.tables import Facts, KeepsRows, RaisesDoubts, ShowsTables, TableState, TableSummary
from barnabas.connect.runtime.attempt import Attempt, Control
from barnabas.connect.runtime.attempt import Listener as Listener
from barnabas.connect.runtime.attempt import State as State
from barnabas.connect.runtime.common_settings import SinkSettings, SourceSettings
from barnabas.connect.runtime.health import sink_trouble, source_trouble
from barnabas.connect.runtime.needs import needs_of
from barnabas.connect.runtime.pipeline import Pipeline
from barnabas.connect.runtime.secrets import Secrets
from barnabas.connect.runtime.services import Services
from barnabas.connect.runtime.sink_loop import run_sink
from barnabas.connect.runtime.source_loop import run_source
from barnabas.connect.runtime.statistics import Statistics
from barnabas.runtime.logging import get_logger
from barnabas.service.access.owners import OwnerRights
from barnabas.service.access.permissions import Permission

_log: Final = get_logger(__name__)


class Task:
    def __init__(
        self, services: Services, running: set[Task], number: int, config: Mapping[str, str], listener: Listener
    ) -> None:
        self.connector: Final = config.get("name", "")
        self.number: Final = number
        self.state: State = "UNASSIGNED"
        self.trace: str | None = None
        self.statistics: Final = Statistics()
        self._services: Final = services
        self._running: Final = running
        self._config: Final = dict(config)
        self._listener: Final = listener
        self._control: Final = Control()
        self._timeout_scope = trio.CancelScope()
        self._grace: Final = services.settings.task_shutdown_graceful_timeout_ms / 1000
        self._is_over = False
        self._is_source = False
        self._inbox: Inbox | None = None
        self._loop_state: State = self.state
        """What the sink's loop would show."""
        self._secrets = Secrets({}, services.plugins)
        self._facts: Mapping[str, Facts] = {}
        self._written: set[Permission] = set()
        """It outlives a failure. An idle source would otherwise seem well until its next record."""

    async def run(self) -> None:
        """Run until `stop`. A cancelled task commits nothing more."""
        settings = self._services.settings
        pauses = settings.restart_pauses()
        self._running.add(self)
        try:
            while not self._is_over:
                began = trio.current_time()
                may_restart = await self._run_once()
                if trio.current_time() - began > settings.restart_backoff_max_ms / 1000:
                    pauses = settings.restart_pauses()
                until = trio.current_time() + next(pauses, inf) if may_restart else inf
                while not self._control.stopping and trio.current_time() < until:
                    await self._control.wait(until)
                if not self._is_over:
                    self._control.stopping = False
                    self._show("RESTARTING")
        finally:
            self._running.discard(self)

    @property
    def table_states(self) -> Mapping[str, TableState]:
        """As the status shows them."""
        return {table: self._listener.table_state(table, own) for table, own in self.statistics.tables.items()}

    @property
    def last_equal(self) -> Mapping[str, int]:
        return {table: at for table in self.statistics.tables if (at := self._listener.last_equal(table))}

    def pause(self) -> None:
        self._control.paused = True
        self._control.wake()

    def resume(self) -> None:
        self._control.paused = False
        self._control.wake()

    def signal(self, message: bytes) -> None:
        """A task that is not running misses it."""
        self._control.is_hurried |= message == STORE_OFFSETS.encode()
        if self._inbox is not None and Posted(message) not in self._inbox.posted.copy():
            self._inbox.posted.append(Posted(message))

    def stop(self) -> None:
        """Have `run` commit and return. After `task.shutdown.graceful.timeout.ms` it leaves a hanging plugin behind."""
        self._is_over = True
        self.restart()

    def restart(self) -> None:
        """Stop in the same way, and start again at once."""
        self._control.stopping, self._written = True, set()
        self.statistics.flush_error = None
        self._timeout_scope.deadline = min(self._timeout_scope.deadline, trio.current_time() + self._grace)
        self._control.on_stop()
        self._control.wake()

    async def _run_once(self) -> bool:
        """Returns whether a restart may help."""
        try:
            with trio.move_on_after(self._grace if self._control.stopping else inf) as self._timeout_scope:
                async with AsyncExitStack() as stack:
                    await self._attempt(stack)
            if self._timeout_scope.cancelled_caught:
                _log.warning("a task did not stop in time", connector=self.connector, task=self.number)
        except Exception as error:  # noqa: BLE001 - the task's status shows it
            self._fail(error)
            return not _is_fatal(error)
        finally:
            self._control.on_stop = lambda: None
            self.statistics.held_since = None
        return True

    async def _attempt(self, stack: AsyncExitStack) -> None:
        services, control, name = self._services, self._control, f"{self.connector}-{self.number}"
        plain = await stack.enter_async_context(services.runner(name))
        self._secrets = await plain.call(Secrets, self._config, services.plugins)
        self._secrets.hide_in_logs()
        plan = await plain.call(services.plan, self._config)
        while control.paused and not control.stopping:
            self._show("PAUSED")
            await control.wait()
        if control.stopping:
            return
        await self._listener.confirm()
        runner = await stack.enter_async_context(services.runner_for(plan.connector.plugin, name, plain))
        attempt = Attempt(
            plan=plan,
            number=self.number,
            worker=services.settings,
            connect=services.cluster,
            plugin=await runner.call(plan.connector.make),
            runner=runner,
            pipeline=await plain.call(Pipeline, plan),
            converting=plain,
            control=control,
            listener=self._listener,
            secrets=self._secrets,
            statistics=self.statistics,
            show=self._show_health,
            rights=OwnerRights(services.owners, plan.owner),
            written=self._written,
            cluster_id=services.cluster_id,
        )
        self._inbox = attempt.plugin.inbox if isinstance(attempt.plugin, SignalledSource) else None
        needs = needs_of(plan, services.settings)
        try:
            async with attempt.rights.watched(needs.permissions | self._written):
                for topic in needs.written:
                    await attempt.require_writable(topic)
                self._loop_state, self._is_source = self.state, isinstance(plan.common, SourceSettings)
                async with Background() as background:
                    background.start_soon(self._watch_health, attempt)
                    if isinstance(plan.common, SourceSettings):
                        async with services.witnessed(plan):
                            await run_source(
                                attempt, plan.common, services.offsets_of(plan), services.secondary_store(plan)
                            )
                    elif isinstance(plan.common, SinkSettings):
                        await run_sink(attempt, plan.common)
        finally:
            await self._stop_plugin(attempt)

    async def _stop_plugin(self, attempt: Attempt) -> None:
        if attempt.context is None:
            return
        attempt.begin_to_stop()
        with trio.move_on_after(self._grace):
            try:
                await attempt.runner.finish(attempt.plugin.stop)
            except Exception as error:  # noqa: BLE001 - it must not hide why the task ends
                attempt.warn("a task failed while it stopped", error)

    def _fail(self, error: Exception) -> None:
        trace = self._secrets.trace(error)
        _log.error("a task has failed", connector=self.connector, task=self.number, exception=trace.rstrip())
        self.statistics.failures += 1
        if not self._control.stopping:
            self._show("FAILED", trace)

    async def _watch_health(self, attempt: Attempt) -> None:
        """The task's own loop shows nothing while it starts, or while a call hangs."""
        pause = min(1.0, self._services.settings.unhealthy_after_ms / 1000)
        while True:
            await trio.sleep_until(next_round(trio.current_time(), pause))
            self._show_health(self._loop_state)
            self._show_tables(attempt)

    def _show_tables(self, attempt: Attempt) -> None:
        states = attempt.plugin.table_states if isinstance(attempt.plugin, ShowsTables) else {}
        facts = _facts_of(attempt, states) if states else {}
        if states != self.statistics.tables or facts != self._facts:
            self.statistics.tables, self._facts = states, facts
            self._listener.tables_changed(TableSummary.of(states, self._secrets.scrubbed, facts) if states else None)

    def _show_health(self, state: State) -> None:
        self._loop_state = state
        timeout_seconds = self._services.settings.unhealthy_after_ms / 1000
        trouble = source_trouble if self._is_source else sink_trouble
        why = None if state == "PAUSED" else trouble(self.statistics, trio.current_time(), timeout_seconds)
        self._show(state if why is None else "FAILED", why or self.statistics.note or None)

    def _show(self, state: State, trace: str | None = None) -> None:
        if (state, trace) != (self.state, self.trace):
            self.state, self.trace = state, trace
            _log.info("a task changes its state", connector=self.connector, task=self.number, state=state)
            self._listener.state_changed(state, trace)


def _facts_of(attempt: Attempt, states: Mapping[str, TableState]) -> dict[str, Facts]:
    plugin, found = attempt.plugin, dict[str, Facts]()
    of_topics = attempt.facts() if attempt.facts else {}
    doubts = plugin.doubts if isinstance(plugin, RaisesDoubts) else {}
    keeps_rows = plugin.keeps_rows if isinstance(plugin, KeepsRows) else None
    for table, state in states.items():
        facts, own = of_topics.get(table) or Facts(), [doubts[table]] if table in doubts else []
        keeps = keeps_rows is not None and keeps_rows(table)
        found[table] = replace(facts, state=state.state, doubts=(*own, *facts.doubts), keeps_rows=keeps)
    return found


def _is_fatal(error: BaseException) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return any(map(_is_fatal, error.exceptions))
    return isinstance(error, FatalError) or (error.__cause__ is not None and _is_fatal(error.__cause__))
