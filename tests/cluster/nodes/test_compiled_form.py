"""Nodes run the compiled data path if it fits the source. All other processes run plain Python."""

import linecache
import os
import re
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path
from textwrap import dedent

import pytest

import barnabas
from barnabas.broker.fetch import fetch_session
from barnabas.client.admin import QuotaEntity
from barnabas.client.blocking import Admin, Producer
from barnabas.compiled import wants_pure_python
from barnabas.local.layout import CONTROLLER_OFFSET, HTTP_OFFSET, Layout
from barnabas.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from barnabas.testing import cluster, processes
from barnabas.testing.ports import claimed
from tests.support.changes import ROOT
from tests.support.cli.dev_harness import Lines
from tests.support.clusters.wire import Wire
from tests.support.nodes.small_requests import SmallRequests
from tests.support.skips import DOES_NOT_APPLY
from tests.support.waiting import eventually

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif(wants_pure_python(), reason=f"{DOES_NOT_APPLY}nothing is compiled"),
]

COMMAND = [sys.executable, "-P", "-m", "barnabas.cli"]


def form_in(log):
    return re.search(r"data_path\W+(compiled|interpreted[^\"]*)", log)[1]


@contextmanager
def running(command, **variables):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen(command, env=os.environ | variables, **pipes) as process:
        output = Lines(process.stdout)
        try:
            yield output
        finally:
            process.terminate()
            output.all()


@contextmanager
def server(directory, **variables):
    """Yields its address, and the form that it has logged."""
    with claimed(1, 1) as port:
        controller = f"127.0.0.1:{port + CONTROLLER_OFFSET}"
        (directory / "node.properties").write_text(f"""
            process.roles=broker,controller
            node.id=1
            barnabas.auto.format=true
            log.dirs={directory / "data"}
            controller.listener.names=CONTROLLER
            controller.quorum.voters=1@{controller}
            listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://{controller}
            http.listener=127.0.0.1:{port + HTTP_OFFSET}
        """)
        with running(
            [*COMMAND, "server", "--config", directory / "node.properties"], CLUSTER_ID="a", **variables
        ) as output:
            yield f"127.0.0.1:{port}", form_in(output.wait_for("data_path"))


def version(**variables):
    return subprocess.check_output([*COMMAND, "--version"], env=os.environ | variables, text=True)


def test_a_server_runs_the_compiled_form(tmp_path):
    with server(tmp_path) as (_, form):
        assert form == "compiled"
    assert "nodes run the compiled data path" in version()


def test_the_nodes_of_dev_run_it(tmp_path):
    with claimed(1, 1) as port:
        options = ["--dir", tmp_path, "--brokers", "1", "--controllers", "1", "--base-port", str(port)]
        with running([*COMMAND, "dev", *options]) as output:
            output.wait_for("ready: ")
    assert [form_in(log.read_text()) for log in tmp_path.rglob("*er-*.log")] == ["compiled"] * 2


@pytest.mark.parametrize("is_forked", [True, False], ids=["in our tests", "in users' tests"])
def test_the_nodes_of_a_tests_cluster_run_it(is_forked, monkeypatch):
    def spawn(layout: Layout, owner):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        return subprocess.Popen(processes.command_line(layout, owner), **pipes)

    if not is_forked:
        monkeypatch.setattr(processes, "_spawn", spawn)
    with cluster(brokers=1, controllers=1) as started:
        assert [form_in(node.log.read_text()) for node in started.nodes] == ["compiled"] * 2


def test_a_variable_switches_it_off(tmp_path):
    with server(tmp_path, BARNABAS_PURE_PYTHON="1") as (_, form):
        assert form == "interpreted, because BARNABAS_PURE_PYTHON is set"


