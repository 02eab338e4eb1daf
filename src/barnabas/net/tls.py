"""TLS over any transport: the same `Transport` and `Network`, encrypted. For clients and for nodes.

An `ssl.SSLObject` between two buffers does the cryptography. The transport below sends its output and supplies its
input. Two rules of `Transport` shape the design:

- A caller that gets fewer bytes than it asked for may then wait on the socket. So a read continues until the buffer is
  full or the transport below is empty. No received bytes may stay behind in the SSL object.
- Bytes that `send_nowait` counts as taken are gone. If an encrypted piece does not fit into the socket, it is not
  counted. The caller keeps it and offers it again. It is then recognised, and not encrypted twice.
"""

from __future__ import annotations

import errno
import os
import ssl
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any, Final, cast

from barnabas.compiled import compiled
from barnabas.net.addresses import host_port_text
from barnabas.net.portions import SharedPortion
from barnabas.net.transport import BACKLOG, Listener, Network, TlsError, Transport
from barnabas.protocol.types import Buffer, FileSlice, Part

_PIECE: Final = 128 * 1024
"""The most that is encrypted and sent at once: eight TLS records. A connection keeps a buffer for its largest piece."""
_READ_BYTES: Final = 64 * 1024
_OTHER_PROTOCOL: Final = ("WRONG_VERSION_NUMBER", "HTTP_REQUEST", "RECORD_LAYER_FAILURE", "UNEXPECTED_MESSAGE")


class _Scratch(threading.local):
    """A buffer for the encrypted bytes of all connections of a thread. It is emptied before anything else can run."""

    def __init__(self) -> None:
        self.view = memoryview(bytearray(_READ_BYTES))


_scratch = _Scratch()


class SaidNothing(ConnectionAbortedError):
    """The other side connected and left, as load balancers do to see whether a port is open."""


