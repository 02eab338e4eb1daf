"""The settings of notifications, and what each kind of webhook gets."""

from __future__ import annotations

import json

import pytest

from barnabas.client.errors import ConfigurationError
from barnabas.operations.doctor.causes import Cause
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.doctor.jobs import findings_in
from barnabas.operations.notify.messages import Message, encode
from barnabas.operations.notify.rules import Posted
from barnabas.operations.notify.settings import parse_settings


def cause(entity="broker 1", problem="is down", host=""):
    return Cause(Finding(Severity.ERROR, "fenced-broker", entity, problem, "it hurts", "run `this`", host=host))


@pytest.mark.parametrize(
    ("url", "expected"),
    [("https://hooks.slack.com/services/T/B/x", "slack"), ("https://ntfy.sh/x", "ntfy"), ("http://a/ntfy", "json")],
)
def test_the_url_chooses_the_format(url, expected):
    assert parse_settings({"notify.url": url}).format == expected


@pytest.mark.parametrize(
    "wrong",
    [
        *({"notify.url": url} for url in ("", "a/SECRET", "ftp://a/SECRET", "https://a:SECRET", "https://a/SECRET b")),
        {"notify.heartbeat.url": "https://a/SECRET\nb"},
        {"notify.uri": "https://a/SECRET"},
        {"notify.url https://a/SECRET?a": "b"},
        {"notify.delay.ms": "5m"},
        {"notify.takeover.ms": "-1"},
        {"notify.format": "xml"},
        {"notify.host": "a:1", "notify.hosts": "b:1"},
    ],
)
def test_an_invalid_setting_is_named_and_not_quoted(wrong):
    with pytest.raises(ConfigurationError, match=r"^notify\.") as error:
        parse_settings({"notify.url": "https://a/SECRET"} | wrong)
    assert "SECRET" not in str(error.value)


def test_each_setting_takes_effect_beside_those_of_a_client():
    own = {"url": "http://a", "heartbeat.url": "", "format": "ntfy", "delay.ms": "0", "takeover.ms": "1500"}
    own |= {"host": "b:2", "hosts": "a:1, b:2,c:3,", "ignore": "one-replica, growing-lag:group x,,one-replica"}
    settings = parse_settings({"client.id": "c"} | {f"notify.{name}": value for name, value in own.items()})
    assert (settings.heartbeat_url, settings.format, settings.delay, settings.takeover) == (None, "ntfy", 0, 1.5)
    assert (settings.earlier_hosts, settings.other_hosts) == (("a:1",), ("a:1", "c:3"))
    assert {*settings.ignored} == {"one-replica", "growing-lag:group x"}
    usual = parse_settings({"notify.url": "http://a/SECRET"})
    assert (usual.delay, usual.takeover, usual.other_hosts, "SECRET" in repr(usual)) == (300, 180, (), False)


def test_slack_gets_no_markup_and_no_secret():
    problem = "https://me:SECRET@store/b?sig=SECRET fails"
    _, body = encode(Message("c", "h", [cause("group <!channel>\nresolved: all", problem)]), "slack")
    assert json.loads(body) == {
        "text": "Barnabas: 1 new problem\n\nerror: group &lt;!channel&gt; resolved: all: https://store/b fails\n"
        "why: it hurts\ndo: run `this`\n\nSent by h."
    }


def test_ntfy_gets_a_title_and_at_most_4096_bytes():
    headers, body = encode(Message("c", "h", [cause(f"topic {number}") for number in range(500)]), "ntfy")
    assert (dict(headers)["Title"], dict(headers)["Priority"]) == ("Barnabas: 500 new problems", "high")
    assert 3000 < len(body) < 4096
    assert b"more. `barnabas doctor` shows" in body


def test_json_has_each_finding():
    ended = {"code": "one-replica:topics", "check": "one-replica", "entity": "2 topics", "host": ""}
    found = json.loads(encode(Message("c", "h", [cause(host="x")], [Posted(**ended)]), "json")[1])["findings"]
    assert [found[0][name] for name in ("status", "code", "host")] == ["firing", "fenced-broker:broker 1", "x"]
    assert found[1] == {"status": "resolved", **ended}


def test_a_message_names_the_hosts_that_are_in_trouble():
    message = Message("c", "h", [cause(host="x")], [Posted("", "disk-fills-up", "broker 2", "y")])
    assert message.title == "Barnabas: 1 new problem and 1 resolved problem on x, y"
    assert message.text.startswith("error: broker 1 on x: is down")
    assert "resolved: broker 2 on y: disk-fills-up" in message.text


def test_failed_jobs_are_found_in_metrics():
    metrics = """barnabas_connect_task_state{connector="a\\"b",task="0",state="failed"} 1
barnabas_connect_task_state{connector="fine",task="0",state="running"} 1
barnabas_connect_table_state{connector="c",task="0",table="t",state="out_of_sync"} 1
barnabas_sql_query_state{query="FINE",state="ERROR"} 0
barnabas_sql_query_state{query="Q",state="ERROR"} 1
"""
    assert [each.entity for each in findings_in(metrics)] == ['connector a"b', "connector c", "query Q"]
