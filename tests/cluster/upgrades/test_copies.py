"""A copy that an earlier release has made keeps running, and the upgrade starts no snapshot."""

import uuid

import pytest

from barnabas import testing
from tests.support.cli.dev_harness import COMMAND
from tests.support.connect.captured_copy import Site
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import WorkerProcess
from tests.support.releases.previous_release import FIFTH_COMMIT, PREVIOUS_COMMIT, NoHistory, previous_sources

pytestmark = pytest.mark.costly


def command_of(commit, directory):
    try:
        return ["env", f"PYTHONPATH={previous_sources(commit, directory)}", *COMMAND]
    except NoHistory as error:
        pytest.skip(f"an earlier release cannot be had from its commit: {error}")


@pytest.mark.parametrize("made_by", [PREVIOUS_COMMIT, FIFTH_COMMIT])
@pytest.mark.parametrize("exactly_once", ["enabled", pytest.param("disabled", marks=pytest.mark.proof)])
@pytest.mark.one_in(1)
def test_a_copy_goes_through_an_upgrade_and_a_rollback(postgres, tmp_path, exactly_once, made_by):
    first, previous = command_of(made_by, tmp_path / "first"), command_of(PREVIOUS_COMMIT, tmp_path / "previous")
    with testing.kafka() as kafka:
        settings = distributed_settings(kafka.bootstrap, uuid.uuid4().hex)
        settings |= {"barnabas.connect.allowed.paths": str(tmp_path), "offset.flush.interval.ms": "500"}
        settings |= {"exactly.once.source.support": exactly_once}
        with WorkerProcess(tmp_path / "worker", settings, command=first) as worker:
            site = Site(kafka, worker.rest, postgres, tmp_path)
            site.capture(10)
            site.add_sink()
            site.wait_for_rows(range(1, 11))
            marks_its_end = any(b'"ended"' in value for it in kafka.records(site.topic) for _, value in it.headers)
            assert marks_its_end == (made_by != FIFTH_COMMIT)
            worker.stop()
        site.expire()
        with WorkerProcess(tmp_path / "worker", settings) as worker:
            site.worker = worker.rest
            postgres.sql("INSERT INTO t VALUES (11, 1)")
            site.wait_for_rows(range(1, 12))
            site.wait_for("in sync", site.source)
            assert site.reads() == 0
            site.swap_in("SELECT * FROM t WHERE id > 1")
            site.wait_for_rows(range(1, 12), "out of sync")  # nothing shows who has written the row 1
            site.obey()
            site.wait_for_rows(range(2, 12))
            assert site.reads() == 10
            worker.stop()
        with WorkerProcess(tmp_path / "worker", settings, command=previous) as worker:
            site.worker = worker.rest
            site.swap_in("SELECT * FROM t WHERE id > 2")
            site.wait_for_rows(range(3, 12))
        del site.admin
