"""`barnabas backup run` with Apache Kafka as the cluster, and with an S3 server as the bucket."""

import pytest

from barnabas.backup.saving import between_commits
from tests.support.saved_backups import Saved, SavingSuite, save_beside_tellers, write


@pytest.fixture
def bootstrap(kafka_of_one):
    return kafka_of_one.bootstrap


class TestApacheKafka(SavingSuite):
    def test_a_point_is_inexact_if_transactions_never_pause(self, bootstrap, topic, saved, monkeypatch):
        """`save_beside_tellers` checks each point that claims to be exact."""
        monkeypatch.setattr(between_commits, "QUIET_SECONDS", 0.0)
        points = save_beside_tellers(bootstrap, saved, topic, tellers=4, points=5)
        assert any("no moment between two commits" in each.inexact for each in points)


@pytest.mark.costly
def test_a_backup_in_s3(barnabas, seaweedfs):
    location, large = seaweedfs.new_location(), [bytes([number]) * 900_000 for number in range(12)]
    saved = Saved(location.url, "--bootstrap", barnabas.bootstrap, options=location.options)
    barnabas.create_topic(".orders")
    write(barnabas.bootstrap, ".orders", large)
    saved.run()
    write(barnabas.bootstrap, ".orders", [b"small"])
    assert saved.run("--keep", "0s")["removed_points"] == [1]
    assert (saved.values(".orders"), saved.command("verify").returncode) == ([*large, b"small"], 0)
