"""Apache Flink in one process, which runs the file job.sql of its folder and listens on loopback only."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from tests.support.connect.java_worker import CACHE, jars

RELEASE = "2.2.1"
_PARTS = ("clients", "connector-base", "json", "table-api-java-bridge", "table-planner-loader", "table-runtime")
_ARTIFACTS = (
    *(f"org.apache.flink:flink-{part}:{RELEASE}" for part in _PARTS),
    "org.apache.flink:flink-connector-kafka:5.0.0-2.2",
    "org.slf4j:slf4j-simple:1.7.36",
)
_SETTINGS = (
    *(f"{name}=127.0.0.1" for name in ("rest.address", "jobmanager.rpc.address", "taskmanager.host")),
    *(f"{name}=127.0.0.1" for name in ("rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host")),
    "rest.bind-port=0",
    "web.submit.enable=false",
    "pekko.ask.timeout=10 min",
    "heartbeat.timeout=10 min",
    "execution.checkpointing.create-subdir=false",
)
_PROGRAM = Path(__file__).parents[1] / "interop" / "engines" / "Statements.java"


def flink_command(folder: Path, jvm: Sequence[str], *settings: str) -> list[str]:
    """Run it in `folder`, which also gets the checkpoints. Maven fetches the jars the first time."""
    libraries = jars(CACHE / "flink" / f"flink-{RELEASE}", _ARTIFACTS)
    java = ["java", *jvm, f"-Djava.io.tmpdir={folder}", "-cp", f"{libraries}/*", str(_PROGRAM)]
    return [*java, *_SETTINGS, *settings, f"execution.checkpointing.dir={folder.as_uri()}"]
