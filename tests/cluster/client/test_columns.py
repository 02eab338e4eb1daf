"""Columns, partitioners and statistics against Barnabas. `tests/interop` runs the same against Apache Kafka."""

from __future__ import annotations

from zlib import crc32

import pytest

from barnabas.cli.kafka_tools.command import main
from barnabas.testing import embedded
from tests.support.cli.command_harness import run_command, run_here
from tests.support.client import column_suite, kinds
from tests.support.client.suite import new_topic

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def bootstrap():
    with embedded() as running:
        yield running


@pytest.mark.costly
@pytest.mark.parametrize("name", column_suite.CHECKS)
@pytest.mark.parametrize("kind", kinds.KINDS)
def test_columns(bootstrap, kind, name):
    kinds.run(kind, column_suite.CHECKS[name], bootstrap)


@pytest.mark.parametrize("kind", kinds.KINDS)
def test_the_examples_work(bootstrap, kind):
    column_suite.run_examples(bootstrap, kind)


def test_keys_land_where_librdkafka_puts_them(bootstrap):
    kinds.run("trio", column_suite.check_keys_land_where_librdkafka_puts_them, bootstrap)


@pytest.mark.parametrize("command", ["produce", "kafka-console-producer"])
def test_commands_take_the_partitioner_from_a_properties_file(bootstrap, command, capfdbinary, tmp_path):
    topic, file = kinds.run("trio", new_topic, bootstrap), tmp_path / "client.properties"
    keys = [b"key%d" % number for number in range(20)]
    lines = b"".join(key + b"\tvalue\n" for key in keys)

    def produce(partitioner):
        file.write_text(f"bootstrap.servers={bootstrap}\npartitioner={partitioner}\n")
        if command == "produce":
            arguments = [command, topic, "--key-separator", "\t", "--command-config", str(file)]
            done = run_command(capfdbinary, tmp_path / "stdin", *arguments, stdin=lines)
            return done.code, done.err
        arguments = [command, "--bootstrap-server", bootstrap, "--topic", topic, "--command-config", str(file)]
        done = run_here(*arguments, "--reader-property", "parse.key=true", program=main, stdin=lines.decode())
        return done.returncode, done.stderr

    code, error = produce("crc")
    assert code != 0
    assert "consistent_random" in error
    assert produce("consistent_random")[0] == 0
    rows = kinds.run("trio", column_suite.read_rows, bootstrap, topic)
    assert {row[1]: partition for (partition, _), row in rows.items()} == {key: crc32(key) % 4 for key in keys}
