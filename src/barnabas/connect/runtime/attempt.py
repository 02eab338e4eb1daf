"""One run of a task, from its start to its stop or failure: the state that the source and sink loops share."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from math import inf
from typing import Any, Final, Literal, NamedTuple

import trio
from msgspec import Struct, field

from barnabas.backoff import pause_after
from barnabas.client.admin.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError
from barnabas.connect.api import ConnectError, FatalError, RetriableError
from barnabas.connect.api.tables import Facts, TableState, TableSummary
from barnabas.connect.changes.headers import CapturedTable
from barnabas.connect.clients.settings import ClientSettings
from barnabas.connect.runtime.contexts import Surroundings, TaskContext
from barnabas.connect.runtime.needs import to_create
from barnabas.connect.runtime.pipeline import Conversion, Failure, Pipeline
from barnabas.connect.runtime.plan import Plan
from barnabas.connect.runtime.secrets import Secrets
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.connect.runtime.statistics import Statistics
from barnabas.connect.runtime.threads import Runner, soon
from barnabas.protocol.acls import AclOperation
from barnabas.runtime.logging import get_logger
from barnabas.service.access.owners import OwnerRights
from barnabas.service.access.permissions import Permission, on_topic
from barnabas.service.renamed_topics import belongs_to_service

State = Literal["UNASSIGNED", "RUNNING", "PAUSED", "FAILED", "RESTARTING"]

_log: Final = get_logger(__name__)
_SKIPS_SECONDS: Final = 10.0
_FIRST_WAIT: Final = 0.3
_LONGEST_ASKED_WAIT: Final = 86_400.0


class CaptureSource(NamedTuple):
    may_signal: bool
    """Whether the task may ask it for a snapshot."""
    tables: list[CapturedTable] | None
    """None if it keeps no states."""


class Listener:
    """What a task tells its herder. The worker calls it in its own loop."""

    def tables_changed(self, summary: TableSummary | None) -> None:
        """The states of the task's tables are new."""

    def table_state(self, table: str, own: TableState) -> TableState:
        """The state that the status shows for a table of which the task says this."""
        return own

    def last_equal(self, table: str) -> int:
        """When a comparison last found it equal, in milliseconds since 1970. 0 if never."""
        return 0

    def state_changed(self, state: State, trace: str | None) -> None:
        """`trace` says why the task has failed, without secrets."""

    def topic_used(self, topic: str) -> None:
        """The task writes to this topic, or reads from it. Called for each batch."""

    def sources_of(self, topic: str) -> list[str]:
        """The connectors that are known to have used this topic."""
        return []

    async def source(self, name: str) -> CaptureSource | None:
        """None unless this connector captures tables. Raises ClientError."""
        return None

    async def signal_source(self, name: str, message: str) -> None:
        """Only a source that is running hears it. Raises ClientError."""

    def split_requested(self) -> None:
        """The connector's task configurations may be out of date."""

    async def confirm(self) -> None:
        """Raise unless the task is still this worker's to run: FatalError if it never will be again.

        It is awaited at each start, and once more after a source has fenced its predecessor (KIP-618).
        """


class Control:
    """What the herder wants of a task, and the way to wake the task's loop."""

    def __init__(self) -> None:
        self.paused = False
        self.stopping = False
        self.is_hurried = False
        """A comparison waits for the sink's next commit."""
        self.on_stop: Callable[[], None] = lambda: None
        self._woken = False
        self._waits: Final[set[trio.CancelScope]] = set()

    def wake(self) -> None:
        self._woken = not self._waits
        for scope in self._waits:
            scope.cancel()

    @contextmanager
    def until_woken(self, deadline: float = inf) -> Iterator[None]:
        """Cancel the block at the deadline or at `wake`, even one that came since the last block."""
        with trio.move_on_at(-inf if self._woken else deadline) as scope:
            self._woken = False
            self._waits.add(scope)
            try:
                yield
            finally:
                self._waits.remove(scope)

    async def wait(self, deadline: float = inf) -> None:
        with self.until_woken(deadline):
            await trio.sleep_forever()


