"""Runs one task of `secure install` in a unit's sandbox: `python -m barnabas.cli.secure.unit_command TASK PART FILE`.

The last line of the output is an `Outcome` as JSON.
"""

from __future__ import annotations

import sys
from pathlib import Path

import msgspec

from barnabas.backup.saving.trial import try_bucket
from barnabas.cli.backup import saving
from barnabas.cli.cluster import notify
from barnabas.cli.connection.session import in_trio
from barnabas.cli.failures import EXIT_USAGE
from barnabas.cli.terminal.error_messages import explain
from barnabas.deploy.install.unit_tasks import TASKS, Outcome
from barnabas.deploy.install.units import NOTIFY, TIMERS


def _check_timer(part: str, file: Path) -> Outcome:
    """A mistake would silence the host, or end its backups."""
    if part == NOTIFY:
        notify.read_settings(file)
        return Outcome()
    return Outcome(warning=in_trio(try_bucket, saving.read_settings(file)[1]))


def main(task: str, part: str, file: str) -> None:
    try:
        outcome = TASKS[task](part, Path(file))
        if task == "check" and part in TIMERS:
            outcome = _check_timer(part, Path(file))
    except Exception as error:
        if (failure := explain(error)) is None:
            raise
        outcome = Outcome(failure.text, is_invalid_input=failure.code == EXIT_USAGE)
    print(f"\n{msgspec.json.encode(outcome).decode()}")


if __name__ == "__main__":
    main(*sys.argv[1:])
