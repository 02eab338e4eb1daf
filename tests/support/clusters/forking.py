"""The process that forks others for `forked`: `forking.py DESCRIPTOR`."""

from __future__ import annotations

import gc
import importlib
import json
import os
import pkgutil
import signal
import socket
import struct
import sys
from contextlib import redirect_stdout, suppress
from typing import Any, Final, NoReturn

REQUEST: Final = b"f"
"""Goes with four descriptors: standard input, output and errors, and a socket. There the directory, the environment and
the arguments of Python follow. The answers are the process id, and in the end the exit code.
"""
NUMBER: Final = struct.Struct("!i")
_NODE_PACKAGES: Final = ("barnabas.broker", "barnabas.controller", "barnabas.replicated")
_NEWEST_VERSIONS: Final = 3


class _Becomes(BaseException):
    """Another program takes the place of a command."""


def main() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    importlib.import_module("barnabas.compiled").enable()
    for module in ("barnabas.cli.main", "barnabas.local.run", "cryptography.x509"):
        importlib.import_module(module)
    importlib.import_module("barnabas.local.node").preload()
    _warm_up()
    _prepare_everything()
    gc.collect()
    gc.freeze()  # what is there stays, and the memory of forked processes is shared for longer
    with socket.socket(fileno=int(sys.argv[1])) as requests:
        arguments = _serve(requests)
    while arguments:
        try:
            _run(*arguments[arguments.index("-m") + 1 :])
        except _Becomes as other:
            arguments = other.args[0]


def _warm_up() -> None:
    """What commands and nodes import and compile when they first need it, those that are forked have already."""
    run: Any = importlib.import_module("barnabas.cli.main").main
    embedded = importlib.import_module("barnabas.testing").embedded
    with embedded() as bootstrap, open(os.devnull, "w") as nowhere, redirect_stdout(nowhere):
        for command in ("topic create t", "produce t", "consume t", "topic describe t", "group list"):
            try:
                run([*command.split(), "--bootstrap", bootstrap])
            except SystemExit as end:
                if end.code:
                    raise RuntimeError(f"{command}: exit code {end.code}") from end


def _prepare_everything() -> None:
    """Import and compile the code that nodes load on first use. That is a seventh of a node's work in a test."""
    for name in _NODE_PACKAGES:
        for module in pkgutil.walk_packages(importlib.import_module(name).__path__, f"{name}."):
            importlib.import_module(module.name)
    prepare = importlib.import_module("barnabas.protocol.codec").prepare
    for name, module in list(sys.modules.items()):
        for found in vars(module).values() if name.startswith("barnabas.") else ():
            if (
                isinstance(found, type)
                and found.__module__ == name
                and hasattr(found, "VERSIONS")
                and hasattr(found, "NAME")
            ):
                first, last = found.VERSIONS
                for version in range(first, last + 1)[-_NEWEST_VERSIONS:]:
                    prepare(found, version)


def _serve(requests: socket.socket) -> list[str]:
    """Returns in each new process, with the arguments that Python would have; and with none when no more are wanted."""
    while True:
        wanted, descriptors, _, _ = socket.recv_fds(requests, len(REQUEST), 4)
        if not wanted:
            return []
        if os.fork() == 0:
            return _fork(*descriptors)
        for descriptor in descriptors:
            os.close(descriptor)
        with suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass


def _fork(*descriptors: int) -> list[str]:
    """Returns in the process that is wanted. This one waits for its end, and tells."""
    *standard, channel = descriptors
    with socket.socket(fileno=channel) as told:
        with told.makefile() as request:
            directory, environment, arguments = json.loads(request.readline())
        pid = os.fork()
        if pid:
            for descriptor in standard:
                os.close(descriptor)
            told.sendall(NUMBER.pack(pid))
            told.sendall(NUMBER.pack(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])))
            os._exit(0)
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        os.dup2(standard[number], number)
        os.close(standard[number])
        mode, buffering = ("r" if name == "stdin" else "w"), (1 if name == "stderr" else -1)
        setattr(sys, name, open(number, mode, buffering, closefd=False))  # noqa: SIM115 (for as long as it runs)
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    found: list[str] = arguments
    return found


def _run(module: str, *arguments: str) -> None:
    """What `python -m MODULE ARGUMENTS` does, once it has imported everything."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    without_typer: Any = importlib.import_module("barnabas.cli.without_typer")
    vars(importlib.import_module("barnabas.local.handover"))["exec_program"] = _become
    sys.argv = [module, *arguments]
    if module == "barnabas.cli":
        importlib.import_module("barnabas.cli.__main__").main()
    if module == "barnabas.local":
        sys.exit(importlib.import_module("barnabas.local.__main__").main(arguments))
    without_typer.main(arguments)


def _become(command: list[str], overrides: list[str]) -> NoReturn:
    os.environ.update(importlib.import_module("barnabas.local.handover").environment_with(overrides))
    sys.stdout.flush()
    sys.stderr.flush()
    raise _Becomes(command[1:])


if __name__ == "__main__":
    main()
