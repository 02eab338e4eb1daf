"""Where a container keeps its data if its settings name no directory."""

from __future__ import annotations

import os
from types import SimpleNamespace

import pytest

from barnabas.local.container.data import choose_directory, log_directory
from barnabas.runtime.settings.settings import Settings, SettingsError

VOLUME, BITNAMI = "/var/lib/kafka/data", "/bitnami/kafka/data"
OLD, OLD_ALONE = "/tmp/kafka-logs", "/tmp/kraft-combined-logs"


class Files:
    """A container's files. As in the image, an anonymous volume is at VOLUME."""

    def __init__(self, root):
        self.root = root
        self.add("/proc/self/mountinfo")
        self.mount("/", "/", "overlay")
        self.mount(VOLUME, f"/docker/volumes/{'0a' * 32}/_data")

    def add(self, path):
        (file := self.root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        file.touch()

    def mount(self, target, source="/docker/volumes/kafka/_data", kind="ext4"):
        (self.root / target[1:]).mkdir(parents=True, exist_ok=True)
        with (self.root / "proc/self/mountinfo").open("a") as table:
            print(f"2 1 8:1 {source} {target} rw shared:1 - {kind} none rw", file=table)

    def choose(self, old=OLD):
        return choose_directory(old, self.root)


@pytest.fixture
def files(tmp_path):
    return Files(tmp_path)


def forbid(monkeypatch, path):
    """The tests may run as root, who can write anywhere."""
    monkeypatch.setattr(os, "access", lambda asked, _: not str(asked).endswith(path))


@pytest.mark.parametrize(
    ("target", "chosen"),
    [
        (VOLUME, VOLUME),
        ("/bitnami", BITNAMI),
        ("/bitnami/kafka", BITNAMI),
        (BITNAMI, BITNAMI),
        (OLD, OLD),
        (OLD_ALONE, OLD_ALONE),
        ("/tmp", OLD),
        ("/etc/kafka/secrets", VOLUME),
    ],
)
def test_a_new_node_uses_the_volume_that_it_was_given(files, target, chosen):
    files.mount(target)
    assert files.choose() == (chosen, [])


@pytest.mark.parametrize("target", [OLD, BITNAMI])
def test_a_claim_of_kubernetes_goes_before_the_volume_that_containerd_makes(files, target):
    files.mount(VOLUME, f"/var/lib/containerd/io.containerd.grpc.v1.cri/containers/{'0a' * 32}/volumes/{'1b' * 32}")
    files.mount(target, "/")
    assert files.choose() == (target, [])


@pytest.mark.parametrize("target", ["/var/lib/kafka", "/bitnami"])
def test_a_volume_that_stays_empty_gets_a_warning(files, target):
    files.add(f"{VOLUME}/meta.properties")
    files.mount(target)
    path, [warning] = files.choose()
    assert (path, f"The volume is at {target}" in warning) == (VOLUME, True)


def test_scratch_space_does_not_take_the_place_of_the_volume(files):
    files.mount("/tmp", "/", "tmpfs")
    assert files.choose() == (VOLUME, [])
    files.mount("/tmp")
    files.mount(VOLUME)
    assert files.choose() == (VOLUME, [])


@pytest.mark.parametrize("old", [OLD, OLD_ALONE])
def test_data_of_an_earlier_release_is_found(files, old):
    files.mount(VOLUME)
    files.add(f"{old}/meta.properties")
    path, [warning] = files.choose(old)
    assert path == old
    assert "is lost with the container" in warning


def test_with_data_in_two_places_the_earlier_one_stays_in_use(files):
    files.mount(OLD)
    for place in (OLD, VOLUME):
        files.add(f"{place}/meta.properties")
    path, [warning] = files.choose()
    assert path == OLD
    assert f"KAFKA_LOG_DIRS={VOLUME}" in warning


def test_partitions_are_data_also_without_meta_properties(files):
    files.mount(OLD)
    files.add(f"{VOLUME}/orders-0/00000000000000000000.log")
    assert files.choose() == (VOLUME, [])


@pytest.mark.parametrize("name", ["lost+found/x", ".gitkeep"])
def test_a_volume_is_new_in_spite_of(files, monkeypatch, name):
    files.add(f"{VOLUME}/{name}")
    forbid(monkeypatch, name.partition("/")[0])
    assert files.choose() == (VOLUME, [])


@pytest.mark.parametrize("has_scratch_space", [False, True])
def test_an_unusable_volume_stops_the_node(files, monkeypatch, has_scratch_space):
    if has_scratch_space:
        files.mount("/tmp", "/", "tmpfs")
    files.add(f"{VOLUME}/notes.txt")
    with pytest.raises(SettingsError, match=f"notes.txt. Set KAFKA_LOG_DIRS={VOLUME}/logs"):
        files.choose()
    forbid(monkeypatch, VOLUME)
    with pytest.raises(SettingsError, match=f"chown -R {os.getuid()}"):
        files.choose()
    monkeypatch.setattr(os, "statvfs", lambda _: SimpleNamespace(f_flag=os.ST_RDONLY))
    with pytest.raises(SettingsError, match=f"{VOLUME} is read-only. Mount"):
        files.choose()


def test_a_second_volume_takes_the_place_of_an_unusable_one(files):
    files.mount(VOLUME)
    files.add(f"{VOLUME}/notes.txt")
    files.mount(OLD)
    path, [why] = files.choose()
    assert (path, "notes.txt" in why) == (OLD, True)
    files.add(f"{OLD}/more.txt")
    with pytest.raises(SettingsError, match=r"(?s)notes\.txt.*more\.txt"):
        files.choose()


def test_a_node_that_an_earlier_release_put_beside_an_unusable_volume_keeps_its_data(files):
    files.add(f"{VOLUME}/notes.txt")
    files.add(f"{OLD}/meta.properties")
    path, [risk] = files.choose()
    assert (path, "is lost with the container" in risk) == (OLD, True)


@pytest.mark.parametrize("place", [VOLUME, BITNAMI])
def test_data_that_cannot_be_written_stops_the_node(files, monkeypatch, place):
    files.add(f"{place}/orders-0/00000000000000000000.log")
    forbid(monkeypatch, "orders-0")
    with pytest.raises(SettingsError, match=rf"cannot write to {place}/orders-0.*chown -R {os.getuid()}"):
        files.choose()


def test_an_empty_volume_of_bitnami_must_be_writable(files, monkeypatch):
    files.mount("/bitnami")
    forbid(monkeypatch, "/bitnami")
    with pytest.raises(SettingsError, match="cannot write to /bitnami,"):
        files.choose()


def test_the_data_of_apache_kafka_is_never_opened(files):
    for place in (VOLUME, BITNAMI):
        files.add(f"{place}/orders-0/00000000000000000000.log")
        (files.root / place[1:] / "meta.properties").write_text("#\n#Mon Jan 05 10:00:00 UTC 2026\nversion=1\n")
    with pytest.raises(SettingsError, match=f"{VOLUME} has the data of Apache Kafka"):
        files.choose()
    files.mount("/bitnami")
    with pytest.raises(SettingsError, match=f"{BITNAMI} has the data of Apache Kafka"):
        files.choose()


def test_a_variable_that_an_earlier_release_ignored_does_not_hide_its_data(files, capsys):
    def chosen(variable):
        settings = Settings.load(None, environment={variable: "/logs"}, with_kafka_variables=True)
        return log_directory(settings, is_built_in=False, root=files.root)

    assert chosen("KAFKA_CFG_LOG_DIRS") == "/logs"
    files.add(f"{OLD}/meta.properties")
    assert (chosen("KAFKA_CFG_LOG_DIRS"), chosen("KAFKA_LOG_DIRS")) == (OLD, None)
    assert "warning: KAFKA_CFG_LOG_DIRS is not used" in capsys.readouterr().err


@pytest.mark.parametrize(("named", "warns"), [(OLD_ALONE, True), (f"{VOLUME}/logs", False)])
def test_a_directory_beside_the_volume_gets_a_warning(files, capsys, named, warns):
    files.mount(VOLUME)
    assert log_directory(Settings.of({"log.dirs": named}), is_built_in=False, root=files.root) is None
    assert ("is lost with the container" in capsys.readouterr().err) == warns
