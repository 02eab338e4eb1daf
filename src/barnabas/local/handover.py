"""Passes `--override` settings to another program, in its environment.

They may hold secrets. Every user can read a process's arguments, but only its own user can read its environment.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Sequence
from typing import Final, NoReturn

from barnabas import system
from barnabas.local import early_signals

_VARIABLE: Final = "_BARNABAS_OVERRIDES"


def python_command(module: str, *arguments: str) -> list[str]:
    return [sys.executable, "-P", "-m", module, *arguments]  # -P: import nothing from the current directory


def environment_with(overrides: Sequence[str]) -> dict[str, str]:
    return {**os.environ, _VARIABLE: json.dumps(overrides)}


def take_overrides() -> tuple[str, ...]:
    """Those that this program was given. Its children do not inherit them."""
    return tuple(json.loads(os.environ.pop(_VARIABLE, "[]")))


def exec_program(command: list[str], overrides: Sequence[str]) -> NoReturn:
    """Replace this process with the command. Signals wait until the program can handle them."""
    system.require_unix("running a node or a service")
    sys.stdout.flush()
    sys.stderr.flush()
    early_signals.hold()
    os.execve(command[0], command, environment_with(overrides))
