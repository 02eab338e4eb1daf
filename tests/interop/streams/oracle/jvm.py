"""One warm JVM that runs cases in TopologyTestDriver. Needs a Java 17 compiler, and Maven to fetch the jars once."""

from __future__ import annotations

import contextlib
import json
import shutil
import subprocess
import threading
from pathlib import Path

from tests.support.kafka.apache_kafka import RELEASE, ROOT
from tests.support.kafka.downloads import alone, fetch

SOURCES = Path(__file__).parent
TIMEOUT_SECONDS = 180.0
_QUICK = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")


def fetch_jars():
    jars = ROOT / ".barnabas" / f"apache-kafka-{RELEASE}" / "streams-oracle"
    with alone(jars):
        if not jars.exists():
            partial = jars.with_name("streams-oracle-partial")
            shutil.rmtree(partial, ignore_errors=True)
            goal = ("dependency:copy-dependencies", f"-DoutputDirectory={partial}")
            fetch("mvn", "-q", "-B", "-f", SOURCES / "pom.xml", *goal)
            partial.rename(jars)
    return jars


@contextlib.contextmanager
def kafka_streams(directory):
    """Gives a function that runs a case, and returns the key, value and timestamp of each output, by topic."""
    path = f"{fetch_jars()}/*:{directory}"
    quick = [f"-J{option}" for option in _QUICK]
    subprocess.run(["javac", *quick, "-cp", path, "-d", directory, *SOURCES.glob("*.java")], check=True)
    # RocksDB unpacks its library into the temporary directory, and a killed JVM leaves it there.
    command = ["java", "-Xmx256m", *_QUICK, f"-Djava.io.tmpdir={directory}", "-cp", path, "Oracle", directory / "state"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as process:
        try:
            yield lambda case: _ask(process, case)
        finally:
            process.kill()


def _ask(process, case):
    print(json.dumps(case), file=process.stdin, flush=True)
    watchdog = threading.Timer(TIMEOUT_SECONDS, process.kill)
    watchdog.start()
    line = process.stdout.readline()
    watchdog.cancel()
    assert line, f"Kafka Streams has ended, or gave no answer within {TIMEOUT_SECONDS:.0f} s"
    answer = json.loads(line)
    assert "error" not in answer, answer["error"]
    return {topic: list(map(tuple, records)) for topic, records in answer["outputs"].items()}
