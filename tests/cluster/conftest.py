from __future__ import annotations

import gc
import signal
import subprocess
from collections.abc import Generator, Iterator

import pytest

from barnabas.local import handover
from barnabas.local.layout import Layout
from barnabas.testing import cluster, processes
from barnabas.testing.processes import Cluster
from tests.support.clusters.forked import Process

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    # Tests that run in the background of a shell ignore Ctrl-C, and so would the processes that they send it to.
    signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.fixture(scope="module", autouse=True)
def _no_forgotten_clients() -> Iterator[None]:
    """A client that nobody closed would keep connecting to ports that the next cluster may get."""
    yield
    gc.collect()


@pytest.fixture(scope="session", autouse=True)
def _quick_starts() -> Iterator[None]:
    """Clusters begin with a process that has imported everything. The manual's recipes run without that."""

    def spawn(layout: Layout, owner: str) -> Process:
        command, env = processes.command_line(layout, owner), handover.environment_with(layout.overrides)
        return Process(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=env)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(processes, "_spawn", spawn)
        yield


@pytest.fixture(scope="module")
def cluster_of_the_module() -> Iterator[Cluster]:
    with cluster(brokers=3, controllers=3) as running:
        yield running


@pytest.fixture
def three_by_three(cluster_of_the_module: Cluster) -> Iterator[Cluster]:
    """Three controllers and three brokers, each a process of its own; one cluster a test module.

    What a test that failed has left stopped is started again: it is not to blame for the next one.
    """
    yield cluster_of_the_module
    for node in cluster_of_the_module.nodes:
        if node.pid is None:
            node.start()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """With a failure, say what the nodes of the test's fixtures were doing."""
    report = yield
    if report.when == "call" and report.failed:
        fixtures = getattr(item, "funcargs", {}).values()
        for running in {id(each): each for each in fixtures if isinstance(each, Cluster)}.values():
            report.sections.append(("what the nodes were doing", running.report()))
    return report
