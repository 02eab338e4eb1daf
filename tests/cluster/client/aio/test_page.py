"""The recipes of the guide's page for asyncio, run from its text."""

import signal
import socket
import subprocess
import sys
from contextlib import contextmanager

import httpx
import pytest

from barnabas.client import blocking
from barnabas.testing import embedded
from tests.support.client import asyncio_page as page

pytestmark = pytest.mark.cluster

TIMEOUT = 120
ENDLESS_WAITS = 'group="billing", fetch_max_wait=3000, request_timeout=3600, auto_commit_interval=3600,'
"""With these, a service that waits out a poll or a request never stops, and only its last commit counts."""


def test_the_first_examples_work(bootstrap, capsys):
    page.run(bootstrap, page.FIRST, page.CALLBACKS)
    assert capsys.readouterr().out == "b'hello, Ada'\nthe group has committed {}\n"


def test_the_program_goes_on_where_aiokafka_has_stopped(bootstrap, capsys):
    with blocking.Admin(bootstrap) as admin:
        admin.create_topics({"payments": 7})
        page.run(bootstrap, page.WITH_AIOKAFKA, page.MOVED)
        assert capsys.readouterr().out == "[3, 4]\n[3, 4]\n"
        assert [at.offset for at in admin.group_offsets("ledger").values() if at.offset] == [4]


@contextmanager
def service(bootstrap, folder, loop):
    """Yields uvicorn's process and a client for it."""
    assert 'group="billing",' in page.SERVICE
    (folder / "service.py").write_text(page.at(bootstrap, page.SERVICE).replace('group="billing",', ENDLESS_WAITS))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, "-m", "uvicorn", "service:app", "--loop", loop, "--fd", str(listener.fileno())]
        address = f"http://127.0.0.1:{listener.getsockname()[1]}"
        with (
            subprocess.Popen(
                command, cwd=folder, pass_fds=[listener.fileno()], stderr=subprocess.PIPE, text=True
            ) as server,
            httpx.Client(base_url=address, timeout=TIMEOUT, trust_env=False) as http,
        ):
            try:
                yield server, http
            finally:
                server.kill()


@pytest.mark.costly
@pytest.mark.turns("loop")
@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
def test_the_service_commits_and_leaves_on_sigterm(tmp_path, loop):
    with embedded() as bootstrap, blocking.Admin(bootstrap) as admin, blocking.Consumer(bootstrap) as invoices:
        admin.create_topics({"orders": 1, "invoices": 1})
        invoices.assign({("invoices", 0): 0})
        with service(bootstrap, tmp_path, loop) as (server, http):
            for number, order in enumerate([b"tea", b"milk", b"jam"]):
                assert http.post("/orders", content=order).json() == {"partition": 0, "offset": number}
                assert [record.value for record in invoices.read(max_wait=TIMEOUT)] == [order.upper()]
            assert http.post("/orders", content=b"late").is_success  # its answer comes after that for the third invoice
            server.send_signal(signal.SIGTERM)
            log = server.communicate(timeout=TIMEOUT)[1]
        assert "Application shutdown complete" in log
        assert [line for line in log.splitlines() if not line.startswith("INFO:")] == []
        written = invoices.offsets({("invoices", 0): "latest"})["invoices", 0]
        assert 3 <= admin.group_offsets("billing")["orders", 0].offset <= written
        assert admin.describe_groups("billing")["billing"].state == "Empty"


@pytest.mark.costly
def test_the_service_stops_before_an_order_that_it_cannot_bill(tmp_path):
    with embedded() as bootstrap, blocking.Admin(bootstrap) as admin, blocking.Producer(bootstrap) as producer:
        admin.create_topics({"orders": 1, "invoices": 1})
        producer.send("orders", b"tea")
        producer.send("orders", None)
        with service(bootstrap, tmp_path, "asyncio") as (server, _):
            assert "has no attribute 'upper'" in server.communicate(timeout=TIMEOUT)[1]
        assert all(at.offset <= 1 for at in admin.group_offsets("billing").values())
