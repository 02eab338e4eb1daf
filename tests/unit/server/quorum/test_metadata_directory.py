"""A node finds its metadata log wherever it lies, or says where it is. No second one is begun beside it."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from barnabas.broker.log_directories import LogDirectories
from barnabas.raft.config import Identity
from barnabas.raft.voters import ReplicaKey, Voter, VoterEndpoint, VoterSet
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.settings.settings import Settings
from barnabas.server.quorum.metadata_directory import metadata_home
from barnabas.server.startup.format import format_directory
from barnabas.server.startup.voter_checks import difference, refuse_to_wait_for_ever
from barnabas.storage.disk.real_disk import RealDisk

FOLDER = "__cluster_metadata-0"
HERE = VoterEndpoint("CONTROLLER", "one", 9093)


@pytest.fixture(autouse=True)
def in_tmp_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def node(dirs: str, named: str | None = None, roles: str = "broker,controller") -> Settings:
    given = {
        "node.id": 1,
        "process.roles": roles,
        "log.dirs": dirs,
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": "1@one:9093",
    }
    return Settings.of(given if named is None else {**given, "metadata.log.dir": named})


def formatted(settings: Settings, **how: bool) -> list[bytes]:
    done = format_directory(settings, cluster_id="c", new_uuid=lambda: os.urandom(16), ignore_formatted=True, **how)
    return [directory_id for _, directory_id, _ in done.directories]


def has_run(settings: Settings) -> None:
    formatted(settings)
    directories = LogDirectories(settings, RealDisk)
    directories.open()
    directories.release()
    add_log(directories.metadata_disk.directory)


def add_log(directory: str) -> None:
    Path(directory, FOLDER).mkdir(parents=True, exist_ok=True)
    Path(directory, FOLDER, f"{0:020}.log").write_bytes(b"records")


@pytest.mark.parametrize("dirs", ["b,a", "new,a,b", "b,new,a"])
def test_the_order_of_directories_does_not_matter(dirs: str) -> None:
    has_run(node("a,b"))
    ids = formatted(node(dirs))
    assert len(set(ids)) == len(dirs.split(","))
    assert [str(path.parent) for path in Path().glob(f"*/{FOLDER}")] == ["a"]
    assert metadata_home(node(dirs)) == "a"


def test_a_first_voter_that_never_ran_keeps_its_directory() -> None:
    formatted(node("a,b"))
    assert metadata_home(node("b,a")) == "a"


@pytest.mark.parametrize(
    ("before", "after", "place"),
    [
        (("a",), ("a", "m"), "a"),
        (("a,b",), ("a,b", "b"), "a"),
        (("a", "m"), ("a", "n"), "m"),
        (("a", "m"), ("a",), "m"),
        (("a,b",), ("b",), "a"),
        (("a,b",), ("new,b",), "a"),
    ],
)
def test_settings_that_rule_out_its_place_are_refused(before: tuple[str], after: tuple[str], place: str) -> None:
    has_run(node(*before))
    for step in (metadata_home, formatted):
        with pytest.raises(NodeFailure, match=f"the metadata log is in {Path(place).absolute()},"):
            step(node(*after))
    assert len([*Path().glob(f"*/{FOLDER}")]) == 1


def test_a_broker_may_drop_the_directory_with_its_copy() -> None:
    has_run(node("a,b", roles="broker"))
    assert metadata_home(node("b", roles="broker")) == "b"


def test_a_controller_does_not_choose_between_two_logs() -> None:
    has_run(node("a,b"))
    add_log("b")
    with pytest.raises(NodeFailure, match="in each of b, a"):
        metadata_home(node("b,a"))
    assert metadata_home(node("b,a", "a")) == "a"
    assert metadata_home(node("b,a", roles="broker")) == "b"


def test_no_new_cluster_begins_beside_used_directories() -> None:
    has_run(node("a,b"))
    Path("a").rename("unmounted")
    with pytest.raises(NodeFailure, match=f"which was in {Path('a').absolute()}"):
        formatted(node("a,b"))
    assert not Path("a").exists()
    assert len(formatted(node("a,b"), no_initial_controllers=True)) == 2


def test_a_voters_id_is_not_given_to_a_second_directory() -> None:
    formatted(node("a"))
    Path("a", FOLDER).rename("lost")
    with pytest.raises(NodeFailure, match="the same directory id"):
        formatted(node("new,a"))


def test_a_copied_directory_is_refused_for_the_metadata_log() -> None:
    has_run(node("a", "m"))
    Path("a/meta.properties").write_bytes(Path("m/meta.properties").read_bytes())
    with pytest.raises(NodeFailure, match="the same directory id"):
        LogDirectories(node("a", "m"), RealDisk).open()


def voters(*ids: int) -> VoterSet:
    return VoterSet(tuple(Voter(ReplicaKey(each, bytes([each]) * 16), (HERE,)) for each in ids))


def test_the_only_controller_does_not_wait_for_what_cannot_come() -> None:
    me = Identity(cluster_id="c", key=ReplicaKey(1, b"x" * 16), endpoints=(HERE,), bootstrap=(HERE,))
    Path("a/orders-0").mkdir(parents=True)
    with pytest.raises(NodeFailure, match="no other controller to fetch it from"):
        refuse_to_wait_for_ever(me, VoterSet(), RealDisk("a"))
    with pytest.raises(NodeFailure, match=r"Move that directory's meta\.properties"):
        refuse_to_wait_for_ever(me, voters(1), RealDisk("a"))
    refuse_to_wait_for_ever(me, voters(1, 2, 3), RealDisk("a"))


def test_changed_voters_come_with_the_commands_to_run() -> None:
    assert difference(voters(1, 2), voters(1, 2)) is None
    assert difference(voters(1, 2), VoterSet()) is None
    assert difference(voters(1, 4), voters(1, 2)) == (
        "controller.quorum.voters lists 1,4, but the voters are 1,2, and 2 of them must run. Correct the setting, or "
        "start all these controllers and run: barnabas quorum add 4@one:9093; barnabas quorum remove 2"
    )
