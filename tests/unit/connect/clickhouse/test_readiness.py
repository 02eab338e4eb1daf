"""What `barnabas copy create` asks of ClickHouse's user. The server is made up, because chdb has no users."""

import pytest
import trio

from barnabas.connect.connectors.clickhouse import readiness
from barnabas.connect.connectors.clickhouse.settings import ClickHouseSettings


@pytest.mark.parametrize("denied", ["", "TRUNCATE ON `shop`.*", "CREATE TEMPORARY TABLE ON *.*"])
def test_a_missing_permission_is_named_with_its_remedy(monkeypatch, denied):
    class Server:
        is_current = True

        def __init__(self, _):
            pass

        async def greet(self):
            pass

        close = greet

        async def select(self, _):
            return [{"name": "shop"}]

        async def read(self, sql):
            return b"0\n" if sql == f"CHECK GRANT {denied}" else b"1\n"

    monkeypatch.setattr(readiness, "Server", Server)
    lacks = trio.run(readiness.lacks_for_copy, ClickHouseSettings(hostname="127.0.0.1", database="shop"))
    assert [it.rpartition(": ")[2] for it in lacks] == [f"GRANT {denied} TO `default`"] * bool(denied)
