"""Runs one task of `secure install` in a unit's sandbox: `python -m barnabas.cli.secure.unit_command TASK PART FILE`.

The last line of the output is an `Outcome` as JSON.
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Final

import msgspec

from barnabas.cli.backup import saving
from barnabas.cli.cluster import notify
from barnabas.cli.failures import EXIT_USAGE
from barnabas.cli.terminal.error_messages import explain
from barnabas.deploy.install.unit_tasks import TASKS, Outcome
from barnabas.deploy.install.units import BACKUP, NOTIFY

_READERS: Final = {NOTIFY: notify.read_settings, BACKUP: saving.read_settings}


def main(task: str, part: str, file: str) -> None:
    try:
        outcome = TASKS[task](part, Path(file))
        if task == "check" and part in _READERS:
            _READERS[part](Path(file))  # a mistake would silence the host, or end its backups
    except Exception as error:
        if (failure := explain(error)) is None:
            raise
        outcome = Outcome(failure.text, is_invalid_input=failure.code == EXIT_USAGE)
    print(f"\n{msgspec.json.encode(outcome).decode()}")


if __name__ == "__main__":
    main(*sys.argv[1:])
