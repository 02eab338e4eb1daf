"""A sample of `make proof-kafka`: Apache Kafka's own tests judge Barnabas nodes."""

import subprocess
import sys

import pytest

from tests.kafka_suite.results import Table
from tests.support.deploy import container
from tests.support.kafka import apache_kafka
from tests.support.skips import DOES_NOT_APPLY

SAMPLE = {
    "ConsumerGroupHeartbeatRequestTest#testStaticMembersRejoinWithDifferentServerAssignor": "passed",
    "BootstrapControllersIntegrationTest#testQuotaConfigsIsReadOnlyShouldBeFalse": "passed",
    "AuthorizerIntegrationTest#shouldSendSuccessfullyWhenIdempotentAndHasCorrectACL": "passed",
    "TopicCommandTest#testCreateWithInternalConfig": "failed",
}


def test_a_sample_has_no_unexplained_failure(tmp_path):
    if lack := apache_kafka.missing():
        pytest.skip(lack)
    if lack := container.missing():
        pytest.skip(f"{DOES_NOT_APPLY}{lack}")
    command = [sys.executable, "-m", "tests.kafka_suite", "--jobs", "1", "--results", tmp_path, *SAMPLE]
    done = subprocess.run(command, cwd=apache_kafka.ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    results = Table(tmp_path / "results.tsv").last()
    assert {f"{it.test_class.rpartition('.')[2]}#{it.method}": it.outcome for it in results} == SAMPLE
    assert "3 passed" in done.stdout
