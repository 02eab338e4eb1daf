"""`barnabas backup run` with Apache Kafka as the cluster, and with an S3 server as the bucket."""

import pytest

from barnabas.backup.saving import between_commits
from barnabas.backup.saving.survey import Survey
from tests.support.saved_backups import Saved, SavingSuite, create, in_transaction, save_beside_tellers, write
from tests.support.waiting import SECONDS


@pytest.fixture
def bootstrap(kafka_of_one):
    return kafka_of_one.bootstrap


class TestApacheKafka(SavingSuite):
    def test_a_point_is_inexact_if_each_reading_meets_a_commit(self, bootstrap, admin, topic, saved, monkeypatch):
        create(admin, topic)
        producer, read = in_transaction(bootstrap, topic, b"a"), Survey.consumer_groups

        async def after_a_commit(survey):
            producer.commit_transaction(SECONDS)
            producer.begin_transaction()
            producer.produce(topic, b"a", partition=0)
            assert producer.flush(SECONDS) == 0
            return await read(survey)

        monkeypatch.setattr(between_commits, "QUIET_SECONDS", 0.0)
        monkeypatch.setattr(Survey, "consumer_groups", after_a_commit)
        saved.run()
        producer.commit_transaction(SECONDS)
        assert "no moment between two commits" in saved.point().inexact

    @pytest.mark.proof
    def test_no_point_of_a_busy_cluster_wrongly_claims_to_be_exact(self, bootstrap, topic, saved):
        points = save_beside_tellers(bootstrap, saved, topic, tellers=2, points=30, pause=0.1)
        assert any(not each.inexact for each in points)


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
