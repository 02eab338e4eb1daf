"""All listeners of a process: they accept connections, enforce the connection limits, and close the connections at
shutdown.

Listeners may come and go while the process runs. A new listener opens before its address is advertised. A removed
listener stops accepting, and its connections close once their open requests are answered.
"""

from __future__ import annotations

import socket
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

import trio
from msgspec.structs import replace

from barnabas.metadata.users import UsersImage
from barnabas.net.addresses import host_of
from barnabas.net.transport import BACKLOG, Listener, Network, Transport
from barnabas.runtime.accept_errors import AcceptTrouble
from barnabas.runtime.environment import wall_clock_ms
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.connection_warnings import Complaints
from barnabas.runtime.monitoring.metrics import ServerStatistics
from barnabas.runtime.principal import ANONYMOUS
from barnabas.runtime.settings.endpoints import ListenerAddress, advertised_listeners, inter_broker_listener, listeners
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.listeners.connection_limits import Room
from barnabas.server.listeners.handshake_failures import HandshakeFailures
from barnabas.server.listeners.refused_certificates import RefusedCertificates
from barnabas.server.requests.connection import Connection, ConnectionContext, ConnectionLimits
from barnabas.server.requests.dispatch import ApiTable
from barnabas.server.requests.outbox import Outbox
from barnabas.server.requests.request_memory import RequestMemory
from barnabas.server.timers import Timers

if TYPE_CHECKING:
    from barnabas.metadata.configs import ConfigsImage
    from barnabas.runtime.tls import TlsListener
    from barnabas.server.audit.log import AuditLog
    from barnabas.server.authentication.login import Logins
    from barnabas.server.quotas.limits import ClientQuotas

log = get_logger(__name__)

_RETRY_SECONDS: Final = 1.0
"""The pause before retrying a new listener whose port was in use."""


class CannotListen(NodeFailure):
    """A listener could not be bound; the text is a line for people."""


