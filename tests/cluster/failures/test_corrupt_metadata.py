"""docs/operate/operations.md: a controller whose metadata log is corrupt rejoins the quorum without help."""

import pytest

from barnabas.testing import cluster
from tests.support.cli.command_harness import run_here
from tests.support.waiting import eventually
from tests.support.workloads.producer import create_topic

pytestmark = [pytest.mark.cluster, pytest.mark.costly]


def test_a_controller_quarantines_its_corrupt_log_and_votes_again():
    with cluster(brokers=1, controllers=3) as running:
        create_topic(running.bootstrap, "before", replication=1)
        node, other, _ = running.controllers
        node.stop()
        segment = min(node.directory.glob("__cluster_metadata-0/*.log"))
        damaged = bytearray(segment.read_bytes())
        damaged[len(damaged) // 2] ^= 4
        segment.write_bytes(damaged)

        node.start()
        folder = node.directory / "__cluster_metadata-0.corrupt.1"
        assert (folder / segment.name).read_bytes() == damaged
        assert str(folder) in node.log.read_text()
        identity = (node.directory / "meta.properties").read_text().split("directory.id=")[1].strip()

        def votes():
            lines = run_here("quorum", "describe", "--bootstrap", running.bootstrap).stdout.splitlines()
            return any(identity in line and "observer" not in line.lower() for line in lines)

        eventually(votes, "the controller votes with its new directory id")
        other.kill()
        create_topic(running.bootstrap, "after", replication=1)
