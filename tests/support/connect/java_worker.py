"""Apache Kafka's own Connect worker: the judge and the yardstick. It needs Java 17 and Maven.

    with java_worker(bootstrap, directory, plugins=["file"]) as worker:
        httpx.put(f"{worker.url}/connectors/lines/config", json={...})

A start costs several seconds of CPU, so share one worker among the tests of a file.
"""

from __future__ import annotations

import contextlib
import shutil
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import httpx

from barnabas.testing.ports import free_base_port
from tests.support.kafka.apache_kafka import RELEASE, ROOT, STOP_SECONDS
from tests.support.kafka.apache_kafka import missing as missing
from tests.support.kafka.downloads import alone, fetch
from tests.support.waiting import eventually

CACHE = ROOT / ".barnabas" / f"java-connect-{RELEASE}"
TEST_JVM = ("-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
"""For a worker that does little."""
JVM = ("-Xms256M", "-Xmx2G", "-XX:+UseG1GC")
"""As in Kafka's start script: for a worker whose speed counts."""
_WORKER = (
    f"org.apache.kafka:connect-runtime:{RELEASE}",
    f"org.apache.kafka:connect-api:{RELEASE}",
    f"org.apache.kafka:connect-json:{RELEASE}",
    "org.apache.logging.log4j:log4j-slf4j-impl:2.25.5",
)
PLUGINS: Mapping[str, tuple[Sequence[str], Sequence[str]]] = {
    # The file connectors of 4.3 need a class that later clients have moved, so they bring their own clients.
    "file": (
        ("org.apache.kafka:connect-file:4.3.1", "org.apache.kafka:kafka-clients:4.3.1"),
        ("-DexcludeTransitive=true",),
    ),
    "mirror": (("org.apache.kafka:connect-mirror-client:4.3.2",), ("-DexcludeTransitive=true",)),
    **{
        plugin: (
            (f"io.debezium:debezium-connector-{database}:3.7.1.Final",),
            ("-DincludeScope=runtime", "-DexcludeGroupIds=org.apache.kafka,org.slf4j"),
        )
        for plugin, database in (("debezium", "postgres"), ("debezium-mysql", "mysql"), ("debezium-mariadb", "mariadb"))
    },
}
"""The artifacts of each plugin, and Maven's options."""
_LOGGING = (
    "rootLogger.level=INFO\nrootLogger.appenderRef.out.ref=OUT\nappender.out.type=Console\nappender.out.name=OUT\n"
    "appender.out.layout.type=PatternLayout\nappender.out.layout.pattern=%d %p %c: %m%n\n"
)


@dataclass(frozen=True)
class JavaWorker:
    url: str
    process: subprocess.Popen[bytes]
    log: Path

    def stop(self) -> None:
        """Stop in an orderly way: its tasks commit their offsets, and it leaves its group."""
        self.process.terminate()
        self.process.wait(STOP_SECONDS)


def distributed_settings(bootstrap: str, group: str) -> dict[str, str]:
    """What both kinds of workers need beside one broker."""
    kinds = ("config", "offset", "status")
    return {
        "bootstrap.servers": bootstrap,
        "group.id": group,
        "key.converter": "org.apache.kafka.connect.json.JsonConverter",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        **{f"{kind}.storage.topic": f"{group}-{kind}" for kind in kinds},
        **{f"{kind}.storage.replication.factor": "1" for kind in kinds},
        "offset.storage.partitions": "2",
        "status.storage.partitions": "2",
    }


@contextlib.contextmanager
def java_worker(
    bootstrap: str,
    directory: Path,
    *,
    group: str = "java-connect",
    plugins: Sequence[str] = (),
    settings: Mapping[str, str] | None = None,
    jvm: Sequence[str] = TEST_JVM,
) -> Iterator[JavaWorker]:
    """A healthy distributed worker on loopback, which runs in `directory`. It is killed at the end of the block."""
    url = f"http://127.0.0.1:{free_base_port(1, 0)}"
    properties = {
        **distributed_settings(bootstrap, group),
        "listeners": url,
        "plugin.discovery": "service_load",
        **({"plugin.path": ",".join(str(_plugin(name)) for name in plugins)} if plugins else {}),
        **(settings or {}),
    }
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "java.properties").write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    (directory / "log4j2.properties").write_text(_LOGGING)
    command = ["java", *jvm, "-Djava.net.preferIPv4Stack=true", "-Dlog4j2.configurationFile=log4j2.properties"]
    command += ["-cp", f"{jars(CACHE / 'lib', _WORKER)}/*"]
    command += ["org.apache.kafka.connect.cli.ConnectDistributed", "java.properties"]
    with (directory / "java.log").open("ab") as log:
        process = subprocess.Popen(command, cwd=directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    worker = JavaWorker(url, process, directory / "java.log")
    try:
        eventually(_health_of(worker), "Java's worker is healthy", pause=0.3)
        yield worker
    finally:
        process.kill()
        process.wait()


def _health_of(worker: JavaWorker) -> Callable[[], bool]:
    def is_healthy() -> bool:
        said = worker.log.read_text(errors="replace")
        assert worker.process.poll() is None, f"Java's worker has ended: {said[-2000:]}"
        if "REST resources initialized" not in said:
            return False
        return httpx.get(f"{worker.url}/health", timeout=None, trust_env=False).is_success

    return is_healthy


def class_path(*plugins: str) -> str:
    """For a Java program that uses the classes of the worker and of these plugins."""
    folders = (jars(CACHE / "lib", _WORKER), *(_plugin(name) / name for name in plugins))
    return ":".join(f"{folder}/*" for folder in folders)


def mirror_maker_class_path() -> str:
    """MirrorMaker 4.3 needs a worker of its own release."""
    names = ("connect-mirror", "connect-runtime")
    artifacts = (*(f"org.apache.kafka:{name}:4.3.2" for name in names), _WORKER[-1])
    return f"{jars(CACHE / 'mirror-maker' / 'mirror-maker', artifacts)}/*"


def _plugin(name: str) -> Path:
    """An entry for `plugin.path`: the folder above the plugin's own."""
    return jars(CACHE / name / name, *PLUGINS[name]).parent


def jars(directory: Path, artifacts: Sequence[str], options: Sequence[str] = ()) -> Path:
    """Fetch these artifacts and their dependencies into the directory, unless it exists."""
    with alone(directory):
        if not directory.exists():
            partial, pom = directory.with_name("partial"), CACHE / f"{directory.name}.xml"
            shutil.rmtree(partial, ignore_errors=True)
            pom.write_text(_pom(artifacts))
            fetch(
                "mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={partial}", *options
            )
            partial.rename(directory)
    return directory


def _pom(artifacts: Sequence[str]) -> str:
    coordinates = "<groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>".format
    dependencies = "".join(f"<dependency>{coordinates(*each.split(':'))}</dependency>" for each in artifacts)
    return (
        f"<project><modelVersion>4.0.0</modelVersion>{coordinates('barnabas', 'java-connect', 1)}"
        f"<packaging>pom</packaging><dependencies>{dependencies}</dependencies></project>\n"
    )
