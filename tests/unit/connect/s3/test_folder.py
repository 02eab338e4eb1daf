"""The S3 sink with a folder as its store."""

import os
from contextlib import suppress

import pytest

from barnabas.connect import ConnectError
from barnabas.connect.connectors.s3.sink import S3Sink
from barnabas.connect.driver import SinkDriver
from barnabas.connect.runtime.allowed_paths import AllowedPaths
from barnabas.connect.runtime.plan import Reading
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.settings import WorkerSettings
from tests.support.connect.s3_sinks import PLACE, format_class, numbered


def config(folder):
    store = {"store.url": folder.as_uri(), "s3.bucket.name": "lake"}
    return {"name": "archive", "format.class": format_class("Json"), "flush.size": "2"} | store


def test_files_and_checkpoints_lie_in_the_folder(tmp_path):
    with SinkDriver(S3Sink, config(tmp_path / "a b")) as driver:
        driver.put(numbered(0, 3))
        driver.flush()
    (file,) = (tmp_path / "a b/lake/topics/orders/partition=0").iterdir()
    assert file.read_text() == '{"n":0,"odd":0}\n{"n":1,"odd":1}\n'
    with SinkDriver(S3Sink, config(tmp_path / "a b")) as driver:
        driver.open(PLACE)
        assert driver.positions == {PLACE: 2}


def test_no_link_leads_out_of_the_folder(tmp_path):
    (tmp_path / "lake/topics").mkdir(parents=True)
    (tmp_path / "outside").mkdir()
    (tmp_path / "lake/topics/orders").symlink_to(tmp_path / "outside")
    with SinkDriver(S3Sink, config(tmp_path)) as driver:
        driver.put(numbered(0, 2))
        with pytest.raises(ConnectError, match="leads out"):
            driver.flush()
    assert list((tmp_path / "outside").iterdir()) == []


def test_the_sink_writes_where_the_worker_has_looked(tmp_path):
    (tmp_path / "allowed/a/b").mkdir(parents=True)
    (tmp_path / "allowed/link").symlink_to(tmp_path / "allowed/a/b")
    folder = tmp_path / "allowed/link/../.."
    checked = AllowedPaths([f"{tmp_path}/allowed"]).whole(folder / "lake")
    with SinkDriver(S3Sink, config(folder)) as driver:
        driver.open(PLACE)
    assert list(tmp_path.glob("**/lake")) == [checked]


@pytest.mark.parametrize("name", [".barnabas", ".barnabas/new", ".barnabas/locks"])
def test_no_link_takes_the_sinks_own_files_out_of_the_folder(tmp_path, name):
    link, kept = tmp_path / "lake/topics" / name, tmp_path / "outside/kept"
    link.parent.mkdir(parents=True)
    kept.parent.mkdir()
    kept.touch()
    os.utime(kept, (0, 0))
    link.symlink_to(kept.parent)
    with suppress(ConnectError), SinkDriver(S3Sink, config(tmp_path)) as driver:
        driver.open(PLACE)
    assert list(kept.parent.iterdir()) == [kept]


@pytest.mark.parametrize(
    ("changed", "problem"),
    [
        ({}, None),
        ({"s3.bucket.name": "other"}, "allowed.paths"),
        ({"topics.dir": "private/more"}, "denied.paths"),
        ({"topics.dir": "/"}, "from a part of"),
        ({"topics.dir": "../other"}, "topics.dir"),
        ({"store.url": "file://lake"}, "whole path"),
        ({"s3.ssea.name": "AES256"}, "no encryption"),
    ],
)
def test_the_worker_must_allow_the_whole_folder(tmp_path, changed, problem):
    paths = AllowedPaths([f"{tmp_path}/lake"], [f"{tmp_path}/lake/private"])
    given = config(tmp_path) | {"connector.class": "S3SinkConnector", "topics": "orders"} | changed
    worker = WorkerSettings.parse({"bootstrap.servers": "127.0.0.1:1"})
    problems = Reading(given, worker, Plugins(), paths, trusted=False).problems
    assert [problem in str(each) for each in problems] == [True] if problem else problems == []
