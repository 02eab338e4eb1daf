"""`pytest --workers 5` runs tests side by side.

One process collects all tests. Then it forks workers that have them already, and each takes the next group of tests
until none is left. The workers of pytest-xdist would each import and collect everything by themselves.

Unit tests and simulations keep a core busy, and slow each other down if they share one. So only one worker per core
takes them. The other workers take the tests of real processes, which mostly wait.
"""

from __future__ import annotations

import gc
import os
import signal
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain, pairwise, takewhile
from multiprocessing import get_context
from multiprocessing.connection import Connection, wait
from multiprocessing.context import ForkProcess
from pathlib import Path
from typing import Any, Final

import pytest
from _pytest.runner import runtestprotocol

_FORK: Final = get_context("fork")
_CORES: Final = os.cpu_count() or 1
_COMPUTING: Final = {"unit", "simulation"}
"""The folders whose tests keep a core busy."""

_Turn = tuple[pytest.Item, pytest.Item | None]
"""A test, and the one that follows in its group."""


def _number(wanted: str) -> int:
    return 2 * _CORES + 1 if wanted == "auto" else int(wanted)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--workers",
        type=_number,
        default=0,
        metavar="N",
        help="run tests in this many processes. auto: two for each core and one more, because clusters mostly wait",
    )


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "together(name): one worker runs all tests that have the same name")


def _group(item: pytest.Item) -> str:
    """The name of the test's group. One worker runs all tests of a group, one after another.

    The tests of a file share its fixtures, for example a cluster. Simulations share nothing and are long, so each is a
    group of its own.
    """
    marker = item.get_closest_marker("together")
    if marker is not None:
        return str(marker.args[0])
    return item.nodeid if _is_simulation([item]) else str(item.path)


def _is_simulation(group: Sequence[pytest.Item]) -> bool:
    return "simulation" in group[0].path.relative_to(group[0].config.rootpath).parts


def _computes(item: pytest.Item) -> bool:
    return not _COMPUTING.isdisjoint(item.path.relative_to(item.config.rootpath).parts)


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> bool | None:
    number = session.config.getoption("workers")
    if not number or session.config.option.collectonly or session.testsfailed:
        return None  # pytest's own loop goes on
    errors = session.config._tmp_path_factory.getbasetemp() / "workers.stderr"  # type: ignore[attr-defined]
    groups: dict[str, list[pytest.Item]] = {}
    for item in session.items:
        groups.setdefault(_group(item), []).append(item)
    # Simulations never wait, so they come last, when no cluster is left that could use an idle core.
    computing = _Queue(sorted((group for group in groups.values() if _computes(group[0])), key=_is_simulation))
    waiting = _Queue([group for group in groups.values() if not _computes(group[0])])
    unfinished = {item.nodeid: item for item in session.items}
    workers: dict[Any, ForkProcess] = {}
    try:
        for name in range(number):
            turns = chain(computing.turns(), waiting.turns()) if name < _CORES else waiting.turns()
            ours, theirs = _FORK.Pipe(duplex=False)
            worker = _FORK.Process(target=_work, args=[session, f"worker-{name}", turns, theirs, errors])
            worker.start()
            theirs.close()
            workers[ours] = worker
        for nodeid, reports in _told(workers):
            _report(unfinished.pop(nodeid), reports)
            if session.shouldfail or session.shouldstop:
                computing.close()
                waiting.close()
    finally:
        for worker in workers.values():
            os.kill(worker.pid, signal.SIGINT)
            worker.join()
    if session.shouldfail:
        raise session.Failed(session.shouldfail)
    if session.shouldstop:
        raise session.Interrupted(session.shouldstop)
    for item in unfinished.values():
        _report_lost(item, errors)
    return True


def _told(workers: dict[Any, ForkProcess]) -> Iterator[tuple[str, list[dict[str, Any]]]]:
    """The workers' reports, until all workers have exited."""
    while workers:
        for ready in wait(list(workers)):
            try:
                yield ready.recv()
            except EOFError:
                workers.pop(ready).join()


def _report(item: pytest.Item, reports: list[dict[str, Any]]) -> None:
    """As if the test had run here."""
    config = item.config
    config.hook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    for data in reports:
        report = config.hook.pytest_report_from_serializable(config=config, data=data)
        config.hook.pytest_runtest_logreport(report=report)
    config.hook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)


def _report_lost(item: pytest.Item, errors: Path) -> None:
    fail = partial(pytest.fail, f"its worker ended before this test did; see {errors}", pytrace=False)
    report = pytest.TestReport.from_item_and_call(item, pytest.CallInfo.from_call(fail, "call"))
    item.config.hook.pytest_runtest_logreport(report=report)


class _Queue:
    """Groups of tests that the workers share out among themselves."""

    def __init__(self, groups: Sequence[Sequence[pytest.Item]]) -> None:
        self._groups = groups
        self._next = _FORK.Value("i", 0)
        self._closed = _FORK.Event()

    def close(self) -> None:
        """Start no further test."""
        self._closed.set()

    def turns(self) -> Iterator[_Turn]:
        """One worker's tests. Each group tears down all its fixtures, so that the next one finds nothing left over."""
        while True:
            with self._next.get_lock():
                number = self._next.value
                self._next.value += 1
            if number >= len(self._groups):
                return
            yield from takewhile(lambda _: not self._closed.is_set(), pairwise([*self._groups[number], None]))


def _work(session: pytest.Session, name: str, turns: Iterator[_Turn], pipe: Connection, errors: Path) -> None:
    """All that a worker does."""
    config: Any = session.config
    capture = config.pluginmanager.getplugin("capturemanager")
    capture.stop_global_capturing()  # its files are those of the first process
    if config.option.capture == "fd":  # threads of librdkafka also write between tests, when pytest captures nothing
        with errors.open("a") as file:
            os.dup2(file.fileno(), 2)
    capture.start_global_capturing()
    capture.suspend_global_capture()
    config._tmp_path_factory._basetemp = config._tmp_path_factory.mktemp(name, numbered=False)
    config.pluginmanager.register(_Reporter(pipe))
    with suppress(KeyboardInterrupt, pytest.exit.Exception):
        for item, following in turns:
            config.hook.pytest_runtest_protocol(item=item, nextitem=following)
            if following is None and not _computes(item):
                gc.collect()  # a forgotten client would keep connecting to ports that the next cluster may get
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # it may come twice, from the terminal and from the first process
    session._setupstate.teardown_exact(None)  # the fixtures of an interrupted group


class _Reporter:
    """Sends the results to the first process, which reports them."""

    def __init__(self, pipe: Connection) -> None:
        self._pipe = pipe

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> bool:
        reports = runtestprotocol(item, log=False, nextitem=nextitem)
        convert = partial(item.config.hook.pytest_report_to_serializable, config=item.config)
        self._pipe.send((item.nodeid, [convert(report=report) for report in reports]))
        return True
