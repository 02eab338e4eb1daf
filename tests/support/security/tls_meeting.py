"""A client meets a node's listener, in memory. And certificates with exactly the properties that a test asks for."""

from __future__ import annotations

import ssl
import time
from dataclasses import dataclass
from datetime import UTC, datetime
from ipaddress import ip_address

import trio
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from barnabas.client.security import security_of
from barnabas.net.memory import MemoryNetwork
from barnabas.net.tls import TlsTransport
from barnabas.runtime.settings.settings import Settings
from barnabas.runtime.tls import TlsListener
from tests.support.security.tls import HOST

DAY = 86400


class Issued:
    """A key and its certificate. As with a plain `openssl req`, a CA has no keyUsage."""

    def __init__(self, name, issuer=None, *, ca=False, begin=-DAY, end=DAY, hosts=(HOST,), purposes=()):
        self.key, self.issuer = ec.generate_private_key(ec.SECP256R1()), issuer
        self.name = x509.Name.from_rfc4514_string(f"CN={name}")
        times = [datetime.fromtimestamp(time.time() + each, UTC) for each in (begin, end)]
        signer = issuer or self
        builder = x509.CertificateBuilder(
            signer.name, self.name, self.key.public_key(), x509.random_serial_number(), *times
        )
        builder = builder.add_extension(x509.BasicConstraints(ca, None), critical=False)
        if not ca:
            builder = builder.add_extension(x509.SubjectAlternativeName(map(_host, hosts)), critical=False)
        if purposes:
            builder = builder.add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
        self.certificate = builder.sign(signer.key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()

    def key_text(self, password=None, form=serialization.PrivateFormat.PKCS8):
        protection = serialization.BestAvailableEncryption(password) if password else serialization.NoEncryption()
        return self.key.private_bytes(serialization.Encoding.PEM, form, protection).decode()

    @property
    def chain(self):
        """Without the root."""
        return self.certificate + (self.issuer.chain if self.issuer and self.issuer.issuer else "")

    @property
    def keystore(self):
        return self.key_text() + self.chain


def _host(text):
    return x509.IPAddress(ip_address(text)) if text[0].isdigit() else x509.DNSName(text)


def node_settings(values, protocol="SSL"):
    """Of a node with the listener CLIENT."""
    listeners = {"listeners": f"CLIENT://{HOST}:9092", "listener.security.protocol.map": f"CLIENT:{protocol}"}
    return Settings.of(listeners | {name: str(value) for name, value in values.items()})


def listener(values, protocol="SSL", before=None):
    return TlsListener(node_settings(values, protocol), "CLIENT", before=before)


def client(**settings):
    return security_of({"security_protocol": "SSL", **settings}).tls


@dataclass
class Meeting:
    user: str
    server: str
    version: str
    cipher: str
    session: ssl.SSLSession
    is_resumed: bool


async def meet(node, context, session=None):
    """None if either side refuses the other."""
    network, users = MemoryNetwork(), []
    door = await network.listen(HOST, 9092)

    async def serve():
        if accepted := await node.accept(await door.accept()):
            users.append(accepted[1].name)
            accepted[0].send_nowait([b"!"])
            accepted[0].close()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(serve)
        transport = TlsTransport(await network.connect(HOST, 9092), context, HOST)
        inner = transport._ssl
        if session:
            inner.session = session
        try:
            await transport.handshake()
            is_served = await transport.recv_into(memoryview(bytearray(1)))
        except OSError:
            is_served = False
        if is_served:
            name = dict(part[0] for part in inner.getpeercert()["subject"])["commonName"]
            found = (name, inner.version(), inner.cipher()[0], inner.session, inner.session_reused)
        transport.close()
    return Meeting(users[0], *found) if is_served else None
