"""The client and the commands, in processes without the calls of Unix."""

from __future__ import annotations

import json

import pytest

from barnabas.testing import embedded
from tests.support.systems import run_like

CLIENTS = """
import asyncio, json, sys
from barnabas.client import aio, blocking
from barnabas.client.guest import turns

def no_descriptor(*arguments):
    raise AttributeError("trio has neither epoll nor kqueue")

async def main():
    asyncio.get_running_loop().add_reader = None  # as in the proactor loop
    async with aio.Producer(bootstrap, **security) as producer:
        await producer.send("sizes", bytes(900_000), key=b"k")

turns.LoopTurns = no_descriptor
bootstrap, security = json.loads(sys.argv[1])
with blocking.Producer(bootstrap, **security) as producer:
    for size in (10, 100_000):
        producer.send("sizes", bytes(size), key=b"k")
asyncio.run(main())
with blocking.Consumer(bootstrap, group="g", auto_offset_reset="earliest", **security) as consumer:
    consumer.subscribe(["sizes"])
    print([len(record.value) for _, record in zip(range(3), consumer)])
"""
COMMANDS = """
import sys
from barnabas.cli.__main__ import main
for line in sys.argv[1:]:
    sys.argv[1:] = line.split()
    try:
        main()
    except SystemExit as end:
        print(f"{line}: {end.code}", flush=True)
"""
EVERY_MODULE = """
import importlib, pkgutil
for package in ("barnabas.cli", "barnabas.client", "barnabas.deploy", "barnabas.operations", "barnabas.testing"):
    for module in pkgutil.walk_packages(importlib.import_module(package).__path__, f"{package}."):
        if not module.name.endswith("__main__"):
            importlib.import_module(module.name)
"""
CTRL_C = """
import _thread, contextlib, signal, trio
from barnabas.client.blocking.client_thread import ClientThread

async def idle(client):
    await trio.sleep(0.01)
    _thread.interrupt_main()  # like Ctrl-C on Windows, this ends no wait for a lock
    await trio.sleep_forever()

signal.signal(signal.SIGINT, signal.default_int_handler)
thread = ClientThread(contextlib.nullcontext)
thread.open()
try:
    thread.call(idle)
except KeyboardInterrupt:
    thread.close(None)
    print("interrupted")
"""
ADVICE = "needs Linux or macOS; on Windows, use WSL or a container"


@pytest.fixture(scope="module")
def bootstrap():
    with embedded() as address:
        yield address


def test_clients(bootstrap, tmp_path):
    done = run_like("windows", tmp_path, "-c", CLIENTS, json.dumps([bootstrap, {}]))
    assert done.stdout == "[10, 100000, 900000]\n", done.stderr


@pytest.mark.proof
def test_clients_with_tls(tmp_path):
    with embedded(secure=True) as access:
        done = run_like("windows", tmp_path, "-c", CLIENTS, json.dumps([access.bootstrap, access.barnabas]))
    assert done.stdout == "[10, 100000, 900000]\n", done.stderr


def test_ctrl_c_reaches_a_blocking_client_that_waits(tmp_path):
    done = run_like("windows", tmp_path, "-c", CTRL_C)
    assert done.stdout == "interrupted\n", done.stderr


def test_commands_that_talk_to_a_cluster(bootstrap, tmp_path):
    lines = ["topic create t", "produce t", "group list", "export"]
    lines.append("consume t --from beginning --group Łódź")  # Windows' code page cannot print this line
    done = run_like("windows", tmp_path, "-c", COMMANDS, *lines, given="Łódź\n", BARNABAS_BOOTSTRAP=bootstrap)
    assert {"Łódź", *(f"{line}: 0" for line in lines)} <= set(done.stdout.splitlines()), done.stderr


def test_what_needs_unix_says_so_in_one_line(tmp_path):
    (tmp_path / "shop.py").write_text(
        "from barnabas.streams import App\napp = App('shop', '127.0.0.1:1')\napp.stream('a').to('b')\n"
    )
    lines = ["dev", "dev stop --all", "server", "registry --config f", "console", "streams run shop"]
    done = run_like("windows", tmp_path, "-c", COMMANDS, *lines)
    assert done.stdout.splitlines() == [f"{line}: 1" for line in lines], done.stderr
    assert [line.endswith(ADVICE) for line in done.stderr.splitlines()] == [True] * len(lines)


@pytest.mark.costly
def test_only_tests_that_want_a_cluster_notice_the_plugin(tmp_path):
    (tmp_path / "test_own.py").write_text("def test_plain(): pass\ndef test_kafka(barnabas): pass\n")
    arguments = ("-m", "pytest", "-p", "barnabas.testing.pytest_plugin")
    done = run_like("windows", tmp_path, *arguments, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert "1 passed, 1 error" in done.stdout, done.stderr
    assert f"a cluster for tests {ADVICE}" in done.stdout


@pytest.mark.proof
def test_every_module_of_the_client_and_the_commands_loads(tmp_path):
    done = run_like("windows", tmp_path, "-c", EVERY_MODULE)
    assert done.returncode == 0, done.stderr
