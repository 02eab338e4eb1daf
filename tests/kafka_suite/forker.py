"""Starts Barnabas nodes by forking, as `barnabas dev` does, because the tests start thousands of them.

Usage: forker.py SOCKET. A caller sends one line of words that tabs separate: log file, KAFKA_OPTS, properties file, and
the arguments of `barnabas format`, if any. It gets the process id. The node is killed when the caller hangs up.
"""

import importlib
import os
import pkgutil
import re
import signal
import socket
import sys
import threading
import traceback
from pathlib import Path

from barnabas import compiled

compiled.enable()

from barnabas.cli.main import _command, main  # noqa: E402
from barnabas.local.node import preload, run_node  # noqa: E402
from barnabas.runtime.settings.settings import Settings, SettingsError  # noqa: E402


def serve(path):
    # Reading the command's options imports more than all the rest of a node's start. This does it once, for all nodes.
    _command().get_command(None, "format").make_context("format", ["--config", os.devnull, "--cluster-id=none"])
    for package in ("barnabas.broker", "barnabas.controller", "barnabas.replicated", "barnabas.server.handlers"):
        for module in pkgutil.walk_packages(importlib.import_module(package).__path__, f"{package}."):
            importlib.import_module(module.name)
    preload()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
    listener.listen(64)
    print("listening", flush=True)
    while True:
        caller, _ = listener.accept()
        if os.fork() == 0:
            code = 1
            try:
                listener.close()
                code = _node(caller)
            except BaseException:  # noqa: BLE001 - the child must not return into the parent's loop
                traceback.print_exc()
            finally:
                sys.stdout.flush()
                sys.stderr.flush()
                os._exit(code)
        caller.close()


def _node(caller):
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    log, options, config, *formatting = caller.makefile().readline().rstrip("\n").split("\t")
    for target in (1, 2):
        os.dup2(os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND), target)
    os.environ["KAFKA_OPTS"] = options
    caller.sendall(b"%d\n" % os.getpid())
    threading.Thread(target=_end_with, args=(caller,), daemon=True).start()
    _adapt(Path(config))
    if formatting:
        try:
            main(["format", "--config", config, *formatting])
        except SystemExit as end:
            if end.code:
                return 1
    return run_node(None, Path(config), ())


def _end_with(caller):
    try:
        caller.recv(1)
    finally:
        os._exit(1)


def _adapt(config):
    """Take Kafka's defaults. Leave out the settings that it keeps for its own tests, and name them in the log."""
    lines = config.read_text().splitlines()
    try:
        Settings.load(config, overrides=(), environment={})
    except SettingsError as error:
        unknown = set(re.findall(r"(\S+) is not a known setting", "\n".join(error.mistakes)))
        print("SHIM: left out", *sorted(unknown), flush=True)
        lines = [line for line in lines if line.partition("=")[0] not in unknown]
    if not any(line.startswith("log.dir") for line in lines):  # else the node would use the default folder too
        home = next(line for line in lines if line.startswith("metadata.log.dir=")).partition("=")[2]
        lines.append(f"log.dirs={home}")
    if (defaults := "barnabas.kafka.defaults=true") not in lines:
        lines.append(defaults)
    config.write_text("".join(f"{line}\n" for line in lines))


if __name__ == "__main__":
    serve(sys.argv[1])
