"""`barnabas reassign`: plans in Kafka's format, what is checked before anything starts, and what is said."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from barnabas.client.admin import OngoingReassignment
from barnabas.client.errors import BrokerError
from barnabas.operations.reassignment.placement import proposed
from barnabas.operations.reassignment.plan import plan_document, read_plan
from barnabas.protocol.errors import ErrorCode
from tests.support.cli.command_harness import FakeAdmin, Run, partition


def entry(topic: str = "t", index: int = 0, replicas: Any = (2, 3), **more: Any) -> dict[str, Any]:
    return {"topic": topic, "partition": index, "replicas": replicas, **more}


@pytest.fixture
def plan(tmp_path: Path) -> Path:
    return tmp_path / "plan.json"


def write(path: Path, *entries: Any) -> str:
    path.write_text(json.dumps({"version": 1, "partitions": entries}))
    return str(path)


def test_a_generated_plan_can_be_executed(run: Run, admin: FakeAdmin, plan: Path) -> None:
    admin.add("t", partition(1, 2), partition(2, 1))
    made = run("reassign", "generate", "--brokers", "2,3", "--topic", "t")
    assert made.err == "2 of 2 partitions move\n"
    plan.write_bytes(made.output)
    assert {place: set(replicas) for place, replicas in read_plan(plan).items()} == {("t", 0): {2, 3}, ("t", 1): {2, 3}}
    done = run("reassign", "execute", str(plan))
    assert (done.code, done.out.splitlines()[0][:9]) == (0, "t-0 moves")


def test_a_plan_is_executed_with_limits_and_a_way_back(run: Run, admin: FakeAdmin, plan: Path, tmp_path: Path) -> None:
    admin.add("t", partition(1, 2))
    back = tmp_path / "back.json"
    done = run("reassign", "execute", write(plan, entry()), "--throttle", "10MB", "--save-current", str(back))
    assert done.out == "t-0 moves to 2,3\n"
    assert read_plan(back) == {("t", 0): (1, 2)}
    topics, brokers, moved = admin.calls
    assert topics[2] == {
        "t": {
            "leader.replication.throttled.replicas": "0:1,0:2",
            "follower.replication.throttled.replicas": "0:3",
        }
    }
    assert brokers[2]["3"] == {
        "leader.replication.throttled.rate": "10000000",
        "follower.replication.throttled.rate": "10000000",
    }
    assert moved == ("reassign", {("t", 0): (2, 3)}, True)


@pytest.mark.parametrize(
    ("entries", "said"),
    [
        ([], "names no partitions"),
        ([entry(replicas=[])], "t-0 has no replicas; name at least one broker"),
        ([entry(replicas=[1, 2, 1])], "t-0 names broker 1 twice"),
        ([entry(), entry()], "t-0 is there twice"),
        ([entry(replicas="1,2")], 't-0 needs "replicas", a list of broker ids'),
        ([entry(index=-1)], 'entry 1 needs a "topic" and a "partition"'),
        (["t"], 'entry 1 needs a "topic"'),
        ([entry(log_dirs=["/data"])], 't-0 needs a path or "any" in "log_dirs" for each of its 2 replicas'),
        ([entry(log_dirs=["/data", 7])], 't-0 needs a path or "any" in "log_dirs"'),
    ],
)
def test_a_plan_that_cannot_be_meant(run: Run, admin: FakeAdmin, plan: Path, entries: list[Any], said: str) -> None:
    admin.add("t", partition(1, 2))
    done = run("reassign", "execute", write(plan, *entries))
    assert (done.code, said in done.err, admin.calls) == (2, True, [])


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (entry(replicas=[1, 7]), "t-0: there is no broker 7; the brokers are 1, 2, 3"),
        (entry("gone"), "gone-0: there is no topic gone (any more); take it out of the plan"),
        (entry(index=4), "t-4: topic t has only partitions 0 to 0"),
    ],
)
def test_a_plan_that_does_not_fit_the_cluster(
    run: Run, admin: FakeAdmin, plan: Path, wrong: dict[str, Any], said: str
) -> None:
    admin.add("t", partition(1, 2))
    done = run("reassign", "execute", write(plan, entry(), wrong) if wrong["topic"] != "t" else write(plan, wrong))
    assert done.code == 1
    assert f"{said}. Nothing was started." in " ".join(done.err.split())
    assert admin.calls == []


def test_a_file_from_windows(plan: Path) -> None:
    plan.write_text('{"partitions":\r\n[{"topic": "t", "partition": 0, "replicas": [2, 3]}]}', "utf-8-sig")
    assert read_plan(plan) == {("t", 0): (2, 3)}


@pytest.mark.parametrize("line", ['// moves\n"partitions": []}', '"partitions": [],}'])
def test_comments_and_trailing_commas_are_refused_with_their_line(run: Run, plan: Path, line: str) -> None:
    plan.write_text('{"version": 1,\n' + line)
    said = " ".join(run("reassign", "verify", str(plan)).err.split())
    assert ("line 2, column" in said, "no comments or trailing commas" in said) == (True, True)


def test_a_file_that_is_no_json_is_shown_its_place(run: Run, plan: Path) -> None:
    plan.write_text('{"version": 1,\n "partitions": [}')
    assert "line 2, column 17: no JSON" in run("reassign", "verify", str(plan)).err
    plan.write_text('{"version": 1, "topics": [{"topic": "t"}]}')
    assert "reassign generate --topics-file" in " ".join(run("reassign", "execute", str(plan)).err.split())
    assert "cannot be read" in run("reassign", "cancel", str(plan.with_name("none"))).err


def test_a_rack_without_replicas_is_a_warning(run: Run, admin: FakeAdmin, plan: Path) -> None:
    admin.add("t", partition(1, 2))
    done = run("reassign", "execute", write(plan, entry(replicas=[2, 3])))
    assert (done.code, "warning: t-0 would have no replica in rack a" in done.err) == (0, True)


def test_other_moves_under_way(run: Run, admin: FakeAdmin, plan: Path) -> None:
    admin.add("t", partition(1, 2))
    admin.moving = {("u", 0): OngoingReassignment((1, 2, 3), (3,), (1,))}
    refused = run("reassign", "execute", write(plan, entry()))
    assert (refused.code, "--additional" in refused.err, admin.calls) == (1, True, [])
    assert run("reassign", "execute", str(plan), "--additional").code == 0


def test_what_was_not_started_is_said(run: Run, admin: FakeAdmin, plan: Path) -> None:
    admin.add("t", partition(1, 2), partition(1, 2))
    admin.refusals["t-1"] = BrokerError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, "t-1", "No.")
    done = run("reassign", "execute", write(plan, entry(), entry(index=1)))
    assert (done.code, done.out) == (1, "t-0 moves to 2,3\n")
    assert "only 1 of 2 partitions were started" in done.err


def test_verify_removes_the_limits_when_all_is_done(run: Run, admin: FakeAdmin, plan: Path) -> None:
    admin.add("t", partition(2, 3))
    done = run("reassign", "verify", write(plan, entry()), "--json").json
    assert (done["partitions"][0]["state"], done["throttles_removed"]) == ("done", True)
    assert admin.calls[0][2]["t"] == dict.fromkeys(
        ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")
    )
    admin.calls.clear()
    assert run("reassign", "verify", str(plan), "--preserve-throttles").code == 0
    assert admin.calls == []
    admin.add("t", partition(1, 3))
    assert run("reassign", "verify", str(plan)).code == 1


def test_a_plan_that_names_log_directories(run: Run, admin: FakeAdmin, plan: Path) -> None:
    """The new replica is sent there before the move, so that its broker creates it there."""
    admin.add("t", partition(1, 2))
    admin.directories = {2: ("/one", "/two"), 3: ("/one",)}
    done = run("reassign", "execute", write(plan, entry(log_dirs=["/two", "/one"])))
    assert done.out == "t-0 moves to 2,3\n"
    to_three, to_two = ("disks", 3, {("t", 0): "/one"}), ("disks", 2, {("t", 0): "/two"})
    assert admin.calls == [to_three, ("reassign", {("t", 0): (2, 3)}, True), to_two, to_three]
    admin.calls.clear()
    missing = run("reassign", "execute", write(plan, entry(log_dirs=["any", "/two"])))
    assert "t-0: broker 3 has no log directory /two; it has /one. Nothing was started" in " ".join(missing.err.split())
    assert (missing.code, admin.calls) == (1, [])


def test_verify_looks_at_log_directories_too(run: Run, admin: FakeAdmin, plan: Path) -> None:
    admin.add("t", partition(2, 3))
    admin.directories = {2: ("/one", "/two")}
    admin.placed = {(2, "/one"): {("t", 0): 5}}
    states = [
        run("reassign", "verify", write(plan, entry(log_dirs=[path, "any"])), "--json").json["partitions"][0]["state"]
        for path in ("/one", "/two")
    ]
    assert states == ["done", "elsewhere"]
    admin.coming = {(2, "/two"): {("t", 0): (1, 3)}}
    done = run("reassign", "verify", str(plan), "--json")
    assert (done.code, done.json["partitions"][0]["state"], done.json["throttles_removed"]) == (0, "moving", False)


def test_verify_of_all_moves(run: Run, admin: FakeAdmin) -> None:
    admin.add("t", partition(1, 2))
    assert run("reassign", "verify").out == "no partition is moving\n"
    assert list(admin.calls[0][2]) == ["t"]
    admin.calls.clear()
    admin.moving = {("t", 0): OngoingReassignment((2, 3, 1), (3,), (1,))}
    [moving] = run("reassign", "verify", "--json").json["partitions"]
    assert (moving["state"], moving["target"], admin.calls) == ("moving", [2, 3], [])


def test_cancel(run: Run, admin: FakeAdmin, plan: Path) -> None:
    assert run("reassign", "cancel").out == "no partition is moving\n"
    admin.add("t", partition(1, 2))
    admin.moving = {("t", 0): OngoingReassignment((2, 3, 1), (3,), (1,))}
    assert run("reassign", "cancel", write(plan, entry())).out == "t-0 stays where it was\n"
    assert ("reassign", {("t", 0): None}, True) in admin.calls


def test_list(run: Run, admin: FakeAdmin) -> None:
    assert run("reassign", "list").out == "no partition is moving\n"
    admin.moving = {("t", 0): OngoingReassignment((2, 3, 1), (3,), (1,))}
    assert ["t-0", "2,3,1", "3", "1"] in [words[:4] for words in run("reassign", "list").words]


def test_kafka_s_options(run: Run, admin: FakeAdmin, plan: Path) -> None:
    admin.add("t", partition(1, 2))
    done = run("reassign-partitions", "--execute", "--reassignment-json-file", write(plan, entry()))
    assert done.out == "t-0 moves to 2,3\n"


def test_plans_move_little_and_share_fairly() -> None:
    racks = {1: "a", 2: "a", 3: "b", 4: "b"}
    current = {("t", index): (1 + index % 3, 1 + (index + 1) % 3) for index in range(12)}
    target = proposed(current, racks)
    shares = [sum(broker in replicas for replicas in target.values()) for broker in racks]
    leads = [sum(broker == replicas[0] for replicas in target.values()) for broker in racks]
    assert (shares, max(leads) - min(leads) <= 1) == ([6, 6, 6, 6], True)
    assert all({racks[broker] for broker in replicas} == {"a", "b"} for replicas in target.values())
    again = proposed(target, racks)
    assert all(set(again[place]) == set(target[place]) for place in target)
    assert all(len(set(replicas)) == 3 for replicas in proposed(current, dict.fromkeys((1, 2, 3, 4)), 3).values())
    assert plan_document({("t", 0): (1,)})["partitions"][0]["log_dirs"] == ["any"]
