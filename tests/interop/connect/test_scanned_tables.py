"""The latest records of a captured table are the source's rows, or a warning says how they differ."""

import httpx
import pytest

import barnabas.testing
from barnabas.client import ClientError
from barnabas.frames import scan
from tests.support.connect.debezium.events import CLASS, config_for
from tests.support.waiting import eventually

pytestmark = [pytest.mark.cluster, pytest.mark.costly, pytest.mark.xdist_group("scanned tables")]
TABLES = """
    CREATE TABLE emptied (id int PRIMARY KEY, n int); INSERT INTO emptied VALUES (1, 1), (2, 2);
    CREATE TABLE rekeyed (id int PRIMARY KEY, n int NOT NULL); INSERT INTO rekeyed VALUES (1, 10), (2, 20);
    CREATE TABLE added (id int PRIMARY KEY, n int); INSERT INTO added VALUES (1, 1), (3, 3), (4, 4);
    CREATE TABLE large (id int PRIMARY KEY, n int, body text); ALTER TABLE large ALTER body SET STORAGE EXTERNAL;
    INSERT INTO large VALUES (1, 1, repeat('x', 9000));
"""
CHANGES = (
    "TRUNCATE emptied",
    "INSERT INTO emptied VALUES (9, 9)",
    "ALTER TABLE rekeyed DROP CONSTRAINT rekeyed_pkey, ADD PRIMARY KEY (n)",
    "UPDATE rekeyed SET id = 5 WHERE n = 10",
    "ALTER TABLE added ADD note text, ADD state text NOT NULL DEFAULT 'open'",
    "INSERT INTO added VALUES (2, 2)",
    "UPDATE large SET n = 2",
)


@pytest.mark.parametrize("skipped", ["t", "none"])
def test_a_scan_follows_truncations_and_new_keys(postgres, skipped, caplog):
    def rows(table):
        try:
            found = scan(f"shop.public.{table}", kafka.bootstrap, latest_per_key=True).to_arrow().to_pylist()
        except ClientError as error:
            return error
        return sorted((each["after"]["id"], each["after"]["n"]) for each in found)

    def wait_until_equal():
        for table in ("emptied", "rekeyed", "added", "large"):
            source = sorted(map(tuple, postgres.sql(f"SELECT id, n FROM {table}")))
            eventually(lambda table=table, source=source: rows(table) == source, table)

    postgres.sql(TABLES)
    config = config_for(postgres, {"connector.class": CLASS, "skipped.operations": skipped}, prefix="shop")
    with barnabas.testing.kafka(settings={"num.partitions": "3"}) as kafka:
        httpx.post(
            f"{kafka.connect_url}/connectors", json={"name": "shop", "config": config}, timeout=120
        ).raise_for_status()
        wait_until_equal()
        for statement in CHANGES:
            postgres.sql(statement)
        wait_until_equal()
        caplog.clear()
        wait_until_equal()
    assert [each.getMessage().partition(";")[0] for each in caplog.records if each.name == "barnabas.client"] == [
        "older rows of shop.public.added lack the default of state",
        "shop.public.large: some rows have a placeholder in body, because an update left its large value as it was",
    ]
