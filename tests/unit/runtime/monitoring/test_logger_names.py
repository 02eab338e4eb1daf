"""Operators have the names of loggers in their scripts, so a released name stays when its module moves."""

from __future__ import annotations

import re
from pathlib import Path

import barnabas

PACKAGES = [each for each in Path(barnabas.__file__).parent.iterdir() if each.is_dir()]
CALLS = {
    argument
    for package in PACKAGES
    for path in package.rglob("*.py")
    for argument in re.findall(r"[ (.]get_logger\(([^):]+)\)", path.read_text("utf-8"))
}


def test_every_released_logger_still_exists() -> None:
    released = Path(__file__).with_name("released_loggers.txt").read_text().split()
    assert {f'"{name}"' for name in released} - CALLS == set()


def test_no_logger_takes_its_name_from_its_module() -> None:
    assert "__name__" not in CALLS
