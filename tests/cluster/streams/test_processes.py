"""`barnabas streams run`: its processes share the work, survive SIGKILL, and stop together."""

import socket
import subprocess
import sys
import uuid

import pytest

from barnabas.client.blocking import Admin, Producer
from tests.support.streams.kills import check_sums_under_kills, children_of
from tests.support.waiting import SECONDS, eventually

PROGRAM = """
from barnabas.streams import App

app = App("shop")
app.stream("in").map(lambda value: 1 / value).to("out")
"""
HANGING = """
import pathlib, threading
from barnabas.streams import App

app = App("shop", close_timeout=0.2)
app.stream("in").map(lambda _: pathlib.Path("hangs").touch() or threading.Event().wait()).to("out")
"""


def start(kafka, directory, *arguments, program=PROGRAM):
    (directory / "shop.py").write_text(program)
    command = [sys.executable, "-m", "barnabas.cli", "streams", "run", *arguments, "--bootstrap", kafka.bootstrap]
    return subprocess.Popen(command, cwd=directory, stderr=subprocess.PIPE, text=True)


def members(kafka):
    with Admin(kafka.bootstrap) as admin:
        return len(getattr(admin.describe_groups(["shop"])["shop"], "members", ()))


@pytest.mark.costly
def test_sums_are_exact_although_processes_are_killed(barnabas, tmp_path):
    check_sums_under_kills(barnabas.bootstrap, tmp_path)


@pytest.mark.costly
@pytest.mark.barnabas(topics={"in": 2, "out": 1})
def test_a_failing_step_stops_all_processes_and_shows_the_users_line(barnabas, tmp_path):
    with Producer(barnabas.bootstrap) as producer:
        producer.send("in", b"0", partition=1)
    with start(barnabas, tmp_path, "shop:app", "--processes", "2") as command:
        errors = command.communicate()[1]
    assert command.returncode == 1
    assert "lambda value: 1 / value" in errors
    assert "topic in, partition 1, offset 0" in errors


@pytest.mark.barnabas(topics={"in": 2, "out": 1})
def test_the_processes_leave_their_group_when_their_supervisor_is_killed(barnabas, tmp_path):
    with start(barnabas, tmp_path, "shop", "--processes", "2") as command:
        eventually(lambda: members(barnabas) == 2)
        children = children_of(command.pid)
        command.kill()
        errors = command.communicate()[1]  # the children have the pipe too
    assert (len(children), members(barnabas), "Traceback" in errors) == (2, 0, False)


@pytest.mark.costly
@pytest.mark.parametrize(("target", "text"), [("shoop:app", "no module shoop"), ("shop:ap", "no App named ap")])
def test_a_wrong_name_is_a_usage_error(barnabas, tmp_path, target, text):
    with start(barnabas, tmp_path, target) as command:
        assert text in command.communicate()[1]
    assert command.returncode == 2


@pytest.mark.costly
@pytest.mark.barnabas(topics={"in": 2, "out": 1})
def test_a_wrong_setting_is_a_usage_error_in_several_processes_too(barnabas, tmp_path):
    program = PROGRAM.replace('App("shop")', 'App("shop", query_secret="a secret without a listener")')
    with start(barnabas, tmp_path, "shop", "--processes", "2", program=program) as command:
        assert "query_listener" in command.communicate()[1]
    assert command.returncode == 2


@pytest.mark.barnabas(topics={"in": 1, "out": 1})
def test_a_stop_that_exceeds_close_timeout_is_a_failure(barnabas, tmp_path):
    with Producer(barnabas.bootstrap) as producer:
        producer.send("in", b"1")
    with start(barnabas, tmp_path, "shop", program=HANGING) as command:
        try:
            eventually((tmp_path / "hangs").exists)
        finally:
            command.terminate()
        errors = command.communicate()[1]
    assert (command.returncode, "longer than close_timeout" in errors, "Traceback" in errors) == (1, True, False)


@pytest.mark.costly
@pytest.mark.turns("option")
@pytest.mark.barnabas(topics={"in": 2, "out": 1})
@pytest.mark.parametrize("option", ["--processes=2", "--loop=asyncio"])
def test_systemd_learns_when_the_tasks_run(barnabas, tmp_path, monkeypatch, option):
    channel = uuid.uuid4().hex
    monkeypatch.setenv("NOTIFY_SOCKET", f"@{channel}")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"\0{channel}")
        systemd.settimeout(SECONDS)
        with start(barnabas, tmp_path, "shop", option) as command:
            try:
                assert b"EXTEND_TIMEOUT_USEC" in systemd.recv(1000)
                eventually(lambda: b"READY=1" in systemd.recv(1000))
                assert members(barnabas) > 0
            finally:
                command.terminate()
                errors = command.communicate()[1]
    assert command.returncode == 0, errors
