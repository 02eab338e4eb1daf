"""Forking a node."""

from __future__ import annotations

import os
import signal
from pathlib import Path

import pytest

from barnabas.local import processes
from barnabas.local.layout import NodeSpec

TIMES = 20


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")  # here, unlike in the supervisor
def test_a_signal_that_comes_at_once_is_not_lost(tmp_path: Path) -> None:
    """Even if the one who forks has a handler for it."""
    before = signal.signal(signal.SIGTERM, lambda *_: None)
    try:
        for _ in range(TIMES):
            node = processes.Node(NodeSpec(1, "broker", 9092, tmp_path))
            processes.fork(node, lambda _spec, _channel: signal.sigtimedwait([], 10.0) is None, lambda: None)
            node.signal(signal.SIGTERM)
            assert node.pid is not None
            _, status = os.waitpid(node.pid, 0)
            assert node.channel is not None
            node.channel.close()
            assert os.waitstatus_to_exitcode(status) == 0
    finally:
        signal.signal(signal.SIGTERM, before)


@pytest.mark.parametrize(
    ("log", "words"),
    [
        ('old\n{"event": 1}\na: unknown\nb: unknown\n', "a: unknown\nb: unknown"),
        ('a: unknown\n{"event": 1}\n', ""),
        ('Traceback (most recent call last):\n  File "a.py", line 1\nKeyError: 1\n', "KeyError: 1"),
        pytest.param("{" + "x" * processes.LAST_BYTES + "}\na: unknown\n", "a: unknown", id="long event"),
    ],
)
def test_the_last_words_name_every_mistake(tmp_path: Path, log: str, words: str) -> None:
    node = processes.Node(NodeSpec(1, "broker", 9092, tmp_path))
    node.spec.log_file.write_text(log)
    assert node.last_words() == words
