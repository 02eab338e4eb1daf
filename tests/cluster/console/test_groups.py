"""The pages and actions of groups and queues."""

from __future__ import annotations

import shlex

import pytest

from barnabas.client.admin import GROUP
from barnabas.client.blocking import GroupMembership, Producer
from barnabas.console.frame.names import segment, visible
from tests.support.cli.command_harness import run_here
from tests.support.client.group_suite import everybody_hears_all
from tests.support.client.suite import unique
from tests.support.console.browser import MARKUP, Browser
from tests.support.console.running import running_console
from tests.support.console.scenes import Scenes


@pytest.fixture(scope="module")
def scenes(kafka):
    with Scenes(kafka.bootstrap) as opened:
        yield opened


@pytest.fixture(scope="module")
def topic(scenes):
    """Two partitions of ten records."""
    return scenes.topic("orders")


@pytest.fixture
def group(scenes, topic):
    name = unique("billing")
    scenes.commit(name, topic, 4, 7)
    return name


def run_shown(page):
    """Run the command that a preview shows."""
    done = run_here(*shlex.split(page.commands[0])[1:])
    assert done.returncode == 0, done.stderr


def test_lists_are_paged_and_sorted_and_show_lag(kafka, scenes, topic):
    prefix = unique("many")
    for number in range(52):
        scenes.commit(f"{prefix}-{number:02}", topic, 0 if number == 30 else 9, 10)
    scenes.queue(f"{prefix}-queue", topic, 2, 10)
    with running_console(kafka.bootstrap) as url, Browser(url) as console:
        first = console.until("/groups", "1–50 of 52", q=prefix)
        assert first.rows()[0][:6] == [f"{prefix}-00", "classic", "Empty", "0", topic, "1"]
        assert [row[0] for row in console.get("/groups", q=prefix, page=2).rows()] == [f"{prefix}-50", f"{prefix}-51"]
        assert console.get("/groups", q=prefix, sort="-lag").rows()[0][::5] == [f"{prefix}-30", "10"]
        assert console.get("/groups", q=prefix, type="streams").rows() == []
        assert [row[:5] for row in console.get("/queues", q=prefix).rows()] == [
            [f"{prefix}-queue", "Empty", "0", topic, "8"]
        ]
    scenes.admin.delete_groups(f"{prefix}-{number:02}" for number in range(52))


@pytest.mark.costly
@pytest.mark.parametrize("name", ["", "..", "a/b.c", "-dash", " blank ", MARKUP])
def test_a_group_of_any_name_is_shown_reset_and_deleted(console, scenes, topic, name):
    scenes.commit(name, topic, 4, 7)
    path = f"/groups/{segment(name)}"
    assert console.get(path).rows(-1) == [
        [topic, "0", "4", "10", "6", "nobody"],
        [topic, "1", "7", "10", "3", "nobody"],
    ]
    members = console.get(f"{path}/members")
    assert "No members" in members.text
    assert f'{path}/members" aria-current="page"' in members.html
    console.get(f"{path}/settings")
    after = console.act("group-reset", visible(name), group=name, target="to-latest")
    assert [row[4] for row in after.rows(-1)] == ["0", "0"]
    run_shown(console.preview("group-reset", group=name, target="shift-by", value="-2"))
    assert scenes.offsets(name) == [8, 8]
    after = console.act("group-delete", visible(name), group=name)
    assert console.base + path not in after.links
    assert "There is no group" in console.get(path, status=404).text


@pytest.mark.parametrize(
    ("fields", "offsets"),
    [
        ({"target": "to-earliest"}, [0, 0]),
        ({"target": "to-latest"}, [10, 10]),
        ({"target": "to-current"}, [4, 7]),
        ({"target": "to-offset", "value": "99"}, [10, 10]),
        ({"target": "shift-by", "value": "-5"}, [0, 2]),
        ({"target": "by-duration", "value": "1d"}, [0, 0]),
        ({"target": "to-datetime", "value": "2999-01-01T00:00"}, [10, 10]),
        ({"target": "to-offset", "value": "1", "topics": "{topic}:1"}, [4, 1]),
        ({"target": "from-file", "lines": "{topic},0,9\r\n\r\n{topic}, 1, 2"}, [9, 2]),
    ],
)
def test_each_target_of_a_reset(console, scenes, topic, group, fields, offsets):
    preview = console.preview(
        "group-reset", group=group, **{key: text.format(topic=topic) for key, text in fields.items()}
    )
    assert scenes.offsets(group) == [4, 7]
    assert all(row[3] == str(offsets[int(row[1])]) for row in preview.rows())
    console.agree(preview, group)
    assert scenes.offsets(group) == offsets


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({"target": "to-offset"}, "needs a value"),
        ({"target": "to-offset", "value": "-1"}, "at least 0"),
        ({"target": "to-earliest", "value": "5"}, "takes no value"),
        ({"target": "by-duration", "value": "soon"}, "is not a duration"),
        ({"target": "by-duration", "value": "9" * 400 + "d"}, "is not a duration"),
        ({"target": "to-datetime", "value": "noon"}, "is not a time"),
        ({"target": "from-file", "lines": "a,b"}, "is not topic,partition,offset"),
        ({"target": "to-latest", "topics": "a:b"}, "is not a topic"),
    ],
)
def test_a_wrong_target_comes_back_to_the_form(console, group, fields, text):
    assert text in console.preview("group-reset", status=400, group=group, **fields).text


