"""All controllers are restored from one backup of the metadata, while the brokers keep their directories."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient

from barnabas.testing import cluster
from barnabas.testing.processes import ClusterNode
from tests.support.cli.command_harness import Result, run_command
from tests.support.waiting import eventually
from tests.support.workloads.producer import SETTLE_SECONDS, Load, check, create_topic, wait_for_isr, wait_until_led

pytestmark = pytest.mark.cluster

PARTITIONS = 3
SOME = 100


def config_of(controller: ClusterNode) -> Path:
    return Path(controller.directory).parent / "controller.properties"


@pytest.mark.costly
def test_topics_of_the_backup_take_records_and_others_are_set_aside(
    tmp_path: Path, capfdbinary: pytest.CaptureFixture[bytes]
) -> None:
    backup = tmp_path / "backup.tar"

    def metadata(*arguments: object, code: int = 0) -> Result:
        ended = run_command(capfdbinary, tmp_path / "stdin", "metadata", *map(str, arguments))
        assert ended.code == code, ended
        return ended

    with cluster(brokers=3, controllers=3) as running:
        topic = "known"
        create_topic(running.bootstrap, topic, partitions=PARTITIONS, config={"min.insync.replicas": "2"})
        create_topic(running.bootstrap, "deleted")
        wait_for_isr(running.bootstrap, topic, 3)
        with Load(running.bootstrap, topic, partitions=PARTITIONS) as load:
            load.wait_for_acks(SOME)
            metadata("backup", running.controllers[0].directory, backup)

            for broker in running.brokers:  # new leader epochs
                broker.kill()
                load.wait_for_acks(SOME)
                broker.start()
                wait_for_isr(running.bootstrap, topic, 3)
            create_topic(running.bootstrap, "unknown")
            admin = AdminClient({"bootstrap.servers": running.bootstrap})
            admin.delete_topics(["deleted"])["deleted"].result(SETTLE_SECONDS)
            load.wait_for_acks(SOME)

            refused = metadata("restore", backup, "--config", config_of(running.controllers[0]), code=1)
            assert "stop all controllers" in refused.err
            for controller in running.controllers:
                controller.kill()
            shutil.rmtree(running.controllers[-1].directory)
            for controller in running.controllers:
                restored = metadata("restore", backup, "--config", config_of(controller))
                if controller is not running.controllers[-1]:
                    assert "records are quarantined: unknown\n- topics deleted" in restored.err, restored
            for controller in running.controllers:
                controller.start(wait=False)
            for broker in running.brokers:
                eventually(lambda broker=broker: broker.pid is None, f"{broker.name} ends")
                assert "they were restored from a backup" in broker.log.read_text(encoding="utf-8")
            for broker in running.brokers:
                broker.start(wait=False)
            for broker in running.brokers:
                broker.wait_ready()
            load.wait_for_acks(SOME)
        wait_for_isr(running.bootstrap, topic, 3)
        check(running.bootstrap, topic, load.history, PARTITIONS)
        wait_until_led(running.bootstrap, "deleted")
        done = run_command(capfdbinary, tmp_path / "stdin", "doctor", "--json", "--bootstrap-server", running.bootstrap)
        [aside] = [finding for finding in done.json["findings"] if finding["check"] == "logs-set-aside"]
        assert "/unknown-0." in aside["problem"], aside
