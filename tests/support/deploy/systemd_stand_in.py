"""The first process of a `Machine`. It runs the installed units for `systemctl`, which is this file with arguments.

It follows User, Group, UMask, StateDirectory, WorkingDirectory, ExecStart, After, Type=notify and Restart. It applies
none of the units' sandboxing.
"""

import fnmatch
import json
import os
import re
import select
import shlex
import shutil
import socket
import socketserver
import subprocess
import sys
import threading
from pathlib import Path

CONTROL = "/run/systemd/stand-in"
UNITS = {}


class Unit:
    def __init__(self, name):
        template = re.sub(r"@\w+", "@", name)
        text = Path("/etc/systemd/system", template).read_text().replace("%i", name.partition("@")[2].split(".")[0])
        self.name, self.settings = name, dict(re.findall(r"^(\w+)=(.*)$", text, re.MULTILINE))
        self.is_ready, self.settled, self.stopping = False, threading.Event(), threading.Event()
        self.thread = threading.Thread(target=self.supervise, daemon=True)

    def supervise(self):
        for before in filter(None, map(UNITS.get, self.settings["After"].split())):
            before.settled.wait()
        while not self.stopping.is_set() and self.run() not in (0, int(self.settings["RestartPreventExitStatus"])):
            self.stopping.wait(int(self.settings["RestartSec"]))

    def stop(self):
        self.stopping.set()
        self.thread.join()

    def run(self):
        user, address = self.settings["User"], f"/run/systemd/{self.name}.notify"
        if state := self.settings.get("StateDirectory"):
            Path("/var/lib", state).mkdir(int(self.settings["StateDirectoryMode"], 8), exist_ok=True)
            shutil.chown(f"/var/lib/{state}", user, user)
        Path(address).unlink(missing_ok=True)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as news, open(f"/var/log/{self.name}", "a") as log:
            news.bind(address)
            shutil.chown(address, user)
            process = subprocess.Popen(
                shlex.split(self.settings["ExecStart"]),
                user=user,
                group=self.settings["Group"],
                extra_groups=[],
                umask=int(self.settings["UMask"], 8),
                cwd=self.settings.get("WorkingDirectory", "/"),
                env={"NOTIFY_SOCKET": address, "PATH": os.defpath},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
            is_told = False
            while process.poll() is None:
                if self.stopping.is_set() and not is_told:
                    process.terminate()
                    is_told = True
                if select.select([news], [], [], 0.1)[0] and b"READY=1" in news.recv(4096):
                    self.is_ready = True
                    self.settled.set()
        self.is_ready = False
        self.settled.set()
        return process.returncode


def act(verb, *words):
    """Returns the exit status."""
    if verb == "daemon-reload":
        return 0
    if verb == "enable":
        return subprocess.run(["/bin/systemctl", "--root=/", "--quiet", verb, *words]).returncode
    words = (*words[:-1], words[-1].removesuffix(".service") + ".service")
    if verb == "stop":
        for unit in [UNITS[name] for name in reversed(UNITS) if fnmatch.fnmatch(name, words[-1])]:
            unit.stop()
        return 0
    name, unit = words[-1], UNITS.get(words[-1])
    if verb == "is-active":
        return 0 if unit and unit.is_ready else 3
    assert verb in ("start", "restart"), verb
    if unit and verb == "restart":
        unit.stop()
    if not unit or not unit.thread.is_alive():
        unit = UNITS[name] = Unit(name)
        unit.thread.start()
    if "--no-block" in words:
        return 0
    unit.settled.wait()
    return 0 if unit.is_ready else 1


class Call(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"%d" % act(*json.loads(self.rfile.readline())))


if __name__ == "__main__" and sys.argv[1:]:
    with socket.socket(socket.AF_UNIX) as line:
        line.connect(CONTROL)
        line.sendall(json.dumps(sys.argv[1:]).encode() + b"\n")
        sys.exit(int(line.recv(16)))
elif __name__ == "__main__":
    Path("/run/systemd/system").mkdir(parents=True)
    server = socketserver.ThreadingUnixStreamServer(CONTROL, Call)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print("up", flush=True)
    sys.stdin.read()
    os._exit(0)  # the kernel then ends every process of the machine
