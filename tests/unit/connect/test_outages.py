"""With errors.tolerance=all, trouble that would meet any record costs the file, S3 and Iceberg sinks no record."""

import itertools

import pytest

from barnabas.connect import ConnectError, Schema
from barnabas.connect.connectors.file.sink import FileSink
from barnabas.connect.driver import SinkDriver
from barnabas.storage.bucket.errors import BucketError, Unavailable
from tests.support.connect.iceberg_sinks import TABLE, Lake, rest_catalog
from tests.support.connect.s3_sinks import World, numbered

ROWS = [{"n": 1}, {"n": 2}]


def fails_without_blame(driver, **fields):
    with pytest.raises((ConnectError, OSError)):  # noqa: PT012
        driver.send("orders", ROWS, **fields)
        driver.flush()
    assert (driver.reported, driver.committed) == ([], {})


def test_a_file_on_a_full_disk():
    with SinkDriver(FileSink, {"file": "/dev/full"}, tolerant=True) as driver:
        fails_without_blame(driver)


def test_a_file_whose_folder_is_gone(tmp_path):
    (folder := tmp_path / "out").mkdir()
    with SinkDriver(FileSink, {"file": folder / "a.txt"}, tolerant=True) as driver:
        folder.rename(tmp_path / "away")
        folder.write_text("no folder")
        fails_without_blame(driver)


@pytest.mark.parametrize("error", [BucketError, Unavailable])
def test_a_bucket_that_refuses_from_any_request_on(error):
    for first in itertools.count():
        world, requests = World(), itertools.count()

        def around(request, first=first, requests=requests):
            if next(requests) >= first:
                raise error("bucket", "name", "NoSuchBucket")
            return request()

        driver = world.driver(around=around, tolerant=True)
        try:
            with driver:
                driver.put(numbered(0, 3))
                driver.flush()
        except ConnectError:
            assert driver.reported == []
            assert not any(driver.committed.values()) or world.numbers() == [0, 1, 2]
        else:
            break
    assert (first > 2, world.numbers()) == (True, [0, 1, 2])


@pytest.fixture
def lake(tmp_path):
    with Lake(tmp_path / "lake") as lake:
        with lake.driver() as driver:
            driver.send("first", [{"n": 0}])
            driver.flush()
        yield lake


def test_an_iceberg_table_that_is_gone(lake):
    lake.catalog.rename_table(TABLE, "shop.away")
    with lake.driver({"iceberg.tables.auto-create-enabled": False}, tolerant=True) as driver:
        fails_without_blame(driver)


def test_an_iceberg_folder_that_is_gone(lake):
    (lake.folder / "tables").rename(lake.folder / "away")
    with lake.driver(tolerant=True) as driver:
        fails_without_blame(driver)


def test_an_iceberg_catalog_that_refuses_new_columns(lake):
    with rest_catalog(lake.catalog, admits=lambda request, body: request.command != "POST") as config:
        lake.config = {name: value for name, value in lake.config.items() if ".catalog." not in name} | config
        lake.config["iceberg.catalog.warehouse"] = f"file://{lake.folder}/tables"
        with lake.driver({"iceberg.tables.evolve-schema-enabled": True}, tolerant=True) as driver:
            fields = {"n": Schema("int64"), "more": Schema("string", optional=True)}
            fails_without_blame(driver, value_schema=Schema("struct", fields=fields))


def test_an_iceberg_table_without_the_configured_id_column(lake):
    config = {"iceberg.tables.upsert-mode-enabled": True, "iceberg.tables.default-id-columns": "id"}
    config["iceberg.tables.evolve-schema-enabled"] = False
    with lake.driver(config, tolerant=True) as driver:
        fails_without_blame(driver)
