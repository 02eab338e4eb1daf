"""Apache Kafka itself, of the same shape and settings as a `barnabas dev` cluster: the judge and the yardstick.

Needs Java 17 and Maven, which fetches the jars once into `.barnabas/apache-kafka-RELEASE`.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

from barnabas.local.layout import Layout, NodeSpec
from barnabas.protocol.types import uuid_text
from barnabas.testing.processes import free_base_port
from tests.support.kafka.downloads import alone, fetch

ROOT = Path(__file__).resolve().parents[3]
POM = ROOT / "tests" / "interop" / "kafka" / "pom.xml"
RELEASE = "4.4.0"
"""The release that Barnabas is compared with."""
CLUSTER_ID = "comparison-cluster-id1"
JAVA = 17
START_SECONDS = 600.0
"""Nodes that start together on a busy machine take minutes."""
TRIES_SECONDS = (120.0, 240.0, START_SECONDS)
"""How long each new cluster may take. Now and then one is not ready, however long one waits."""
PATIENT = {"initial.broker.registration.timeout.ms": str(round(1000 * START_SECONDS))}
"""Without it, a broker ends when it has not heard of a controller after a minute."""
STOP_SECONDS = 600.0
# The memory settings are Kafka's own start script's for a small machine; everything else is its default.
JVM = ("-Xms256m", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-Djava.awt.headless=true")
"""For nodes whose speed counts."""
CLASSES = ROOT / ".barnabas" / f"apache-kafka-{RELEASE}" / "classes.jsa"
"""An archive of loaded classes, which saves a third of a start. Java starts without it if it is missing or unfit."""
_QUICK_START = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", f"-XX:SharedArchiveFile={CLASSES}", "-Xlog:disable")
TEST_JVM = ("-Xmx512m", *_QUICK_START)
"""For nodes that start with half the work, and then do little."""
BRIEF_JVM = ("-Xmx256m", *_QUICK_START)
"""For programs of a second or two."""


def missing() -> str | None:
    """What this machine lacks to run Apache Kafka; None if nothing."""
    for tool, package in (("java", "a Java 17 runtime"), ("mvn", "Maven")):
        if shutil.which(tool) is None:
            return f"{tool} is not on the PATH: install {package}"
    version = _java_version()
    return None if version >= JAVA else f"java is of version {version}: Apache Kafka 4 needs {JAVA}"


@functools.cache
def _java_version() -> int:
    said = subprocess.run(["java", "-version"], capture_output=True, text=True).stderr
    found = re.search(r'version "(\d+)', said)
    return int(found[1]) if found else 0


def fetch_jars(release: str = RELEASE) -> Path:
    """The directory of a release's jars, fetched if they are not there yet."""
    jars = ROOT / ".barnabas" / f"apache-kafka-{release}" / "libs"
    with alone(jars):
        if not jars.exists():
            partial = jars.with_name("partial")  # what is cut off must not pass for all of them
            shutil.rmtree(partial, ignore_errors=True)
            options = (f"-Dkafka.version={release}", f"-DoutputDirectory={partial}")
            fetch("mvn", "-q", "-B", "-f", POM, "dependency:copy-dependencies", *options)
            partial.rename(jars)
    return jars


def java(main: str, *arguments: str, jvm: tuple[str, ...] = BRIEF_JVM, log_level: str = "WARN") -> list[str]:
    """The command that runs one of Kafka's main classes."""
    jars = fetch_jars()
    config = jars.parent / f"log4j2-{log_level.lower()}.properties"
    written = config.with_name(f"{config.name}.{os.getpid()}")
    written.write_text(
        f"rootLogger.level={log_level}\nrootLogger.appenderRef.out.ref=OUT\n"
        "appender.out.type=Console\nappender.out.name=OUT\nappender.out.target=SYSTEM_ERR\n"
        "appender.out.layout.type=PatternLayout\nappender.out.layout.pattern=%d %p %c: %m%n\n"
    )
    written.replace(config)  # another process may just read it
    return ["java", *jvm, f"-Dlog4j2.configurationFile={config}", "-cp", f"{jars}/*", main, *arguments]


class NotReadyError(AssertionError):
    """A cluster did not start."""


