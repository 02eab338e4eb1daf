"""Runs `unit_tasks` in a unit's sandbox, where they can see the new files before those are installed."""

from __future__ import annotations

import stat
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec

from barnabas.deploy.install.unit_tasks import Outcome
from barnabas.deploy.install.units import UNITS, Wanted, file_of, service_of, service_text, task_text, user_of
from barnabas.operations.errors import InvalidInput, OperationError

TASK_PROGRAM: Final = "barnabas.cli.secure.unit_command"
"""It runs a task, and words an error as the other commands do."""
_RUNTIME_UNITS: Final = Path("/run/systemd/system")


def run_task(wanted: Wanted, task: str, part: str, stage: Callable[[Path], None] | None) -> Outcome:
    """`stage` puts the new files into a copy of the config directory. Without it, the task gets the installed unit.

    Raises OperationError.
    """
    service, config = service_of(part), wanted.config_directory
    text = file_of(service).read_text(encoding="utf-8") if stage is None else service_text(wanted, part)
    for name in dict.fromkeys((file_of(service).name, service)):  # what `systemctl edit` has added
        text += "".join(f"\n{file.read_text(encoding='utf-8')}" for file in sorted(UNITS.glob(f"{name}.d/*.conf")))
    command = [sys.executable, "-P", "-m", TASK_PROGRAM, task, part, str(config / f"{part}.properties")]
    with tempfile.TemporaryDirectory(prefix="barnabas-install-", dir="/run") as scratch:
        output, copy, unit = Path(scratch, "output"), Path(scratch, "config"), f"{Path(scratch).name}.service"
        if stage is not None:
            run("cp", "-aL", f"{config}/.", str(copy))
            stage(copy)
        try:
            (_RUNTIME_UNITS / unit).write_text(task_text(text, command, output, config, stage and copy), "utf-8")
            run("systemctl", "daemon-reload")
            started = subprocess.run(["systemctl", "start", unit], capture_output=True, text=True)
        finally:
            for verb in ("stop", "reset-failed"):
                subprocess.run(["systemctl", verb, unit], capture_output=True)
            (_RUNTIME_UNITS / unit).unlink(missing_ok=True)
        lines = output.read_text(encoding="utf-8", errors="replace").strip().splitlines() if output.exists() else []
    if started.returncode:
        reason = _unreadable_program(wanted) or (lines or journal(f"--unit={unit}")[:2] or [started.stderr])[-1]
        raise OperationError(f"{user_of(part)} cannot run {wanted.program}: {reason}")
    outcome = msgspec.json.decode(next(line for line in reversed(lines) if line.startswith('{"error"')), type=Outcome)
    if outcome.error is not None:
        file = f"{part}.properties"
        error = outcome.error.replace(str(config / file), str(wanted.folder / file)) if stage else outcome.error
        raise (InvalidInput if outcome.is_invalid_input else OperationError)(error)
    return outcome


def run(*words: str) -> str:
    """Returns the output. Raises OperationError."""
    done = subprocess.run(words, umask=0o022, cwd="/", stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode:
        raise OperationError(f"{' '.join(words)}: {done.stderr.strip() or f'it ended with status {done.returncode}'}")
    return done.stdout


def journal(*options: str) -> list[str]:
    """Empty if there is no journal."""
    subprocess.run(["journalctl", "--sync"], capture_output=True)
    done = subprocess.run(["journalctl", "--quiet", "--output=cat", *options], capture_output=True)
    return done.stdout.decode(errors="replace").splitlines()


def _unreadable_program(wanted: Wanted) -> str | None:
    """A strict umask has this effect on a new virtual environment."""
    for file in (wanted.program, Path(sys.executable).resolve(), Path(__file__)):
        for path in (*reversed(file.parents), file):
            if not path.stat().st_mode & (stat.S_IXOTH if path.is_dir() else stat.S_IROTH):
                command = f"chmod -R o+rX {sys.prefix}" if path.is_relative_to(sys.prefix) else f"chmod o+rX {path}"
                return f"other users may not read {path}. Run: sudo {command}"
    return None
