"""The parts of examples/security-events that need no cluster."""

import json
from contextlib import closing
from dataclasses import asdict, replace
from datetime import UTC, datetime, timedelta

import pytest
from typer.testing import CliRunner

from barnabas.cli.main import app as cli
from barnabas.client.schemas import SchemaRegistry
from barnabas.streams import App
from tests.support.security_events import EXAMPLE, Alert, Generator, Watched, module

parsers, stream = module("parsers"), module("stream")
NOON = datetime(2025, 1, 31, 12, tzinfo=UTC)
UNUSED = SchemaRegistry("http://127.0.0.1:1")


def lines_of(generator, attacks):
    times = [NOON + timedelta(seconds=7 * number) for number in range(attacks)]
    return [line for now in times for line in [*generator.attack(now), *(generator.usual(now) for _ in range(5))]]


def test_the_seed_decides_the_events():
    assert lines_of(Generator(1), 4) == lines_of(Generator(1), 4) != lines_of(Generator(2), 4)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("sshd[1]: Failed password for root from 192.0.2.1 port 4 ssh2", [("failure", "root", "192.0.2.1")]),
        ("sshd-session[1]: Accepted publickey for ada from ::1 port 4 ssh2: RSA SHA256:x", [("success", "ada", "::1")]),
        ("sshd[1]: Failed none for invalid user  from ::1 port 4 ssh2", [("failure", "", "::1")]),
        ("sshd[1]: Failed none for a from b port 1 from ::1 port 4 ssh2", [("failure", "a from b port 1", "::1")]),
        ("sshd[1]: message repeated 2 times: [ Failed none for a from ::1 port 4 ssh2]", [("failure", "a", "::1")] * 2),
        ("sshd[1]: Invalid user ada from 192.0.2.1 port 4", [("other", None, None)]),
        ("sshd[1]: Connection closed by authenticating user a ::1 port 4 [preauth]", [("failure", "a", "::1")]),
        ("sshd[1]: Disconnected from invalid user a b port 1 ::1 port 4 [preauth]", [("failure", "a b port 1", "::1")]),
        ("sshd[1]: error: maximum authentication attempts exceeded for a from ::1 port 4", [("failure", "a", "::1")]),
        (
            "sshd[1]: Disconnecting invalid user a ::1 port 4: Change of username (b ::2 port 1",
            [("failure", "a", "::1")],
        ),
        ("sshd[1]: Accepted publickey for a from ::1 port 4 ssh2: ID b from ::2 port 1", [("success", "a", "::1")]),
        ("sshd[1]: Disconnected from user ada ::1 port 4", [("other", None, None)]),
        ("sshd[1]: Failed publickey for ada from ::1 port 4 ssh2: RSA SHA256:x", [("other", None, None)]),
        ("sudo: sshd[1]: Failed password for root from 192.0.2.1 port 4 ssh2", [("other", None, None)]),
        ("sudo: Failed password for root from 192.0.2.1 port 4 ssh2", [("other", None, None)]),
    ],
)
@pytest.mark.parametrize("time", ["Jan  1 00:00:00", "Dec 31 23:59:59", "2025-01-31T13:00:00.123456+01:00"])
def test_lines_of_sshd(time, text, expected):
    events = [login.event for login in parsers.sshd(f"{time} gate {text}")]
    assert [(event.outcome, event.account, event.address) for event in events] == expected


@pytest.mark.parametrize(
    ("head", "time"),
    [
        ("Fri 2025-01-31 12:00:00 UTC GATE", NOON),
        ("Fri 2025-01-31 09:00:00 -03 GATE", NOON),
        ("Fri 2025-01-31 12:00:00 CET GATE", NOON.replace(tzinfo=None).astimezone()),
        ("\ufeff2025-01-31T13:00:00+0100 GATE", NOON),
        ("2025-01-31T12:00:00Z GATE auth.info", NOON),
    ],
)
def test_the_forms_of_journalctl_and_busybox(head, time):
    [login] = parsers.sshd(f"{head} sshd[1]: Failed password for root from ::1 port 4 ssh2")
    assert (login.event.time, login.event.host, login.event.outcome) == (time, "GATE", "failure")


