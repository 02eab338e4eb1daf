"""The programs that are compared, and the commands that format and run their nodes."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from tests.support.kafka import apache_kafka

ROOT = Path(__file__).resolve().parents[2]


BARNABAS, PURE, KAFKA, LIMIT = "Barnabas", "without C", "Kafka", "limit"
UNSYNCED_KAFKA = "Kafka without syncs"
CACHING = "barnabas.log.write.caching"
JVM = (
    "-Xms1g",
    "-Xmx1g",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-XX:MaxInlineLevel=15",
    "-Djava.awt.headless=true",
    "-XX:-UseDynamicNumberOfCompilerThreads",
)
"""The options that Kafka's own start script gives to Java. The last one is ours: a compiler's thread that ends would
take its CPU time out of `compiler_cpu_of`, and Kafka would be billed for compiling.
"""
JVM_WARM_SECONDS = 10.0


@dataclass(frozen=True, slots=True)
class Contender:
    """A server program. `run` is followed by a properties file, and `format` by the options that both systems share."""

    name: str
    version: str
    run: Sequence[str]
    format: Sequence[str] = ()
    environment: Mapping[str, str] = field(default_factory=dict)
    settings: Mapping[str, str] = field(default_factory=dict)
    least_warm_seconds: float = 0.0
    """A JVM can rest on a plateau before it compiles again, so its first steady seconds prove nothing."""
    syncs_by_default: bool = False

    @property
    def has_jit(self) -> bool:
        return self.least_warm_seconds > 0

    def promising(self, *, synced: bool) -> Contender:
        """The same program, set to respond only when the records are on disk, or before that."""
        if synced == self.syncs_by_default:
            return self
        setting = {"log.flush.interval.messages": "1"} if synced else {CACHING: "true"}
        return replace(self, settings={**self.settings, **setting})


def barnabas(name: str = BARNABAS, scripts: Path = Path(sys.executable).parent, *, pure: bool = False) -> Contender:
    """The Barnabas whose command is in the folder `scripts`."""
    command = str(scripts / "barnabas")
    environment = {"BARNABAS_PURE_PYTHON": "1"} if pure else {}
    version = _output("env", *(f"{key}={value}" for key, value in environment.items()), command, "--version")
    run, format_ = (command, "server", "--config"), (command, "format")
    return Contender(name, version, run, format_, environment, syncs_by_default=True)


def this_checkout(name: str = BARNABAS, *, pure: bool = False) -> Contender:
    """An editable install keeps the version that it had when it was installed, so git names the commit."""
    installed = barnabas(name, pure=pure)
    commit = subprocess.run(["git", "-C", ROOT, "describe", "--always", "--dirty"], capture_output=True, text=True)
    if commit.returncode:
        return installed
    return replace(installed, version=installed.version.replace(installed.version.split()[1], commit.stdout.strip()))


def barnabas_at(commit: str) -> Contender:
    """Another commit of Barnabas. It is installed once, with its own dependencies, under `.barnabas/`."""
    full = _output("git", "-C", ROOT, "rev-parse", "--verify", f"{commit}^{{commit}}")
    home = ROOT / ".barnabas" / f"bench-{full[:12]}"
    if not (home / "installed").exists():
        with tempfile.TemporaryDirectory(prefix="bench-commit-") as source:
            _output("git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, source)
            _output("git", "-C", source, "checkout", "--quiet", "--detach", full)
            _output(sys.executable, "-m", "venv", "--clear", home)
            _output(home / "bin" / "python", "-m", "pip", "install", "--quiet", "--disable-pip-version-check", source)
        (home / "installed").touch()
    found = subprocess.run(["git", "-C", ROOT, "grep", "--quiet", "--fixed-strings", CACHING, full, "--", "src"])
    return replace(barnabas(full[:7], home / "bin"), syncs_by_default=found.returncode == 0)


def kafka_missing() -> str | None:
    """What this machine lacks to run Apache Kafka, or None."""
    return apache_kafka.missing()


def kafka() -> Contender:
    """Apache Kafka. Maven fetches its jars the first time."""
    java = _output("java", "--version").split()[1]
    return Contender(
        KAFKA,
        f"Apache Kafka {apache_kafka.RELEASE} on Java {java}",
        apache_kafka.java("kafka.Kafka", jvm=JVM, log_level="INFO"),
        apache_kafka.java("kafka.tools.StorageTool", "format", log_level="ERROR"),
        # By default, Kafka removes no deleted topic from the disk in its first 30 seconds.
        settings={**apache_kafka.PATIENT, "log.initial.task.delay.ms": "1000"},
        least_warm_seconds=JVM_WARM_SECONDS,
    )


def limit() -> Contender:
    """A Python server that does as little as a client allows."""
    return Contender(LIMIT, "bench/servers/limit.py", (sys.executable, str(Path(__file__).with_name("limit.py"))))


def _output(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()
