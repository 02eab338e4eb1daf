"""The S3 and Iceberg sinks on a real S3 server, also in a worker that is killed."""

import json

import pytest
from confluent_kafka import Producer

from barnabas import testing
from barnabas.connect import ConnectError, SettingError
from barnabas.connect.connectors.s3.sink import S3Sink
from barnabas.connect.driver import SinkDriver
from barnabas.storage.bucket.bucket import all_objects
from barnabas.storage.bucket.opening import open_bucket
from tests.support.connect import iceberg_sinks
from tests.support.connect.iceberg_mirrors import MIRROR, UNTOUCHED, Topic, commit, rows_of
from tests.support.connect.s3_sinks import CONFIG, config_for, numbered, partitioner
from tests.support.connect.workers import WorkerProcess
from tests.support.seaweedfs import KEY_ID, SECRET
from tests.support.waiting import eventually


@pytest.fixture(autouse=True)
def no_metadata_service(monkeypatch):
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")


def files_in(location):
    bucket = open_bucket(location)
    return {each.name: bucket.get(each.name).data for each in all_objects(bucket, "orders")}


def lake_in(seaweedfs, folder, **catalog):
    keys = {"s3.access-key-id": KEY_ID, "s3.secret-access-key": SECRET}
    properties = {"s3.endpoint": seaweedfs.endpoint, "s3.region": "us-east-1", **keys, **catalog}
    return iceberg_sinks.Lake(folder, seaweedfs.new_location().url, properties)


def produce(bootstrap, numbers):
    with Producer({"bootstrap.servers": bootstrap}) as producer:
        for number in numbers:
            producer.produce("orders", json.dumps({"n": number}))
        assert producer.flush(60) == 0


def test_odd_names_and_large_files_arrive(seaweedfs):
    location = seaweedfs.new_location()
    config = partitioner("Field") | {"partition.field.name": "city", "s3.part.size": 5 << 20}
    values = [{"city": "../a b+c%41"}, {"city": "Zürich"}, {"city": None, "text": "x" * (6 << 20)}]
    with SinkDriver(S3Sink, CONFIG | config_for(location) | config) as driver:
        driver.validate()
        driver.send("orders", values)
        driver.flush()
    assert {name: json.loads(data) for name, data in files_in(location).items()} == {
        "orders/city=%2E.%2Fa%20b%2Bc%2541/orders+0+0000000000.json": values[0],
        "orders/city=Zürich/orders+0+0000000001.json": values[1],
        "orders/city=__HIVE_DEFAULT_PARTITION__/orders+0+0000000002.json": values[2],
    }


def test_the_store_refuses_a_zombie(seaweedfs):
    location = seaweedfs.new_location()
    config = CONFIG | config_for(location)
    with SinkDriver(S3Sink, config) as zombie, SinkDriver(S3Sink, config | {"flush.size": 2}) as successor:
        zombie.put(numbered(0, 3))
        successor.put(numbered(0, 2))
        successor.flush()
        with pytest.raises(ConnectError, match="taken over"):
            zombie.flush()
    assert [data.count(b"\n") for data in files_in(location).values()] == [2]


def test_a_wrong_secret_is_found_before_the_connector_is_stored(seaweedfs):
    config = CONFIG | config_for(seaweedfs.new_location()) | {"aws.secret.access.key": "wrong"}
    with SinkDriver(S3Sink, config) as driver, pytest.raises(SettingError, match="refuses the keys"):
        driver.validate()


def test_an_iceberg_catalog_may_lie_in_postgres(postgres, tmp_path):
    with postgres.connect() as connection:
        login = connection.info
        address, user, password = f"{login.host}:{login.port}/{login.dbname}", login.user, login.password
    with iceberg_sinks.Lake(tmp_path, properties={"uri": f"postgresql+psycopg://{user}:{password}@{address}"}) as lake:
        config = {"uri": f"jdbc:postgresql://{address}", "jdbc.user": user, "jdbc.password": password}
        for _ in range(2):
            with lake.driver({f"iceberg.catalog.{name}": value for name, value in config.items()}) as driver:
                driver.put(numbered(0, 2))
                driver.flush()
        assert lake.numbers() == [0, 1]


@pytest.mark.proof
def test_a_mirror_follows_its_source_through_a_real_rest_catalog(seaweedfs, tmp_path):
    topic, catalog = Topic(), {"type": "rest", "uri": seaweedfs.new_catalog(), "warehouse": "s3://warehouse"}
    config = MIRROR | {"iceberg.tables.default-partition-by": "odd"}
    config["iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms"] = "0"
    first = [topic.write(id, odd=0, text=f"t{id}") for id in range(20)]
    with lake_in(seaweedfs, tmp_path, **catalog) as lake, lake.driver(config) as driver, lake.driver(config) as zombie:
        zombie.put(first)
        commit(driver, *first)
        for id in range(1, 20, 2):
            commit(driver, topic.delete(id - 1), topic.write(id, odd=1, text=UNTOUCHED, added=True))
        with pytest.raises(ConnectError, match="another task"):
            zombie.flush()
        assert rows_of(lake) == [(id, 1, f"t{id}", True) for id in range(1, 20, 2)]
        assert len(lake.catalog.load_table(iceberg_sinks.TABLE).snapshots()) < 10


@pytest.mark.costly
def test_each_record_arrives_once_although_the_worker_is_killed(seaweedfs, tmp_path):
    location = seaweedfs.new_location()
    with testing.embedded() as bootstrap, lake_in(seaweedfs, tmp_path / "lake") as lake:
        settings = {
            "bootstrap.servers": bootstrap,
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
            "offset.storage.file.filename": tmp_path / "offsets",
            "barnabas.connect.allowed.paths": lake.folder,
        }
        s3 = CONFIG | config_for(location) | {"flush.size": 70, "rotate.schedule.interval.ms": 500}
        connectors = [
            s3 | {"connector.class": "io.confluent.connect.s3.S3SinkConnector"},
            lake.config | {"connector.class": "org.apache.iceberg.connect.IcebergSinkConnector"},
        ]

        def in_files():
            return sorted(json.loads(line)["n"] for data in files_in(location).values() for line in data.splitlines())

        def in_table():
            return lake.numbers() if lake.catalog.table_exists(iceberg_sinks.TABLE) else []

        produce(bootstrap, range(300))
        for last in (299, 599):
            with WorkerProcess(tmp_path / "worker", settings) as worker:
                for config in connectors:
                    worker.rest.configure(config["name"], config | {"topics": "orders"})
                    worker.rest.wait_for(config["name"], "RUNNING", "RUNNING")
                eventually(lambda last=last: last in in_files() and last in in_table(), "all is written", pause=0.5)
                if last == 299:
                    produce(bootstrap, range(300, 600))  # the worker dies while it writes these
        assert in_files() == in_table() == list(range(600))