@dataclass(slots=True)
class ApacheKafka:
    """A running cluster; `pids` by node id."""

    layout: Layout
    jvm: tuple[str, ...]
    """Options of Java. `{http}` stands for the address at which a node of ours would serve its pages."""
    client: Callable[[str], dict[str, Any]]
    """The settings with which librdkafka connects."""
    processes: dict[int, subprocess.Popen[bytes]] = field(default_factory=dict)
    began: float = 0.0
    """When the first node was started: monotonic seconds."""

    @property
    def bootstrap(self) -> str:
        return self.layout.bootstrap

    @property
    def pids(self) -> dict[int, int]:
        return {node: process.pid for node, process in self.processes.items()}

    def start(self, node: NodeSpec) -> None:
        """Start one node; returns at once."""
        jvm = tuple(option.replace("{http}", node.http) for option in self.jvm)
        command = java("kafka.Kafka", str(node.config_file), jvm=jvm, log_level="INFO")
        with node.log_file.open("ab") as log:
            # In a session of its own as our nodes: Linux shares the processor among sessions.
            self.processes[node.id] = subprocess.Popen(
                command, stdout=log, stderr=log, stdin=subprocess.DEVNULL, start_new_session=True
            )

    def kill(self, node_id: int) -> None:
        """SIGKILL one node."""
        process = self.processes.pop(node_id)
        process.kill()
        process.wait()

    def stop_node(self, node_id: int) -> None:
        """Stop one node in an orderly way."""
        process = self.processes.pop(node_id)
        process.terminate()
        process.wait(STOP_SECONDS)

    def restart(self, node_id: int, while_down: Callable[[], None]) -> None:
        """Stop a broker in an orderly way, do something while it is down, and start it again."""
        self.stop_node(node_id)
        while_down()
        self.start(next(node for node in self.layout.nodes if node.id == node_id))

    def wait_ready(self, seconds: float) -> None:
        """Return when every broker is in the metadata of the cluster.

        Raises NotReadyError, with what the nodes logged last.
        """
        settings = {**self.client(self.bootstrap), "log_level": 0, "reconnect.backoff.max.ms": 200}
        deadline = time.monotonic() + seconds
        for patience in itertools.count(1):
            # A new client each time: one that came too early may know only some of the brokers for good.
            try:
                brokers = len(AdminClient(settings).list_topics(timeout=patience).brokers)
                if brokers == self.layout.brokers:
                    return
                seen = f"only {brokers} brokers are there"
            except KafkaException as error:
                seen = str(error)
            for node, process in self.processes.items():
                if (code := process.poll()) is not None:
                    raise NotReadyError(f"Apache Kafka's node {node} ended with {code}{self._last_words()}")
            if time.monotonic() > deadline:
                raise NotReadyError(f"Apache Kafka is not ready after {seconds:.0f} s: {seen}{self._last_words()}")

    def _last_words(self) -> str:
        """A few lines of each node's log: what reports a failure may show only its end."""
        words = []
        for node in self.layout.nodes:
            said = node.log_file.read_text(errors="replace").splitlines()
            telling = [line for line in said if " ERROR " in line or " FATAL " in line][:2] + said[-3:]
            words += [f"\n{node.name}: {line[:240]}" for line in telling]
        return "".join(words)


def write_files(layout: Layout) -> None:
    """Configuration files and formatted directories; the voters are in the metadata log (KIP-853), as ours are."""
    voters = ",".join(f"{c.id}@{c.listener}:{uuid_text(os.urandom(16))}" for c in layout.of("controller"))
    running = []
    for node in layout.nodes:
        node.directory.mkdir(parents=True, exist_ok=True)
        properties = layout.properties(node)
        del properties["http.listener"]
        properties |= PATIENT | dict(override.split("=", 1) for override in layout.overrides)
        node.config_file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
        arguments = ["format", "-t", CLUSTER_ID, "-c", str(node.config_file)]
        if node.role == "controller":
            arguments += ["--initial-controllers", voters]
        command = java("kafka.tools.StorageTool", *arguments, log_level="ERROR")
        running.append(subprocess.Popen(command, stdout=subprocess.DEVNULL))
    for process in running:
        if process.wait(START_SECONDS):
            raise AssertionError(f"Apache Kafka's storage tool failed: {process.args!r}")


@contextlib.contextmanager
def apache_kafka(
    *,
    brokers: int = 3,
    controllers: int = 3,
    overrides: tuple[str, ...] = (),
    jvm: tuple[str, ...] = TEST_JVM,
    client: Callable[[str], dict[str, Any]] = lambda bootstrap: {"bootstrap.servers": bootstrap},
) -> Iterator[ApacheKafka]:
    """A cluster of Apache Kafka in a temporary directory, ready to be used."""
    if jvm == TEST_JVM:
        archive_classes()
    for seconds in TRIES_SECONDS:
        with _starting(Layout(Path(), controllers, brokers, overrides=overrides), jvm, client) as cluster:
            try:
                cluster.wait_ready(seconds)
            except NotReadyError as error:
                if seconds == TRIES_SECONDS[-1]:
                    raise
                print(f"starting another cluster: {error}", file=sys.stderr)
                continue
            yield cluster
            return


def archive_classes() -> None:
    """Make `CLASSES` if it is not there yet. A broker writes the archive when it stops."""
    partial = CLASSES.with_suffix(".partial")
    with alone(CLASSES):
        if not CLASSES.exists():
            with apache_kafka(brokers=1, controllers=1, jvm=(*JVM, f"-XX:ArchiveClassesAtExit={partial}")) as cluster:
                cluster.stop_node(1)
            partial.rename(CLASSES)


@contextlib.contextmanager
def _starting(shape: Layout, jvm: tuple[str, ...], client: Callable[[str], dict[str, Any]]) -> Iterator[ApacheKafka]:
    """A cluster of this shape in a directory and on ports of its own, whose nodes have just been started."""
    with tempfile.TemporaryDirectory(prefix="apache-kafka-") as directory:
        port = free_base_port(shape.brokers, shape.controllers)
        layout = replace(shape, directory=Path(directory), base_port=port)
        write_files(layout)
        cluster = ApacheKafka(layout, jvm, client)
        try:
            cluster.began = time.monotonic()
            for node in layout.nodes:
                cluster.start(node)
            yield cluster
        finally:
            # Its directory goes with it, and in an orderly way all together would take up to a minute.
            for node_id in list(cluster.processes):
                cluster.kill(node_id)