class Server:
    """Serves an `ApiTable` on every listener of the settings.

    Call `bind`, and then run `serve` in a nursery. Any task may call `stop`. Ports of 0 are known after `bind`.
    """

    def __init__(
        self,
        network: Network,
        settings: Settings,
        table: ApiTable,
        timers: Timers,
        statistics: ServerStatistics | None = None,
        users: Callable[[], UsersImage] | None = None,
        clock_ms: Callable[[], int] = wall_clock_ms,
        quotas: ClientQuotas | None = None,
        audit: AuditLog | None = None,
    ) -> None:
        """SettingsError when the listeners cannot be served. `users` are those of the newest metadata."""
        self.table: Final = table
        self.statistics: Final = statistics or ServerStatistics()
        self.advertised: list[ListenerAddress] = []
        """The addresses for clients and other nodes, known after `bind`."""
        self.on_advertised: Callable[[], None] = lambda: None
        """Called when `advertised` has changed after `bind`."""
        self.connections: Final[dict[Connection, None]] = {}
        self.quotas: Final = quotas
        self.audit: Final = audit
        self._network = network
        self._settings = settings
        self._timers = timers
        self._limits = ConnectionLimits(
            max_request_bytes=settings.int("socket.request.max.bytes"),
            max_idle=_idle_seconds(settings),
        )
        most = settings.int("queued.max.request.bytes")
        self._memory: Final = RequestMemory(most) if most >= 0 else None
        self._outbox: Final = Outbox()
        self._new_logins: Final = partial(_logins, users=users, clock_ms=clock_ms, audit=audit)
        self._wanted: list[ListenerAddress] = listeners(settings)
        """The listeners that the settings name."""
        self._open: Final[dict[ListenerAddress, Listener]] = {}
        """The listeners that are open. During a change, this includes some that are about to close."""
        self._room: Final = Room(settings, _names(self._wanted), inter_broker_listener(settings))
        self._complaints: Final = Complaints()
        self._failures: Final = HandshakeFailures(self.statistics)
        self._tls = _tls_listeners(settings, self._wanted, self._failures, {})
        for tls in self._tls.values():
            tls.log_warnings()
        self._logins = self._new_logins(settings, self._wanted)
        self._refused: Final = RefusedCertificates(settings)
        self._certificates: Final[dict[Connection, bytes]] = {}
        """Of the clients that have shown one."""
        self._contexts: Final[dict[str, ConnectionContext]] = {}
        self._host_name = ""
        self._nursery: trio.Nursery | None = None
        self._draining = False
        self._closed_one: Final = trio.lowlevel.ParkingLot()  # wakes when a connection has closed
        self._changed = trio.Event()  # set when the settings name other listeners
        self._adjusted = trio.Event()  # set when all of them have been tried
        self._adjusted.set()
        self._stopped: Final = trio.Event()

    @property
    def endpoints(self) -> list[ListenerAddress]:
        """The open listeners, with the ports that were bound."""
        return [replace(address, port=listener.port) for address, listener in self._open.items()]

    def connections_by_listener(self) -> dict[str, int]:
        """The number of open connections."""
        return self._room.by_listener()

    def certificate_ends(self) -> dict[tuple[str, ...], float]:
        """When the certificate of each listener with TLS expires, in seconds since 1970."""
        for tls in self._tls.values():
            tls.context()  # notices a renewal, although a listener between nodes may get no new connection for months
        return {(name,): tls.certificate_end for name, tls in self._tls.items()}

    def prepare_limits(self, settings: Settings) -> Callable[[], None]:
        """Check new connection limits. Returns a function that applies them."""
        take_over = self._room.prepare(settings)

        def take_over_and_check() -> None:
            take_over()
            self._closed_one.unpark_all()  # listeners that wait for room may have it now

        return take_over_and_check

    def prepare_listeners(self, settings: Settings) -> Callable[[], None]:
        """Check new listener settings. Returns a function that applies them, which takes a moment (`adjusted`).

        Connections that are already open keep their encryption and their login.
        """
        wanted = listeners(settings)
        protocols = {each.name: each.protocol for each in self._wanted}
        for each in wanted:
            if protocols.get(each.name, each.protocol) != each.protocol:
                text = f"{each.name} has {protocols[each.name]}; add a listener of another name for {each.protocol}"
                raise SettingsError([f"listener.security.protocol.map: {text}"])
        advertised_listeners(settings, {}, "localhost")
        tls = _tls_listeners(settings, wanted, self._failures, self._tls)
        logins = self._new_logins(settings, wanted)
        limit = self._room.prepare(settings, _names(wanted))

        def take_over() -> None:
            limit()
            self._settings, self._wanted, self._tls, self._logins = settings, wanted, tls, logins
            self._contexts.clear()
            self._adjusted = trio.Event()
            self._changed.set()

        return take_over

    async def try_listeners(self, settings: Settings) -> None:
        """SettingsError if a listener of these settings could not be opened now, or would get an unfit certificate."""
        own_ports = {endpoint.port for endpoint in self.endpoints}
        for address in listeners(settings):
            if address.name in self._tls:
                self._tls[address.name].check_request(settings)
            if address not in self._open and address.port not in own_ports:
                try:
                    listener = await self._network.listen(address.host, address.port)
                except OSError as error:
                    raise SettingsError([f"cannot listen on {address}: {error.strerror or error}"]) from None
                listener.close()

    async def adjusted(self) -> None:
        """Wait until each listener that the settings name now is open, or could not be opened."""
        await self._adjusted.wait()

    async def bind(self) -> None:
        """Listen on every endpoint before any client is accepted. CannotListen says which address is taken."""
        for address in self._wanted:
            try:
                await self._listen(address)
            except OSError as error:
                self.close()
                raise CannotListen(f"cannot listen on {address}: {error.strerror or error}") from None
        self.advertised = await self._addresses()

    async def _listen(self, address: ListenerAddress) -> None:
        # Kafka's default, 50, is for a thread that only accepts connections.
        backlog = self._settings.int("socket.listen.backlog.size")
        if not self._settings.is_set("socket.listen.backlog.size"):
            backlog = BACKLOG
        self._open[address] = await self._network.listen(address.host, address.port, backlog=backlog)

    async def _addresses(self) -> list[ListenerAddress]:
        """The addresses to advertise: those of open listeners."""
        ports = {endpoint.name: endpoint.port for endpoint in self.endpoints}
        if not self._host_name and any(not address.host for address in self._open):
            self._host_name = await trio.to_thread.run_sync(socket.getfqdn)
        found = advertised_listeners(self._settings, ports, self._host_name)
        return [each for each in found if each.name in ports]

    async def serve(self) -> None:
        """Accept and serve until `stop`. If this is cancelled, all connections close at once."""
        try:
            async with trio.open_nursery() as nursery:
                self._nursery = nursery
                for address, listener in self._open.items():
                    nursery.start_soon(self._accept, address, listener)
                nursery.start_soon(self._follow_settings)
                await self._stopped.wait()
                nursery.cancel_scope.cancel()
        finally:
            self.close()

    async def _follow_settings(self) -> None:
        """Open and close listeners whenever the settings name others."""
        failed: set[ListenerAddress] = set()
        while True:
            with trio.move_on_after(_RETRY_SECONDS if failed else inf):
                await self._changed.wait()
                failed.clear()
            self._changed = trio.Event()
            failed = await self._adjust(failed)
            if not self._changed.is_set():
                self._adjusted.set()

    async def _adjust(self, failed_before: Container[ListenerAddress]) -> set[ListenerAddress]:
        """Returns the listeners that could not be opened."""
        assert self._nursery is not None
        wanted, failed = self._wanted, set[ListenerAddress]()
        for address in [address for address in self._open if address not in wanted]:
            log.info("listener closed", listener=str(address))
            self._open.pop(address).close()
        self._closed_one.unpark_all()  # closed listeners may be waiting for room
        for connection in list(self.connections):
            if connection.listener not in _names(wanted):
                connection.drain()
        for address in wanted:
            if address in self._open or self._draining:
                continue
            try:
                await self._listen(address)
            except OSError as error:
                failed.add(address)
                if address not in failed_before:
                    log.error("cannot listen", listener=str(address), reason=error.strerror or str(error))
                continue
            log.info("listener opened", listener=str(address))
            self._nursery.start_soon(self._accept, address, self._open[address])
        if self._draining:
            self.close()
        elif (addresses := await self._addresses()) != self.advertised:
            self.advertised = addresses
            self.on_advertised()
        return failed

    async def stop(self, grace: float) -> None:
        """Stop accepting and reading. Give open requests `grace` seconds to be answered, and then close everything."""
        self._draining = True
        self.close()
        for connection in list(self.connections):
            connection.drain()
        with trio.move_on_after(grace):
            while self.connections:
                await self._closed_one.park()
        self._stopped.set()

    @property
    def has_scram(self) -> bool:
        """Whether a listener needs the users in the metadata."""
        return any(name.startswith("SCRAM") for logins in self._logins.values() for name in logins.mechanisms)

    def close_withdrawn_logins(self) -> None:
        """Call it when the users have changed. A client that has just removed its own user still gets the response."""
        for connection in list(self.connections):
            if (login := connection.login) is not None and login.is_withdrawn:
                if login.last_api == "AlterUserScramCredentials":
                    connection.drain()
                else:
                    connection.close(f"the password or token of {connection.principal} was removed")

    def refuse_certificates(self, configs: ConfigsImage) -> None:
        """Call it when the metadata has changed. It also closes the open connections of refused certificates."""
        if self._refused.follow(configs):
            for connection, certificate in list(self._certificates.items()):
                if reason := self._refused.reason(certificate):
                    connection.close(reason)

    def close(self) -> None:
        """Stop listening. Connections stay open."""
        for listener in self._open.values():
            listener.close()

    async def _accept(self, address: ListenerAddress, listener: Listener) -> None:
        trouble = AcceptTrouble(address.name)
        while self._open.get(address) is listener:
            if (pause := self._room.wait(address.name, trio.current_time())) > 0:
                with trio.move_on_after(pause):
                    await self._closed_one.park()
                continue
            try:
                self._admit(await listener.accept(), address.name)
            except (OSError, MemoryError) as error:
                if self._draining or self._open.get(address) is not listener:
                    return
                self.statistics.accept_failures += 1
                await trouble.wait_out(error)

    def _admit(self, transport: Transport, name: str) -> None:
        host, now = host_of(transport.peer), trio.current_time()
        if not self._room.take(name, host, now):
            self.statistics.refused += 1
            self._complaints.warn(
                "connection refused",
                reason="max.connections.per.ip",
                peer=transport.peer,
                listener=name,
            )
            transport.close()
            return
        self.statistics.accepted += 1
        self.statistics.open += 1
        pause = self.quotas.pause_after_connecting(host, now) if self.quotas is not None else 0.0
        assert self._nursery is not None
        self._nursery.start_soon(self._serve_one, transport, host, self._context(name), self._tls.get(name), pause)

    def _context(self, name: str) -> ConnectionContext:
        """The parts that new connections of this listener share."""
        found = self._contexts.get(name)
        if found is None:
            assert self._nursery is not None
            found = self._contexts[name] = ConnectionContext(
                name,
                self.table.handle,
                self._timers,
                self._nursery,
                self.statistics,
                self._complaints,
                self._limits,
                self._logins.get(name),
                self.quotas,
                self._memory,
                self._outbox,
            )
        return found

    async def _serve_one(
        self, transport: Transport, host: str, context: ConnectionContext, tls: TlsListener | None, pause: float
    ) -> None:
        """A connection that came too soon after others from its host is closed after a pause, unread."""
        try:
            if pause > 0:
                self.statistics.refused += 1
                await trio.sleep(pause)
                transport.close()
                return
            principal, certificate = ANONYMOUS, None
            if tls is not None:
                accepted = await tls.accept(transport)
                if accepted is None:
                    return
                transport, principal = accepted
                certificate = transport.certificate
            if certificate is not None and (reason := self._refused.reason(certificate)):
                self._failures.warn("connection refused", reason=reason, peer=transport.peer, listener=context.listener)
                transport.close()
                return
            connection = Connection(transport, context, principal)
            self.connections[connection] = None
            if certificate is not None:
                self._certificates[connection] = certificate
            if context.listener not in _names(self._wanted):
                connection.drain()  # the listener was closed during the handshake
            try:
                await connection.run()
            finally:
                del self.connections[connection]
                self._certificates.pop(connection, None)
        finally:
            self._room.give_back(context.listener, host)
            self.statistics.open -= 1
            self._closed_one.unpark_all()


