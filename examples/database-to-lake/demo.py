"""Mirrors the tables of a database in Apache Iceberg, until Ctrl-C."""

import argparse
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

import httpx2
import shop
from database import Database
from mongodb import Mongodb
from pyiceberg.catalog import Catalog
from pyiceberg.catalog.sql import SqlCatalog
from pymongo.errors import PyMongoError
from sqlalchemy.exc import SQLAlchemyError

HERE = Path(__file__).resolve().parent
BARNABAS = (sys.executable, "-m", "barnabas.cli")
FOR_WATCHING = (
    "iceberg.control.commit.interval-ms=2000",
    "iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms=300000",
    "consumer.override.session.timeout.ms=10000",
)
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url", nargs="?", help="such as postgresql://user@host/db; without it, a small shop starts")
    parser.add_argument("--tables", default=".*", help="a regular expression for schema.table")
    parser.add_argument("--dir", type=Path, default=Path(".barnabas/lake"), help="each run gets a new folder in it")
    parser.add_argument("--base-port", type=int, default=9092, help="as for barnabas dev")
    parser.add_argument("--brokers", type=int, default=3, help="as for barnabas dev")
    parser.add_argument("--shop-port", type=int, default=15432, help="the port of the shop's PostgreSQL")
    options = parser.parse_args()
    if found := re.search("[,?#%]", str(options.dir.resolve())):
        parser.error(f"the whole path of --dir cannot have {found[0]}")
    return options


def environment(folder: Path) -> dict[str, str]:
    """Without your variables and profiles, which may name a real cluster."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith("BARNABAS_")}
    return kept | {"XDG_CONFIG_HOME": str(folder)}


@contextmanager
def cluster(folder: Path, options: argparse.Namespace) -> Iterator[dict[str, str]]:
    """Yields its addresses. Its data goes at the end, because that has the database's password."""
    log = folder / "dev.log"
    with tempfile.TemporaryDirectory(prefix="cluster-", dir=folder) as directory, log.open("w") as output:
        command = [*BARNABAS, "dev", "--connect", "--console", "--controllers=1", f"--dir={directory}"]
        command += [f"--brokers={options.brokers}", f"--base-port={options.base_port}"]
        process = subprocess.Popen(
            command, cwd=folder, env=environment(folder), stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
        try:
            while "ready: " not in log.read_text():
                if process.poll() is not None:
                    raise ChildProcessError(f"barnabas dev has ended:\n{log.read_text()}")
                time.sleep(0.1)
            yield json.loads(Path(directory, "cluster.json").read_text()) | {"dir": directory}
        finally:
            process.terminate()
            process.wait()


def run(arguments: list[str], folder: Path, variables: dict[str, str]) -> None:
    """The command finds the cluster in a subfolder of its working directory."""
    command = [*BARNABAS, *arguments]
    if subprocess.run(command, cwd=folder, env=environment(folder) | variables, stdout=subprocess.DEVNULL).returncode:
        raise ChildProcessError(f"barnabas {arguments[0]} has failed")


def brief(text: str) -> str:
    """A traceback ends with its error."""
    return text.strip().rpartition("\n")[2]


def news(catalog: Catalog, worker: httpx2.Client) -> Iterator[str]:
    for name in (".".join(table) for space in catalog.list_namespaces() for table in catalog.list_tables(space)):
        if snapshot := catalog.load_table(name).current_snapshot():
            yield f"{name}: commit {snapshot.sequence_number}"
    try:
        connectors = worker.get("/connectors?expand=status").raise_for_status().json()
    except httpx2.HTTPError:
        yield "the worker does not answer"
        return
    for name, connector in connectors.items():
        for job in (connector["status"]["connector"], *connector["status"]["tasks"]):
            if job["state"] == "FAILED":
                yield f"the connector {name} has failed: {brief(job['trace'])}"
            for table in job.get("tables", ()):
                yield f"{name}: {table['table']} is {table['state']}. {table['reason']} {table['command']}".rstrip()


def warnings(log: BinaryIO) -> Iterator[str]:
    """The worker's new ones."""
    while (line := log.readline()).endswith(b"\n"):
        if line.startswith(b'{"') and (entry := json.loads(line))["level"] in ("warning", "error"):
            details = (
                f"{name}={brief(str(value))}"
                for name, value in entry.items()
                if name not in ("event", "level", "node", "time")
            )
            yield f"{entry['level']}: {entry['event']} ({', '.join(details)})"
    log.seek(-len(line), os.SEEK_CUR)


def stop(*_: object) -> None:
    for number in SIGNALS:  # a second Ctrl-C must not leave the slot behind
        signal.signal(number, signal.SIG_IGN)
    raise KeyboardInterrupt


def main(stack: ExitStack) -> None:
    options = read_options()
    for number in SIGNALS:
        signal.signal(number, stop)
    url = options.url or stack.enter_context(shop.running(options.shop_port))
    database = Mongodb(url) if url.startswith("mongodb") else Database(url)
    tables = database.tables(options.tables)
    options.dir.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="run-", dir=options.dir)).resolve()
    (folder / ".gitignore").write_text("*\n")
    (lake := folder / "tables").mkdir()
    catalog = stack.enter_context(SqlCatalog("iceberg", uri=f"sqlite:///{lake}/catalog.db"))
    if not options.url:
        print(f"The shop is at {url}")
    elif isinstance(database, Database) and database.kind == "postgresql":
        print(f"The database gets a slot and a publication, {database.slot}*. Ctrl-C drops them.")
        stack.callback(database.drop_slot)
    print(f"Starting to mirror {', '.join(tables)} ...", flush=True)
    addresses = stack.enter_context(cluster(folder, options))
    if isinstance(database, Database):
        arguments = database.arguments(lake, None if options.tables == ".*" else tables)
        print(shlex.join(["barnabas", "copy", "create", *arguments]), flush=True)
        arguments += ["--no-wait", *(f"--target-set={each}" for each in FOR_WATCHING)]
        run(["copy", "create", *arguments], folder, {"BARNABAS_SOURCE_PASSWORD": database.password})
    else:
        variables = database.variables(options.tables) | {"LAKE": str(lake)}
        run(["apply", str(HERE / "mongodb.yaml"), "--yes", "--timeout=120"], folder, variables)
    print(f"console: {addresses['console.url']}\ncluster: {addresses['dir']}")
    print(f"catalog: {catalog.properties['uri']}", flush=True)
    worker = stack.enter_context(httpx2.Client(base_url=addresses["connect.url"], trust_env=False))
    log = stack.enter_context(next(Path(addresses["dir"]).glob("connect-*/connect-*.log")).open("rb"))
    shown: set[str] = set()
    while True:
        if not options.url and isinstance(database, Database):
            shop.sell(database.engine)
        lines = {*news(catalog, worker), *warnings(log)}
        for line in sorted(lines - shown):
            print(line, flush=True)
        shown = lines
        time.sleep(1)


if __name__ == "__main__":
    try:
        with suppress(KeyboardInterrupt), ExitStack() as parts:
            main(parts)
    except (OSError, ValueError, re.error, PyMongoError, SQLAlchemyError) as error:
        sys.exit(f"error: {getattr(error, 'orig', error)}")
