"""A small PostgreSQL with a shop in it, for a run without a database of your own."""

import os
import pwd
import random
import secrets
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import psycopg
from sqlalchemy import Engine, text

TABLES = """
    CREATE TABLE customers (id integer PRIMARY KEY, name text NOT NULL, spent numeric(12, 2) NOT NULL DEFAULT 0);
    CREATE TABLE orders (
        id bigserial PRIMARY KEY,
        customer integer NOT NULL,
        total numeric(9, 2) NOT NULL,
        placed timestamptz NOT NULL DEFAULT now()
    );
    INSERT INTO customers SELECT n, 'Customer ' || n FROM generate_series(1, 100) AS n;
"""
SALE = (
    "INSERT INTO orders (customer, total) VALUES (:customer, :cents / 100.0)",
    "UPDATE customers SET spent = spent + :cents / 100.0 WHERE id = :customer",
    "DELETE FROM orders WHERE placed < now() - interval '1 minute'",
)


def sell(engine: Engine) -> None:
    values = {"customer": random.randint(1, 100), "cents": random.randint(100, 9999)}
    with engine.connect() as connection:
        for statement in SALE:
            connection.execute(text(statement), values)


@contextmanager
def running(port: int) -> Iterator[str]:
    """Yields its URL. Its data goes at the end."""
    found = shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    if found is None:
        raise FileNotFoundError("install PostgreSQL's server, or give the URL of a database")
    programs, password = Path(found).resolve().parent, secrets.token_hex(8)
    with tempfile.TemporaryDirectory(prefix="shop-") as folder:
        options: dict[str, Any] = {"cwd": folder, "env": {"PGDATA": "data", "LC_ALL": "C"}, "text": True}
        log, secret = Path(folder, "log"), Path(folder, "password")
        log.touch()
        secret.write_text(password)
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            nobody = pwd.getpwnam("nobody")
            options |= {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
            for path in (folder, log, secret):
                os.chown(path, nobody.pw_uid, nobody.pw_gid)

        def run(program: str, *arguments: str) -> None:
            done = subprocess.run([programs / program, *arguments], input="", capture_output=True, **options)
            if done.returncode:
                raise ChildProcessError(f"{program} has failed:\n{done.stderr}{log.read_text()}")

        run("initdb", "--no-sync", "--auth=scram-sha-256", "--pwfile=password", "--encoding=UTF8", "--username=shop")
        try:
            run("pg_ctl", "start", "--log=log", f"--options=-h 127.0.0.1 -p {port} -k '' --wal_level=logical")
            url = f"postgresql://shop:{password}@127.0.0.1:{port}/postgres"
            with psycopg.connect(url) as connection:
                connection.execute(TABLES)
            yield url
        finally:
            if Path(folder, "data", "postmaster.pid").exists():
                run("pg_ctl", "stop", "--mode=immediate")
