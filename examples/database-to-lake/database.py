"""Turns a database's URL into the arguments of `barnabas copy create`, and removes what the copy has left in it."""

import os
import re
import secrets
import time
from collections import Counter
from pathlib import Path
from urllib.parse import quote

from sqlalchemy import URL, NullPool, create_engine, make_url, text

KINDS = {"postgresql": "postgresql", "postgres": "postgresql", "mysql": "mysql", "mariadb": "mysql"}
DRIVERS = {"postgresql": ("postgresql+psycopg", 5432), "mysql": ("mysql+pymysql", 3306)}
POSTGRES_TABLES = """
    SELECT nspname, relname, relpersistence = 'p' AND relreplident IN ('d', 'f') AND EXISTS (
        SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND (indimmediate OR relreplident = 'f'))
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind IN ('r', 'p') AND NOT relispartition AND relpersistence <> 't'
        AND nspname NOT IN ('pg_catalog', 'information_schema')
"""
"""PostgreSQL would refuse updates of a published table that has no usable key."""
MYSQL_TABLES = """
    SELECT table_schema, table_name, CAST(table_name AS BINARY) IN (
        SELECT CAST(table_name AS BINARY) FROM information_schema.statistics
        WHERE table_schema = DATABASE() AND index_name = 'PRIMARY')
    FROM information_schema.tables WHERE table_schema = DATABASE() AND table_type = 'BASE TABLE'
"""


class Database:
    def __init__(self, address: str) -> None:
        url = make_url(address)
        if url.drivername not in KINDS or not (url.host and url.username and url.database):
            raise ValueError("give postgresql://user:password@host/database, or mysql://, mariadb:// or mongodb://")
        self.scheme, self.kind = url.drivername, KINDS[url.drivername]
        if others := url.query.keys() - ({"sslmode"} if self.kind == "postgresql" else set()):
            raise ValueError(f"the URL cannot have {min(others)}: run `barnabas copy create` yourself")
        if not (password := url.password or os.environ.get("DATABASE_PASSWORD")):
            raise ValueError("give a password, in the URL or in DATABASE_PASSWORD")
        driver, port = DRIVERS[self.kind]
        url = url.set(driver, password=password, port=url.port or port)
        self.engine = create_engine(
            url, poolclass=NullPool, isolation_level="AUTOCOMMIT", connect_args={"connect_timeout": 30}
        )
        self.password, self.copy = password, f"example_{secrets.token_hex(4)}"
        self.slot = f"barnabas_{self.copy}_"
        """The beginning of the name of the copy's slot and publication."""
        self.left_out: list[str] = []

    def tables(self, pattern: str) -> list[str]:
        """Those that match and can be mirrored, as schema.table."""
        with self.engine.connect() as connection:
            found = connection.execute(text(POSTGRES_TABLES if self.kind == "postgresql" else MYSQL_TABLES))
            keyed = {f"{schema}.{name}": key for schema, name, key in found}
        chosen, spellings = [], Counter(map(str.lower, keyed))
        for name in sorted(filter(re.compile(pattern).fullmatch, keyed)):
            if not keyed[name]:
                print(f"{name} is left out: it is unlogged, or no primary key identifies its changes")
            elif not re.fullmatch(r"\w+\.\w+", name, re.ASCII) or spellings[name.lower()] > 1:
                print(f"{name} is left out: its name must be unique in lower case, and of letters, digits and _")
            else:
                chosen.append(name)
        self.left_out = sorted(name for name in keyed.keys() - chosen if re.fullmatch(pattern, name))
        if not chosen:
            raise ValueError("the database has no table to mirror")
        return chosen

    def arguments(self, lake: Path, chosen: list[str] | None) -> list[str]:
        """Those of `barnabas copy create`. Unless the user has chosen tables, later ones join too."""
        url = self.engine.url
        source = URL.create(self.scheme, url.username, None, url.host, url.port, url.database, url.query)
        tables = [f"--tables={it}" for it in chosen] if chosen else [f"--exclude={it}" for it in self.left_out]
        return [self.copy, source.render_as_string(), f"iceberg://{quote(str(lake))}", *tables]

    def drop_slot(self) -> None:
        """A slot without a reader would fill the database's disk. `barnabas copy delete` needs a running worker."""
        own = f"FROM pg_replication_slots WHERE starts_with(slot_name, '{self.slot}')"
        with self.engine.connect() as connection:
            while connection.execute(text(f"SELECT pg_terminate_backend(active_pid) {own} AND active")).all():
                time.sleep(0.1)
            connection.execute(text(f"SELECT pg_drop_replication_slot(slot_name) {own}"))
            publications = f"SELECT quote_ident(pubname) FROM pg_publication WHERE starts_with(pubname, '{self.slot}')"
            for name in connection.scalars(text(publications)).all():
                connection.execute(text(f"DROP PUBLICATION {name}"))
