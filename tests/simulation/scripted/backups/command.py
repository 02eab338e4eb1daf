"""Gives the backup's commands the simulation's network, clock and random numbers."""

from __future__ import annotations

import random
import secrets
import time
from contextlib import ExitStack, contextmanager
from types import SimpleNamespace
from unittest import mock

import trio

from barnabas.backup import store
from barnabas.backup.restoring import listener, restore
from barnabas.backup.saving import lock, run
from barnabas.client.producer import producer
from barnabas.net.transport import rest_of
from tests.simulation.world.cluster import START_MS

HOST = "client-1"
_ADDRESS = HOST, 9099


def _no_certificate(host):
    raise AssertionError(f"the simulated network has no TLS for {host}")


ENDPOINT = listener.Endpoint(listen=_ADDRESS, advertised=_ADDRESS, certify=_no_certificate)


class _Module:
    """A module with some other names, for one importer alone."""

    def __init__(self, module, **others):
        self.__dict__.update(others, _module=module)

    def __getattr__(self, name):
        return getattr(self._module, name)


class _Stream(trio.abc.Stream):
    def __init__(self, transport):
        self._transport = transport

    async def receive_some(self, max_bytes=None):
        view = memoryview(bytearray(max_bytes or 4096))
        try:
            return bytes(view[: await self._transport.recv_into(view)])
        except OSError as error:
            raise trio.BrokenResourceError from error

    async def send_all(self, data):
        try:
            while len(data):
                await self._transport.wait_writable()
                data = rest_of(data, self._transport.send_nowait([data]))
        except OSError as error:
            raise trio.BrokenResourceError from error

    async def wait_send_all_might_not_block(self):
        await self._transport.wait_writable()

    async def aclose(self):
        self._transport.close()


class _Port(trio.abc.Listener):
    def __init__(self, port):
        self._port = port

    async def accept(self):
        return _Stream(await self._port.accept())

    async def aclose(self):
        self._port.close()


@contextmanager
def simulated(cluster):
    """The commands run on `HOST`. Their listener takes that for loopback, and so does without TLS."""
    rng = random.Random(f"{cluster.seed}/backup command")

    async def open_tcp_listeners(port, *, host):
        return [_Port(await cluster.network.at(host).listen(host, port))]

    async def run_sync(work, *arguments):
        await trio.lowlevel.checkpoint()
        return work(*arguments)

    clock = _Module(time, time_ns=lambda: (START_MS + int(trio.current_time() * 1000)) * 1_000_000)
    chance = _Module(secrets, randbits=rng.getrandbits, token_urlsafe=lambda size: rng.randbytes(size).hex())
    loop = _Module(trio, open_tcp_listeners=open_tcp_listeners, to_thread=SimpleNamespace(run_sync=run_sync))
    with ExitStack() as stack:
        for module, names in (
            (listener, {"trio": loop, "secrets": chance, "is_loopback": lambda _: True}),
            (lock, {"time": clock, "secrets": chance}),
            (producer, {"time": clock}),
            (restore, {"time": clock}),
            (run, {"trio": loop}),
            (store, {"trio": loop}),
        ):
            stack.enter_context(mock.patch.multiple(module, **names))
        yield