@compiled
class TlsTransport:
    """One connection, encrypted after its `handshake`. `TlsNetwork.connect` does the handshake."""

    __slots__ = (
        "_has_ended",
        "_incoming",
        "_inner",
        "_is_verified",
        "_outgoing",
        "_promised",
        "_ssl",
        "_unsent",
        "below",
        "local",
        "peer",
    )

    def __init__(
        self, below: Transport, context: ssl.SSLContext, server_name: str | None, *, server_side: bool = False
    ) -> None:
        self.peer: str = below.peer
        self.local: tuple[str, int] = below.local
        self.below: Final = below
        """The transport for the encrypted bytes."""
        self._incoming: Final = ssl.MemoryBIO()
        self._outgoing: Final = ssl.MemoryBIO()
        self._ssl: Final = context.wrap_bio(self._incoming, self._outgoing, server_side, server_name)
        self._inner: Final = cast("Any", self._ssl)._sslobj
        """`_ssl` only passes its calls on to this, and has no `get_verified_chain` before Python 3.13."""
        self._is_verified = self._has_ended = False
        self._unsent = b""  # encrypted, and not yet taken by the transport below
        self._promised = 0  # bytes in `_unsent` that `send_nowait` has not counted yet

    async def handshake(self, portion: SharedPortion | None = None) -> None:
        """Raises TlsError if the certificate is not trusted or the other side does not speak TLS, and OSError if it
        hangs up: SaidNothing if it never spoke. The cryptography runs in `portion`, if there is one.
        """
        heard = False
        while True:
            try:
                if portion is None:
                    self._ssl.do_handshake()
                else:
                    await portion.run(self._ssl.do_handshake)
            except ssl.SSLWantReadError:
                await self._flush()
                count = await self.below.recv_into(_scratch.view)
                if not count and not heard:
                    raise SaidNothing(_HUNG_UP) from None
                if not count:
                    raise ConnectionAbortedError(CLIENT_HUNG_UP if self._ssl.server_side else _HUNG_UP) from None
                heard = True
                self._incoming.write(_scratch.view[:count])
            except ssl.SSLError as error:
                self._flush_nowait()  # the alert that tells the other end
                reason = _reason_for_client if self._ssl.server_side else _reason
                raise TlsError(reason(error)) from error
            else:
                self._is_verified = True
                await self._flush()
                return

    @property
    def certificate(self) -> bytes | None:
        """The peer's certificate in DER, if the peer presented a trusted one."""
        return self._ssl.getpeercert(binary_form=True)

    @property
    def verified_chain(self) -> list[bytes]:
        """The certificates that this handshake has verified, in DER. A resumed session has none."""
        if not self._is_verified:
            return []
        return [ssl.PEM_cert_to_DER_cert(each.public_bytes()) for each in self._inner.get_verified_chain() or ()]

    # -- in ------------------------------------------------------------------------------------------------------

    @compiled
    def recv_into_nowait(self, view: memoryview) -> int:
        filled, size, is_drained = 0, len(view), False
        incoming, read = self._incoming, self._inner.read
        while filled < size:
            # Asking first spares an exception from the SSL object, which costs as much as the decryption.
            if not (incoming.pending or self._inner.pending() or self._has_ended):
                if is_drained and filled:
                    break
                try:
                    is_drained = self._receive() < _READ_BYTES
                except BlockingIOError:
                    if filled:
                        break
                    raise
            try:
                filled += (count := read(size, view[filled:]))
                while count and incoming.pending and filled < size:  # librdkafka encrypts each large value on its own
                    filled += (count := read(size, view[filled:]))
            except ssl.SSLWantReadError:
                continue
            except (ssl.SSLZeroReturnError, ssl.SSLEOFError):  # with or without close_notify; framing detects a cut
                count = 0
            except ssl.SSLError as error:
                raise TlsError(_reason(error)) from None
            if not count:
                self._has_ended = True
                break
        return filled

    @compiled
    def _receive(self) -> int:
        view = _scratch.view
        count = self.below.recv_into_nowait(view)
        if count:
            self._incoming.write(view[:count])
        else:
            self._incoming.write_eof()
        return count

    async def recv_into(self, view: memoryview) -> int:
        while True:
            try:
                return self.recv_into_nowait(view)
            except BlockingIOError:
                await self.wait_readable()

    # -- out -----------------------------------------------------------------------------------------------------

    @compiled
    def send_nowait(self, parts: Sequence[Part]) -> int:
        if self._unsent and not self._flush_nowait():
            return 0
        skip, self._promised = self._promised, 0
        taken = skip
        for piece in _pieces(parts, skip):
            try:
                self._inner.write(piece)
            except ssl.SSLError as error:
                raise TlsError(_reason(error)) from None
            if not self._flush_nowait():
                self._promised = len(piece)
                break
            taken += len(piece)
        return taken

    @compiled
    def _flush_nowait(self) -> bool:
        """Pass on the encrypted bytes. Returns whether all were taken."""
        unsent = self._unsent = self._unsent + self._outgoing.read()
        if unsent:
            self._unsent = unsent[self.below.send_nowait([unsent]) :]
        return not self._unsent

    async def _flush(self) -> None:
        while not self._flush_nowait():
            await self.below.wait_writable()

    async def serve(self, readable: Callable[[], bool]) -> None:
        await self.below.serve(readable)

    async def wait_readable(self) -> None:
        await self.below.wait_readable()

    async def wait_writable(self) -> None:
        await self.below.wait_writable()

    def end_sending(self) -> None:
        """This drops the unread bytes in the SSL object, because OpenSSL's shutdown fails on them."""
        with suppress(ssl.SSLError):
            while self._ssl.read(_READ_BYTES):
                pass
        self._say_goodbye()
        self.below.end_sending()

    def close(self) -> None:
        self._say_goodbye()
        self.below.close()

    def _say_goodbye(self) -> None:
        with suppress(ValueError, OSError):  # a courtesy: we do not wait for the peer's close_notify
            with suppress(ssl.SSLWantReadError):
                self._ssl.unwrap()
            self._flush_nowait()


class TlsNetwork:
    """A network all of whose connections are encrypted."""

    def __init__(self, below: Network, context: ssl.SSLContext, *, advise: bool = True) -> None:
        """With `advise`, errors name the client's settings that would help. Other servers have other settings."""
        self._advise: Final = advise
        self.below: Final = below
        self._context: Final = context

    async def connect(self, host: str, port: int) -> Transport:
        """Connect with the network below, and do the handshake. TlsError if that fails."""
        below = await self.below.connect(host, port)
        try:
            transport = TlsTransport(below, self._context, host)
            await transport.handshake()
        except TlsError as error:
            below.close()
            raise TlsError(f"{host_port_text(host, port)}: {error if self._advise else error.__cause__}") from None
        except ConnectionAbortedError:
            below.close()
            if self._advise:
                raise
            raise ConnectionAbortedError("it hung up during the TLS handshake") from None
        except BaseException:
            below.close()
            raise
        return transport

    async def listen(self, host: str, port: int, *, backlog: int = BACKLOG) -> Listener:
        """Listeners decide about TLS for themselves."""
        return await self.below.listen(host, port, backlog=backlog)


