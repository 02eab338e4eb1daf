"""Runs our change source in the test driver, beside a real server."""

from barnabas.connect.connectors.mysql.source import MariadbSource, MysqlSource
from tests.support.connect.debezium import in_a_driver
from tests.support.connect.mysql.events import config_for


def flavor_of(database):
    return "mariadb" if "MariaDB" in database.sql("SELECT version()")[0][0] else "mysql"


class Watcher(in_a_driver.Watcher):
    configured = staticmethod(config_for)

    def __init__(self, database, settings=None, **options):
        self.source_class = MariadbSource if flavor_of(database) == "mariadb" else MysqlSource
        super().__init__(database, {"database.ssl.mode": "disabled"} | (settings or {}), **options)

    def drain(self):
        before = len(self.records)
        self.poll_until(lambda: self.offset and "snapshot" not in self.offset)
        end = self.database.sql("SHOW BINARY LOGS")[-1][:2]
        [(origin,)] = self.database.sql(f"SELECT @@server_{'id' if self.source_class is MariadbSource else 'uuid'}")
        self.poll_until(
            lambda: (
                "snapshot" not in self.offset
                and self.offset.get("origin") == str(origin)
                and (self.offset["file"], self.offset["pos"]) >= end
            )
        )
        return self.records[before:]


def drained(database, settings=None, offsets=None):
    """A run that reads all there is."""
    with Watcher(database, settings, offsets=offsets) as watcher:
        watcher.drain()
    return watcher
