"""Hands the resources of one kind to its reconciler, and deals with finalizers, pauses and failures."""

import random
from collections import Counter
from collections.abc import Callable
from typing import Any, Final

import trio

from barnabas.backoff import pause_after
from barnabas.client.errors import ClientError
from barnabas.kube.api.errors import ApiError, Conflict, NotFound, NotOurs
from barnabas.kube.api.objects import GROUP, Key, Object, annotations_of, cluster_of, key_of, seconds_of
from barnabas.kube.runtime.kinds import Condition, NotReady, Outcome, Refused
from barnabas.kube.runtime.queue import Queue
from barnabas.kube.runtime.reconciler import Reconciler
from barnabas.kube.runtime.reports import Reports
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Histogram

log = get_logger(__name__)

FINALIZER: Final = f"{GROUP}/cleanup"
PAUSE: Final = f"{GROUP}/pause-reconciliation"
CLEANUP_SECONDS: Final = 600
_CLEANUP_SECONDS_AFTER_START: Final = 60
_LAST_TRY_SECONDS: Final = 10
_LONGEST_PAUSE: Final = 30
_QUIET_CONFLICTS: Final = 3
_REASONS: Final = {NotOurs: "NameTaken", ApiError: "KubernetesError", ClientError: "KafkaError", OSError: "Unreachable"}
_PAUSED: Final = Outcome[Any](
    ready=False,
    reason="ReconciliationPaused",
    message="an annotation pauses this resource",
    conditions=[Condition("ReconciliationPaused", True, "Annotated")],
)


