"""A source that wrote at least once goes on in transactions after the upgrade, and without them after a rollback."""

import uuid

import pytest

from barnabas import testing
from tests.support.cli.dev_harness import COMMAND
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import WorkerProcess
from tests.support.releases.previous_release import PREVIOUS_COMMIT, NoHistory, previous_sources
from tests.support.waiting import eventually

pytestmark = pytest.mark.costly


def test_a_source_with_default_settings_repeats_and_loses_nothing(tmp_path):
    try:
        previous = ["env", f"PYTHONPATH={previous_sources(PREVIOUS_COMMIT, tmp_path / 'previous')}", *COMMAND]
    except NoHistory as error:
        pytest.skip(f"an earlier release cannot be had from its commit: {error}")
    source = {"connector.class": "FileStreamSource", "file": str(tmp_path / "in"), "topic": "lines"}
    with testing.kafka() as kafka:
        kafka.create_topic("lines")
        settings = distributed_settings(kafka.bootstrap, uuid.uuid4().hex)
        settings |= {"barnabas.connect.allowed.paths": str(tmp_path)}
        for number, command in enumerate([previous, COMMAND, previous]):
            with (tmp_path / "in").open("a") as file:
                print(number, file=file)
            with WorkerProcess(tmp_path / "worker", settings, command=command) as worker:
                if number == 0:
                    worker.rest.ok("PUT", "/connectors/in/config", source | {"value.converter": "StringConverter"})
                eventually(lambda number=number: len(kafka.records("lines")) > number, "the line has arrived")
                worker.stop()
        assert [(each.offset, each.value) for each in kafka.records("lines")] == [(0, b"0"), (1, b"1"), (3, b"2")]
