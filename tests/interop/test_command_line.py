"""The `barnabas` command against Apache Kafka: what `tests/cluster` asks of it with Barnabas."""

from __future__ import annotations

from functools import partial
from pathlib import Path

import pytest

from tests.support.cli.command_harness import run_command
from tests.support.cli.command_suite import CommandLine, checks
from tests.support.kafka.apache_kafka import ApacheKafka

pytestmark = pytest.mark.costly

CHECKS = checks()


@pytest.mark.parametrize("name", CHECKS)
def test_commands(own_kafka: ApacheKafka, capfdbinary: pytest.CaptureFixture[bytes], tmp_path: Path, name: str) -> None:
    [broker] = own_kafka.layout.of("broker")
    run = partial(run_command, capfdbinary, tmp_path / "stdin")
    CHECKS[name](CommandLine(own_kafka.bootstrap, broker.directory, run))