class Attempt(Struct):
    plan: Plan
    number: int
    worker: WorkerSettings
    connect: Callable[[ClientSettings, str], Cluster]
    plugin: Any
    runner: Runner
    """Runs the plugin."""
    pipeline: Pipeline
    converting: Runner
    """Runs the pipeline."""
    control: Control
    listener: Listener
    secrets: Secrets
    statistics: Statistics
    show: Callable[[State], None]
    rights: OwnerRights
    written: set[Permission]
    """What this attempt and earlier ones have needed for their topics."""
    cluster_id: str | None
    context: TaskContext | None = None
    """Set just before the plugin's `start`."""
    facts: Callable[[], Mapping[str, Facts]] | None = None
    """Set for a sink that applies changes."""
    asked_to_stop: trio.Event = field(default_factory=trio.Event)
    _retries: int = 0
    _skips_told_at: float = -inf

    def cluster(self, settings: ClientSettings, role: str) -> Cluster:
        return self.connect(settings, f"connector-{role}-{self.plan.name}-{self.number}")

    def why_closed(self, topic: str, cluster_id: str | None = None, is_recognised: bool = False) -> str | None:
        """None if the task may read it. Only the services of the worker's own cluster count."""
        if cluster_id and self.cluster_id and cluster_id != self.cluster_id:
            return None
        return self.worker.why_closed(topic, to_write=False, trusted=self.plan.trusted, is_recognised=is_recognised)

    async def require_writable(self, topic: str) -> None:
        """To write to a missing topic creates it. Raises FatalError, AccessError and ClientError."""
        if why := self.worker.why_closed(topic, to_write=True, trusted=self.plan.trusted):
            raise FatalError(why)
        await self.rights.require([on_topic(AclOperation.WRITE, topic)])
        self.written.add(on_topic(AclOperation.WRITE, topic))
        await self._refuse_renamed(topic)
        if not await self.rights.granted(to_create(topic)):
            for settings in (self.plan.producer, self.plan.admin):
                async with self.cluster(settings, "adminclient") as cluster:
                    if isinstance((await Admin(cluster).describe_topics([topic]))[topic], BrokerError):
                        await self.rights.require([on_topic(AclOperation.CREATE, topic)])

    async def _refuse_renamed(self, topic: str) -> None:
        """A mirror's remote topic looks like its original. Like a producer, this waits for the brokers."""
        plan = self.plan
        is_mirrored = getattr(self.plugin, "carries_bytes", False) and not plan.steps
        has_own_offsets = ("offsets.storage.topic", topic) in plan.common.named_topics()
        while not is_mirrored and self.why_closed(topic, is_recognised=True):
            try:
                async with self.cluster(plan.producer, "adminclient") as cluster:
                    is_recognised = await belongs_to_service(cluster, topic, offsets=not has_own_offsets)
                    if why := self.why_closed(topic, cluster.view.cluster_id, is_recognised):
                        raise FatalError(why)
                self.recovered()
                return
            except ClientError as error:
                if not error.retriable or not await self.sleep_until(self.retry_time(RetriableError(str(error)))):
                    raise

    def surroundings(self) -> Surroundings:
        token, plan = trio.lowlevel.current_trio_token(), self.plan
        wake, split = partial(soon, token, self.control.wake), partial(soon, token, self.listener.split_requested)
        return Surroundings(
            plan.name,
            self.number,
            plan.share,
            plan.tolerant,
            self.runner,
            plan.paths.real,
            wake,
            split,
            self.why_closed,
        )

    def adopt(self, context: TaskContext) -> None:
        self.context = self.plugin.context = context
        self.control.on_stop = self.begin_to_stop
        if self.control.stopping:
            self.begin_to_stop()

    def begin_to_stop(self) -> None:
        self.asked_to_stop.set()
        if self.context is not None:
            self.context.begin_to_stop()

    def overrides(self, method: str, base: type) -> bool:
        """Whether the plugin has its own version of a method. A call of the default is not worth a change of thread."""
        return getattr(type(self.plugin), method) is not getattr(base, method)

    async def call(self, method: Callable[..., Any], *arguments: object, interruptible: bool = False) -> Any:
        self.statistics.called_at = trio.current_time()
        try:
            return await self.runner.call(method, *arguments, interruptible=interruptible)
        finally:
            self.statistics.called_at = None

    async def insist(self, method: Callable[..., Any], *arguments: object) -> bool:
        """Call until there is no RetriableError. Returns False if the task is to stop first."""
        while True:
            try:
                await self.call(method, *arguments)
            except RetriableError as error:
                if not await self.sleep_until(self.retry_time(error)):
                    return False
            else:
                self.recovered()
                return True

    async def sleep_until(self, deadline: float) -> bool:
        """Returns False as soon as the task is to stop."""
        while not self.control.stopping and trio.current_time() < deadline:
            await self.control.wait(deadline)
        return not self.control.stopping

    async def convert(self, conversion: Conversion[Any, Any]) -> None:
        """Raises RetriableError while `errors.retry.timeout` allows another try."""
        try:
            await self.converting.call(conversion.run)
        except RetriableError as error:
            timeout, since = self.plan.common.errors_retry_timeout, self.statistics.held_since
            waited = 0.0 if since is None else trio.current_time() - since
            if timeout < 0 or waited * 1000 < timeout:
                raise
            raise ConnectError(f"{error} (errors.retry.timeout is {timeout} ms)") from error

    def retry_time(self, error: RetriableError) -> float:
        """When to try again after this error."""
        now, longest = trio.current_time(), self.plan.common.errors_retry_delay_max_ms / 1000
        wait = pause_after(self._retries, _FIRST_WAIT, longest)
        if error.after is not None:
            wait = min(error.after, _LONGEST_ASKED_WAIT)
        self._retries += 1
        self.statistics.retries += 1
        if self.statistics.held_since is None:
            self.statistics.held_since = now
        self.statistics.held_by = self.secrets.scrubbed(str(error))
        self.warn("a task is held back", error, retry_in=round(wait, 1))
        return now + wait

    def recovered(self) -> None:
        self._retries, self.statistics.held_since = 0, None

    def record_failure(self, failure: Failure[Any], where: str, *, is_offset: bool = False) -> None:
        """Count and log a bad record. Raises unless the connector tolerates it. An offset shows no content."""
        common, stage = self.plan.common, failure.stage
        self.statistics.record_errors += 1
        if common.errors_log_enable:
            shown = {"record": self.secrets.scrubbed(where)} if common.errors_log_include_messages else {}
            self.warn("a record has failed", failure.error, stage=stage.name, by=stage.by.__name__, **shown)
        if not self.plan.tolerant:
            text = f"Tolerance exceeded in error handler: {stage.name} ({stage.by.__name__}): {failure.error}"
            raise ConnectError(text) from failure.error
        if not common.errors_log_enable:
            self._tell_of_skips(stage=stage.name, **({"record": where} if is_offset else {}))

    def record_drop(self, where: str) -> None:
        """A sink has left out a bad record by a setting of its own."""
        self.statistics.record_errors += 1
        self._tell_of_skips(record=where)

    def _tell_of_skips(self, **facts: str) -> None:
        """Without the error, which may quote the record."""
        if (now := trio.current_time()) >= self._skips_told_at + _SKIPS_SECONDS:
            self._skips_told_at, count = now, self.statistics.record_errors
            _log.warning("bad records are skipped", connector=self.plan.name, task=self.number, so_far=count, **facts)

    def warn(self, event: str, error: BaseException, **values: object) -> None:
        text = self.secrets.scrubbed(f"{type(error).__name__}: {error}")
        _log.warning(event, connector=self.plan.name, task=self.number, error=text, **values)
