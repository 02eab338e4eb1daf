"""Fetches Apache Kafka's jars, and compiles the shim, into `.barnabas/kafka-suite`."""

import hashlib
import shutil
import subprocess
from pathlib import Path

from tests.support.kafka.apache_kafka import RELEASE, ROOT
from tests.support.kafka.downloads import alone, fetch

SHIM = Path(__file__).with_name("shim")
HOME = ROOT / ".barnabas" / "kafka-suite"


def class_path(*, on_kafka):
    """What a runner loads. Without the patched classes, the tests start Kafka's own nodes."""
    jars = _made("jars", [SHIM / "pom.xml"], _fetch_jars)
    shim = _made("shim", [SHIM / "pom.xml", *sorted(SHIM.glob("*.java"))], lambda target: _compile(jars, target))
    return ":".join([*([] if on_kafka else [f"{shim}/patched"]), f"{shim}/classes", f"{jars}/*"])


def _made(name, sources, make):
    digest = hashlib.sha256(RELEASE.encode() + b"".join(source.read_bytes() for source in sources)).hexdigest()
    target = HOME / f"{name}-{digest[:12]}"
    with alone(HOME / name):
        if not target.exists():
            partial = HOME / f"{name}-partial"  # what is cut off must not pass for the whole
            shutil.rmtree(partial, ignore_errors=True)
            make(partial)
            partial.rename(target)
    return target


def _fetch_jars(target):
    options = (f"-Dkafka.version={RELEASE}", f"-DoutputDirectory={target}")
    fetch("mvn", "-q", "-B", "-f", SHIM / "pom.xml", "dependency:copy-dependencies", *options)


def _compile(jars, target):
    classes = target / "classes"
    services = classes / "META-INF" / "services"
    services.mkdir(parents=True)
    (services / "org.junit.jupiter.api.extension.Extension").write_text("shim.Run\n")
    (classes / "log4j2-test.properties").write_text("rootLogger.level=off\n")
    sources = SHIM.glob("*.java")
    subprocess.run(["javac", "-nowarn", "-proc:none", "-cp", f"{jars}/*", "-d", classes, *sources], check=True)
    subprocess.run(["java", "-cp", f"{classes}:{jars}/*", "shim.Patch", target / "patched"], check=True)
