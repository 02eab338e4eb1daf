"""A cluster whose nodes run the previous release or this one, each as the test chooses, on the same directories.

The nodes of the previous release find its sources by PYTHONPATH. `previous_release.py` has them.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Literal

from barnabas.local.layout import Layout, NodeSpec
from barnabas.local.probe import probe_ready, probe_status
from barnabas.testing.ports import claimed
from tests.support.waiting import eventually

Release = Literal["previous", "this"]


class Node:
    """One node. It is stopped in order with `stop`, and started as either release with `start`."""

    def __init__(self, spec: NodeSpec, sources: Path) -> None:
        self.id = spec.id
        self.spec = spec
        self.release: Release = "previous"
        command = {"sql": ["sql", "server"], "connect": ["connect", "worker"]}.get(spec.role, [spec.role])
        self.arguments = [*command, "--config", str(spec.config_file)]
        self.sources = sources
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, release: Release, *, wait: bool = True) -> None:
        self.release = release
        command = [sys.executable, "-P", "-m", "barnabas.cli", *self.arguments]
        with self.spec.log_file.open("ab") as log:
            self._process = subprocess.Popen(
                command, cwd=self.spec.directory, stdout=log, stderr=log, env=environment(self.sources, release)
            )
        if wait:
            self.wait_ready()

    def wait_ready(self) -> None:
        eventually(self._is_ready, f"{self.spec.name} is ready")

    def check_alive(self) -> None:
        if self._process is not None:
            assert self._process.poll() is None, f"{self.spec.name} has ended:\n{self.log()[-3000:]}"

    def _is_ready(self) -> bool:
        self.check_alive()
        return probe_ready(self.spec.http_port)

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        if self._process is not None:
            self._process.send_signal(how)
            code = self._process.wait()
            assert code in (0, -how), f"{self.spec.name} ended with {code}:\n{self.log()[-3000:]}"
            self._process = None

    def pause(self) -> None:
        if self._process is not None:
            self._process.send_signal(signal.SIGSTOP)

    def kill(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None

    @property
    def is_active_controller(self) -> bool:
        status = probe_status(self.spec.http_port)
        return status is not None and status["state"] == "active"

    def log(self) -> str:
        return self.spec.log_file.read_text(encoding="utf-8", errors="replace")


class MixedCluster:
    """Its nodes, all of the previous release at first."""

    def __init__(self, layout: Layout, sources: Path) -> None:
        self.bootstrap = layout.bootstrap
        self.nodes = [Node(spec, sources) for spec in layout.nodes]
        self.controllers = [node for node in self.nodes if node.spec.role == "controller"]
        self.brokers = [node for node in self.nodes if node.spec.role == "broker"]

    def restart_with(self, sources: Path) -> None:
        """All nodes stop. From now on, these sources are the previous release."""
        for node in (*self.brokers, *self.controllers):
            node.stop()
            node.sources = sources
        for node in self.nodes:
            node.start("previous", wait=False)
        for node in self.nodes:
            node.wait_ready()

    def active_controller(self) -> Node:
        """The controller that decides; waits until there is one."""
        eventually(lambda: any(node.is_active_controller for node in self.controllers), "a controller is active")
        return next((node for node in self.controllers if node.is_active_controller), None) or self.active_controller()


@contextmanager
def mixed_cluster(directory: Path, sources: Path, brokers: int = 3, controllers: int = 3) -> Iterator[MixedCluster]:
    """A new cluster of the previous release, with the files that its own `barnabas dev` makes."""
    with claimed(brokers, controllers) as port:
        layout = Layout(directory, controllers, brokers, port)
        program = (
            "import sys; from pathlib import Path; from barnabas.local.layout import Layout;"
            "from barnabas.local.run import prepare; prepare(Layout(Path(sys.argv[1]), *map(int, sys.argv[2:])))"
        )
        arguments = [str(directory), str(controllers), str(brokers), str(port)]
        subprocess.run(
            [sys.executable, "-P", "-c", program, *arguments], env=environment(sources, "previous"), check=True
        )
        cluster = MixedCluster(layout, sources)
        try:
            for node in cluster.nodes:
                node.start("previous", wait=False)
            for node in cluster.nodes:
                node.wait_ready()
            yield cluster
        finally:
            for node in cluster.nodes:
                node.kill()


def environment(sources: Path, release: Release) -> dict[str, str]:
    """The environment in which Python finds this release."""
    path = {"PYTHONPATH": str(sources)} if release == "previous" else {}
    return {**{name: value for name, value in os.environ.items() if name != "PYTHONPATH"}, **path}
