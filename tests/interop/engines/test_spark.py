"""The manual's Spark programs: on topics, and on a table that the Iceberg sink keeps equal to PostgreSQL's."""

import json
import os
import shutil
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress

import pytest

from tests.interop.engines.page import PAGE, example, read, view, write_views
from tests.support.connect.iceberg_mirrors import MIRROR
from tests.support.connect.iceberg_sinks import TABLE, Lake
from tests.support.connect.java_worker import CACHE, distributed_settings, jars
from tests.support.connect.workers import WorkerProcess
from tests.support.kafka.downloads import alone, fetch
from tests.support.waiting import SECONDS, eventually

pytestmark = pytest.mark.proof

PACKAGES = {
    "4.3.0": ("org.apache.spark:spark-sql-kafka-0-10_2.13:4.3.0",),
    "4.1.4": ("org.apache.iceberg:iceberg-spark-runtime-4.1_2.13:1.12.0", "org.xerial:sqlite-jdbc:3.50.3.0"),
}
SETTINGS = (
    "spark.master=local[2]",
    "spark.ui.enabled=false",
    "spark.driver.bindAddress=127.0.0.1",
    "spark.driver.extraJavaOptions=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
    "spark.sql.shuffle.partitions=2",
)
ANSWERING = """
import json, pathlib, time
question = pathlib.Path("question")
while True:
    if question.exists():
        pathlib.Path("answer").write_text(json.dumps(spark.sql(question.read_text()).collect(), default=str))
        question.unlink()
    time.sleep(0.05)
"""


def installed(release):
    folder = CACHE.parent / f"pyspark-{release}"
    with alone(folder):
        if not folder.exists():
            partial = folder.with_name(f"{folder.name}-partial")
            shutil.rmtree(partial, ignore_errors=True)
            options = ("--quiet", "--disable-pip-version-check", "--no-compile", f"--target={partial}")
            fetch(sys.executable, "-m", "pip", "install", *options, f"pyspark=={release}", seconds=3600)
            partial.rename(folder)
    return folder / "pyspark"


@contextmanager
def spark(release, program, folder):
    assert all(package in PAGE for package in PACKAGES[release])
    home = installed(release)
    libraries = jars(CACHE / "spark" / f"spark-{release}", PACKAGES[release])
    (folder / "job.py").write_text(program)
    settings = (*SETTINGS, f"spark.local.dir={folder}", f"spark.driver.extraClassPath={home}/jars/*:{libraries}/*")
    command = [home / "bin/spark-submit", *(f"--conf={each}" for each in settings), "job.py"]
    env = os.environ | {"SPARK_HOME": str(home), "PYSPARK_PYTHON": sys.executable, "TZ": "UTC"}
    env |= {"SPARK_LOCAL_IP": "127.0.0.1", "SPARK_LOCAL_HOSTNAME": "localhost"}
    with (
        (folder / "spark.log").open("w") as log,
        subprocess.Popen(command, cwd=folder, env=env, stdout=log, stderr=log, process_group=0) as process,
    ):
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def test_a_stream_copies_committed_records_and_resumes(cluster, tmp_path):
    for end in (500, 1000):
        write_views(cluster, range(end - 500, end))
        with spark("4.3.0", example("readStream", cluster), tmp_path) as process:
            assert process.wait(2 * SECONDS) == 0, (tmp_path / "spark.log").read_text()[-5000:]
        assert read(cluster, "chosen") == [view(number) for number in range(1, end, 5)]


def test_a_mirrored_table_equals_its_source_also_after_spark_has_compacted_it(cluster, postgres, tmp_path):
    def ask(statement):
        (tmp_path / "draft").write_text(statement)
        question = (tmp_path / "draft").rename(tmp_path / "question")
        eventually(lambda: process.poll() is not None or not question.exists(), statement)
        assert process.poll() is None, (tmp_path / "spark.log").read_text()[-8000:]
        return json.loads((tmp_path / "answer").read_text())

    def has_arrived(id):
        assert "FAILED" not in (states := worker.rest.get("/connectors?expand=status").text), states
        return lake.catalog.table_exists(TABLE) and any(row["id"] == id for row in lake.rows())

    def change(*rounds):
        """The topic has one partition, so each round's new row arrives last."""
        for n in rounds:
            postgres.sql(f"""
                UPDATE orders SET total = total + 0.01, note = 'größer {n}' WHERE id % 17 = {n};
                UPDATE orders SET city = 'city {n % 3}', note = NULL WHERE id % 41 = {n};
                UPDATE orders SET id = -id WHERE id = {100 + n};
                DELETE FROM orders WHERE id % 53 = {n};
                INSERT INTO orders VALUES ({5000 + n}, 'city 0', {n}, '1969-12-31')""")
            eventually(lambda n=n: has_arrived(5000 + n), f"round {n}", pause=0.3)

    def compare():
        query = "SELECT id, city, total, due, note FROM {} ORDER BY id".format
        assert ask(query(f"iceberg.{TABLE}")) == json.loads(json.dumps(postgres.sql(query("orders")), default=str))

    postgres.sql("""
        CREATE TABLE orders (id int PRIMARY KEY, city text, total numeric(10, 2), due date, note text);
        INSERT INTO orders SELECT n, 'city ' || n % 3, n / 7.0, current_date + n FROM generate_series(1, 2000) n""")
    login = {"hostname": postgres.host, "port": postgres.port, "user": postgres.user, "password": postgres.password}
    source = {"connector.class": "PostgresConnector", "topic.prefix": "shop", "database.dbname": postgres.name}
    source |= {f"database.{name}": value for name, value in login.items()}
    source |= {"topic.creation.default.partitions": 1, "topic.creation.default.replication.factor": 3}
    sink = {"connector.class": "IcebergSink", "topics": "shop.public.orders", **MIRROR}
    sink |= {"iceberg.tables.default-partition-by": "city"}
    settings = distributed_settings(cluster.bootstrap, "ours") | {"barnabas.connect.allowed.paths": str(tmp_path)}
    with Lake(tmp_path / "lake") as lake, WorkerProcess(tmp_path / "worker", settings) as worker:
        worker.rest.configure("shop", source)
        eventually(lambda: worker.rest.ok("GET", "/connectors/shop/topics")["shop"]["topics"], "the topic exists")
        worker.rest.configure("lake", lake.config | sink)
        change(0, 1)
        program = example("SparkCatalog", cluster).replace("/data/lake", str(lake.folder))
        with spark("4.1.4", program + ANSWERING, tmp_path) as process:
            assert ask(f"SELECT file_path FROM iceberg.{TABLE}.delete_files")
            compare()
            change(*range(2, 13))
            compare()
            [[files, *_]] = ask(
                f"CALL iceberg.system.rewrite_data_files('{TABLE}', options => map('rewrite-all', 'true'))"
            )
            assert files > 0
            compare()
            change(13, 14)
            compare()
            ask(f"CALL iceberg.system.rewrite_position_delete_files('{TABLE}', map('rewrite-all', 'true'))")
            ask(f"CALL iceberg.system.rewrite_manifests('{TABLE}')")
            ask(f"CALL iceberg.system.expire_snapshots('{TABLE}', TIMESTAMP '2999-01-01 00:00:00')")
            change(15)
            compare()
            worker.rest.ok("POST", "/connectors/lake/tasks/0/restart")
            change(16)
            compare()
