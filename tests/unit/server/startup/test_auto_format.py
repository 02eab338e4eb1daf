"""Directories that a node formats itself: only new ones, and never what may be a disk that is missing."""

from __future__ import annotations

from pathlib import Path

import pytest
import trio

from barnabas.net.memory import MemoryNetwork
from barnabas.raft.checkpoint import decode_checkpoint
from barnabas.runtime.environment import Environment
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.startup.auto_format import format_at_first_start
from barnabas.server.startup.format import format_directory
from barnabas.storage.disk.checkpoint import MetaProperties
from barnabas.storage.disk.real_disk import RealDisk
from tests.support.logs import capture_logs

CLUSTER = "bDC8Gy2QRtynCQ3fi7bZ3g"
CHECKPOINT = "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"


def settings(*directories: Path, **changes: object) -> Settings:
    """Of a node of both roles, alone in its cluster."""
    given = {
        "process.roles": "broker,controller",
        "node.id": 1,
        "log.dirs": [str(directory) for directory in directories],
        "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093",
        "advertised.listeners": "PLAINTEXT://one:9092,CONTROLLER://one:9093",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": "one:9093",
        "barnabas.auto.format": True,
        "barnabas.cluster.id": CLUSTER,
    }
    return Settings.of(given | {name.replace("_", "."): value for name, value in changes.items()})


async def start(node: Settings) -> None:
    await format_at_first_start(node, Environment(network=MemoryNetwork()))


def owner(directory: Path) -> MetaProperties:
    return MetaProperties.from_file((directory / "meta.properties").read_bytes())


def voters(directory: Path) -> dict[int, tuple[str, bytes]]:
    found = decode_checkpoint((directory / CHECKPOINT).read_bytes()).voters
    assert found is not None
    return {voter.id: (str(voter.endpoints[0]), voter.key.directory_id) for voter in found.voters}


async def test_new_directories_are_formatted_once(tmp_path: Path) -> None:
    first, second = tmp_path / "a", tmp_path / "b"
    (second / "lost+found").mkdir(parents=True)
    await start(settings(first, second))
    assert (owner(first).cluster_id, owner(second).node_id) == (CLUSTER, 1)
    [(address, directory_id)] = voters(first).values()
    assert "one:9093" in address
    assert directory_id == owner(first).directory_id
    await start(settings(first, second))
    assert owner(first).directory_id == directory_id


async def test_it_is_off_unless_asked_for(tmp_path: Path) -> None:
    await start(settings(tmp_path / "a", barnabas_auto_format=False))
    assert not (tmp_path / "a").exists()
    with pytest.raises(SettingsError, match="CLUSTER_ID"):
        await start(settings(tmp_path / "a", barnabas_cluster_id=""))


async def test_an_empty_directory_beside_a_used_one_may_be_a_missing_disk(tmp_path: Path) -> None:
    first, second = tmp_path / "a", tmp_path / "b"
    await start(settings(first))
    (first / "replication-offset-checkpoint").write_bytes(b"")
    await start(settings(first, second))
    assert not second.exists()


async def test_what_is_there_stays(tmp_path: Path) -> None:
    directory = tmp_path / "a"
    (directory / "t-0").mkdir(parents=True)
    await start(settings(directory))
    assert [entry.name for entry in directory.iterdir()] == ["t-0"]


async def test_another_clusters_directory_is_refused(tmp_path: Path) -> None:
    await start(settings(tmp_path / "a"))
    (tmp_path / "a/replication-offset-checkpoint").write_bytes(b"")
    with pytest.raises(NodeFailure, match=f"belongs to node 1 of cluster {CLUSTER}"):
        await start(settings(tmp_path / "a", barnabas_cluster_id="other"))


async def test_an_interrupted_format_is_done_again(tmp_path: Path) -> None:
    first, second = tmp_path / "a", tmp_path / "b"
    await start(settings(first, second))
    (first / "meta.properties").unlink()
    kept = owner(second).directory_id
    await start(settings(first, second))
    assert owner(first).node_id == 1
    assert owner(second).directory_id == kept


async def test_all_controllers_find_the_same_voters(tmp_path: Path, autojump_clock: object) -> None:
    """`controller.quorum.voters` has no directory ids: they follow from the ids of cluster and node."""
    names = "1@one:9093,2@two:9093"
    for node_id in (1, 2):
        await start(settings(tmp_path / str(node_id), node_id=node_id, controller_quorum_voters=names))
    assert voters(tmp_path / "1") == voters(tmp_path / "2")
    assert voters(tmp_path / "2")[2][1] == owner(tmp_path / "2").directory_id
    assert len({directory_id for _, directory_id in voters(tmp_path / "1").values()}) == 2


async def test_several_controllers_without_a_list_are_not_guessed(tmp_path: Path) -> None:
    with pytest.raises(NodeFailure, match=r"controller\.quorum\.voters"):
        await start(settings(tmp_path / "a", controller_quorum_bootstrap_servers="one:9093,two:9093"))
    assert not (tmp_path / "a/meta.properties").exists()


async def test_a_formatted_controller_starts_without_knowing_the_first_ones(tmp_path: Path) -> None:
    node = settings(tmp_path / "a", controller_quorum_bootstrap_servers="two:9093,three:9093")
    format_directory(node, cluster_id=CLUSTER, new_uuid=lambda: b"d" * 16, no_initial_controllers=True)
    await start(node)
    assert owner(tmp_path / "a").directory_id == b"d" * 16
    assert not (tmp_path / "a" / CHECKPOINT).exists()


async def test_another_cluster_id_is_refused_even_if_nothing_may_be_formatted(tmp_path: Path) -> None:
    await start(settings(tmp_path / "a"))
    with pytest.raises(NodeFailure, match="not to node 1 of cluster other"):
        await start(settings(tmp_path / "a", barnabas_cluster_id="other", barnabas_auto_format=False))


async def test_first_users_that_come_too_late_are_named(tmp_path: Path) -> None:
    alice, bob = (f"SCRAM-SHA-256=[name={name},password=secret]" for name in ("alice", "bob"))
    await start(settings(tmp_path / "a", barnabas_first_users=alice))
    with capture_logs(every_thread=True) as lines:
        await start(settings(tmp_path / "a", barnabas_first_users=alice))
        await start(settings(tmp_path / "a", barnabas_first_users=f"{alice},{bob}"))
    assert [line["reason"].rpartition("run: ")[2] for line in lines] == ["barnabas user set bob"]


async def test_a_directory_that_another_process_formats(tmp_path: Path) -> None:
    disk = RealDisk(str(tmp_path))
    lock = disk.lock(".lock")
    with pytest.raises(NodeFailure, match="another process"):
        await start(settings(tmp_path))
    lock.close()
    await start(settings(tmp_path))
    await trio.lowlevel.checkpoint()
