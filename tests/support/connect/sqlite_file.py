"""A SQLite file with the methods of the servers' databases."""

import contextlib
import sqlite3


class Sqlite:
    user = password = ""

    def __init__(self, file):
        self.file, self.jdbc_url = file, f"jdbc:sqlite:{file}"
        self.sql("PRAGMA journal_mode=WAL")

    def connect(self, *, autocommit=True):
        return sqlite3.connect(self.file, isolation_level=None if autocommit else "IMMEDIATE")

    def sql(self, statement):
        with contextlib.closing(self.connect()) as connection:
            return connection.execute(statement).fetchall()
