"""The life of one pod in the kubelet's stand-in: start, probes, restarts, late volume updates, and a graceful end."""

from __future__ import annotations

import os
import random
import signal
import ssl
import subprocess
import time
from contextlib import closing, suppress
from datetime import UTC, datetime
from functools import cache
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from math import inf
from pathlib import Path
from typing import Final

from tests.support.kube.containers import CannotStart, Find, Sandbox, network_environment
from tests.support.kube.control_plane import ControlPlane, Object, path_of


class Pod:
    """Its init containers run in turn, and then its one container."""

    def __init__(self, plane: ControlPlane, pod: Object, address: str, names: Path, cached: Find) -> None:
        self.name: Final[str] = pod["metadata"]["name"]
        self.namespace: Final[str] = pod["metadata"]["namespace"]
        self.address: Final = address
        self.log: Final = plane.directory / "logs" / f"{self.namespace}_{self.name}.log"
        self.process: subprocess.Popen[bytes] | None = None
        self.is_ready = False
        self.restarts = 0
        self._plane: Final = plane
        self._pod: Final = pod
        self._names: Final = names
        self._cached: Final = cached
        self._folder: Final[Path] = plane.directory / "pods" / pod["metadata"]["uid"]
        self._token: Final = cache(lambda: plane.token_of(pod["spec"]["serviceAccountName"], self.namespace))
        [self._main] = pod["spec"]["containers"]
        self._remaining: Final[list[Object]] = [*pod["spec"].get("initContainers", []), self._main]
        self._sandbox: Sandbox | None = None
        self._phase = "Pending"
        self._state: Object = {"waiting": {"reason": "ContainerCreating"}}
        self._reported: Object = {}
        self._began = self._changed = _timestamp()
        self._start_at = self._probe_at = 0.0
        self._mount_at = self._kill_at = inf
        self._failed_probes = 0

    def run(self, mount_seconds: float) -> None:
        """Take the steps that are due. A changed volume arrives within `mount_seconds`."""
        self._report()
        if self.process is not None and (code := self.process.poll()) is not None:
            self._exited(code)
        if self.process is None and time.monotonic() >= self._start_at:
            try:
                self._start()
            except CannotStart as error:
                self._state = {"waiting": {"reason": error.args[0], "message": error.args[1]}}
                self._start_at = time.monotonic() + 1
        if self.process is not None:
            self._update_volumes(mount_seconds)
            if self._phase == "Running" and time.monotonic() >= self._probe_at:
                self._probe()
        self._report()

    def stop(self, grace_seconds: float) -> bool:
        """Whether it has ended. As in Kubernetes, its status stays as it was in the meantime."""
        if self.process is not None and self.process.poll() is None:
            if self._kill_at == inf:
                self.process.terminate()
            self._kill_at = min(self._kill_at, time.monotonic() + grace_seconds)
            if time.monotonic() < self._kill_at:
                return False
        self.kill()
        return True

    def kill(self) -> None:
        """As when the container runs out of memory."""
        if (process := self.process) is not None:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def _find(self, plural: str, name: str) -> Object:
        return self._cached(plural, name) if self.process else self._plane.get(plural, name, self.namespace)

    def _start(self) -> None:
        spec = self._pod["spec"]
        self._folder.mkdir(parents=True, exist_ok=True)
        self._sandbox = self._sandbox or Sandbox(
            self._pod, self._folder, self._plane.directory / "disks", self._find, self._token
        )
        self._sandbox.mount(self._sandbox.files())
        command, environment = self._sandbox.process(self._remaining[0])
        environment["HOSTNAME"] = hostname = spec.get("hostname", self.name)
        environment |= network_environment(self._names, self.address, hostname, self.namespace)
        if (release := self._plane.directory / "images" / self._main["image"].rpartition(":")[2] / "src").exists():
            environment["PYTHONPATH"] += f"{os.pathsep}{release}"
        environment |= {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(self._plane.port)}
        if any(each["name"].startswith("kube-api-access") for each in spec.get("volumes", [])):
            self._plane.write_kubeconfig(self._folder / "kubeconfig", self._token(), self.namespace)
            environment["KUBECONFIG"] = str(self._folder / "kubeconfig")
        self.log.parent.mkdir(exist_ok=True)
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                command,
                env=environment,
                cwd=self._folder,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        if self._remaining[0] is self._main:
            self._phase, self._state = "Running", {"running": {"startedAt": _timestamp()}}
        else:
            self._state = {"waiting": {"reason": "PodInitializing"}}

    def _exited(self, code: int) -> None:
        self.kill()
        self.process = None
        self._become(is_ready=False)
        policy = self._pod["spec"]["restartPolicy"]
        if code == 0 and self._remaining[0] is not self._main:
            del self._remaining[0]
        elif policy == "Never" or (policy == "OnFailure" and code == 0):
            self._phase, self._start_at = "Failed" if code else "Succeeded", inf
            self._state = {"terminated": {"exitCode": code}}
        else:
            self.restarts += 1
            self._start_at = time.monotonic() + min(self.restarts, 10)
            self._state = {"waiting": {"reason": "CrashLoopBackOff", "message": f"exit code {code}"}}

    def _update_volumes(self, seconds: float) -> None:
        assert self._sandbox is not None
        with suppress(CannotStart):  # a running pod keeps the files of a deleted Secret
            files = self._sandbox.files()
            if files == self._sandbox.mounted or seconds == inf:
                self._mount_at = inf
            elif self._mount_at == inf:
                self._mount_at = time.monotonic() + random.uniform(seconds / 4, seconds)
            elif time.monotonic() >= self._mount_at:
                self._sandbox.mount(files)

    def _probe(self) -> None:
        probe = self._main.get("readinessProbe")
        if probe is None or self._passes(probe):
            self._failed_probes = 0
            self._become(is_ready=True)
        else:
            self._failed_probes += 1
            if self._failed_probes >= probe["failureThreshold"]:
                self._become(is_ready=False)
        self._probe_at = time.monotonic() + (probe["periodSeconds"] if probe and self.is_ready else 0.5)

    def _passes(self, probe: Object) -> bool:
        target = probe.get("httpGet") or probe["tcpSocket"]
        ports = {each.get("name"): each["containerPort"] for each in self._main.get("ports", [])}
        port, seconds = ports.get(target["port"], target["port"]), probe["timeoutSeconds"]
        connection = HTTPConnection(self.address, port, timeout=seconds)
        if target.get("scheme") == "HTTPS":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # as a kubelet does
            connection = HTTPSConnection(self.address, port, timeout=seconds, context=context)
        try:
            with closing(connection):
                connection.connect()
                if "httpGet" not in probe:
                    return True
                headers = {each["name"]: each["value"] for each in target.get("httpHeaders", [])}
                connection.request("GET", target["path"], headers=headers)
                with connection.getresponse() as response:
                    return response.status < 400
        except (OSError, HTTPException):
            return False

    def _become(self, *, is_ready: bool) -> None:
        if is_ready != self.is_ready:
            self.is_ready, self._changed = is_ready, _timestamp()

    def _report(self) -> None:
        ready = {"status": str(self.is_ready), "lastTransitionTime": self._changed}
        container = {"name": self._main["name"], "image": self._main["image"], "imageID": "", "state": self._state}
        status = {
            "phase": self._phase,
            "startTime": self._began,
            "podIP": self.address,
            "podIPs": [{"ip": self.address}],
            "conditions": [
                {"type": "PodScheduled", "status": "True", "lastTransitionTime": self._began},
                {"type": "ContainersReady", **ready},
                {"type": "Ready", **ready},
            ],
            "containerStatuses": [{**container, "ready": self.is_ready, "restartCount": self.restarts}],
        }
        if status != self._reported:
            change = {"metadata": {"uid": self._pod["metadata"]["uid"]}, "status": status}
            self._plane.request("PATCH", path_of("pods", f"{self.name}/status", self.namespace), change)
            self._reported = status


def _timestamp() -> str:
    return f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"
