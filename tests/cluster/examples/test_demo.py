"""The program behind `make demo`, on a log of sshd."""

import signal
from contextlib import closing
from datetime import datetime, timedelta

import pytest

from barnabas.local.discovery import is_running
from tests.support.security_events import Watched, demo
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster
LOG = """\
2024-03-03T11:59:40Z gate sshd[7]: Invalid user pi from 192.0.2.7 port 4001
2024-03-03T11:59:41Z gate sshd[7]: Failed password for invalid user pi from 192.0.2.7 port 4001 ssh2
2024-03-03T11:59:50Z gate sshd[8]: Failed password for root from 192.0.2.7 port 4002 ssh2
2024-03-03T11:59:55Z gate sshd[9]: Accepted publickey for ada from 192.0.2.8 port 4003 ssh2
2024-03-03T12:00:20Z gate sshd[8]: message repeated 3 times: [ Failed password for root from 192.0.2.7 port 4002 ssh2]
"""


@pytest.mark.costly
def test_the_demo_finds_an_attack_in_an_old_log_and_leaves_nothing_running(tmp_path):
    folder, log = tmp_path / "the demo", tmp_path / "auth.log"
    log.write_text(LOG)
    with demo(folder, f"--sshd-log={log}", brokers=1) as (process, _, _), closing(Watched(folder)) as second:
        with pytest.raises(FileExistsError, match="already running"):
            second.start()
        eventually(lambda: list(folder.glob("tickets/*.json")), "a worker has opened a ticket")
        alert = next(line for line in process.stdout if line.startswith("alert: "))
        assert '"rule": "failed-logins", "address": "192.0.2.7", "host": "gate", "team": null' in alert
        eventually(lambda: len(second.archived()) == 7, "all events are archived", pause=0.5)
        head = f"{datetime.now() + timedelta(hours=9):%b %d %H:%M:%S} tokyo sshd-session[1]:"
        with log.open("a") as file:
            for port in range(5):
                print(head, f"Connection closed by authenticating user root ::1 port {port} [preauth]", file=file)
        eventually(lambda: len(list(folder.glob("tickets/*.json"))) == 2, "a zone that is ahead gives a ticket too")
    assert process.returncode == 0
    assert not is_running(folder / "cluster")


@pytest.mark.costly
def test_a_demo_that_began_as_a_background_job_obeys_a_typed_word_and_ctrl_c(tmp_path, request):
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, before))
    with demo(tmp_path, "--rate=1", brokers=1) as (process, _, _):
        print("Fix", file=process.stdin, flush=True)
        assert "Restarted stream.py with --key account --port-names.\n" in process.stdout
        process.send_signal(signal.SIGINT)
        eventually(lambda: process.poll() is not None, "the demo has ended")
    assert (process.returncode, is_running(tmp_path / "cluster")) == (0, False)
