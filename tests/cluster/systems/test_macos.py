"""Nodes in processes that have only the calls of macOS."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.systems import run_like

CLUSTER = """
from barnabas.client import NewTopic
from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.testing import cluster

with cluster(directory="c", settings={"log.flush.interval.messages": 1}) as running:
    with Producer(running.bootstrap) as producer:
        producer.send("t", bytes(500_000), partition=0)
    with Consumer(running.bootstrap, group="g", auto_offset_reset="earliest") as consumer:
        consumer.subscribe(["t"])
        print(len(next(iter(consumer)).value))
    with Admin(running.bootstrap) as admin:
        print(admin.create_topics([NewTopic("T")])["T"].code.name)
"""


@pytest.mark.costly
def test_a_cluster_runs_and_its_syncs_reach_the_drive(tmp_path):
    done = run_like("macos", tmp_path, "-c", CLUSTER, SYNCS=str(tmp_path / "syncs"))
    assert done.stdout == "500000\nINVALID_TOPIC_EXCEPTION\n", done.stderr
    full = [Path(line) for line in (tmp_path / "syncs").read_text().splitlines() if line.startswith("full ")]
    assert {"t-0", "__cluster_metadata-0"} <= {path.parent.name for path in full if path.suffix == ".log"}
    assert {"quorum-state.tmp", "__cluster_metadata-0"} <= {path.name for path in full}
