"""`barnabas delayed`, `produce --delay` and the doctor, with the forwarder as a process of its own."""

from __future__ import annotations

import json
import re
import shlex
import time
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime

import httpx
import pytest

from barnabas.client import BrokerError, NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.client.delays.records import Delayed, wrap
from barnabas.protocol.acls import AclFilter
from barnabas.testing.ports import claimed
from tests.support.cli.command_harness import run_here
from tests.support.deploy.services import service
from tests.support.waiting import SECONDS, eventually

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.barnabas(topics=["mails", "wages"], settings={"barnabas.delayed.forwarder.enable": False}),
]


@pytest.fixture
def run(barnabas, tmp_path):
    file = tmp_path / "client.properties"
    file.write_text(barnabas.access.properties if barnabas.access else f"bootstrap.servers={barnabas.bootstrap}\n")
    return lambda line, stdin="": run_here(*line.split(), "--command-config", str(file), stdin=stdin)


def facts(run, line):
    done = run(f"{line} --json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def findings(run):
    found = json.loads(run("doctor --json --between 0").stdout)["findings"]
    return [each for each in found if each["check"].startswith(("delayed", "not-checked"))]


@contextmanager
def forwarder(folder, settings):
    with service("forwarder", folder, settings) as process:
        assert process.stdout.readline().startswith("ready: "), (folder / "forwarder.log").read_text()
        yield process


def send_overdue(bootstrap, target, **security):
    """As if it had been sent an hour ago."""
    key, value, _ = wrap(Delayed(b"k", b"old", (), None), int(time.time() - 3600) * 1000, 1, 1)
    with Producer(bootstrap, **security) as producer:
        producer.send(f"barnabas.delayed.{target}", value, key=key)


def test_records_are_sent_listed_and_cancelled(run):
    refused = run("produce mails --delay 1h", "x\n")
    assert (refused.returncode != 0, "barnabas delayed enable mails" in refused.stderr) == (True, True)
    assert [facts(run, "delayed enable mails")["is_new"] for _ in range(2)] == [True, False]
    assert run("delayed enable mails").stdout.startswith("mails already takes delayed records")
    assert run("delayed list").stdout == "mails\n"
    at = datetime.fromtimestamp(int(time.time()) + 7200, UTC)
    assert run(f"produce mails --key-separator : --at {at:%Y-%m-%dT%H:%M:%S}", "b:late\n").returncode == 0
    assert run("produce mails --key-separator : --delay 1h", "a:one\na:two\n").returncode == 0
    waiting = facts(run, "delayed list mails")
    assert [each["value"] for each in waiting] == ["one", "two", "late"]
    assert (waiting[2]["due"], round((waiting[0]["due"] - waiting[0]["sent"]) / 60_000)) == (at.timestamp() * 1000, 60)
    assert "raise --limit" in run("delayed list mails --limit 2").stderr
    assert run("delayed cancel mails a").stdout == "cancelled 2 records for mails\n"
    assert run("delayed cancel mails a").returncode == 1
    assert run("delayed list mails").stdout.split()[-3:] == [f"{at:%Y-%m-%dT%H:%M:%SZ}", "b", "late"]
    assert facts(run, "delayed cancel mails b") == waiting[2:]


@pytest.mark.parametrize(
    ("line", "complaint"),
    [
        ("produce mails --delay 1h --at 2030-01-01", "either --delay or --at"),
        ("produce mails --delay soon", "not a duration"),
        ("produce mails --delay 400d", "at most a year"),
        ("produce mails --delay 99999999999d", "too far away"),
        ("produce mails --at tomorrow", "not a time"),
        ("delayed enable nothing", "nothing"),
        ("delayed enable __consumer_offsets", "internal topic"),
        ("delayed list wages", "barnabas delayed enable wages"),
        ("delayed list --key a", "needs a topic"),
    ],
)
def test_bad_input(run, line, complaint):
    done = run(line, "x\n")
    assert (done.returncode != 0, complaint in done.stderr, "Traceback" in done.stderr) == (True, True, False), done


def test_the_doctor_warns_until_a_forwarder_runs(barnabas, run, tmp_path):
    assert findings(run) == []
    run("delayed enable mails")
    run("produce mails --delay 1d", "not due\n")
    assert findings(run) == []
    send_overdue(barnabas.bootstrap, "mails")
    [found] = findings(run)
    assert found["problem"].startswith("has delayed records that were due 1h")
    assert "barnabas delayed forward" in found["advice"]
    with claimed(1, 1) as port:
        settings = {"bootstrap.servers": barnabas.bootstrap, "http.listener": f"127.0.0.1:{port}"}
        with forwarder(tmp_path, settings) as process:
            assert barnabas.wait_for_records("mails", committed=True)[0].value == b"old"
            eventually(lambda: findings(run) == [])
            assert httpx.get(f"http://127.0.0.1:{port}/health/ready").status_code == 200
            lines = httpx.get(f"http://127.0.0.1:{port}/metrics").text.splitlines()
            assert {"barnabas_forwarder_records_total 1.0", "barnabas_forwarder_waiting_records 1.0"} <= {*lines}
            process.terminate()
            assert process.wait(SECONDS) == 0
    run("config alter topic barnabas.delayed.mails --set cleanup.policy=delete")
    [found] = findings(run)
    assert found["check"] == "delayed-retention"
    run(found["advice"].removeprefix("barnabas "))
    assert findings(run) == []


@pytest.mark.costly
def test_records_arrive_once_after_a_forwarder_is_killed(barnabas, run, tmp_path):
    run("delayed enable mails")
    settings, count = {"bootstrap.servers": barnabas.bootstrap}, 400
    with forwarder(tmp_path, settings) as process:
        with Producer(barnabas.bootstrap) as producer:
            for number in range(count):
                producer.send_soon("mails", b"%d" % number, delay=5 + number / 40)
        barnabas.wait_for_records("mails", timeout=SECONDS, committed=False)
        process.kill()
    with forwarder(tmp_path, settings) as process:
        eventually(lambda: facts(run, "delayed list mails") == [])
        arrived = barnabas.wait_for_records("mails", count, committed=True)
        process.terminate()
        process.wait(SECONDS)
    assert sorted(int(each.value) for each in arrived) == list(range(count))


def test_a_mistake_in_the_settings_has_its_exit_code(tmp_path):
    with service("forwarder", tmp_path, {"bootstrap.server": "x"}) as process:
        assert process.wait(SECONDS) == 2
    assert "did you mean bootstrap.servers?" in (tmp_path / "forwarder.log").read_text()


@pytest.mark.barnabas(secure=True)
def test_with_acls_only_enabled_targets_and_named_senders_work(barnabas, run, tmp_path):
    access = barnabas.access
    users = {name: replace(access, username=name, password=f"{name}-secret") for name in ("mover", "shop", "other")}
    settings = {"bootstrap.servers": barnabas.bootstrap, **users["mover"].service_settings()}
    with service("forwarder", tmp_path, settings) as process:
        assert process.wait(SECONDS) == 1
    with Admin(barnabas.bootstrap, **access.barnabas) as admin:
        for user in users.values():
            admin.set_password(user.username, user.password, mechanism="SCRAM-SHA-512")
        assert "--forwarder USER" in run("delayed enable mails").stderr
        assert facts(run, "delayed list") == []
        run("acl allow other create,write --topic barnabas.delayed.wages")
        done = facts(run, "delayed enable mails --forwarder mover --sender shop")
        assert (done["forwarders"], done["senders"]) == (["User:mover"], ["User:shop"])
        assert sorted(map(str, admin.describe_acls(AclFilter(principal="User:mover")))) == [
            "allow User:mover read on group barnabas.delayed....",
            "allow User:mover read on topic barnabas.delayed.mails",
            "allow User:mover write on topic barnabas.delayed.mails",
            "allow User:mover write on topic mails",
            "allow User:mover write on transactional-id barnabas.delayed....",
        ]
    with Admin(barnabas.bootstrap, **users["other"].barnabas) as admin:
        admin.create_topics([NewTopic("barnabas.delayed.wages", 1, 1, {"cleanup.policy": "compact"})])
    send_overdue(barnabas.bootstrap, "wages", **users["other"].barnabas)
    with (
        Producer(barnabas.bootstrap, **users["other"].barnabas) as producer,
        pytest.raises(BrokerError, match="TOPIC_AUTHORIZATION_FAILED"),
    ):
        producer.send("mails", b"not allowed", delay=1)
    with Producer(barnabas.bootstrap, **users["shop"].barnabas) as producer:
        producer.send("mails", b"allowed", delay=1)
    with forwarder(tmp_path, settings) as process:
        assert [each.value for each in barnabas.wait_for_records("mails", committed=True)] == [b"allowed"]
        assert "has records from before it was enabled" in run("delayed enable wages").stderr
        assert barnabas.values("wages") == []
        run("topic delete barnabas.delayed.wages")
        done = facts(run, "delayed enable wages")
        assert (done["forwarders"], done["senders"]) == (["User:mover"], ["User:other"])
        send_overdue(barnabas.bootstrap, "wages", **users["other"].barnabas)
        barnabas.wait_for_records("wages", committed=True)
        process.terminate()
        assert process.wait(SECONDS) == 0
    assert '"warning"' not in (tmp_path / "forwarder.log").read_text()


@pytest.mark.barnabas(secure=True, settings={})
def test_a_forwarder_in_the_broker_needs_no_acls(barnabas, run):
    assert facts(run, "delayed enable mails --sender shop")["senders"] == ["User:shop"]
    assert run("produce mails --delay 1d", "x\n").returncode == 0
    barnabas.move_clock(86400)
    assert barnabas.values("mails") == [b"x"]


@pytest.mark.barnabas(secure=True)
def test_an_acl_that_denies_is_named(run):
    run("acl deny mover write --topic mails")
    assert "deny User:mover write on topic mails" in run("delayed enable mails --forwarder mover").stderr
    assert facts(run, "delayed list") == []


@pytest.mark.barnabas(secure=True, settings={"allow.everyone.if.no.acl.found": True})
def test_a_target_that_is_open_to_everybody_stays_so(run):
    assert facts(run, "delayed enable mails --forwarder mover")["is_new"]
    assert run("acl check anna write --topic mails").returncode == 0
    assert run("acl check anna write --topic barnabas.delayed.mails").returncode == 1


def grant(run, *lines):
    for line in lines:
        done = run(f"acl {line}")
        assert done.returncode == 0, done.stderr


def rights(run, user, host="*"):
    """On the waiting topic of `wages`."""
    check = f"--topic barnabas.delayed.wages --from {host}"
    return [each for each in ("read", "write", "delete") if run(f"acl check {user} {each} {check}").returncode == 0]


@pytest.mark.barnabas(secure=True)
def test_a_denial_on_the_target_holds_for_its_waiting_topic(barnabas, run):
    grant(run, *(f"allow {user} all --topic *" for user in ("eve", "shop", "auditor", "roamer", "free")))
    grant(run, "deny eve all --topic wages", "deny shop all --topic wa --prefix", "deny auditor all --topic wages")
    grant(
        run, "allow auditor read --topic barnabas.delayed. --prefix", "deny roamer read --topic wages --from 10.0.0.0/8"
    )
    for _ in range(2):
        done = facts(run, "delayed enable wages --forwarder mover --sender shop")
        assert done["senders"] == ["User:free", "User:roamer", "User:shop"]
    assert rights(run, "eve") == []
    assert rights(run, "shop") == ["write", "delete"]
    assert rights(run, "auditor") == ["read", "delete"]
    assert rights(run, "roamer", "10.1.1.1") == ["write", "delete"]
    assert rights(run, "roamer") == rights(run, "free") == ["read", "write", "delete"]
    eve = replace(barnabas.access, username="eve", password="eve-secret")
    with Admin(barnabas.bootstrap, **barnabas.access.barnabas) as admin:
        admin.set_password(eve.username, eve.password, mechanism="SCRAM-SHA-512")
    with pytest.raises(BrokerError, match="TOPIC_AUTHORIZATION_FAILED"):
        send_overdue(barnabas.bootstrap, "wages", **eve.barnabas)


@pytest.mark.barnabas(secure=True)
@pytest.mark.parametrize(
    ("acls", "named"),
    [
        (["allow eve read --topic barnabas. --prefix"], "User:eve could read"),
        (["allow * write --topic b --prefix"], "User:* could write"),
        (["allow * read --topic *", "deny * read --topic wages"], "User:* could read"),
        (
            ["allow eve write --topic b --prefix --from 10.0.0.0/8", "allow eve write --topic wages --from 10.0.0.0/9"],
            "User:eve could write",
        ),
    ],
)
def test_other_access_beyond_the_targets_is_refused_with_a_command_that_helps(run, acls, named):
    grant(run, *acls)
    before = facts(run, "acl list")
    refused = run("delayed enable wages --forwarder mover")
    assert (refused.returncode != 0, named in refused.stderr) == (True, True), refused.stderr
    assert (facts(run, "delayed list"), facts(run, "acl list")) == ([], before)
    [advice] = re.findall(r"`barnabas\s+acl\s([^`]*)`", refused.stderr)
    grant(run, " ".join(shlex.split(advice)))
    assert facts(run, "delayed enable wages --forwarder mover")["is_new"]


@pytest.mark.barnabas(secure=True, settings={"allow.everyone.if.no.acl.found": True})
def test_a_closed_target_gets_no_waiting_topic_that_is_open_to_everybody(run):
    grant(run, "allow shop write --topic wages")
    assert "barnabas delayed enable wages --sender USER" in " ".join(run("delayed enable wages").stderr.split())
    assert facts(run, "delayed list") == []
    assert facts(run, "delayed enable wages --sender shop")["is_new"]
    assert rights(run, "eve") == []


@pytest.mark.barnabas(secure=True)
def test_a_user_who_cannot_see_the_waiting_topic_does_not_accept_its_records(barnabas, run, tmp_path):
    facts(run, "delayed enable mails --forwarder mover")
    grant(run, "allow ops alter,describe-configs --cluster", "allow ops describe,describe-configs --topic wages")
    grant(run, "allow ops create,alter-configs --topic barnabas.delayed.wages")
    ops = replace(barnabas.access, username="ops", password="ops-secret")
    with Admin(barnabas.bootstrap, **barnabas.access.barnabas) as admin:
        admin.set_password(ops.username, ops.password, mechanism="SCRAM-SHA-512")
        admin.create_topics([NewTopic("barnabas.delayed.wages", 1, 1, {"cleanup.policy": "compact"})])
    send_overdue(barnabas.bootstrap, "wages", **barnabas.access.barnabas)
    (file := tmp_path / "ops.properties").write_text(ops.properties)
    assert run_here("delayed", "enable", "wages", "--command-config", str(file)).returncode != 0
    assert rights(run, "mover") == []
