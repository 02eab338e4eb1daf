"""`make lint` finds the uses of a Struct that fail only at run time."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PROGRAM = """
import dataclasses
import msgspec

class Point(msgspec.Struct):
    x: int = msgspec.field(default=0)
    y: int = dataclasses.field(default=0)  # wrong

@dataclasses.dataclass
class Plain:
    x: int = dataclasses.field(default=0)

dataclasses.replace(Plain(), x=1)
dataclasses.replace(Point(), x=1)  # wrong
dataclasses.asdict(Point())  # wrong
dataclasses.fields(Point)  # wrong
dataclasses.is_dataclass(Point())  # wrong
msgspec.structs.replace(Point(), x=1)
msgspec.structs.replace(Point(), z=1)  # wrong
"""


@pytest.mark.long
def test_mypy_reports_each_mistake_and_nothing_else(tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM)
    command = [sys.executable, "-m", "mypy", "--cache-dir", tmp_path / "cache", tmp_path / "program.py"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    reported = {int(line.split(":")[1]) for line in done.stdout.splitlines() if ": error:" in line}
    wrong = {number for number, line in enumerate(PROGRAM.splitlines(), 1) if line.endswith("# wrong")}
    assert reported == wrong, done.stdout + done.stderr
