"""Objects that live in a process on another host. Calls and results are lines of JSON on its standard streams."""

from __future__ import annotations

import json
import os
import select
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from types import ModuleType
from typing import Any

from tests.support.hosts.network import Host
from tests.support.waiting import SECONDS


class Program:
    """Runs a module, which gets `arguments` as one JSON list, until the stack ends."""

    def __init__(self, stack: ExitStack, host: Host, module: ModuleType, *arguments: object) -> None:
        self._name = f"{module.__name__} on {host.name}"
        command = [*host.prefix, sys.executable, "-m", module.__name__, json.dumps(arguments)]
        self._process = stack.enter_context(
            subprocess.Popen(
                command, cwd=Path(__file__).parents[3], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0
            )
        )
        stack.callback(self._process.kill)
        self.pid = self._process.pid

    def call(self, method: str, *arguments: object) -> Any:
        calls, results = self._process.stdin, self._process.stdout
        assert calls is not None
        assert results is not None
        assert self._process.poll() is None, f"{self._name} has failed, see above"
        calls.write(json.dumps([method, *arguments]).encode() + b"\n")
        assert select.select([results], [], [], 2 * SECONDS)[0], f"{self._name} hangs in {method}"
        line = results.readline()
        assert line, f"{self._name} has failed, see above"
        return json.loads(line)


def serve(kind: type) -> None:
    """The other side of `Program`. An exception in any thread ends the process."""

    def fail(failure: threading.ExceptHookArgs) -> None:
        threading.__excepthook__(failure)
        os._exit(1)

    threading.excepthook = fail
    served = kind(*json.loads(sys.argv[1]))
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        print(json.dumps(getattr(served, method)(*arguments)), flush=True)


def in_background(function: Callable[..., object], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread
