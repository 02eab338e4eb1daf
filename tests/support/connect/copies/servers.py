"""The processes that all cases share. Barnabas is only a command here, so it can be another release's."""

import contextlib
import functools
import itertools
import os
import subprocess
import tempfile
from pathlib import Path

from confluent_kafka.admin import AdminClient

from barnabas.testing.ports import claimed
from tests.support.cli.dev_harness import COMMAND, Lines
from tests.support.connect.copies.cases import ZONES
from tests.support.connect.copies.column_types import POSTGRES_PREPARATION
from tests.support.connect.copies.readers import Mariadb, Postgres
from tests.support.connect.mariadb_server import BINLOG, GTIDS, running_mariadb, running_mysql
from tests.support.connect.opensearch_server import running_opensearch
from tests.support.connect.postgres_server import Database, running_postgres
from tests.support.connect.workers import Rest


class Servers:
    def __init__(self, stack, folder, command, compares):
        self._stack, self._command, self.folder = stack, command, folder
        self.names = (f"run{number}" for number in itertools.count(1))
        port = stack.enter_context(claimed(1, 1, services=["schema-registry"]))
        options = f"--dir cluster --controllers 1 --brokers 1 --base-port {port} --schema-registry"
        options += " --override group.initial.rebalance.delay.ms=0 --override offsets.topic.num.partitions=1"
        cluster, output = self._start("dev", *options.split())
        stack.callback(_end, cluster, output, cluster.terminate)
        self._postgres = stack.enter_context(running_postgres())
        Database(self._postgres.port, "template1").sql(POSTGRES_PREPARATION)
        self._mariadb = stack.enter_context(running_mariadb(*BINLOG))
        self.client = {"bootstrap.servers": output.wait_for("ready: ").partition("=")[2], "log_level": 0}
        self.admin = AdminClient(self.client)
        stack.callback(delattr, self, "admin")
        self._registry = output.wait_for("schema.registry.url=").partition("=")[2]
        settings = {
            "bootstrap.servers": self.client["bootstrap.servers"],
            "schema.registry.url": self._registry,
            "listeners": "http://127.0.0.1:0",
            "key.converter": "JsonConverter",
            "value.converter": "JsonConverter",
            "offset.storage.file.filename": "offsets",
            "offset.flush.interval.ms": 300,
            "barnabas.connect.allowed.paths": folder,
            "barnabas.connect.restart.enable": "false",
            "barnabas.connect.compare.enable": "false",  # a repair would hide a fault
        }
        if compares:
            settings |= {"barnabas.connect.compare.enable": "true", "barnabas.connect.compare.interval.ms": 3000}
        (folder / "worker.properties").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        self._worker = stack.enter_context(contextlib.ExitStack())
        self.replace_worker()

    def replace_worker(self):
        """Kills the old one. The new one has its offsets, but no connectors."""
        self._worker.close()
        worker, output = self._start("connect", "standalone", "worker.properties")
        self._worker.callback(_end, worker, output, worker.kill)
        self.worker_pid = worker.pid
        url = output.wait_for("ready: connect.url=").partition("=")[2]
        self.rest = self._worker.enter_context(Rest(url, headers={"Connection": "close"}))

    @functools.cached_property
    def search(self):
        return self._stack.enter_context(running_opensearch())

    @contextlib.contextmanager
    def databases(self, zone):
        """A session with an empty database of each server. Other sessions get this time zone."""
        mariadb = self._mariadb.new_database()
        mariadb.sql(f"SET GLOBAL time_zone = '{ZONES[zone]}'")
        with self._postgres.new_database() as postgres:
            postgres.sql(f"ALTER DATABASE {postgres.name} SET timezone = '{zone}'")
            with contextlib.closing(Postgres(postgres)) as first, contextlib.closing(Mariadb(mariadb)) as second:
                yield {"postgres": first, "mariadb": second}
        mariadb.sql(f"DROP DATABASE {mariadb.name}")

    @functools.cached_property
    def _mysql(self):
        return self._stack.enter_context(running_mysql(*BINLOG, *GTIDS))

    def source(self, kind):
        """An empty database."""
        if kind == "postgres":
            return self._postgres.new_database()
        return contextlib.nullcontext((self._mysql if kind == "mysql" else self._mariadb).new_database())

    def allow_any_schema(self):
        with Rest(self._registry) as registry:
            registry.ok("PUT", "/config", {"compatibility": "NONE"})

    def _start(self, *arguments):
        variables = os.environ | {"TZ": "Pacific/Chatham", "AWS_EC2_METADATA_DISABLED": "true"}
        with (self.folder / f"{arguments[0]}.log").open("a") as log:
            pipes = {"stdout": subprocess.PIPE, "stderr": log, "text": True}
            process = subprocess.Popen([*self._command, *arguments], cwd=self.folder, env=variables, **pipes)
        return process, Lines(process.stdout)


def _end(process, output, signal):
    signal()
    process.wait()
    output.all()


@contextlib.contextmanager
def running_servers(command=COMMAND, folder=None, *, compares=False):
    with contextlib.ExitStack() as stack:
        folder = Path(folder or stack.enter_context(tempfile.TemporaryDirectory(prefix="copies-"))).resolve()
        folder.mkdir(parents=True, exist_ok=True)
        yield Servers(stack, folder, command, compares)