@pytest.mark.parametrize(
    ("path", "before", "after"),
    [
        ("broker/handlers/records/produce.py", "response.base_offset = batch.base_offset", "response.base_offset = 77"),
        ("storage/config.py", "MAX_LONG", "MAX_LONG "),  # it only lends a constant
    ],
    ids=["a handler", "a constant"],
)
def test_an_edited_module_runs_as_it_is_written(path, before, after, tmp_path):
    copy = tmp_path / "sources" / "barnabas"
    shutil.copytree(Path(barnabas.__file__).parent, copy)
    assert "nodes run the compiled data path" in version(PYTHONPATH=str(copy.parent))
    (copy / path).write_text((copy / path).read_text().replace(before, after, 1))
    reason = f"barnabas/{path} has changed since it was compiled"
    assert f"nodes interpret their data path, because {reason}" in version(PYTHONPATH=str(copy.parent))
    with server(tmp_path, PYTHONPATH=str(copy.parent)) as (bootstrap, form), Producer(bootstrap) as producer:
        assert form == f"interpreted, because {reason}"
        assert producer.send("orders", b"a book").offset == (77 if "77" in after else 0)


def test_a_users_program_gets_plain_python():
    program = """if True:
        import sys
        from barnabas.client.blocking import Producer
        from barnabas.testing import embedded
        with embedded() as bootstrap, Producer(bootstrap) as producer:
            producer.send("orders", b"a book")
        print("barnabas._data_path" in sys.modules)
    """
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "False\n"


def in_compiled_form(program):
    head = "import barnabas.compiled as form; form.enable(); assert form.form() == 'compiled'\n"
    done = subprocess.run(
        [sys.executable, "-c", head + dedent(program)], cwd=ROOT, capture_output=True, text=True, check=False
    )
    return done.stdout + done.stderr


def test_an_integer_beyond_64_bits_is_an_error_whose_traceback_names_the_line():
    said = in_compiled_form("""
        from barnabas.broker.fetch.fetch_session import next_epoch
        next_epoch(2**63 - 1)
    """)
    assert "OverflowError" in said
    number = int(re.findall(r'fetch_session.py/next_epoch.pxi", line (\d+)', said)[-1])
    assert "epoch + 1" in linecache.getline(fetch_session.__file__, number)


def test_requests_leak_no_reference():
    said = in_compiled_form("""
        import gc, sys
        from barnabas.testing import embedded
        from tests.support.clusters.wire import Wire
        from tests.support.nodes.small_requests import SmallRequests
        from tests.support.waiting import eventually

        with embedded() as bootstrap, Wire(bootstrap) as wire, Wire(bootstrap) as consumer:
            requests, counts = SmallRequests(wire, "orders"), []
            eventually(lambda: requests.produce_to_all() and requests.commit(), "the topic and the group")
            for _ in range(2):
                for _ in range(1000):
                    requests.send_fetch(consumer)
                    assert requests.produce_to_all() and consumer.receive() and requests.commit()
                gc.collect()
                counts.append([sys.getallocatedblocks(), *map(sys.getrefcount, (None, True, False, 0, ()))])
            print(max(abs(after - before) for before, after in zip(*counts)))
    """)
    assert int(said) < 700  # a leak in any request adds a thousand


def test_the_largest_quota_and_retention_fit():
    limit = 2**63 - 1
    with (
        cluster(brokers=1, controllers=1) as started,
        Wire(started.bootstrap) as wire,
        Admin(started.bootstrap) as admin,
    ):
        requests = SmallRequests(wire, "orders")
        eventually(lambda: requests.produce_one() and requests.commit(), "the topic and the group")
        partition = OffsetCommitRequest.OffsetCommitRequestPartition(committed_offset=limit)
        topic = OffsetCommitRequest.OffsetCommitRequestTopic(name="orders", partitions=[partition])
        commit = OffsetCommitRequest(group_id="orders", retention_time_ms=limit, topics=[topic])
        assert not wire.ask(commit, 3, OffsetCommitResponse).topics[0].partitions[0].error_code
        admin.alter_quotas({QuotaEntity(user="ANONYMOUS"): {"consumer_byte_rate": float(2**62)}})
        eventually(lambda: admin.describe_quotas(), "the quota")
        with Wire(started.bootstrap) as consumer:
            requests.send_fetch(consumer)
            assert requests.produce_one()
            assert consumer.receive()
