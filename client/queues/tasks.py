"""The tasks behind a share consumer: heartbeats, metadata, and the requests to the leaders. The shell of the cores."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from math import inf
from typing import Final

import trio

from barnabas.client.callers.outputs import Outputs
from barnabas.client.callers.signals import hold_commits
from barnabas.client.cluster import TOPIC_TIMEOUT, Cluster
from barnabas.client.coordinator import COORDINATOR_MOVED, Coordinator, CoordinatorKind
from barnabas.client.errors import ClientClosed, ClientError, RecordsDropped, TimedOut, check
from barnabas.client.metadata import Node
from barnabas.client.network.connection import ClientConnection, ConnectionLost
from barnabas.client.queues.acquiring import Acquiring
from barnabas.client.queues.leases import ACCEPT
from barnabas.client.queues.member import ShareMember, no_share_groups
from barnabas.client.queues.session import Exchange
from barnabas.client.retries import next_round, retry_pause
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages.share_acknowledge import ShareAcknowledgeResponse
from barnabas.protocol.messages.share_fetch import ShareFetchRequest, ShareFetchResponse
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatResponse

_log: Final = logging.getLogger("barnabas.client")
_HEARTBEAT_TIMEOUT: Final = 10.0
_FAREWELL_TIMEOUT: Final = 2.0
_LOG_INTERVAL: Final = 1.0
_FIRST_VERSION_WITH_RENEWAL: Final = 2


class SessionLost(ClientError):
    """The connection to a broker broke, and the broker has released its records."""

    retriable = True


class ShareTasks:
    """`arrived` is called when there are records or an error for the user."""

    def __init__(
        self, cluster: Cluster, member: ShareMember, acquiring: Acquiring, arrived: Callable[[], None]
    ) -> None:
        self._cluster: Final = cluster
        self._member: Final = member
        self._acquiring: Final = acquiring
        self._arrived: Final = arrived
        self._coordinator: Final = Coordinator(cluster, CoordinatorKind.GROUP, member.group)
        self._purpose: Final = cluster.own_purpose("share", lasting=True)
        self._connections: Final[dict[int, ClientConnection]] = {}
        self._work = trio.Event()
        self._progressed = trio.Event()
        self._heartbeats: Final = trio.CancelScope()
        self._commits = 0
        self._is_refreshing = False
        self._refreshes = 0
        self._log_at = -inf
        self.outputs: Final = Outputs()
        self.missing: list[str] = []
        """The topics that did not exist at the last look."""
        self.failure: ClientError | None = None
        """Why the consumer cannot go on."""

    def start(self, nursery: trio.Nursery) -> None:
        """The tasks run until the nursery is cancelled."""
        nursery.start_soon(self._keep_membership)
        nursery.start_soon(self._warn_of_missing_topics)
        nursery.start_soon(self._drive, nursery)

    def wake(self) -> None:
        """There may be something to send."""
        self._work.set()

    async def commit(self) -> None:
        """Wait for the responses to all acknowledgements so far. Raises AcknowledgementFailed."""
        held = self._acquiring.held
        due = [(session, session.rounds_due) for session in held.sessions.values()]
        failures = held.to_commit.copy()
        held.readers.append(failures)
        self._commits += 1
        try:
            self.wake()
            await trio.lowlevel.checkpoint()
            while any(session.rounds < rounds for session, rounds in due):
                await self._progressed.wait()
        finally:
            self._commits -= 1
            held.readers.remove(failures)
        held.to_commit.take()
        if (error := failures.take()) is not None:
            raise error

    async def close(self, timeout_seconds: float) -> None:
        """Send the last acknowledgements, end the sessions, and leave the group, even if cancelled."""
        self._acquiring.is_closing = True
        self._heartbeats.cancel()
        self.wake()
        with trio.CancelScope(shield=True):
            with trio.move_on_after(timeout_seconds):
                while not self._acquiring.is_done:
                    await self._progressed.wait()
            for session in self._acquiring.held.sessions.values():
                self._end_session(session.node, ClientClosed("the consumer closed before the broker answered"))
            self._log_news(inf)
            self.outputs.close()
            if self._member.may_be_known and self.failure is None:
                # Without this, the group drops the member after its session timeout.
                with trio.move_on_after(_FAREWELL_TIMEOUT), suppress(ClientError, ConnectionLost):
                    farewell = self._member.farewell()
                    await self._coordinator.ask(farewell, ShareGroupHeartbeatResponse, lambda r: r.error_code)

    # -- the group -----------------------------------------------------------------------------------------------

    async def _keep_membership(self) -> None:
        with self._heartbeats:
            try:
                while True:
                    pause = await self._beat()
                    await trio.sleep(pause)
            except ClientError as error:
                self._fail(error)

    def _fail(self, error: ClientError) -> None:
        self.failure = error
        self._heartbeats.cancel()
        self._member.assigned = []
        self._acquiring.assign({})
        self._arrived()

    async def _beat(self) -> float:
        """Returns the seconds until the next heartbeat."""
        member, jitter = self._member, self._cluster.rng.random()
        try:
            connection = await self._coordinator.connection()
            if connection.versions_of(ApiKey.SHARE_GROUP_HEARTBEAT) is None:
                raise no_share_groups(member.group)
            response = await self._coordinator.request(
                member.heartbeat(), ShareGroupHeartbeatResponse, timeout_seconds=_HEARTBEAT_TIMEOUT
            )
        except (ConnectionLost, TimedOut) as error:
            if isinstance(error, TimedOut):
                if not self._cluster.has_responded:
                    raise
                _log.warning("share group %s has no coordinator now; trying again: %s", member.group, error)
            self._coordinator.forget()
            return member.on_no_response(jitter)
        if response.error_code in COORDINATOR_MOVED:
            self._coordinator.forget()
        pause = member.on_response(response, jitter)
        if response.assignment is not None:
            self._acquiring.assign(member.partitions(self._cluster.view))
            self.wake()
        return pause

    async def _warn_of_missing_topics(self) -> None:
        """The coordinator accepts any name, so a typo would look like an empty queue."""
        view, topics = self._cluster.view, set(self._member.topics)
        while True:
            await trio.sleep_until(next_round(trio.current_time(), TOPIC_TIMEOUT))
            if unassigned := sorted(topics - {name for name, _ in self._acquiring.assigned.values()}):
                try:
                    await self._cluster.refresh(unassigned)
                except ClientError:  # the heartbeats report a cluster that does not respond
                    continue
            known, self.missing = self.missing, [name for name in unassigned if not view.has_partitions(name)]
            for name in self.missing:
                if name not in known:
                    _log.warning("share group %s: topic %s does not exist; waiting for it", self._member.group, name)

    async def _refresh(self) -> None:
        try:
            await self._cluster.refresh(self._member.topics)
        except ClientError as error:
            if not error.retriable:
                self._acquiring.error = error
                self._arrived()
        self._acquiring.assign(self._member.partitions(self._cluster.view))
        self.wake()
        await trio.sleep(retry_pause(self._refreshes, self._cluster.rng.random()))
        self._refreshes += 1
        self._is_refreshing = False
        self.wake()

    # -- the leaders ---------------------------------------------------------------------------------------------

    async def _drive(self, nursery: trio.Nursery) -> None:
        acquiring = self._acquiring
        while True:
            self._work = trio.Event()
            now = trio.current_time()
            for exchange in acquiring.drain(now, hurry=self._commits > 0):
                nursery.start_soon(self._exchange, exchange)
            if not acquiring.lacks_leaders and len(acquiring.assigned) == len(self._member.assigned):
                self._refreshes = 0
            elif not self._is_refreshing:
                self._is_refreshing = True
                nursery.start_soon(self._refresh)
            self._log_news(now)
            with trio.move_on_at(min(acquiring.next_deadline(now), self._log_at if self._log_at > now else inf)):
                await self._work.wait()

    def _log_news(self, now: float) -> None:
        while self._acquiring.warnings:
            _log.warning("share group %s: %s", self._member.group, self._acquiring.warnings.pop(0))
        if now >= self._log_at and (error := self._acquiring.held.to_log.take()) is not None:
            _log.warning("share group %s: %s", self._member.group, error)
            self._log_at = now + _LOG_INTERVAL

    async def _exchange(self, exchange: Exchange) -> None:
        await hold_commits()
        node, request = exchange.node, exchange.request
        session = self._acquiring.held.sessions[node.id]
        response: ShareFetchResponse | ShareAcknowledgeResponse
        try:
            if any(ACCEPT in each.of_records.values() for each in exchange.outcomes.values()):
                await self.outputs.delivered(self._cluster.request_timeout)
            if session.sent is not exchange:
                return
            connection = self._connections.get(node.id) or await self._connect(node)
            exchange.asked_at = trio.current_time()
            if isinstance(request, ShareFetchRequest):
                response = await self._cluster.request(connection, request, ShareFetchResponse)
                has_records = any(p.records for topic in response.responses for p in topic.partitions)
                self._cluster.silence.fetched(connection, has_records=has_records)
            else:
                response = await self._cluster.request(connection, request, ShareAcknowledgeResponse)
            check(response.error_code, f"share group {self._member.group}", response.error_message)
        except (ConnectionLost, ClientError) as error:
            if isinstance(error, RecordsDropped):
                self._fail(error)
            if session.sent is exchange:
                self._end_session(node, error if isinstance(error, ClientError) else SessionLost(str(error)))
        else:
            if session.sent is exchange:
                self._acquiring.on_response(exchange, response, trio.current_time())
                self._progress()

    async def _connect(self, node: Node) -> ClientConnection:
        connection = await self._cluster.to(node, purpose=self._purpose)
        if self._acquiring.is_closing:
            connection.close()
            raise ClientClosed("the consumer is closing")
        versions = connection.versions_of(ApiKey.SHARE_ACKNOWLEDGE)
        if versions is None:
            raise no_share_groups(self._member.group)
        self._acquiring.held.sessions[node.id].can_renew = versions[1] >= _FIRST_VERSION_WITH_RENEWAL
        self._connections[node.id] = connection
        connection.on_close(lambda closed: self._closed(node, closed))
        return connection

    def _closed(self, node: Node, connection: ClientConnection) -> None:
        if self._connections.get(node.id) is connection:
            self._end_session(node, SessionLost(f"{connection.address}: {connection.close_reason}"))

    def _end_session(self, node: Node, reason: ClientError) -> None:
        """Closing the connection makes the broker release the session's records at once."""
        if (connection := self._connections.pop(node.id, None)) is not None:
            connection.close()
        self._acquiring.failed(node, reason, trio.current_time())
        self._progress()

    def _progress(self) -> None:
        self._work.set()
        self._progressed.set()
        self._progressed = trio.Event()
        self._arrived()
