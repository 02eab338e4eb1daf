"""A fixed sample of `make copies`: the copy equals the source, or the connector has refused the column by name."""

import pytest

from tests.support.connect import mariadb_server, postgres_server
from tests.support.connect.copies.cases import draw
from tests.support.connect.copies.run import check
from tests.support.connect.copies.servers import running_servers

pytestmark = pytest.mark.cluster

CAPTURED = ["date", "timestamptz", "numeric(9,2)", "bit(16)", "interval", "boolean[]", "bytea"]
POLLED = ["date", "datetime(0)", "decimal(9,2)", "bigint unsigned", "text", "blob"]
SAMPLE = [
    ("capture", "json", "postgres iceberg s3-parquet", "dated defaults widen"),
    ("capture", "plain", "mariadb-declared postgres-narrow iceberg-mirror", "partitions truncate"),
    ("capture", "avro", "postgres-declared s3-avro", "defaults large beyond"),
    ("capture", "json-schema", "sqlite file-jsonl", "add drop"),
    ("capture", "protobuf", "postgres mariadb iceberg-mirror", "new-keys typed-key"),
    ("capture-mariadb", "avro", "postgres mariadb-declared iceberg-mirror", "new-keys truncate beyond add"),
    ("poll-mariadb", "avro", "postgres s3-json", "add"),
    ("poll-mariadb", "plain", "postgres-declared iceberg", "only-time"),
]


@pytest.fixture(scope="module")
def servers():
    if lacking := postgres_server.missing() or mariadb_server.missing():
        pytest.skip(lacking)
    with running_servers() as running:
        yield running


@pytest.mark.costly
@pytest.mark.parametrize(("source", "converter", "sinks", "features"), SAMPLE)
def test_the_copy_equals_the_source(servers, source, converter, sinks, features):
    types = CAPTURED if source == "capture" else POLLED
    case = draw(2, source=source, converter=converter, sinks=sinks.split(), features=features.split(), types=types)
    verdict = check(servers, case)
    assert verdict.faults == {}
    assert all(verdict.equal[sink] >= 20 for sink in sinks.split()), verdict
