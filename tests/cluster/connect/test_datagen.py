"""The manual's page on sample data, with a real worker and a real SQL server."""

import json
import re

import pytest

from tests.support.connect.workers import STRINGS, Rest, worker_in_thread
from tests.support.kafka.apache_kafka import ROOT
from tests.support.waiting import SECONDS

BLOCKS = dict(re.findall(r"```(\w+)\n(.*?)```", (ROOT / "docs/connect/datagen.md").read_text(), re.DOTALL))


@pytest.mark.costly
def test_the_samples_join_in_sql(barnabas):
    with Rest(barnabas.connect_url) as worker, Rest(barnabas.sql_url) as sql:
        for name in ("users", "pageviews"):
            worker.configure(name, dict(re.findall(r"--set (\S+)=(\S+)", BLOCKS["sh"].replace("$name", name))))
            barnabas.wait_for_records(name, 1, SECONDS)
        sql.ok("POST", "/ksql", {"ksql": BLOCKS["sql"]})
        first, *_ = barnabas.wait_for_records("REGIONS", 1, SECONDS, value=json.loads)
    assert first.key.startswith(b"Region_")
    assert first.value["TOTAL"] >= 1


def test_the_file_of_a_schema_must_be_allowed(barnabas, tmp_path):
    (allowed := tmp_path / "allowed").mkdir()
    for folder in (tmp_path, allowed):
        (folder / "schema").write_text(BLOCKS["json"])
    (allowed / "link").symlink_to(tmp_path / "schema")
    settings = {"bootstrap.servers": barnabas.bootstrap, "offset.storage.file.filename": str(tmp_path / "offsets")}
    config = {"connector.class": "Datagen", "kafka.topic": "readings", "schema.keyfield": "sensor"}
    with worker_in_thread(settings | STRINGS | {"barnabas.connect.allowed.paths": str(allowed)}) as worker:
        for file in (tmp_path / "schema", allowed / "link"):
            answer = worker.put("/connectors/own/config", json=config | {"schema.filename": str(file)})
            assert (answer.status_code, "allowed.paths" in answer.text) == (400, True)
        worker.configure("own", config | {"schema.filename": str(allowed / "schema")})
        assert barnabas.wait_for_records("readings", 1, SECONDS)[0].key.startswith(b"hall-")
