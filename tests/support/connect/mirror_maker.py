"""`barnabas mirror run` for tests."""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path

from barnabas.cli.without_typer import mirror_maker_command
from tests.support.cli.dev_harness import Lines

_WORK = (
    "refresh.topics",
    "refresh.groups",
    "emit.checkpoints",
    "sync.group.offsets",
    "sync.topic.configs",
    "sync.topic.acls",
)
QUICK = {
    **{f"{work}.interval.seconds": "1" for work in _WORK},
    "offset.storage.partitions": "1",
    "status.storage.partitions": "1",
}


def write_file(path: Path, settings: Mapping[str, str]) -> Path:
    path.write_text("".join(f"{name} = {value}\n" for name, value in settings.items()))
    return path


@contextlib.contextmanager
def mirror_maker(directory: Path, settings: Mapping[str, str]) -> Iterator[subprocess.Popen[str]]:
    """The block begins when all flows run, and kills the process at its end."""
    command = mirror_maker_command(write_file(directory / "mm2.properties", settings), [])
    log = directory / "mm2.log"
    with log.open("a") as errors:
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors, text=True)
    output = Lines(process.stdout)
    try:
        output.wait_for("ready: ")
        yield process
    finally:
        process.kill()
        process.wait()
        output.all()
        print(log.read_text()[-5000:])
