"""Two ClickHouses on the loopback address: chdb's current engine behind a front of ours, and Debian's real server."""

import contextlib
import itertools
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import httpx

from barnabas.connect.connectors.clickhouse.sink import ClickHouseSink
from barnabas.connect.driver import SinkDriver
from barnabas.testing.ports import claimed
from tests.support.waiting import SECONDS, eventually

CLASS = "com.clickhouse.kafka.connect.ClickHouseSinkConnector"
PASSWORD = "barnabas-test-password"
_CONFIG = """<yandex><logger><level>warning</level><console>1</console></logger>
<listen_host>127.0.0.1</listen_host><http_port>{port}</http_port><path>{folder}/data/</path><timezone>UTC</timezone>
<mark_cache_size>5368709120</mark_cache_size><users_config>users.xml</users_config></yandex>"""
_USERS = f"""<yandex><profiles><default/></profiles><quotas><default/></quotas><users><default>
<password>{PASSWORD}</password><networks><ip>127.0.0.1</ip></networks>
<profile>default</profile><quota>default</quota></default></users></yandex>"""
_numbers = itertools.count(1)


def old_server():
    return shutil.which("clickhouse-server") or shutil.which("clickhouse-server", path="/usr/sbin")


def _post(port, path, body, headers=None):
    auth = None if headers else ("default", PASSWORD)
    url = f"http://127.0.0.1:{port}{path}"
    return httpx.post(url, content=body, auth=auth, headers=headers, timeout=SECONDS, trust_env=False, verify=False)


@contextlib.contextmanager
def running(kind):
    """Gives the port. `kind` is chdb or old."""
    with tempfile.TemporaryDirectory(prefix="clickhouse-") as folder, claimed(1, 0) as port:
        if kind == "chdb":
            command = [sys.executable, Path(__file__).with_name("chdb_front.py"), f"{folder}/data", str(port)]
        else:
            Path(folder, "config.xml").write_text(_CONFIG.format(port=port, folder=folder))
            Path(folder, "users.xml").write_text(_USERS)
            command = [old_server(), f"--config-file={folder}/config.xml"]
        log = Path(folder, "log")
        with log.open("w") as output:
            process = subprocess.Popen(
                command, cwd=folder, stdout=output, stderr=output, env=os.environ | {"TZ": "UTC"}
            )

        def responds():
            assert process.poll() is None, log.read_text()[-2000:]
            with contextlib.suppress(httpx.TransportError):
                return _post(port, "/", "SELECT 1").is_success

        try:
            eventually(responds, "ClickHouse responds", pause=0.1)
            yield port
        finally:
            process.kill()
            process.wait()


class Database:
    def __init__(self, port):
        self.port, self.name = port, f"d{next(_numbers)}"
        self.sql(f"CREATE DATABASE {self.name}")
        self.config = {"hostname": "127.0.0.1", "port": port, "password": PASSWORD, "database": self.name}

    def sql(self, statement):
        """`$` stands for the database."""
        response = _post(self.port, "/", statement.replace("$.", f"{self.name}."))
        assert response.is_success, response.text
        return response.text

    def rows(self, query):
        text = self.sql(f"{query} FORMAT JSONEachRow")
        return [tuple(json.loads(line).values()) for line in text.split("\n") if line]

    def driver(self, config=None, *, sink=ClickHouseSink, **options):
        return SinkDriver(sink, self.config | (config or {}), **options)


class _Relay(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(length := int(self.headers["Content-Length"]))
        if len(body) < length:
            return
        statement = body.partition(b"\n")[0].decode()
        self.server.statements.append(statement)
        fault = self.server.fault(statement)
        if isinstance(fault, int):
            status, content = fault, b"no backend"
        elif isinstance(fault, tuple):
            status, content = fault
        else:
            response = _post(self.server.behind, self.path, body, {"Authorization": self.headers["Authorization"]})
            status, content = response.status_code, response.content
        if callable(fault):
            fault()
        elif fault != "lost":
            with contextlib.suppress(ConnectionError):
                self.send_response(status)
                self.end_headers()
                self.wfile.write(content)

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def relay(database):
    """`fault(statement)` gives None, a status, a status and a body, "lost", or a function to call instead."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Relay) as server:
        server.behind, server.statements, server.fault = database.port, [], lambda _: None
        server.config = {"port": server.server_port}
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server
        finally:
            server.shutdown()
