"""What `barnabas dev` says of a cluster that is not ready after a while."""

from __future__ import annotations

import json
from collections.abc import Iterable
from pathlib import Path

import pytest

from barnabas.local import delay
from barnabas.local.layout import NodeSpec
from barnabas.local.processes import Node

REFUSED = {"event": "refused a node", "user": "User:CN=a", "peer": "h:1", "advice": "add it", "level": "error"}


def node(path: Path, number: int, *events: dict[str, str]) -> Node:
    spec = NodeSpec(number, "controller", 9000 + number, path / str(number))
    spec.directory.mkdir()
    spec.log_file.write_text("not of this run, and no JSON\n" + "".join(f"{json.dumps(each)}\n" for each in events))
    return Node(spec, state="starting", log_start=5)


def test_what_several_nodes_wait_for_is_said_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    nodes = [
        node(tmp_path, 1, REFUSED, {"event": "started", "level": "info"}),
        node(tmp_path, 2, {**REFUSED, "peer": "h:2"}, {"event": "an error", "level": "info"}),
        node(tmp_path, 3),
    ]
    answers = [(503, b'{"ready": false, "missing": ["a leader"]}')] * 2 + [(0, b"")]

    def ask(ports: Iterable[int], path: str) -> dict[int, tuple[int, bytes]]:
        assert path == "/health/ready"
        return dict(zip(ports, answers, strict=True))

    monkeypatch.setattr(delay, "ask", ask)
    assert [*delay.reasons(nodes)] == [
        "controller-1, controller-2: waits for a leader",
        "controller-1, controller-2: refused a node: user User:CN=a; add it",
    ]


def test_only_news_are_said_and_nothing_once_all_are_ready(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    now, said = [0.0], list[str]()
    monkeypatch.setattr(delay.time, "monotonic", lambda: now[0])
    monkeypatch.setattr(delay, "ask", lambda *_: {})
    slow = node(tmp_path, 1, REFUSED)
    looking = delay.Delay(said.append)
    for now[0], times in ((9.0, 0), (10.0, 1), (30.0, 1)):
        assert looking.refresh([slow]) is not None
        assert len(said) == times
    slow.was_ready = True
    assert looking.refresh([slow]) is None
