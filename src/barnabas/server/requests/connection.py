"""One client's connection: frames in, replies out in order. `dispatch` turns the frames into requests.

The shell around `FrameReader` and `Pipeline`. The requests that one read brought are one piece of work, during which
no task runs: their handlers may do a step for all of them at once (`defer`), and their replies leave together at the
end (`outbox.py`). A single or later reply is sent directly from the call of `Request.reply`. If the socket does not
take everything, a writer task sends the rest, and exits when the queue is empty.

A client that does not read its replies, or sends half a frame, holds up only its own connection.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from math import inf
from typing import TYPE_CHECKING, Final

import msgspec
import trio

from barnabas.compiled import compiled
from barnabas.net.descriptors import SHORTAGES
from barnabas.net.frames import FrameReader, FrameTooLarge, NoMemoryForFrame
from barnabas.net.transport import Transport
from barnabas.net.wrong_protocol import HTTP_RESPONSE, foreign_protocol
from barnabas.protocol.errors import RemoteProtocolError
from barnabas.protocol.types import Part
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import ServerStatistics
from barnabas.runtime.principal import ANONYMOUS, Principal
from barnabas.server.requests.outbox import FailedSender, Outbox
from barnabas.server.requests.response_order import MAX_BYTES, MAX_IN_FLIGHT, Pipeline, Slot
from barnabas.server.timers import Timer, Timers

if TYPE_CHECKING:
    from barnabas.runtime.monitoring.connection_warnings import Complaints
    from barnabas.server.authentication.login import Logins
    from barnabas.server.quotas.limits import Account, ClientQuotas
    from barnabas.server.requests.request_memory import RequestMemory
    from barnabas.server.rights import Subject

log = get_logger(__name__)

_BEFORE_YIELD_REQUESTS: Final = 64
_BEFORE_YIELD_BYTES: Final = 4 * 1024 * 1024


class ConnectionLimits(msgspec.Struct, frozen=True):
    """Bounds of one connection. Sizes in bytes, times in seconds."""

    max_request_bytes: int = 100 * 1024 * 1024
    max_idle: float = 600.0
    max_in_flight: int = MAX_IN_FLIGHT
    max_queued_bytes: int = MAX_BYTES


class ConnectionContext(msgspec.Struct, frozen=True, eq=False):
    """The parts that all connections of a listener share. `nursery` runs their writers and async handlers.

    `handle` gets each frame. It raises RemoteProtocolError if the frame ends the connection.
    """

    listener: str
    handle: Callable[[Connection, memoryview], None]
    timers: Timers
    nursery: trio.Nursery
    statistics: ServerStatistics
    complaints: Complaints
    limits: ConnectionLimits = msgspec.field(default=ConnectionLimits())
    logins: Logins | None = None
    """The listener's users, if it has SASL."""
    quotas: ClientQuotas | None = None
    memory: RequestMemory | None = None
    """The memory budget for the requests of all listeners, if there is a limit."""
    outbox: Outbox = msgspec.field(default_factory=Outbox)
    """Shared by all listeners, because a request on one can complete requests on another."""


