"""Runs examples/security-events on free ports, and reads what comes out of it. The benchmark uses this too."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from importlib import import_module
from pathlib import Path

from barnabas.client.blocking import Admin, Consumer
from barnabas.client.schemas import SchemaDeserializer, SchemaRegistry
from barnabas.local.services import SERVICES
from barnabas.testing.ports import claimed

EXAMPLE = Path(__file__).parents[2] / "examples" / "security-events"


def module(name: str):
    """The example's files import each other as scripts do."""
    sys.path.insert(0, str(EXAMPLE))
    try:
        return import_module(name)
    finally:
        sys.path.remove(str(EXAMPLE))


Alert = module("model").Alert
Generator = module("generator").Generator


class Watched(module("pipeline").Pipeline):
    def password(self, user: str) -> str:
        return (self.secure / "admin.password").read_text().strip() if user == "admin" else self.passwords[user]

    def client(self, kind=Admin, user: str = "admin", **settings):
        return kind(
            self.addresses["bootstrap"],
            security_protocol="SASL_SSL",
            ssl_cafile=str(self.secure / "authority.pem"),
            sasl_mechanism="SCRAM-SHA-512",
            sasl_username=user,
            sasl_password=self.password(user),
            **settings,
        )

    def registry(self, user: str = "admin") -> SchemaRegistry:
        return SchemaRegistry(
            self.addresses["schema.registry.url"],
            basic_auth_user_info=f"{user}:{self.password(user)}",
            ssl_cafile=str(self.secure / "authority.pem"),
        )

    def reader(self, type=None, user: str = "admin"):
        """A consumer of committed records."""
        decoding = {"value_deserializer": SchemaDeserializer(self.registry(), type)} if type else {}
        return self.client(Consumer, user, isolation_level="read_committed", **decoding)

    def values(self, topic: str, type=None, user: str = "admin") -> list:
        """All that a topic with one partition has now."""
        with self.reader(type, user) as consumer:
            consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
            return [record.value for record in consumer]

    def archived(self) -> list[dict]:
        from pyarrow.parquet import ParquetFile

        files = (self.folder / "archive/topics/events").rglob("*.parquet")
        return [row for file in files for row in ParquetFile(file).read(use_threads=False).to_pylist()]

    def tickets(self) -> list[dict]:
        return [json.loads(file.read_text()) for file in (self.folder / "tickets").glob("*.json")]

    def logs(self) -> str:
        files = [*self.folder.glob("logs/*.log"), *self.folder.glob("cluster/*/*.log")]
        return "\n".join(f"--- {file}\n{file.read_text()[-3000:]}" for file in files)


@contextmanager
def running(folder: Path, brokers: int = 3, sshd_log: Path | None = None) -> Iterator[Watched]:
    """Without the streams application, the workers and the feed."""
    with claimed(brokers, 1, services=SERVICES) as port, closing(Watched(folder, port, sshd_log)) as pipeline:
        try:
            pipeline.start(["--controllers", "1", "--brokers", str(brokers)])
            yield pipeline
        except Exception:
            print(pipeline.logs())
            raise


@contextmanager
def demo(folder: Path, *options: str, brokers: int = 3) -> Iterator[tuple[subprocess.Popen[str], str, str]]:
    """What `make demo` runs, with the console's URL and the password that it prints."""
    with claimed(brokers, 1, services=SERVICES) as port:
        command = [
            sys.executable,
            EXAMPLE / "demo.py",
            f"--dir={folder}",
            f"--base-port={port}",
            f"--brokers={brokers}",
        ]
        with subprocess.Popen(
            [*command, *options], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        ) as process:
            try:
                _, ready, login = (process.stdout.readline().strip() for _ in range(3))
                assert ready.startswith("ready: console.url=")
                yield process, ready.partition("=")[2], login.split()[-1]
            finally:
                process.terminate()
                process.wait()
