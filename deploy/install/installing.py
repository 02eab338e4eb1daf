"""Carries out the steps of an installation. If one fails, it puts the old files back and starts the old units again."""

from __future__ import annotations

import os
import shutil
import stat
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from barnabas import system
from barnabas.deploy.install.host_state import holds
from barnabas.deploy.install.sandbox import journal, run, run_task
from barnabas.deploy.install.steps import (
    AskCluster,
    Check,
    Delete,
    Directory,
    File,
    Format,
    Found,
    Retire,
    Run,
    Start,
    Step,
    files_of,
    obsolete_files,
)
from barnabas.deploy.install.units import NODE, TIMERS, Wanted, service_of, unit_of
from barnabas.operations.errors import OperationError
from barnabas.protocol.errors import ErrorCode

_PAUSE_SECONDS: Final = 2.0
_WAITING_POLLS: Final = 3
"""A new unit that has said so often that it waits may need hosts that are not installed yet."""


class Installation:
    """`timeout` limits the wait for the other nodes, and for each restart. With `force`, no other node is asked."""

    def __init__(self, wanted: Wanted, found: Found, tell: Callable[[str], None], timeout: float, force: bool) -> None:
        self._wanted: Final = wanted
        self._found: Final = found
        self._tell: Final = tell
        self._timeout: Final = timeout
        self._force: Final = force
        self._undo: Final[list[Callable[[], object]]] = []
        self._started: Final[list[str]] = []
        self._awaits = unit_of(NODE) in found.active or NODE not in wanted.parts
        """While the cluster is down, no unit can become ready."""
        self.waiting: Final[list[str]] = []
        """The units that were started, but not awaited."""

    def carry_out(self, steps: Sequence[Step]) -> None:
        """Raises OperationError, which says what state the host is in."""
        try:
            for step in steps:
                self._tell(str(step))
                try:
                    self._take(step)
                except (OSError, LookupError) as error:
                    raise OperationError(f"cannot {step}: {error}") from None
        except OperationError as error:
            raise type(error)(f"{error}\n{self._roll_back()}") from None
        except KeyboardInterrupt:
            self._tell(self._roll_back())
            raise

    def check(self, part: str) -> None:
        """Changes nothing. Raises OperationError."""
        if warning := run_task(self._wanted, "check", part, partial(self._stage, part)).warning:
            self._tell(f"warning: {warning}")

    def _take(self, step: Step) -> None:
        match step:
            case Directory():
                self._undo.append(_restorer(step.path))
                _make_directory(step.path)
                shutil.chown(step.path, step.owner, step.owner)
                step.path.chmod(step.mode)
            case File():
                self._undo.append(_restorer(step.path))
                _write(step)
            case Delete():
                self._undo.append(_restorer(step.path))
                step.path.unlink(missing_ok=True)
            case Run():
                run(*step.words)
            case Check():
                self.check(step.part)
            case AskCluster():
                self._ask_cluster(step.stops_node)
            case Format():
                run_task(self._wanted, "format", NODE, partial(self._stage, NODE))
            case Start():
                is_new = step.verb == "restart" and unit_of(step.part) not in self._found.active
                joins = is_new and step.part == NODE and self._has_cluster_to_join()
                self._started.append(step.part)
                self._start(step.part, step.verb, is_new=is_new, joins=joins)
            case Retire():
                self._undo.clear()  # the other parts run with their new files
                self._started.clear()
                run("systemctl", "disable", unit_of(step.part))
                run("systemctl", "stop", *dict.fromkeys((unit_of(step.part), service_of(step.part))))
                for path in step.files:
                    path.unlink(missing_ok=True)

    def _stage(self, part: str, copy: Path) -> None:
        config = self._wanted.config_directory
        for path in obsolete_files(self._wanted, self._found, [part]):
            (copy / path.relative_to(config)).unlink(missing_ok=True)
        for file in files_of(self._wanted, part):
            if file.path.is_relative_to(config):
                _write(replace(file, path=copy / file.path.relative_to(config)))

    def _ask_cluster(self, stops_node: bool) -> None:
        end, told = time.monotonic() + self._timeout, None
        must_spare = stops_node and not self._force
        while True:
            try:
                outcome = run_task(self._wanted, "ask", NODE, None)
            except OperationError as error:
                if must_spare:
                    raise OperationError(f"cannot ask the running node: {error}. --force stops it anyway") from None
                self._tell(f"cannot ask the running node: {error}")
                return
            if outcome.is_cluster_down:
                self._tell("the controllers have no leader, so the units restart at once")
                self._awaits = False
            if outcome.objection is None or not must_spare:
                return
            if time.monotonic() >= end:
                raise OperationError(f"this node cannot stop now: {outcome.objection}. --force stops it anyway")
            if outcome.objection != told:
                self._tell(f"waiting: without this node, {(told := outcome.objection)}")
            time.sleep(_PAUSE_SECONDS)

    def _has_cluster_to_join(self) -> bool:
        return not run_task(self._wanted, "find-quorum", NODE, None).is_cluster_down

    def _start(self, part: str, verb: str, *, is_new: bool = False, joins: bool = False) -> None:
        """Raises OperationError with the unit's own reason. A new unit is watched until it is ready, fails or waits."""
        unit = unit_of(part)
        is_awaited = joins or part in TIMERS or (self._awaits and unit in self._found.active)
        if not is_awaited and (self.waiting or not is_new):
            run("systemctl", verb, "--no-block", unit)
            self.waiting.append(unit)
            return
        began, end, polls = time.time(), time.monotonic() + self._timeout, 0
        with subprocess.Popen(["systemctl", verb, unit], stderr=subprocess.PIPE, text=True) as job:
            try:
                while not _has_ended(job):
                    status = _property(unit, "StatusText")
                    polls += status.startswith("waiting") or _property(unit, "ActiveState") == "inactive"
                    if not is_awaited and (polls >= _WAITING_POLLS or time.monotonic() >= end):
                        self.waiting.append(unit)
                        return
                    if time.monotonic() >= end:
                        raise OperationError(f"{unit} is not ready after {self._timeout:g} s (--timeout): {status}")
            finally:
                job.kill()  # systemd goes on with the job
            error = job.communicate()[1]
        if job.returncode:
            lines = journal(f"_SYSTEMD_UNIT={unit}", f"--since=@{began:.6f}")
            reasons = [line for line in lines if not line.startswith("{")] or lines or [error.strip()]
            # The service needs brokers that are not installed yet. systemd starts it again until they are.
            if is_awaited or ErrorCode.INVALID_REPLICATION_FACTOR.name not in reasons[-1]:
                raise OperationError(f"{unit} does not start: {reasons[-1]}")
            self._tell(f"{unit} waits for more brokers: {reasons[-1]}")
            self.waiting.append(unit)

    def _roll_back(self) -> str:
        """Returns what has become of the host."""
        wanted, found = self._wanted, self._found
        try:
            restarted = [part for part in self._started if unit_of(part) in (*found.active, *found.enabled)]
            for part in (part for part in self._started if part not in restarted):
                run("systemctl", "stop", unit_of(part))
            for unit in map(unit_of, wanted.parts):
                if unit not in found.enabled and holds("is-enabled", unit):
                    run("systemctl", "disable", unit)
            while self._undo:
                self._undo.pop()()
            run("systemctl", "daemon-reload")
            for part in restarted:
                self._tell(f"restart {unit_of(part)} with its old files")
                subprocess.run(["systemctl", "reset-failed", unit_of(part)], capture_output=True)
                self._start(part, "restart")
        except (OperationError, OSError) as error:
            return f"The return to the old files has failed too: {error}"
        return "The old files are back, and the units run with them." if restarted else "No unit has changed."


