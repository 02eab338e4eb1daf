"""Runs Python programs on an imitation of Windows or macOS. Their child processes get it too."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path


def run_like(
    system: str, folder: Path, *arguments: str, given: str = "", **variables: str
) -> subprocess.CompletedProcess[str]:
    variables |= {"PYTHONPATH": str(Path(__file__).parent), "IMITATED_SYSTEM": system}
    command, environment = [sys.executable, *arguments], os.environ | variables
    return subprocess.run(command, input=given, capture_output=True, encoding="utf-8", cwd=folder, env=environment)