class Driver:
    def __init__(
        self, reconciler: Reconciler[Any, Any], reports: Reports, cached: Callable[[Key], Object | None]
    ) -> None:
        self.reconciler: Final = reconciler
        self.queue: Final = Queue(self._lane_of)
        self.results: Final[Counter[str]] = Counter()
        self.durations: Final = Histogram()
        self._kind = reconciler.kind
        self._context = reconciler.context
        self._reports = reports
        self._cached = cached
        self._failures: Counter[Key] = Counter()
        self._wakeup = trio.Event()
        self._started = 0.0

    def wake(self, key: Key, *, urgent: bool = False) -> None:
        if urgent:
            self._failures.pop(key, None)
        self.queue.add(key, urgent=urgent)
        self._wakeup.set()

    async def run(self) -> None:
        self._started = self._context.now()
        async with trio.open_nursery() as nursery:
            while True:
                self._wakeup = trio.Event()
                for key in self.queue.take(trio.current_time()):
                    nursery.start_soon(self._turn, key)
                with trio.move_on_at(self.queue.next_deadline()):
                    await self._wakeup.wait()

    def _lane_of(self, key: Key) -> tuple[str, str]:
        item = self._cached(key)
        return key.namespace, (cluster_of(item) if item else None) or key.name

    async def _turn(self, key: Key) -> None:
        began, again_at = trio.current_time(), None
        if (item := self._cached(key)) is None:
            self._failures.pop(key, None)
        else:
            try:
                pause = await self._reconcile_once(item)
            except Exception as error:  # noqa: BLE001 - it goes into the status, and must not stop other resources
                pause = await self._fail(item, _cause(error))
            self.durations.observe(trio.current_time() - began)
            again_at = trio.current_time() + min(pause, self.reconciler.interval * random.uniform(0.75, 1))
        self.queue.done(key, again_at)
        self._wakeup.set()

    async def _reconcile_once(self, cached: Object) -> float:
        """Returns the seconds until the next reconciliation."""
        if (item := await self._reports.fresh(cached)) is None:
            return self.reconciler.interval
        if "deletionTimestamp" in item["metadata"]:
            await self._finalize(item)
            return self.reconciler.interval
        outcome = _PAUSED
        if not _is_paused(item):
            with trio.fail_after(self.reconciler.time_limit):
                try:
                    resource = self._kind.parse(item)
                except Refused as refusal:
                    outcome = await self.reconciler.reconcile_invalid(item, refusal)
                else:
                    if (wanted := self.reconciler.needs_cleanup(resource)) != _has_finalizer(item):
                        resource = self._kind.parse(item := await self._set_finalizer(item, wanted))
                    outcome = await self.reconciler.reconcile(resource)
        await self._reports.conclude(item, outcome, failed=False)
        self._failures.pop(key_of(item), None)
        self.results["ready" if outcome.ready else "waiting"] += 1
        return self.reconciler.interval if outcome.again_after is None else outcome.again_after

    async def _fail(self, item: Object, error: Exception) -> float:
        key = key_of(item)
        self._failures[key] += 1
        failures = self._failures[key]
        if isinstance(error, Conflict) and failures <= _QUIET_CONFLICTS:
            self.results["conflict"] += 1
            return 0.1 * failures
        self.results["refused" if isinstance(error, Refused) else "failed"] += 1
        reason, message = _explain(item, error)
        try:
            await self._reports.conclude(item, Outcome(ready=False, reason=reason, message=message), failed=True)
        except ApiError as unsaved:
            log.warning("cannot write a status", reason=str(unsaved), status=message)
        else:
            if isinstance(error, Refused) and "deletionTimestamp" not in item["metadata"]:
                return self.reconciler.interval
        return pause_after(failures, 0.5, _LONGEST_PAUSE) * random.uniform(0.75, 1)

    async def _finalize(self, cached: Object) -> None:
        # A cleanup may delete data, so it never goes by the cache.
        item = await self._context.api.get(self._kind.type, *key_of(cached))
        if item is None or "deletionTimestamp" not in item["metadata"] or not _has_finalizer(item):
            return
        if why := "the resource is paused" if _is_paused(item) else await self._clean_up(item):
            self.results["abandoned"] += 1
            await self._reports.event(item, "CleanupAbandoned", f"deleted without its cleanup: {why}", warning=True)
        try:
            await self._set_finalizer(await self._reports.fresh(item) or item, False)
        except NotFound:
            return

    async def _clean_up(self, item: Object) -> str | None:
        """Raises while there is time for another try. After that, returns why the cleanup failed."""
        deleted = seconds_of(item["metadata"]["deletionTimestamp"])
        left = max(deleted + CLEANUP_SECONDS, self._started + _CLEANUP_SECONDS_AFTER_START) - self._context.now()
        if (spec := self.reconciler.cleanup_spec) is not None:
            item = {**item, "spec": spec}
        try:
            with trio.fail_after(min(self.reconciler.time_limit, max(left, _LAST_TRY_SECONDS))):
                if self.reconciler.needs_cleanup(resource := self._kind.parse(item)):
                    await self.reconciler.clean_up(resource)
        except Exception as error:
            if left > 0:
                raise
            return _explain(item, _cause(error))[1]
        return None

    async def _set_finalizer(self, item: Object, wanted: bool) -> Object:
        others = [name for name in item["metadata"].get("finalizers") or () if name != FINALIZER]
        metadata = {
            "finalizers": [*others, FINALIZER] if wanted else others,
            "resourceVersion": item["metadata"]["resourceVersion"],
        }
        return await self._context.api.patch(self._kind.type, *key_of(item), {"metadata": metadata})


def _has_finalizer(item: Object) -> bool:
    return FINALIZER in (item["metadata"].get("finalizers") or ())


def _is_paused(item: Object) -> bool:
    annotations = annotations_of(item)
    return annotations.get(PAUSE, annotations.get("strimzi.io/pause-reconciliation", "")).lower() == "true"


def _cause(error: Exception) -> Exception:
    return _cause(error.exceptions[0]) if isinstance(error, ExceptionGroup) else error


def _explain(item: Object, error: Exception) -> tuple[str, str]:
    if isinstance(error, NotReady):
        return error.reason, str(error)
    if isinstance(error, trio.TooSlowError):
        return "TimedOut", "a step took too long, and was cancelled"
    for known, reason in _REASONS.items():
        if isinstance(error, known):
            return reason, str(error)
    log.error("reconciler crashed", kind=item["kind"], resource=str(key_of(item)), exc_info=error)
    return "InternalError", f"{type(error).__name__} in the operator; its log has the traceback"
