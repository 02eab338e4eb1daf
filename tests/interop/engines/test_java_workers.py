"""A Java worker with the manual's file feeds a sink of ours."""

import json
import subprocess

import pytest

from tests.interop.engines.page import example
from tests.support.cli.dev_harness import COMMAND
from tests.support.connect.java_worker import distributed_settings, java_worker
from tests.support.connect.workers import WorkerProcess
from tests.support.waiting import eventually

pytestmark = pytest.mark.proof


def test_both_kinds_run_side_by_side(cluster, tmp_path):
    theirs = dict(line.split("=") for line in example("plugin.path", cluster).splitlines())
    del theirs["listeners"], theirs["plugin.path"]
    own = distributed_settings(cluster.bootstrap, "ours") | {"barnabas.connect.allowed.paths": "."}
    source = {"connector.class": "FileStreamSource", "file": "in.txt", "topic": "lines"}
    (tmp_path / "source.json").write_text(json.dumps({"name": "lines", "config": source}))
    (tmp_path / "in.txt").write_text("hello\n")
    with (
        WorkerProcess(tmp_path, own) as ours,
        java_worker(cluster.bootstrap, tmp_path, plugins=["file"], settings=theirs) as javas,
    ):
        command = [*COMMAND, "connector", "create", "--url", javas.url, "--file", "source.json"]
        subprocess.run(command, cwd=tmp_path, check=True)
        ours.rest.configure("copy", {"connector.class": "FileStreamSink", "file": "out.txt", "topics": "lines"})
        eventually(lambda: (tmp_path / "out.txt").exists() and (tmp_path / "out.txt").read_text() == "hello\n")
