"""`Transport.serve` behaves alike with the poller and with the task that stands in for it."""

import select

import pytest
import trio
import trio.testing

from barnabas.net import polling
from barnabas.net.tls import TlsTransport
from barnabas.net.transport import TcpNetwork
from tests.support.security.tls import HOST, client_context, server_context


@pytest.fixture(params=["poller", "task", "poller with TLS"])
async def ends(request, monkeypatch):
    monkeypatch.setenv("BARNABAS_PLAIN_TRIO", "1" if request.param == "task" else "")
    polling.install()
    assert (polling.current.get() is None) == (request.param == "task" or not hasattr(select, "epoll"))
    listener = await TcpNetwork().listen("127.0.0.1", 0)
    near, far = await TcpNetwork().connect("127.0.0.1", listener.port), await listener.accept()
    listener.close()
    if "TLS" in request.param:
        near = TlsTransport(near, client_context(), HOST)
        far = TlsTransport(far, server_context(), None, server_side=True)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(near.handshake)
            nursery.start_soon(far.handshake)
    yield near, far
    near.close()
    far.close()


def keep_busy(ends, nursery, each_time):
    """A socket that always has another byte."""
    near, far = ends

    def readable():
        far.recv_into_nowait(memoryview(bytearray(10)))
        near.send_nowait([b"x"])
        return each_time() is not False

    near.send_nowait([b"x"])
    nursery.start_soon(far.serve, readable)


async def test_only_the_fallback_wakes_a_task_for_each_read(ends):
    in_task = []
    async with trio.open_nursery() as nursery:
        keep_busy(ends, nursery, lambda: in_task.append(trio.lowlevel.in_trio_task()) or len(in_task) < 100)
    assert in_task == [polling.current.get() is None] * 100


async def test_a_busy_socket_holds_up_no_task_timer_or_thread(ends):
    woken, scope = trio.Event(), trio.CancelScope()

    def each_time():
        woken.set()
        scope.deadline = min(scope.deadline, trio.current_time() + 0.01)

    async with trio.open_nursery() as nursery:
        keep_busy(ends, nursery, each_time)
        await woken.wait()
        with scope:
            await trio.sleep_forever()
        assert await trio.to_thread.run_sync(lambda: 7) == 7
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("first", ["nothing", "cancel", "close"])
async def test_the_task_gets_the_exception_of_a_call(ends, first):
    near, far = ends

    def readable():
        {"nothing": lambda: None, "cancel": scope.cancel, "close": far.close}[first]()
        raise ValueError("bad frame")

    near.send_nowait([b"x"])
    with pytest.raises(ValueError, match="bad frame"), trio.CancelScope() as scope:
        await far.serve(readable)


async def test_a_call_can_cancel_its_task_and_the_socket_can_be_served_again(ends):
    near, far = ends
    near.send_nowait([b"x"])
    for _ in range(2):
        with trio.CancelScope() as scope:
            await far.serve(lambda scope=scope: scope.cancel() or True)
        assert scope.cancelled_caught


async def test_closing_ends_the_service(ends, nursery):
    async def close():
        await trio.testing.wait_all_tasks_blocked()
        ends[1].close()

    nursery.start_soon(close)
    for _ in range(2):
        with pytest.raises(ConnectionAbortedError):
            await ends[1].serve(lambda: True)


async def test_an_unknown_trio_is_left_alone(monkeypatch):
    monkeypatch.setattr(trio, "__version__", "0.350.0")
    polling.install()
    assert polling.current.get() is None