def _has_ended(job: subprocess.Popen[str]) -> bool:
    with suppress(subprocess.TimeoutExpired):
        job.wait(_PAUSE_SECONDS)
    return job.returncode is not None


def _property(unit: str, name: str) -> str:
    return run("systemctl", "show", "--value", f"--property={name}", unit).strip()


def _restorer(path: Path) -> Callable[[], object]:
    """Returns a function that makes the file or the directory what it is now. A directory with content stays."""
    if not path.exists():
        return partial(_remove, path)
    status = path.stat()
    if path.is_dir():
        return partial(_give_back, path, status)
    return partial(_replace, path, path.read_bytes(), status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode))


def _remove(path: Path) -> None:
    if not path.is_dir():
        path.unlink(missing_ok=True)
        return
    with suppress(OSError):  # it has content
        path.rmdir()


def _give_back(directory: Path, status: os.stat_result) -> None:
    if all(each.name == "lost+found" for each in directory.iterdir()):
        shutil.chown(directory, status.st_uid, status.st_gid)
        directory.chmod(stat.S_IMODE(status.st_mode))


def _make_directory(path: Path) -> None:
    """Everybody may enter those that are new, whatever root's umask is."""
    before = os.umask(0o022)
    try:
        path.mkdir(parents=True, exist_ok=True)
    finally:
        os.umask(before)


def _write(file: File) -> None:
    _make_directory(file.path.parent)
    _replace(file.path, file.content, 0, file.group, file.mode)


def _replace(path: Path, content: bytes, owner: int, group: int | str, mode: int) -> None:
    scratch = path.with_name(f".{path.name}.new")
    scratch.unlink(missing_ok=True)
    with open(os.open(scratch, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as stream:
        stream.write(content)
        stream.flush()
        shutil.chown(scratch, owner, group)
        os.fchmod(stream.fileno(), mode)
        system.sync_file(stream.fileno())
    scratch.replace(path)
