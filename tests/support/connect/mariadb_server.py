"""A real MariaDB or MySQL on this machine's loopback address."""

import contextlib
import getpass
import itertools
import shutil
import subprocess
import tempfile
from pathlib import Path

import pymysql

from barnabas.testing.ports import claimed
from tests.support.kafka.apache_kafka import ROOT
from tests.support.waiting import eventually

HOST, USER, PASSWORD = "127.0.0.1", "tester", "barnabas-test-password"
BINLOG = ("--log-bin=binlog", "--binlog-format=ROW", "--binlog-row-metadata=FULL", "--server-id=1", "--sync-binlog=0")
"""The options that change capture needs."""
GTIDS = ("--gtid-mode=ON", "--enforce-gtid-consistency=ON")
MYSQLD = ROOT / ".barnabas" / "mysql" / "bin" / "mysqld"


def program():
    return shutil.which("mariadbd") or shutil.which("mariadbd", path="/usr/sbin")


def missing():
    """What this machine lacks to run MariaDB; None if nothing."""
    found = program() and shutil.which("mariadb-install-db")
    return None if found else "MariaDB is not installed: install the package mariadb-server-core"


class Database:
    """One database of a server, as a user with all rights sees it."""

    host, user, password = HOST, USER, PASSWORD

    def __init__(self, port, name):
        self.port, self.name = port, name
        self.jdbc_url = f"jdbc:mariadb://{HOST}:{port}/{name}"

    def connect(self, *, autocommit=True):
        where = {"host": HOST, "port": self.port, "database": self.name, "user": USER, "password": PASSWORD}
        return pymysql.connect(**where, autocommit=autocommit, ssl_disabled=True, sql_mode="ANSI_QUOTES,TRADITIONAL")

    def sql(self, *statements):
        """Runs them in one session, and returns the rows of the last."""
        with self.connect() as connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return list(cursor.fetchall())


class MariadbServer:
    _numbers = itertools.count(1)

    def __init__(self, directory, port, options=()):
        self._directory, self._port = directory, port
        self.admin = Database(port, None)
        self._options = ["--no-defaults", f"--datadir={directory}/data", f"--user={getpass.getuser()}"]
        self._options += ["--innodb-flush-log-at-trx-commit=0", "--skip-name-resolve"]
        self._options.append(f"--tmpdir={directory}")  # a start deletes the temporary tables of other servers there
        self._program = self._install()
        self._options += options
        (directory / "init.sql").write_text(
            f"SET sql_log_bin = 0;\nCREATE USER IF NOT EXISTS {USER}@'{HOST}' IDENTIFIED BY '{PASSWORD}';\n"
            f"GRANT ALL ON *.* TO {USER}@'{HOST}' WITH GRANT OPTION;\n"
        )

    def _install(self):
        self._options.append("--innodb-log-file-size=8M")
        subprocess.run(["mariadb-install-db", *self._options, "--skip-test-db"], check=True, capture_output=True)
        return program()

    def start(self):
        listening = [f"--bind-address={HOST}", f"--port={self._port}", f"--socket={self._directory}/socket"]
        command = [self._program, *self._options, *listening, f"--init-file={self._directory}/init.sql"]
        with (self._directory / "log").open("ab") as log:
            self._process = subprocess.Popen(command, stdout=log, stderr=log)
        eventually(self._is_ready, "the server takes connections", pause=0.05)

    def send_signal(self, number):
        self._process.send_signal(number)

    def kill(self):
        self._process.kill()
        self._process.wait()

    def new_database(self):
        name = f"test_{next(self._numbers)}"
        self.admin.sql(f"CREATE DATABASE {name} CHARACTER SET utf8mb4")
        return Database(self._port, name)

    def _is_ready(self):
        if self._process.poll() is not None:
            raise AssertionError(f"The server has ended: {(self._directory / 'log').read_text()[-3000:]}")
        try:
            return self.admin.sql("SELECT 1")
        except pymysql.OperationalError:
            return False


class MysqlServer(MariadbServer):
    def _install(self):
        self._options += ["--mysqlx=OFF", "--performance-schema=OFF"]
        subprocess.run([MYSQLD, *self._options, "--initialize-insecure"], check=True, capture_output=True)
        return MYSQLD


def running_mysql(*options):
    return running_mariadb(*options, kind=MysqlServer)


@contextlib.contextmanager
def running_mariadb(*options, kind=MariadbServer):
    with tempfile.TemporaryDirectory(prefix="mariadb-") as directory, claimed(1, 0) as port:
        server = kind(Path(directory), port, options)
        server.start()
        try:
            yield server
        finally:
            server.kill()
