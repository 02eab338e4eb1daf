"""A command that destroys says what, and destroys nothing else."""

from __future__ import annotations

from unittest import mock

import pytest
import typer

from barnabas.cli.kafka_tools.partitions import leader_election
from barnabas.cli.tier.view import show_status
from barnabas.operations.tier.status import TopicTiers
from barnabas.protocol.messages.describe_share_group_offsets import DescribeShareGroupOffsetsResponse
from tests.support.cli.command_cluster import FakeEverything, FakeGroups
from tests.support.cli.command_harness import FakeAdmin, Run, partition


@pytest.fixture
def terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("barnabas.cli.arguments.confirmation.at_terminal", lambda: True)


def test_a_broker_that_runs_or_has_last_copies_is_not_forgotten(run: Run, admin: FakeAdmin) -> None:
    admin.add("t", partition(1), partition(2, 1), partition(3, 2, leader=-1, isr=()), partition(1, 2, 3, isr=(1, 2)))
    for broker, why in (("1", "in sync for t:0, whose"), ("2", "it is running"), ("3", "in sync for t:2, whose")):
        refused = run("cluster", "forget-broker", broker, "--yes")
        assert (refused.code, why in refused.err, admin.calls) == (1, True, [])
    forced = run("cluster", "forget-broker", "3", "--force")
    assert (forced.code, "t:2" in forced.err, admin.calls) == (0, True, [("forget", 3)])


@pytest.mark.usefixtures("terminal")
@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("topic delete t", "t: the records at 90 offsets of 1 partition, and those of 1 partition of unknown size"),
        ("topic trim t:0 --to-offset 4000", "t-0: offsets 10 to 99"),
        ("topic alter t --set retention.ms=7", "t: retention.ms goes from 604800000 to 7"),
        ("config alter topic t --delete remote.storage.enable", "only in the bucket"),
        ("config alter broker default --set log.cleanup.policy=compact", "all brokers: log.cleanup.policy"),
        ("cluster elect-leaders --topic t --unclean", "t-1: broker 2 has 70 bytes; broker 3 shows no log"),
        ("cluster elect-leaders --topic t --unclean", "members of group g may be reading"),
        ("cluster elect-leaders --topic t --unclean", "groups may stay beyond the new end of t-1"),
        ("cluster forget-broker 3", "Unregister broker 3"),
    ],
)
def test_the_question_names_the_loss(run: Run, monkeypatch: pytest.MonkeyPatch, line: str, said: str) -> None:
    admin = FakeGroups()
    admin.add("t", partition(1), partition(2, 3, leader=-1))
    admin.directories[2], admin.placed[2, "/d"] = ["/d"], {("t", 1): 70}
    admin.configs["remote.storage.enable"] = "true"
    monkeypatch.setattr("barnabas.cli.connection.session.Admin", admin)
    refused = run(*line.split(), "--bootstrap", "b:1", stdin=b"n\n")
    assert said in refused.err
    changes = [call for call in admin.calls if call[0] != "list"]
    assert (refused.code, "cluster at b:1" in refused.err, changes) == (1, True, [])


@pytest.mark.usefixtures("terminal")
def test_a_change_that_deletes_nothing_has_no_question(run: Run, admin: FakeAdmin) -> None:
    admin.add("t", partition(1))
    for options in (["retention.ms=-1"], ["retention.ms=7", "--dry-run"]):
        assert run("config", "alter", "topic", "t", "--set", *options).code == 0


@pytest.mark.parametrize("options", ["--prefix", "--producer --topic t --group g"])
def test_acls_that_the_options_do_not_name_stay(run: Run, admin: FakeAdmin, options: str) -> None:
    run("acl", "allow", "u", "read", "--group", "g")
    assert (run("acl", "remove", "u", *options.split()).code, len(admin.acls)) == (0, 1)


@pytest.mark.usefixtures("terminal")
def test_only_the_acls_that_were_shown_go(run: Run, admin: FakeAdmin, monkeypatch: pytest.MonkeyPatch) -> None:
    run("acl", "deny", "u", "read", "--topic", "a", "--topic", "b", "--yes")
    shown, later = admin.acls[0], admin.acls.pop()

    def agree(*_: object, **__: object) -> bool:
        admin.acls.append(later)
        return True

    monkeypatch.setattr("typer.confirm", agree)
    assert str(shown) in run("acl", "remove", "u").err
    assert admin.acls == [later]


@pytest.mark.usefixtures("terminal")
@pytest.mark.parametrize(
    ("line", "drops"),
    [
        ("delete printers", True),
        ("delete-offsets printers --topic orders", True),
        ("delete-offsets printers --topic audit", False),
        ("reset-offsets printers --topic orders:0 --to-latest", True),
        ("reset-offsets printers --topic orders:0 --to-earliest", False),
    ],
)
def test_waiting_dead_letters_are_named(run: Run, monkeypatch: pytest.MonkeyPatch, line: str, drops: bool) -> None:
    admin = FakeEverything()
    admin.add("orders", partition(1), partition(1))
    cluster = mock.Mock(ask=mock.AsyncMock(return_value=DescribeShareGroupOffsetsResponse(waiting_letters=[3])))
    monkeypatch.setattr(admin, "cluster", cluster, raising=False)
    monkeypatch.setattr("barnabas.cli.connection.session.Admin", admin)
    assert ("3 dead letters of orders" in run("share", *line.split(), stdin=b"n\n").err) == drops


@pytest.mark.parametrize("command", ["topic alter", "config alter topic"])
def test_a_script_is_told_that_tiering_ends_with_its_records(run: Run, admin: FakeAdmin, command: str) -> None:
    admin.add("t", partition(1))
    admin.configs["remote.storage.enable"] = "true"
    done = run(*command.split(), "t", "--set", "remote.storage.enable=false")
    assert (done.code, "only in the bucket" in done.err) == (0, True)


@pytest.mark.parametrize("command", ["topic alter t --yes", "config alter broker default", "topic create new"])
def test_a_script_is_told_what_unclean_elections_lose(run: Run, admin: FakeAdmin, command: str) -> None:
    admin.add("t", partition(1))
    for value in "false", "TRUE":
        done = run(*command.split(), "--set", f"unclean.leader.election.enable={value}")
        assert ("KIP-320" in done.err) == (value == "TRUE")


@pytest.mark.parametrize("which", ["--all-topic-partitions", "--topic t --partition 1"])
def test_kafkas_tool_names_what_an_election_loses(monkeypatch, capsys, which: str) -> None:
    admin = FakeGroups()
    admin.add("t", partition(1), partition(2, 3, leader=-1))
    monkeypatch.setattr("barnabas.cli.connection.session.Admin", admin)
    monkeypatch.setattr(admin, "elect_leaders", mock.AsyncMock(return_value={}))
    leader_election(["--bootstrap-server", "127.0.0.1:1", "--election-type", "unclean", *which.split()])
    said = capsys.readouterr().err
    assert ("are lost, in t:1" in said, "members of group g" in said) == (True, True)


def test_tier_status_does_not_pass_what_it_cannot_see(capsys) -> None:
    with pytest.raises(typer.Exit):
        show_status([TopicTiers("t", {0: None})], (), by_partition=False, as_json=False)
    assert "no leader reports on t-0" in capsys.readouterr().err
