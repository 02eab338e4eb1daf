"""The driver of the controller core: quorum, requests and timers in, appends and replies out.

The quorum reports the leader and the committed records. A new leader is the active controller once it has replayed all
earlier epochs. Then requests are decided, the decisions are appended, and the replies are sent when they are committed.
Timed decisions take the same path.

If an invariant breaks in a decision, or while it is replayed, this node resigns, because another one may do better. If
it breaks while committed records are replayed, every node has the same problem, and the process exits.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import inf
from typing import TYPE_CHECKING, Any, Final

import trio
from msgspec.structs import replace

from barnabas.controller.controller import Controller, Decision, FellSilent
from barnabas.controller.events import log_balancer, log_broker_changes, log_feature_raise, log_unclean_elections
from barnabas.controller.features import FeatureRaise
from barnabas.controller.forwarded import handle_once
from barnabas.controller.partitions.balancer import BalancerDecision
from barnabas.controller.policy.verdicts import Verdicts
from barnabas.controller.record_log import QuorumLog, RecordLog
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.mutation_quota import MutationQuota
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import MetadataRecord, decode_record
from barnabas.protocol.error_replies import error_reply
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.message import RequestMessage, ResponseMessage
from barnabas.protocol.types import ZERO_UUID
from barnabas.replicated.runtime import Result, Runtime
from barnabas.runtime.environment import wall_clock_ms
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Histogram
from barnabas.runtime.principal import ANONYMOUS, Principal
from barnabas.server.due_decisions import DueDecisions
from barnabas.server.requests.apis import UNDER_POLICY
from barnabas.server.requests.throttling import ask_to_pause
from barnabas.server.settings.unusable_settings import unusable_settings

if TYPE_CHECKING:
    from barnabas.controller.policy.gate import PolicyGate
    from barnabas.server.quorum.committed_batch import CommittedBatch
    from barnabas.server.quorum.driver import LeaderInfo
    from barnabas.server.timers import TimerSource

log = get_logger(__name__)

Reply = Callable[[ResponseMessage], None]


class ControllerDriver:
    """Everything is called from one event loop."""

    def __init__(
        self,
        controller: Controller,
        quorum: QuorumLog,
        timers: TimerSource,
        formatted: Sequence[bytes] = (),
        clock_ms: Callable[[], int] = wall_clock_ms,
        mutations: MutationQuota | None = None,
        gate: PolicyGate | None = None,
    ) -> None:
        """`formatted`: the records with which a new cluster was formatted."""
        self._clock_ms: Final = clock_ms
        self.controller: Final = controller
        self.runtime: Final[Runtime[MetadataRecord]] = Runtime(
            controller, RecordLog(quorum), not_leader=_not_controller
        )
        self.latency: Final = Histogram()
        """Seconds from a request to its reply."""
        self.gate: Final = gate
        self._quorum = quorum
        self._due: Final = DueDecisions(timers, trio.current_time, self._next_deadline, self._decide_what_is_due)
        self._formatted = formatted
        self._mutations: Final = mutations or MutationQuota()
        self._active = False

    @property
    def active(self) -> bool:
        """Whether this is the active controller."""
        return self.runtime.leading

    # -- from the quorum -------------------------------------------------------------------------------------------

    def on_leader_change(self, leader: LeaderInfo | None, epoch: int) -> None:
        """There is a new epoch or a new leader.

        If this node is the leader, it gets the call only after it has replayed all earlier records.
        """
        self._depose()
        if leader is not None and leader.id == self.controller.state.config.node_id:
            log.info("controller active", epoch=epoch, image=str(self.controller.image))
            self.runtime.lead(epoch)
            self._active = True
            formatted = [decode_record(value) for value in self._formatted]
            self._decide(lambda: self.controller.activate(trio.current_time(), formatted), _log_refusal)
            for line in unusable_settings(self.controller.image.configs):
                log.error("setting cannot be used", reason=line)

    def on_commit(self, batches: Sequence[CommittedBatch]) -> None:
        """The next batches are committed. This node has already replayed those that it decided itself."""
        news = [batch for batch in batches if batch.records and batch.last_offset > self.runtime.replayed_offset]
        if news:
            records = [decode_record(value) for batch in news for value in batch.records]
            self.runtime.replay_committed(records, news[-1].last_offset, news[-1].epoch)
        if batches:
            self.runtime.commit(batches[-1].last_offset)

    def restore(self, image: MetadataImage) -> None:
        """Load the image of a snapshot, which ends after everything that this node has replayed."""
        self.controller.restore(image)
        self.runtime.restored(image.offset)

    def _depose(self) -> None:
        if self._active:
            log.info("controller inactive", offset=self.runtime.committed_offset)
            self._active = False
            self.controller.deactivate()
            self.runtime.resign(_not_controller())
            self._due.stop()

    # -- requests ----------------------------------------------------------------------------------------------------

    def submit(
        self,
        request: RequestMessage,
        version: int,
        reply: Reply,
        request_id: bytes = ZERO_UUID,
        principal: Principal = ANONYMOUS,
        client_id: str = "",
        *,
        is_forwarded: bool = False,
    ) -> None:
        """Decide a request. `reply` gets the response once it is committed, or the error in the API's own format.

        If a forwarded request has an id, it is carried out only once, however often it arrives.
        """
        started = trio.current_time()
        quotas = self.controller.image.quotas
        mutations = self._mutations.of_request(quotas, principal.name, client_id, request.API_KEY, version, started)
        context = RequestContext(version, started, principal, self._clock_ms(), mutations, is_forwarded=is_forwarded)

        def decide(context: RequestContext) -> Decision:
            return handle_once(self.controller, request_id, request, context, self._quorum.end_offset)

        def done(outcome: ResponseMessage | WireError) -> None:
            self.latency.observe(trio.current_time() - started)
            if isinstance(outcome, WireError):
                outcome = error_reply(request, version, outcome.code, outcome.message)
            if mutations.pause > 0:
                ask_to_pause(outcome, round(1000 * mutations.pause))
            reply(outcome)

        if self.gate is None or request.API_KEY not in UNDER_POLICY:
            self._decide(lambda: decide(context), done)
        else:
            verdicts = Verdicts(principal)
            judged = replace(context, policy=verdicts)
            self.gate.admit(verdicts, lambda: self._attempt(lambda: decide(judged), verdicts, done))

    def _attempt(self, decide: Callable[[], Decision], verdicts: Verdicts, done: Callable[[Any], None]) -> None:
        """Make the decision, unless it needs more verdicts."""

        def judged() -> Decision:
            try:
                decision = decide()
                # Handlers judge item by item, but the items of a request can add up to something else.
                verdicts.check(self.controller.state, decision.records)
            except WireError:
                if not verdicts.open:
                    raise
            else:
                if not verdicts.open:
                    return decision
            return Result([], None, waits=False)

        def ended(outcome: object) -> None:
            if outcome is not None:
                verdicts.open.clear()
                done(outcome)

        self._decide(judged, ended)

    def heartbeat_connection_closed(self, broker_id: int, broker_epoch: int) -> None:
        """The connection with this broker's heartbeats has closed."""
        self.controller.heartbeat_connection_closed(broker_id, broker_epoch, trio.current_time())
        self._due.reschedule()

    def fetched(self, node_id: int) -> None:
        """A node has fetched from the metadata log."""
        if self._active:
            self.controller.state.suspicions.fetched(node_id, trio.current_time())
            self._due.reschedule()

    # -- time ----------------------------------------------------------------------------------------------------------

    def _decide(self, decide: Callable[[], Decision], done: Callable[[Any], None]) -> None:
        before = self.controller.image
        try:
            self.runtime.submit(decide, done)
        except Exception as error:
            log.critical("controller cannot go on", exc_info=error, image=str(self.controller.image))
            self._depose()
            self._quorum.resign()
            done(_not_controller())
        else:
            log_broker_changes(before.cluster, self.controller.image.cluster)
            log_unclean_elections(self.controller.unclean, self.controller.image)
            self.controller.unclean.clear()
            self._due.reschedule()

    def _next_deadline(self) -> float:
        return self.controller.next_deadline() if self.active else inf

    def _decide_what_is_due(self) -> bool:
        refused: list[WireError] = []

        def done(outcome: object) -> None:
            if isinstance(outcome, WireError):
                refused.append(outcome)
            elif isinstance(outcome, BalancerDecision):
                log_balancer(outcome)
            elif isinstance(outcome, FeatureRaise):
                log_feature_raise(outcome)
            elif isinstance(outcome, FellSilent):
                log.warning("neither this controller nor its peers hear a broker", broker=outcome.broker_id)

        self._decide(lambda: self.controller.handle_deadline(trio.current_time(), self._clock_ms()), done)
        if refused and self.active:
            _log_refusal(refused[0])
        return not refused


def _not_controller() -> WireError:
    return WireError(ErrorCode.NOT_CONTROLLER, "This is not the active controller.")


def _log_refusal(outcome: object) -> None:
    if isinstance(outcome, WireError) and outcome.code != ErrorCode.NOT_CONTROLLER:
        log.error("decision refused", reason=str(outcome))