def test_the_year_of_a_leap_day_and_of_a_zone_that_is_ahead():
    ahead = datetime.now() + timedelta(hours=9)
    assert parsers.sshd(f"{ahead:%b %d %H:%M:%S.%f} gate cron: x")[0].event.time == ahead.astimezone(UTC)
    assert f"{parsers.sshd('Feb 29 12:00:00 gate cron: x')[0].event.time.astimezone():%m-%d}" == "02-29"


def test_the_end_of_a_connection_counts_only_if_nothing_else_of_it_did():
    app = App("test")
    stream.normalise(app, UNUSED, key="address", port_names=True)
    lines = [
        ("Failed password for root from ::1 port 4 ssh2", "failure"),
        ("Connection closed by authenticating user root ::1 port 5 [preauth]", "failure"),
        ("Failed password for root from ::1 port 4 ssh2", "failure"),
        ("Connection closed by authenticating user root ::1 port 4 [preauth]", "other"),
        ("error: maximum authentication attempts exceeded for root from ::1 port 6 ssh2 [preauth]", "failure"),
        ("Disconnecting authenticating user root ::1 port 6: Too many authentication failures [preauth]", "other"),
    ]
    with app.test(registry=False) as t:
        for text, _ in lines:
            t.send("raw.sshd", f"{NOON.isoformat()} gate sshd[1]: {text}")
        assert [event.outcome for _, event in t.items("events")] == [outcome for _, outcome in lines]


def test_the_demo_refuses_a_file_that_is_no_log(tmp_path):
    why_unusable, log, line = module("demo").why_unusable, tmp_path / "log", "Jan  1 00:00:00 gate cron: x\n"
    assert why_unusable(log) == "there is no such file"
    assert why_unusable(tmp_path) == "it is not a regular file"
    log.write_text(line, encoding="utf-16")
    assert why_unusable(log).startswith("line 1: this is not a line of syslog")
    for text in ("", "-- No entries --\n", f"half a line\n{line}"):
        log.write_text(text)
        assert why_unusable(log) is None


def test_an_event_from_the_future_cannot_close_the_windows():
    with pytest.raises(ValueError, match="future"):
        parsers.sshd("2999-01-01T00:00:00Z gate sshd[1]: Failed password for root from ::1 port 4 ssh2")


@pytest.mark.long
def test_the_rules_find_attacks_anywhere_in_a_minute_and_no_near_miss(tmp_path):
    generator, inputs = Generator(1), []
    app = App("test")
    stream.normalise(app, UNUSED, key="account", port_names=True)
    with app.test(registry=False) as t:
        for number, line in enumerate(lines_of(generator, 36)):
            t.send(f"raw.{line.source}", line.text, key=str(number))
        for _, event in t.items("events"):
            inputs.append({"topic": "events", "value": asdict(event) | {"time": round(event.time.timestamp() * 1000)}})
    schema = json.loads((EXAMPLE / "schemas/event.avsc").read_text())
    topics = [{"name": "events", "valueFormat": "AVRO", "valueSchema": schema}]
    (tmp_path / "in.json").write_text(json.dumps({"topics": topics, "inputs": inputs}))
    done = CliRunner().invoke(
        cli, ["sql", "test", "--statements", f"{EXAMPLE}/rules.sql", "--input", f"{tmp_path}/in.json"]
    )
    warning = "warning: The property ksql.streams.commit.interval.ms has no effect in a test.\n"
    assert (done.exit_code, done.stderr) == (0, warning)
    found = [(each["value"]["rule"], each["value"]["address"]) for each in json.loads(done.stdout)["outputs"]]
    assert set(found) == {(each.rule, each.address) for each in generator.planted}


def test_an_attack_gives_a_new_alert_only_after_ten_quiet_minutes():
    app, first = App("test"), Alert("failed-logins", "::1", "gate", None, NOON)
    stream.raise_alerts(app, UNUSED)
    with app.test(registry=False) as t:
        for minute in (5, 5, 4, 14, 23, 34):
            t.send("findings.logins", replace(first, host=str(minute)), key=b"window", timestamp=minute * 60_000)
        t.send("findings.logins", None, key=b"window")
        assert [alert.host for _, alert in t.items("alerts")] == ["5", "34"]


def test_a_start_deletes_nothing_in_a_folder_that_is_not_its_own(tmp_path):
    (tmp_path / "archive").mkdir()
    with closing(Watched(tmp_path)) as pipeline, pytest.raises(FileExistsError, match="other files"):
        pipeline.start()
    assert [each.name for each in tmp_path.iterdir()] == ["archive"]