def test_a_reset_commits_the_previewed_offsets_though_the_log_has_grown(console, kafka, scenes):
    topic, group = scenes.topic("growing", on=[None]), unique("late")
    scenes.commit(group, topic, 0)
    preview = console.preview("group-reset", group=group, target="to-latest")
    with Producer(kafka.bootstrap) as producer:
        producer.send(topic, b"after the preview")
    console.agree(preview, group)
    assert scenes.offsets(group) == [10]


def test_records_that_were_deleted_unread_are_no_lag(console, scenes):
    topic, group = scenes.topic("trimmed", on=[None]), unique("slow")
    scenes.commit(group, topic, 1)
    scenes.admin.delete_records({(topic, 0): 4})
    with running_console(scenes.bootstrap) as url, Browser(url) as fresh:
        assert fresh.until(f"/groups/{group}", "deleted unread").rows(-1)[0][4] == "3 deleted unread 6"


def test_an_active_group_says_whom_to_stop(console, scenes, topic, group):
    preview = console.preview("group-reset", group=group, target="to-earliest")
    with scenes.member(group, topic, client_id=MARKUP, group_instance_id="a/b", group_protocol="consumer"):
        assert console.get(f"/groups/{group}/members").rows()[0][:4] == [MARKUP, "127.0.0.1", f"{topic}:0,1", "9"]
        assert console.get(f"/groups/{group}").rows(-1)[0][5] == f"{MARKUP} on 127.0.0.1"
        for action in ("group-reset", "group-delete", "group-delete-offsets"):
            assert f"Stop {MARKUP} on 127.0.0.1" in console.get(f"/do/{action}", 409, group=group, topic=topic).text
        assert "stop them first" in console.agree(preview, group, status=400).text
    assert scenes.offsets(group) == [4, 7]
    assert "No members" in console.act("group-remove-member", group=group, instance="a/b").text


def test_the_workers_of_connect_have_members_and_no_offsets(kafka):
    name = unique("connect")
    settings = {"protocol_type": "connect", "protocols": {"default": b"a"}, "assign": everybody_hears_all}
    with GroupMembership(kafka.bootstrap, group=name, **settings) as worker:
        worker.next_assignment()
        with running_console(kafka.bootstrap) as url, Browser(url) as console:
            assert console.until("/groups", name, type="connect").rows()[0][:4] == [name, "connect", "Stable", "1"]
            page = console.get(f"/groups/{name}")
            assert ("This group has no offsets" in page.text, "Reset offsets" in page.text) == (True, False)
            assert console.get(f"/groups/{name}/members").rows()[0][2] == "no partitions"


def test_the_offsets_of_one_topic_are_deleted(console, scenes, topic, group):
    scenes.commit(group, scenes.topic("kept", records=0), 0, 0)
    console.act("group-delete-offsets", group, group=group, topic=topic)
    assert scenes.offsets(group) == [0, 0]
    assert "has no offsets of" in console.preview("group-delete-offsets", 404, group=group, topic=topic).text


def test_a_queue_is_reset_changed_and_deleted(console, scenes, topic):
    name = unique(MARKUP)
    scenes.queue(name, topic, 2, 10)
    assert console.get(f"/groups/{segment(name)}").rows(-1) == [
        [topic, "0", "2", "10", "8"],
        [topic, "1", "10", "10", "0"],
    ]
    after = console.act("group-reset", name, group=name, target="to-offset", value="5")
    assert after.commands[0].startswith("barnabas share reset-offsets")
    assert [row[2] for row in after.rows(-1)] == ["5", "5"]

    limit = {"kind": "group", "name": name, "setting": "share.delivery.count.limit"}
    assert console.act("setting-change", value="3", **limit).rows()[0][:3] == [limit["setting"], "3", "group"]
    assert "INVALID_CONFIG" in console.preview("setting-change", 400, value="many", **limit).text
    console.act("setting-reset", **limit)
    assert scenes.setting(GROUP, name, limit["setting"]).source != "group"

    assert "No offsets" in console.act("group-delete-offsets", name, group=name, topic=topic).text
    assert console.act("group-delete", name, group=name).url.endswith("/queues")
    assert name not in [each.group for each in scenes.admin.list_groups()]
