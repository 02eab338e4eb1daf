"""The commands, the console and the test fixture count the same lag."""

from __future__ import annotations

import json

import pytest

from barnabas.client.admin import Acl
from tests.support.cli.command_harness import run_here
from tests.support.client.suite import unique
from tests.support.console.browser import Browser
from tests.support.console.lags import check_lags, groups_with_lags, topic_with_markers
from tests.support.console.running import running_console
from tests.support.console.scenes import Scenes
from tests.support.waiting import eventually


def test_everything_counts_the_same_lag(kafka):
    with Scenes(kafka.bootstrap) as scenes, groups_with_lags(scenes) as lags:
        check_lags(kafka.bootstrap, lags)
        assert all(kafka.lag(group) == lag for group, lag in lags.items() if "stuck" not in group)


def test_a_queue_is_not_behind_by_markers(kafka):
    with Scenes(kafka.bootstrap) as scenes:
        scenes.queue(queue := unique("workers"), topic_with_markers(scenes), 1)
    for command in (("share", "describe"), ("group", "lag")):
        assert "total lag: 1\n" in run_here(*command, queue, "--bootstrap", kafka.bootstrap).stdout


def test_a_user_who_may_not_read_sees_a_bound_and_no_age(secure_kafka):
    at, boss, name = secure_kafka.bootstrap, secure_kafka.access.barnabas, unique("watcher")
    with Scenes(at, **boss) as scenes:
        scenes.commit(name, topic := topic_with_markers(scenes), 5)
        scenes.admin.create_acls([Acl(*on, f"User:{name}", "describe") for on in (("topic", topic), ("group", name))])
        scenes.admin.set_password(name, "right")
        eventually(lambda: isinstance(scenes.admin.describe_users([name])[name], dict))
    login = boss | {"sasl_username": name, "sasl_password": "right"}
    with running_console(at, security=login) as url, Browser(url) as console:
        assert console.until("/groups", "may be caught up").rows()[0][5:7] == ["at most 1", "–"]
        assert console.get(f"/groups/{name}").rows(-1)[0][4] == "at most 1"
        assert console.get("/topics").rows()[0][-1] == "at most 1"


@pytest.mark.costly
def test_a_lag_that_was_not_counted_is_an_upper_limit_everywhere(kafka):
    def told(*words):
        return run_here(*words, "--bootstrap", kafka.bootstrap).stdout

    with Scenes(kafka.bootstrap) as scenes:
        scenes.commit(group := unique("far"), topic := scenes.topic("long", on=[None], records=1201), 1)
    assert "total lag: at most 1200\n" in told("group", "lag", group)
    found = json.loads(told("group", "lag", group, "--json"))
    [row] = (each for each in json.loads(told("top", "--interval", "0", "--json"))["groups"] if each["name"] == group)
    assert [each["may_be_less"] for each in (found, *found["partitions"], row)] == [True] * 3
    with running_console(kafka.bootstrap) as url, Browser(url) as console:
        console.until("/groups", "at most 1,200")
        for path in ("/", "/topics", "/flow", f"/topics/{topic}/groups", f"/groups/{group}"):
            console.until(path, "at most 1,200")
        console.until("/", "Lag of all groups at most")
        assert console.get(f"/groups/{group}").rows(-1)[0][4] == "at most 1,200"
