"""SeaweedFS, a real S3 server, on this machine's loopback address. Tests may kill it and start it again."""

import contextlib
import http.client
import itertools
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from barnabas.storage.bucket.errors import BucketError
from barnabas.storage.bucket.location import BucketLocation
from barnabas.storage.bucket.opening import open_bucket
from barnabas.testing.ports import claimed
from tests.support.waiting import eventually

HOST = "127.0.0.1"
BUCKET = "records"
KEY_ID = "barnabas-test-key-id"
SECRET = "barnabas-test-secret"
_INSTALLED = Path(__file__).resolve().parents[2] / ".barnabas" / "seaweedfs" / "bin" / "weed"
_PORTS = ("s3", "master", "volume", "filer")
"""Each has a port for HTTP and one for gRPC."""


def program():
    return str(_INSTALLED) if _INSTALLED.exists() else shutil.which("weed")


def missing():
    """What this machine lacks to run SeaweedFS; None if nothing."""
    return None if program() else "weed is not on the PATH: install conda-forge's seaweedfs"


class SeaweedFS:
    """One server with one bucket. Each test takes a prefix of its own from `new_location`."""

    def __init__(self, directory, base_port):
        self._directory = directory
        self._ports = {name: base_port + 2 * number for number, name in enumerate(_PORTS)}
        self._prefixes = itertools.count(1)
        self._process = None
        self._catalog_port = base_port + 2 * len(_PORTS)
        self.port = self._ports["s3"]
        self.endpoint = f"http://{HOST}:{self.port}"

    def new_location(self, changes=None):
        """An empty prefix. `changes` replace options."""
        options = {"endpoint": self.endpoint, "metadata.endpoint": self.endpoint, "region": "us-east-1"}
        options |= {"access.key.id": KEY_ID, "secret.access.key": SECRET}
        return BucketLocation(f"s3://{BUCKET}/test-{next(self._prefixes)}", options | (changes or {}))

    def new_catalog(self):
        """The address of its Iceberg REST catalog, which needs a bucket of tables with this name."""
        shell = [
            program(),
            "shell",
            *(f"-{it}={HOST}:{self._ports[it]}.{self._ports[it] + 1}" for it in ("master", "filer")),
        ]
        command = b"s3tables.bucket -create -name warehouse -account admin\n"
        subprocess.run(shell, input=command, cwd=self._directory, env={"HOME": str(self._directory)}, check=True)
        return f"http://{HOST}:{self._catalog_port}"

    def start(self):
        """Start the server with the data that it had, and wait until it takes a write.

        SeaweedFS may hold up the next write for 15 s, while it waits for other volume servers.
        """
        flags = ["-dir=.", f"-ip={HOST}", f"-ip.bind={HOST}", "-master.telemetry=false", "-master.peers=none", "-s3"]
        for name, port in self._ports.items():
            flags += [f"-{name}.port={port}", f"-{name}.port.grpc={port + 1}"]
        flags += [f"-s3.port.iceberg={self._catalog_port}", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]
        flags += ["-master.volumeSizeLimitMB=256", "-volume.max=64", "-volume.preStopSeconds=0"]
        variables = {"HOME": str(self._directory), "AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}
        with (self._directory / "log").open("ab") as log:
            self._process = subprocess.Popen(
                [program(), "server", *flags], cwd=self._directory, env=variables, stdout=log, stderr=log
            )
        bucket = open_bucket(self.new_location())
        eventually(lambda: self._takes_a_write(bucket), "SeaweedFS takes a write", pause=0.2)

    def kill(self):
        """As in a crash."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None

    @contextlib.contextmanager
    def paused(self):
        """Connections stay open meanwhile, and nothing is answered. The block may kill the server."""
        process = self._process
        process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            process.send_signal(signal.SIGCONT)

    def unfinished_uploads(self):
        """How many multipart uploads were neither completed nor aborted."""
        return self._ask_filer("GET", f"/buckets/{BUCKET}/.uploads/").count(b'"FullPath"')

    def _ask_filer(self, method, path):
        with contextlib.closing(http.client.HTTPConnection(HOST, self._ports["filer"], timeout=60)) as connection:
            connection.request(method, path, headers={"Accept": "application/json"})
            return connection.getresponse().read()

    def _takes_a_write(self, bucket):
        if self._process.poll() is not None:
            raise AssertionError(f"SeaweedFS has ended: {(self._directory / 'log').read_text()[-3000:]}")
        try:
            self._ask_filer("POST", f"/buckets/{BUCKET}/")
            bucket.put("ready", b"yes")
            return bucket.get("ready").data == b"yes"
        except (OSError, BucketError):
            return False


def settings_of(location):
    """A broker's settings for this bucket."""
    named = {"url": location.url, **location.options}
    return {f"barnabas.remote.storage.{name}": value for name, value in named.items()}


@contextlib.contextmanager
def running_seaweedfs():
    with tempfile.TemporaryDirectory(prefix="seaweedfs-") as directory, claimed(2 * len(_PORTS) + 1, 0) as base_port:
        server = SeaweedFS(Path(directory), base_port)
        try:
            server.start()
            yield server
        finally:
            server.kill()
