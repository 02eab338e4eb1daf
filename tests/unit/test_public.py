"""All that was public in the latest release is still there, and takes the same calls."""

from __future__ import annotations

import pytest
import typer
from typer.main import get_command

from tests.support.releases.public import KINDS, breaks, command_lines, described, released


@pytest.mark.parametrize("kind", KINDS)
def test_nothing_public_is_broken(kind):
    assert released(kind)
    assert breaks(released(kind), KINDS[kind]()) == [], "see docs/reference/public.md"


@pytest.mark.parametrize(
    ("kind", "target", "value", "gone"),
    [
        ("python", "barnabas.client.Producer.flush", None, "barnabas.client.Producer.flush async"),
        ("routes", "barnabas.connect.rest.worker.ROUTES", {}, "connect: GET /health"),
        ("settings", "barnabas.connect.runtime.common_settings.SinkSettings.definitions", tuple, "every sink: topics"),
        ("fixtures", "barnabas.testing.pytest_plugin.barnabas", None, "barnabas: one for each function"),
    ],
)
def test_a_removal_is_found(kind, target, value, gone, monkeypatch):
    monkeypatch.setattr(target, value)
    assert f"{gone} is gone" in breaks(released(kind), KINDS[kind]())


@pytest.mark.parametrize(
    ("old", "new", "reasons"),
    [
        ("a, b=1", "a, b=1, c=2, *more, d=3, **others", []),
        ("a, b=1", "a=0, b=1.0", []),
        ("*, a=1, b=2", "b=2, *, c=3, a=1", []),
        ("a, /, *more, **others", "b, *rest, c=1, **settings", []),
        ("a, b=1", "a", ["b is gone"]),
        ("a=1", "b=1, **others", ["a is gone"]),
        ("a=1", "a=1, /", ["a is gone"]),
        ("a, *more, **others", "a", ["*args is gone", "** is gone"]),
        ("a, b", "b, a", ["a has moved", "b has moved"]),
        ("a, b=1", "a, c=2, b=1", ["b has moved"]),
        ("a, b=1", "a, *, b=1", ["b has moved"]),
        ("*more", "a=1, *more", ["*args has moved"]),
        ("a=1", "a", ["a is now required"]),
        ("", "*, a", ["a is new and required"]),
        ("a=(1, 2)", "a=(1, 3)", ["the default of a was (1,2), and is (1,3)"]),
        ("*, a=''", "*, a=None", ["the default of a was '', and is None"]),
    ],
)
def test_a_function_must_take_the_same_calls(old, new, reasons):
    before, after = (described("f", eval(f"lambda {parameters}: None")) for parameters in (old, new))
    assert breaks(before, after) == [f"f: {reason}" for reason in reasons]


def test_a_command_must_take_the_same_words():
    def lines(function):
        app = typer.Typer(add_completion=False)
        app.command()(function)
        return command_lines("c", get_command(app))

    def old(topics: list[str], count: int = 1, key: str = ""): ...
    def wider(names: list[str], wait: bool = False, key: str = "", count: int = 1): ...
    def broken(topic: str, group: str, count: int = 2, keys: str = ""): ...

    assert breaks(lines(old), lines(wider)) == []
    assert breaks(lines(old), lines(broken)) == [
        "c: argument 1 can be repeated is gone",
        "c: the default of --count X was 1, and is 2",
        "c: --key X is gone",
        "c: GROUP is new and required",
    ]
