"""A mirror keeps MongoDB's documents, as the SQL and Iceberg sinks do."""

import pytest

from barnabas.connect import SinkRecord
from tests.interop.connect.clickhouse.test_mirror import MIRROR
from tests.unit.connect.mongodb.test_documents import records

pytestmark = pytest.mark.costly

UPDATE = {"updateDescription": {"removedFields": [], "updatedFields": {"n": "two"}}}


def test_a_collection_is_mirrored_as_ids_and_documents(db):
    changes = [
        *records("insert", 1, fullDocument={"_id": 1, "n": 1}),
        *records("insert", 2, fullDocument={"_id": 2}),
        *records("update", 1, fullDocument={"_id": 1, "n": "two"}, **UPDATE),
        *records("update", 2, fullDocument=None, **UPDATE),
        *records("delete", 2),
    ]
    with db.driver(MIRROR) as driver:
        driver.put([SinkRecord("t", it.value, it.key, it.value_schema, it.key_schema, it.headers) for it in changes])
        driver.flush()
    assert db.rows("SELECT id, document FROM $.t FINAL") == [("1", '{"_id": 1,"n": "two"}')]