@compiled
class Connection:
    """`run` serves it; everything else may be called from any task of the event loop."""

    __slots__ = (
        "_begun_at",
        "_close_hooks",
        "_context",
        "_deferred",
        "_draining",
        "_frames",
        "_held",
        "_idle_timer",
        "_is_at_end",
        "_is_handling",
        "_outbox",
        "_paused",
        "_pipeline",
        "_reading",
        "_transport",
        "_unmute_timer",
        "_writing",
        "account",
        "active_at",
        "clock",
        "close_reason",
        "closed",
        "has_paused",
        "listener",
        "login",
        "open",
        "opened_at",
        "peer",
        "principal",
        "quotas",
        "software",
        "subject",
    )

    def __init__(self, transport: Transport, context: ConnectionContext, principal: Principal = ANONYMOUS) -> None:
        self.listener: Final = context.listener
        """The listener's name, as in `listeners`."""
        self.peer: Final = transport.peer
        """The client's `host:port`."""
        self.principal: Principal = principal
        """The user who has logged in."""
        self.subject: Subject | None = None
        """The user's rights, once a request has needed them."""
        self.login: Final = None if context.logins is None else context.logins.begin()
        """The client's login, if the listener has SASL."""
        self.quotas: Final = context.quotas
        self.account: Account | None = None
        """The quotas of the last request's sender, if anybody has one."""
        self.has_paused = False
        """Whether the client has sat out a pause on this connection."""
        self.software = ""
        """The client's name and version, if it has sent them with ApiVersions."""
        self.closed = False
        self.close_reason: str | None = None
        limits = context.limits
        self._context = context
        self._transport = transport
        most = limits.max_request_bytes
        self._frames = FrameReader(most if context.logins is None else min(most, context.logins.max_bytes))
        self._pipeline = Pipeline(limits.max_in_flight, limits.max_queued_bytes)
        self.open: Final = self._pipeline.open
        """A request has arrived. Its reply leaves after those of earlier requests."""
        self._close_hooks: list[Callable[[Connection], None]] = []
        self.clock: Final = trio.lowlevel.current_clock().current_time
        """Like `trio.current_time`, but at a third of the cost."""
        self.opened_at: Final = self.clock()
        self.active_at = self.opened_at
        """When bytes were last received or sent."""
        self._idle_timer: Timer = context.timers.call_at(self.active_at + limits.max_idle, self._check_idle)
        self._begun_at = inf  # when the reader began a request that is still incomplete
        self._held = 0  # bytes of `memory` held for that request
        self._paused: trio.Event | None = None  # set when the reader may resume
        self._unmute_timer: Timer | None = None
        self._reading = trio.CancelScope()
        self._outbox = context.outbox
        self._is_handling = False
        self._deferred: Callable[[], None] | None = None
        self._draining = self._is_at_end = False
        self._writing = False

    def logged_in(self, user: Principal) -> None:
        """The client has proved that it is this user, and may send larger requests from now on."""
        self.principal, self.subject, self.account = user, None, None
        self._frames.max_bytes = self._context.limits.max_request_bytes

    def on_close(self, hook: Callable[[Connection], None]) -> None:
        """Call `hook(self)` once when the connection has closed, for whatever reason. If it is closed already, call it
        at once.
        """
        if self.closed:
            hook(self)
        else:
            self._close_hooks.append(hook)

    # -- in ------------------------------------------------------------------------------------------------------

    async def run(self) -> None:
        """Serve until either side closes. Raises nothing but cancellation."""
        try:
            await self._read_and_finish()
        except OSError as error:
            self._lost(error)
        except MemoryError:
            self.starved("there is no memory for a request")
        except Exception:
            log.exception("connection failed", peer=self.peer)
            self._context.statistics.handler_failures += 1
            self._close("connection failed", cause=False)
        finally:
            self._close("the server stops", cause=False)

    async def _read_and_finish(self) -> None:
        try:
            with self._reading:
                await self._read()
        except (RemoteProtocolError, NoMemoryForFrame) as error:
            # Earlier requests are answered, as if requests were handled one after another.
            await self._finish()
            if isinstance(error, NoMemoryForFrame):
                limit = self._context.limits.max_request_bytes
                self.starved(
                    f"there is no memory for a request of {error.size} bytes, though socket.request.max.bytes allows"
                    f" {limit}: give the node more memory, or lower that setting"
                )
            elif isinstance(error, FrameTooLarge) and (protocol := foreign_protocol(error.size)) is not None:
                if protocol == "HTTP":
                    self._transport.send_nowait([HTTP_RESPONSE])
                here = "plain text" if protocol == "TLS" else "Kafka's protocol"
                self.close(f"the client speaks {protocol}; this port speaks {here} ({error})")
            else:
                self.close(str(error))
        else:
            await self._finish()

    def drain(self) -> None:
        """Read no more requests, response the open ones, and then close the connection."""
        self._reading.cancel()

    def discard_requests(self) -> None:
        """An open request will never have a reply, so no other can start. Read on only to notice the client's end."""
        self._frames.frames.clear()
        self._frames.frames = deque(maxlen=0)
        self._maybe_resume()

    async def _read(self) -> None:
        """Does the waiting. `_work` does all else."""
        frames, memory = self._frames, self._context.memory
        while not self.closed:
            try:
                if self._work():
                    await self._transport.serve(self._work)
            except (FrameTooLarge, NoMemoryForFrame):
                while frames.frames and not self.closed:  # these requests came before it
                    if self._next_must_wait():
                        await self._wait_for_room()
                    else:
                        self._handle_frames(1)
                raise
            if self._is_at_end:
                if frames.partial:
                    self.close("the client closed in the middle of a request")
                while self._pipeline.owes_receipt:
                    await self._wait_for_room()
                self._close("closed by the client", cause=False)
            elif not self._pipeline.may_read() or self._next_must_wait():
                await self._wait_for_room()
            elif memory is not None and frames.target is not None and not self._held and not frames.frames:
                size = frames.begun_bytes
                await memory.take(size)
                self._held = size
            else:
                await trio.lowlevel.checkpoint()

    @compiled
    def _work(self) -> bool:
        """Read and handle requests. Returns True if the socket is empty, and False to wait for anything else."""
        reader, requests, size = self._frames, _BEFORE_YIELD_REQUESTS, _BEFORE_YIELD_BYTES
        frames = reader.frames
        while requests > 0 and size > 0 and not self.closed and self._pipeline.may_read():
            if not frames:
                if reader.target is not None and self._context.memory is not None and not self._held:
                    return False
                try:
                    count = reader.receive_nowait(self._transport)
                except BlockingIOError:
                    return True
                if not count:
                    self._is_at_end = True
                    return False
                size -= count
                self.active_at = self.clock()
                if reader.target is None:
                    self._begun_at = inf
                elif self._begun_at == inf:
                    self._begun_at = self.active_at
            if frames:
                if not self._pipeline.may_start(frames[0]):
                    return False
                requests -= self._handle_frames(requests)
                if self._held and reader.target is None:
                    self._give_back()
            if reader.drained and not frames:
                reader.drained = False
                return not self.closed
        return False

    @compiled
    def _handle_frames(self, most: int) -> int:
        """Handle up to `most` frames, and at least one, as one piece of work. Returns their number."""
        frames, handle, outbox, pipeline = self._frames.frames, self._context.handle, self._outbox, self._pipeline
        outbox.is_open = self._is_handling = True
        try:
            handle(self, frames.popleft())
            count = 1
            while frames and count < most and pipeline.may_read() and pipeline.may_start(frames[0]) and not self.closed:
                handle(self, frames.popleft())
                count += 1
        finally:
            self._is_handling = False
            try:
                if self._deferred is not None:
                    self.catch_up()
            finally:
                outbox.is_open = False
                if outbox.senders:
                    outbox.send()
        return count

    @compiled
    def has_next_request(self) -> bool:
        """Whether another request has arrived already, so that `defer` may pay."""
        return bool(self._frames.frames)

    @compiled
    def defer(self, step: Callable[[], None]) -> None:
        """Let a handler do `step` once for a series of requests, instead of once for each.

        The series ends with the last request that may start now (`Request.admit_same_api`). So only that handler runs
        in the meantime. A request that was held back belongs to no series, and its step is done at once.
        """
        if self._is_handling:
            self._deferred = step
        else:
            step()

    @compiled
    def catch_up(self) -> None:
        """Do the deferred step now, if there is one."""
        step = self._deferred
        if step is not None:
            self._deferred = None
            step()

    def _next_must_wait(self) -> bool:
        frames = self._frames.frames
        return bool(frames) and not self._pipeline.may_start(frames[0])

    def mute(self, seconds: float) -> None:
        """Read no requests for this many seconds, because the client has used more than its quota."""
        timer, until = self._unmute_timer, trio.current_time() + seconds
        if timer is not None:
            if timer.deadline >= until:
                return
            timer.cancel()
        self._pipeline.is_muted = True
        self._unmute_timer = self._context.timers.call_at(until, self._unmute)

    def _unmute(self) -> None:
        self._unmute_timer = None
        self._pipeline.is_muted = False
        self.has_paused = True
        self._maybe_resume()

    def spawn(self, run: Callable[..., Awaitable[object]], *args: object) -> None:
        """Run an async handler. It keeps running even if this connection closes."""
        self._context.nursery.start_soon(run, *args)

    # -- out -----------------------------------------------------------------------------------------------------

    @compiled
    def complete(self, slot: Slot, parts: list[Part]) -> None:
        """Send the reply to an open request when its turn comes. No parts means that no reply is sent."""
        pipeline = self._pipeline
        if self._frames.frames or not pipeline.complete_alone(slot, parts):
            if pipeline.complete(slot, parts) or self._paused is not None:
                self._outbox.add(self)
            return
        try:  # no other reply can leave with this one, so it passes the queues
            count = self._transport.send_nowait(parts)
        except (OSError, MemoryError) as error:
            self._outbox.add(FailedSender(self._lost, error))
            return
        self.active_at = self.clock()
        if count < slot.size:
            pipeline.keep_rest(slot, count)
            self._write_later()
        if self._paused is not None:
            self._maybe_resume()

    def _write_later(self) -> None:
        if not self._writing:
            self._writing = True
            self._context.nursery.start_soon(self._write)

    @compiled
    def send_replies(self) -> None:
        """Send the replies whose turn has come."""
        if not self._writing and not self.closed:
            try:
                self._send()
            except (OSError, MemoryError) as error:
                self._lost(error)
                return
            if self._pipeline.queue.size:
                self._write_later()
        if self._paused is not None:
            self._maybe_resume()

    @compiled
    def _send(self) -> None:
        """Send until nothing is left or the socket is full."""
        pipeline = self._pipeline
        queue = pipeline.queue
        while queue.size:
            parts = queue.head()
            count = self._transport.send_nowait(parts)
            pipeline.sent(count)
            self.active_at = self.clock()
            if queue.size and count < sum(map(len, parts)):
                return

    async def _write(self) -> None:
        try:
            while self._pipeline.queue.size and not self.closed:
                await self._transport.wait_writable()
                self._send()
                self._maybe_resume()
        except (OSError, MemoryError) as error:
            self._lost(error)
        finally:
            self._writing = False

    async def _wait_for_room(self) -> None:
        self._paused = trio.Event()
        await self._paused.wait()
        self._paused = None
        await trio.lowlevel.checkpoint_if_cancelled()  # the reply that made room may have come with `drain`
        if self._begun_at < inf:
            self._begun_at = trio.current_time()

    def _maybe_resume(self) -> None:
        if self._paused is not None and (self._pipeline.idle if self._draining else self._pipeline.may_read()):
            self._paused.set()

    async def _finish(self) -> None:
        """The reader was told to drain: wait until the last reply is out."""
        self._draining = True
        while not self._pipeline.idle and not self.closed:
            await self._wait_for_room()

    def warn(self, event: str, reason: str, **values: object) -> None:
        """Log a client's mistake. Repeated warnings are suppressed."""
        self._context.complaints.warn(event, reason=reason, peer=self.peer, listener=self.listener, **values)

    # -- the end -------------------------------------------------------------------------------------------------

    def close(self, reason: str) -> None:
        """Close at once because of what the client sent or did, and log the reason. May be called again."""
        self._close(reason, cause=True)

    def hang_up(self, reason: str) -> None:
        """Close so that the client connects again. Nobody is at fault, so there is no warning."""
        self._close(reason, cause=False)

    def handler_failed(self, reason: str) -> None:
        """Close because of a bug of ours."""
        self._context.statistics.handler_failures += 1
        self.close(reason)

    def _lost(self, error: OSError | MemoryError) -> None:
        if isinstance(error, MemoryError) or error.errno in SHORTAGES:
            self.starved(f"there is no memory to send responses or to receive requests ({error})")
        else:
            self._close(f"connection lost: {error.strerror or error}", cause=False)

    def starved(self, reason: str) -> None:
        """Close because this node lacks memory. Other connections stay open, because they may need less."""
        if not self.closed:
            self._context.statistics.out_of_memory += 1
            log.error(
                "connection closed", reason=reason, peer=self.peer, software=self.software, listener=self.listener
            )
            self._close(reason, cause=False)

    def _give_back(self) -> None:
        if self._held and self._context.memory is not None:
            held, self._held = self._held, 0
            self._context.memory.give_back(held)

    def _check_idle(self) -> None:
        """Close an idle connection, and also one that is too slow to complete its login or a request."""
        now, max_idle = trio.current_time(), self._context.limits.max_idle
        if self.login is not None and not self.login.is_done:
            self.close(f"no login within {max_idle:g} s")
        elif self._begun_at + max_idle <= now and self._paused is None:
            self.close(f"a request did not arrive whole within {max_idle:g} s")
        waits_for_us = not self._pipeline.idle and self._pipeline.queue.size == 0
        if self.active_at + max_idle <= now and not waits_for_us:
            self._close(f"idle for {max_idle:g} s", cause=False)
        else:
            due = now if waits_for_us else self.active_at
            self._idle_timer = self._context.timers.call_at(due + max_idle, self._check_idle)

    def _close(self, reason: str, *, cause: bool) -> None:
        if self.closed:
            return
        self.closed = True
        self.close_reason = reason
        if cause:
            self._context.statistics.closed_for_cause += 1
            self.warn("connection closed", reason, software=self.software)
        if self._outbox.is_open and not self._writing:
            with suppress(OSError, MemoryError):  # replies from before the reason to close
                self._send()
        self._transport.close()
        self._idle_timer.cancel()
        if self._unmute_timer is not None:
            self._unmute_timer.cancel()
        self._give_back()
        self._pipeline.abandon()
        if self._paused is not None:
            self._paused.set()
        self._reading.cancel()
        for hook in self._close_hooks:
            try:
                hook(self)
            except Exception:
                log.exception("close hook failed", peer=self.peer)
        self._close_hooks.clear()
