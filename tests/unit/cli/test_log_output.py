"""Standard output has only a command's results. Each test starts a process, because pytest takes over the log."""

import json
import subprocess
import sys

EVERY_COMMAND = """
import importlib
from barnabas.cli.ending import run_to_end
from barnabas.cli.main import NOUNS
from barnabas.runtime.logging import get_logger

def work():
    for module in [*NOUNS.values(), "barnabas.cli.kafka_tools.command"]:
        importlib.import_module(module)
    for level in ("debug", "info", "always", "warning", "error", "critical"):
        getattr(get_logger("any"), level)(level)
    print("result")

run_to_end("barnabas", work)
"""


def python(*arguments):
    return subprocess.run([sys.executable, *arguments], capture_output=True, text=True, check=True)


def test_a_command_logs_to_standard_error_without_asking_for_it():
    done = python("-c", EVERY_COMMAND)
    assert done.stdout == "result\n"
    assert done.stderr.split() == ["event='warning'", "event='error'", "event='critical'"]


def test_a_warning_stays_out_of_the_json_of_sql_test(tmp_path):
    statements, inputs = tmp_path / "copy.sql", tmp_path / "trips.json"
    statements.write_text(
        "SET 'barnabas.sql.dialect'='ksqldb';"
        "CREATE STREAM trips (km INT) WITH (kafka_topic='trips', value_format='JSON');"
        "CREATE STREAM copy AS SELECT * FROM trips;"
    )
    inputs.write_text(json.dumps({"inputs": [{"topic": "trips", "value": {"km": 1.5}}]}))
    done = python("-m", "barnabas.cli", "sql", "test", "-s", statements, "-i", inputs)
    assert [each["value"] for each in json.loads(done.stdout)["outputs"]] == [{"KM": 1}]
    assert "a fraction is cut off" in done.stderr