def _names(addresses: Iterable[ListenerAddress]) -> list[str]:
    return [address.name for address in addresses]


def _tls_listeners(
    settings: Settings, endpoints: Sequence[ListenerAddress], complaints: Complaints, before: Mapping[str, TlsListener]
) -> dict[str, TlsListener]:
    names = [endpoint.name for endpoint in endpoints if endpoint.protocol.endswith("SSL")]
    if not names:
        return {}
    from barnabas.runtime.tls import TlsListener  # noqa: PLC0415 - saves 20 ms at start

    return {name: TlsListener(settings, name, complaints, before.get(name)) for name in names}


def _logins(
    settings: Settings,
    endpoints: Sequence[ListenerAddress],
    users: Callable[[], UsersImage] | None,
    clock_ms: Callable[[], int],
    audit: AuditLog | None,
) -> dict[str, Logins]:
    names = [endpoint.name for endpoint in endpoints if endpoint.protocol.startswith("SASL")]
    if not names:
        return {}
    from barnabas.server.authentication.login import Logins  # noqa: PLC0415 - logins and TLS cost 50 ms at start

    more = () if audit is None else (audit.login_refused,)
    return {name: Logins(settings, name, users or UsersImage, lambda: clock_ms() / 1000, *more) for name in names}


def _idle_seconds(settings: Settings) -> float:
    """In Kafka a negative connections.max.idle.ms means never."""
    milliseconds = settings.int("connections.max.idle.ms")
    return milliseconds / 1000 if milliseconds >= 0 else inf
