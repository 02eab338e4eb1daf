"""The manual's Flink job writes exactly once, through its own death and that of brokers."""

import subprocess
from contextlib import contextmanager

import pytest

from tests.interop.engines.page import example, read, view, write_views
from tests.support.connect.java_worker import TEST_JVM
from tests.support.flink import flink_command
from tests.support.waiting import eventually

pytestmark = pytest.mark.proof


@contextmanager
def flink(cluster, folder, *settings):
    """Yields a function that waits for a condition. The end of the block kills Flink."""

    def until(condition):
        eventually(lambda: process.poll() is not None or condition(), f"see {folder}/log", pause=0.5)
        assert process.poll() is None, (folder / "log").read_text()[-5000:]

    folder.mkdir()
    (folder / "job.sql").write_text(example("INSERT INTO", cluster))
    command = flink_command(folder, TEST_JVM, "parallelism.default=2", *settings)
    with (folder / "log").open("w") as log, subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as process:
        try:
            yield until
        finally:
            process.kill()


def numbered(count):
    return [view(number) | {"nth": number // 5 + 1} for number in range(count)]


def test_each_view_is_numbered_once(cluster, tmp_path):
    def feed(first, end, isolation):
        write_views(cluster, range(first, end))
        last = {view(number)["pageid"] for number in range(first, end)}
        until(lambda: last <= {each["pageid"] for each in read(cluster, "numbered", isolation)})

    def held_checkpoint():
        until(lambda: any(held.iterdir()))
        return next(held.iterdir())

    held = tmp_path / "first" / "held"
    with flink(cluster, held.parent) as until:
        feed(0, 500, "read_committed")
        held.mkdir()
        earlier = held_checkpoint()
        feed(500, 1000, "read_uncommitted")  # the next checkpoint promises these, so the second run must commit them
        earlier.rmdir()
        checkpoint = held.parent / held_checkpoint().name
        feed(1000, 1500, "read_uncommitted")  # and it must abort these
    assert read(cluster, "numbered") == numbered(500)

    cluster.brokers[0].kill()
    with flink(cluster, tmp_path / "second", f"execution.state-recovery.path={checkpoint.as_uri()}") as until:
        feed(1500, 2000, "read_committed")
        cluster.brokers[0].start()
        held = tmp_path / "second" / "held"
        held.mkdir()
        held_checkpoint()
        feed(2000, 2500, "read_uncommitted")
        cluster.brokers[1].kill()  # under open transactions
        held.rename(tmp_path / "released")
        feed(2500, 3000, "read_committed")
    assert read(cluster, "numbered") == numbered(3000)
    assert len(read(cluster, "numbered", "read_uncommitted")) >= 3500
