"""Starts and stops the parts. In production, systemd or Kubernetes has this job."""

import fcntl
import json
import os
import secrets
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from feed import Feed

HERE = Path(__file__).resolve().parent
REGISTRY_USERS = ("inventory", "streams", "responder", "archive")
USERS = (*REGISTRY_USERS, "sshd", "firewall", "audit")
CLUSTER_VARIABLES = ("BARNABAS_BOOTSTRAP", "BARNABAS_PROFILE", "BARNABAS_CONNECT_URL", "BARNABAS_SQL_URL")
MARK = ".security-events"


class Pipeline:
    """All files are in `folder`, and each start begins anew. Call `close` afterwards, even if `start` has failed."""

    def __init__(self, folder: Path, base_port: int = 9092, sshd_log: Path | None = None) -> None:
        self.folder, self.base_port = folder.resolve(), base_port
        self.secure = self.folder / "cluster" / "secure"
        self.passwords = {user: secrets.token_hex(16) for user in USERS}
        self.addresses: dict[str, str] = {}
        """`bootstrap`, `console.url` and so on."""
        self.parts: list[subprocess.Popen[bytes]] = []
        self._sshd_log = (sshd_log or self.folder / "in" / "sshd.log").resolve()
        self._webhook, self._token = f"127.0.0.1:{base_port + 50}", secrets.token_hex(16)
        self._platform: subprocess.Popen[bytes] | None = None
        self._lock: list[int] = []
        """All processes inherit it, so no second start deletes the files under them."""
        self.feed = Feed(self.folder / "in", f"http://{self._webhook}", self._token)

    def start(self, dev_options: Sequence[str] = ()) -> None:
        """Everything but the streams application and the workers."""
        for path in (self.folder, self._sshd_log):
            if "," in str(path):
                raise OSError(f"{path} has a comma, which Connect's list of allowed paths cannot hold")
        self._empty_folder()
        self._start_platform(dev_options)
        variables = {f"{user.upper()}_PASSWORD": password for user, password in self.passwords.items()}
        variables |= {"FOLDER": str(self.folder), "FOLDER_URL": self.folder.as_uri(), "SSHD_LOG": str(self._sshd_log)}
        variables |= {"WEBHOOK": self._webhook, "WEBHOOK_TOKEN": self._token}
        self.barnabas("apply", str(HERE / "platform.yaml"), "--yes", **variables)
        self._run("inventory.py", "inventory").wait()
        self.check()
        self.barnabas("sql", "-f", str(HERE / "rules.sql"))

    def start_streams(self, key: str = "account", port_names: bool = False) -> subprocess.Popen[bytes]:
        return self._run("stream.py", "streams", "--key", key, *(["--port-names"] if port_names else []))

    def start_workers(self, concurrency: int = 1, seconds: float = 0) -> subprocess.Popen[bytes]:
        return self._run("worker.py", "responder", "--concurrency", str(concurrency), "--seconds", str(seconds))

    def stop(self, part: subprocess.Popen[bytes]) -> None:
        self.parts.remove(part)
        part.terminate()
        part.wait()

    def check(self) -> None:
        for part in (*self.parts, self._platform):
            if part is not None and part.poll() is not None and (part.returncode or part is self._platform):
                raise ChildProcessError(f"{part.args!r} has ended with {part.returncode}: see {self.folder}/logs")

    def close(self) -> None:
        self.feed.close()
        for part in self.parts:
            part.kill()  # the next start deletes their state
            part.wait()
        if self._platform is not None:
            self._platform.terminate()
            self._platform.wait()
        while self._lock:
            os.close(self._lock.pop())

    def barnabas(self, *arguments: str, **variables: str) -> str:
        """Run a command as `admin`. Commands find the cluster in a subfolder of their working directory."""
        command = [sys.executable, "-m", "barnabas.cli", *arguments]
        done = subprocess.run(
            command, cwd=self.folder, env=self._environment(**variables), capture_output=True, text=True, input=""
        )
        if done.returncode:
            raise ChildProcessError(f"barnabas {shlex.join(arguments)} has failed:\n{done.stdout}{done.stderr}")
        return done.stdout

    def _environment(self, **variables: str) -> dict[str, str]:
        """Without your variables and profiles, which may name a real cluster."""
        kept = {name: value for name, value in os.environ.items() if name not in CLUSTER_VARIABLES}
        return kept | {"XDG_CONFIG_HOME": str(self.folder)} | variables

    def _empty_folder(self) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        if any(self.folder.iterdir()) and not (self.folder / MARK).exists():
            raise FileExistsError(f"{self.folder} has other files: choose an empty folder")
        self._lock.append(os.open(self.folder / MARK, os.O_CREAT | os.O_RDWR, 0o600))
        try:
            fcntl.flock(self._lock[0], fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise FileExistsError(f"the example is already running in {self.folder}") from None
        for name in ("cluster", "in", "logs", "state", "archive", "tickets"):
            if (self.folder / name).exists():
                shutil.rmtree(self.folder / name)
            (self.folder / name).mkdir()
        (self.folder / ".gitignore").write_text("*\n")

    def _start_platform(self, options: Sequence[str]) -> None:
        self.secure.mkdir(mode=0o700)
        logins = [f"{user}: {self.passwords[user]}\n" for user in REGISTRY_USERS]
        (self.secure / "registry.users").write_text("".join(logins))
        command = [sys.executable, "-m", "barnabas.cli", "dev", "--all", "--secure", "--least-permissions"]
        command += ["--dir", "cluster", "--base-port", str(self.base_port), *options]
        for setting in (
            f"registry:barnabas.http.permissions.file={HERE / 'registry.permissions'}",
            f"connect:barnabas.connect.allowed.paths={self.folder}/in,{self.folder}/archive,{self._sshd_log}",
            "log.retention.check.interval.ms=5000",
        ):
            command += ["--override", setting]
        self._platform = self._spawn("dev", command, self._environment())
        log = self.folder / "logs" / "dev.log"
        while "ready: " not in log.read_text():
            if self._platform.poll() is not None:
                raise ChildProcessError(f"barnabas dev has ended:\n{log.read_text()}")
            time.sleep(0.1)
        self.addresses = json.loads((self.folder / "cluster" / "cluster.json").read_text())

    def _run(self, script: str, user: str, *arguments: str) -> subprocess.Popen[bytes]:
        environment = self._environment(
            BARNABAS_BOOTSTRAP=self.addresses["bootstrap"],
            REGISTRY_URL=self.addresses["schema.registry.url"],
            CA_FILE=str(self.secure / "authority.pem"),
            PASSWORD=self.passwords[user],
        )
        self.parts.append(self._spawn(user, [sys.executable, str(HERE / script), *arguments], environment))
        return self.parts[-1]

    def _spawn(self, name: str, command: list[str], environment: dict[str, str]) -> subprocess.Popen[bytes]:
        with (self.folder / "logs" / f"{name}.log").open("a") as log:
            return subprocess.Popen(
                command,
                cwd=self.folder,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                pass_fds=self._lock,
            )