CLIENT_HUNG_UP: Final = "hung up during the TLS handshake"
_HUNG_UP: Final = (
    "it hung up during the TLS handshake: does it speak TLS on this port? If not, security_protocol is PLAINTEXT or "
    "SASL_PLAINTEXT; if it does, it may want a certificate of ours (ssl_certfile)"
)


@compiled
def _pieces(parts: Sequence[Part], skip: int) -> Iterable[Buffer]:
    """The bytes after the first `skip`, in pieces of `_PIECE` bytes and a last one with the rest."""
    buffers: Any = parts
    size = 0
    for part in parts:
        if skip or isinstance(part, FileSlice) or (size := size + len(part)) > _PIECE:
            return _several_pieces(parts, skip)
    return (b"".join(buffers),) if size else ()


def _several_pieces(parts: Sequence[Part], skip: int) -> Iterator[Buffer]:
    gathered: list[Buffer] = []
    room = _PIECE
    for part in parts:
        length = len(part)
        if not skip and length < room and not isinstance(part, FileSlice):
            gathered.append(part)
            room -= length
            continue
        while skip < length:
            gathered.append(piece := _piece(part, skip, room))
            skip += len(piece)
            room -= len(piece)
            if not room:
                yield piece if len(gathered) == 1 else b"".join(gathered)
                gathered, room = [], _PIECE
        skip -= length
    if room < _PIECE:
        yield b"".join(gathered)


def _piece(part: Part, skip: int, most: int) -> bytes | memoryview:
    if not isinstance(part, FileSlice):
        return memoryview(part)[skip : skip + most]
    data = os.pread(part.fd, min(most, part.size - skip), part.offset + skip)
    if not data:
        raise OSError(errno.EIO, f"the file ends {part.size - skip} bytes before the range that is being sent")
    return data


def _reason_for_client(error: ssl.SSLError) -> str:
    """Why a client's handshake failed, for the server's log."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is not trusted: {error.verify_message}"
    reason = error.reason or str(error)
    if reason in _OTHER_PROTOCOL:
        return "the client does not speak TLS, which this port speaks"
    if reason == "PEER_DID_NOT_RETURN_A_CERTIFICATE":
        return "the client shows no certificate, which ssl.client.auth requires"
    if reason == "NO_SHARED_CIPHER":
        return "the client offers no cipher suite that this port allows (ssl.cipher.suites)"
    if reason == "UNSUPPORTED_PROTOCOL":
        return "the client offers no version of TLS that this port allows (ssl.enabled.protocols)"
    text = reason.lower().replace("_", " ")
    return f"the client refuses the certificate of this port: {text}" if "alert" in text else f"TLS failed: {text}"


def _reason(error: ssl.SSLError) -> str:
    """The reason for a failure, and how to fix it."""
    if isinstance(error, ssl.SSLCertVerificationError):
        why = error.verify_message
        if error.verify_code in (62, 64):  # host name or IP address mismatch
            return f"its certificate is for somebody else: {why}; use a name that is in it, or ssl_check_hostname=False"
        if error.verify_code in (9, 10):  # not valid yet, or expired
            return f"its certificate is not trusted: {why}; the server needs a new one, unless a clock is wrong"
        return f"its certificate is not trusted: {why}; give the CA that signed it as ssl_cafile"
    reason = error.reason or str(error)
    if reason in _OTHER_PROTOCOL:
        return "it answered with something that is not TLS: security_protocol may have to be PLAINTEXT there"
    text = reason.lower().replace("_", " ")
    if "alert" in text or "certificate required" in text:
        return f"it refused the TLS connection: {text}; it may not trust our certificate (ssl_certfile) or want one"
    return f"TLS failed: {text}"
