"""Takes the place of testcontainers' Kafka in tests, without containers: only the import changes.

from barnabas.testing.containers import KafkaContainer  # was: from testcontainers.kafka import KafkaContainer

with KafkaContainer() as kafka:
    producer = Producer({"bootstrap.servers": kafka.get_bootstrap_server()})
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace, TracebackType
from typing import Any, Final, NamedTuple, Self

from barnabas.local.in_thread import embedded
from barnabas.testing import schema_registry
from barnabas.testing.container_settings import HOST, container_settings, on_this_machine
from barnabas.testing.errors import ClusterError

kafka_config: Final = SimpleNamespace(limit_broker_to_first_host=False)
"""As in testcontainers. The broker here has only one address anyway."""

_ADDRESS_OPTIONS: Final = ("--bootstrap-server", "--broker-list")
_INNER_PORT: Final = 9092
"""The port of testcontainers' listener for brokers, which needs no login."""


class ExecResult(NamedTuple):
    """The result of `exec`. `output` has both streams."""

    exit_code: int
    output: bytes


class KafkaContainer:
    """One broker in this process, whatever the image. Options that only Docker understands have no effect."""

    def __init__(
        self,
        image: str = "confluentinc/cp-kafka:7.6.0",
        port: int = 9093,
        wait_strategy_check_string: str = "",
        listener_name: str = "PLAINTEXT",
        security_protocol: str = "PLAINTEXT",
        *,
        env: Mapping[str, Any] | None = None,
        name: str | None = None,
        ports: Iterable[int | str] | None = None,
        volumes: Iterable[Sequence[str]] | None = None,
        network: object = None,
        **for_docker: Any,
    ) -> None:
        self.image = image
        self.port = port
        self.listener_name = listener_name
        self.security_protocol = security_protocol
        self.cluster_id: str | None = None
        self.kraft_enabled = False
        self.env: dict[str, Any] = dict(env or {})
        self.ports: dict[str, int | None] = {}
        self.volumes: dict[str, dict[str, str]] = {}
        self._name = name
        self._broker: WrappedContainer | None = None
        self._last_port: int | None = None
        self.with_exposed_ports(port, *(ports or ()))
        for volume in volumes or ():
            self.with_volume_mapping(*volume)
        if network is not None:
            self.with_network(network)

    # Before the start

    def with_env(self, key: str, value: Any) -> Self:
        """Give a setting as Kafka's images take it: `with_env("KAFKA_NUM_PARTITIONS", "3")`."""
        self.env[key] = value
        return self

    def with_envs(self, **variables: Any) -> Self:
        """Like `with_env`, for several variables."""
        self.env.update(variables)
        return self

    def with_env_file(self, env_file: str | os.PathLike[str]) -> Self:
        """Like `with_env`, for the NAME=value lines of a file."""
        for line in Path(env_file).read_text(encoding="utf-8").splitlines():
            name, equals, value = line.strip().removeprefix("export ").partition("=")
            if equals and not name.startswith("#"):
                self.with_env(name.strip(), " ".join(shlex.split(value, comments=True)))
        return self

    def with_bind_ports(self, container: int | str, host: int | str | None = None) -> Self:
        """Choose the port on 127.0.0.1 for the container's `port`."""
        self.ports[_port_text(container)] = int(_port_text(host)) if host else None
        return self

    def with_exposed_ports(self, *ports: int | str) -> Self:
        """Let the system choose the port on 127.0.0.1 for these."""
        self.ports |= dict.fromkeys(map(_port_text, ports))
        return self

    def with_volume_mapping(self, host: str | os.PathLike[str], container: str, mode: str = "ro") -> Self:
        """Let settings name these files, such as keystores, by their path in the container."""
        self.volumes[str(host)] = {"bind": container, "mode": mode}
        return self

    def with_name(self, name: str) -> Self:
        """Set the name that `get_wrapped_container()` has."""
        self._name = name
        return self

    def with_cluster_id(self, cluster_id: str) -> Self:
        """Set the cluster's id."""
        self.cluster_id = cluster_id
        return self

    def with_kraft(self) -> Self:
        """KRaft is the only mode."""
        self.kraft_enabled = True
        return self

    def with_network(self, network: object) -> Self:
        """Warns, because the broker is in no network of Docker's."""
        warnings.warn("the broker listens on 127.0.0.1, so other containers cannot reach it", stacklevel=2)
        return self

    def _for_docker(self, *arguments: Any, **named: Any) -> Self:
        """Has no effect without a container. `start` always waits until the broker is ready."""
        return self

    with_network_aliases = with_kwargs = with_command = with_tmpfs_mount = _for_docker
    maybe_emulate_amd64 = waiting_for = _for_docker

    # Starting and stopping

    def start(self, timeout: float = 30) -> Self:
        """Start the broker. Returns when it is ready."""
        if self._broker is None:
            broker = WrappedContainer(self)
            try:
                broker.start()
            except BaseException:
                broker.remove()
                raise
            self._broker = broker
        return self

    def stop(self, force: bool = True, delete_volume: bool = True) -> None:
        """Stop the broker, and delete its data."""
        broker, self._broker = self._broker, None
        if broker is not None:
            self._last_port = broker.port
            broker.remove()

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        self.stop()

    # While it runs

    def get_wrapped_container(self) -> WrappedContainer:
        """The object that can stop and start the broker without deleting its data."""
        if self._broker is None:
            raise ClusterError("the container is not started: call start(), or use it in a `with` block")
        return self._broker

    def get_bootstrap_server(self) -> str:
        """The address for `bootstrap.servers`. After `stop`, it is the one that the broker had."""
        return f"{HOST}:{self._port()}"

    def _port(self) -> int:
        if self._broker is None and self._last_port is not None:
            return self._last_port
        return self.get_wrapped_container().port

    def get_container_host_ip(self) -> str:
        """The broker's host."""
        return HOST

    def get_exposed_port(self, port: int | str) -> int:
        """The broker's port, whatever port inside the container is asked for."""
        return self._port()

    def get_container_id(self) -> str:
        """An id that differs between containers."""
        return self.get_wrapped_container().id

    def get_logs(self) -> tuple[bytes, bytes]:
        """A line for each start and stop. The broker's own events go to the logger `barnabas`."""
        return self.get_wrapped_container().logs(), b""

    @property
    def status(self) -> str:
        """One of "not_started", "running" and "exited"."""
        return "not_started" if self._broker is None else self._broker.status

    def reload(self) -> None:
        """`status` is always up to date."""

    def exec(self, command: str | Sequence[str]) -> ExecResult:
        """Run one of Kafka's tools, such as `kafka-topics`, against this broker. Other programs are refused."""
        words = shlex.split(command) if isinstance(command, str) else list(command)
        if len(words) == 3 and Path(words[0]).name in ("sh", "bash") and words[1] == "-c":
            words = shlex.split(words[2])
        tool = Path(words[0]).name.removesuffix(".sh") if words else ""
        if not tool.startswith("kafka-") or any(re.fullmatch(r"[|&;<>]+", word) for word in words):
            raise ClusterError(f"there is no container to run {command!r} in: only one of Kafka's tools can run")
        words = [self._from_outside(before, word) for before, word in zip(["", *words], words, strict=False)]
        done = subprocess.run(
            [sys.executable, "-m", "barnabas.cli.kafka_tools", f"{tool}.sh", *words[1:]],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env={**os.environ, "BARNABAS_BOOTSTRAP": self.get_bootstrap_server()},
            check=False,
        )
        return ExecResult(done.returncode, done.stdout)

    def _from_outside(self, before: str, word: str) -> str:
        """A word of a command, with this machine's address or path in place of the container's."""
        option, equals, value = word.partition("=") if word.startswith("--") else ("", "", word)
        if (option or before) in _ADDRESS_OPTIONS and ":" in value:  # --broker-list may also have ids
            is_inner = value.endswith(f":{_INNER_PORT}") and self.port != _INNER_PORT
            value = self.get_wrapped_container().inner_address if is_inner else self.get_bootstrap_server()
        return option + equals + on_this_machine(value, self._mounts())

    def _mounts(self) -> dict[str, str]:
        """The path on this machine for each path in the container."""
        return {mount["bind"]: path for path, mount in self.volumes.items()}

    def _host_port(self) -> int:
        """The port that the user chose for clients, or 0. Many tests bind 9092, although the container's is 9093."""
        return self.ports.get(str(self.port)) or self.ports.get("9092") or 0


class WrappedContainer:
    """The broker as Docker's `Container` shows it. Its port and its data outlast `stop`."""

    def __init__(self, owner: KafkaContainer) -> None:
        self.id: Final = os.urandom(32).hex()
        self.short_id: Final = self.id[:12]
        self.name: Final = owner._name or f"barnabas-{self.short_id}"
        self.port = owner._host_port()
        self.inner_address = ""
        """The address of the listener for brokers."""
        self.status = "created"
        self._owner: Final = owner
        self._directory: Final = tempfile.TemporaryDirectory(prefix="barnabas-")
        self._running: Final = ExitStack()
        self._lines: Final[list[str]] = []

    def start(self) -> None:
        """Start the broker, unless it runs."""
        if self.status == "running":
            return
        owner = self._owner
        volumes = owner._mounts()
        settings = container_settings(owner.env, volumes, owner.listener_name, owner.security_protocol, self.port)
        nodes = embedded(
            directory=self._directory.name,
            port=self.port,
            overrides=settings.of_both,
            broker_overrides=settings.of_broker,
            cluster_id=owner.cluster_id or settings.cluster_id,
            is_scratch=True,
        )
        address, _, self.inner_address = self._running.enter_context(nodes).bootstrap.partition(",")
        self.port, self.status = int(address.rpartition(":")[2]), "running"
        # Tests wait for these words of Kafka's and Redpanda's.
        node = settings.of_broker["node.id"]
        self._lines.append(f"[KafkaServer id={node}] started: Kafka Server started. Started Kafka API server")

    def stop(self, timeout: float | None = None) -> None:
        """Stop the broker cleanly."""
        if self.status == "running":
            self.status = "exited"
            self._running.close()
            self._lines.append("shut down completed")

    def restart(self, timeout: float | None = None) -> None:
        """Stop the broker, and start it again."""
        self.stop()
        self.start()

    def kill(self, signal: object = None) -> None:
        """Refused, because the broker has no process of its own."""
        raise ClusterError("a broker in this process cannot be killed or paused: use barnabas.testing.cluster()")

    pause = kill

    def remove(self, **for_docker: Any) -> None:
        """Stop the broker, and delete its data."""
        with self._directory:
            self.stop()

    def reload(self) -> None:
        """`status` is always up to date."""

    def logs(self, stdout: bool = True, **for_docker: Any) -> bytes:
        """A line for each start and stop."""
        return "".join(f"{line}\n" for line in self._lines if stdout).encode()


class RedpandaContainer(KafkaContainer):
    """The same under the name of Redpanda's container. Its schema registry needs `barnabas[registry]`."""

    def __init__(
        self, image: str = "docker.redpanda.com/redpandadata/redpanda:v23.1.13", port: int = 9092, **named: Any
    ) -> None:
        super().__init__(image, port, **named)
        self.redpanda_port = port
        self.schema_registry_port = 8081
        self._registry: Final = ExitStack()
        self._registry_url: str | None = None

    def start(self, timeout: float = 10) -> Self:
        """Start the broker, and the registry too if its port was chosen. Otherwise that starts on first use."""
        super().start(timeout)
        try:
            if self.ports.get(str(self.schema_registry_port)):
                self.get_schema_registry_address()
        except BaseException:
            self.stop()
            raise
        return self

    def stop(self, force: bool = True, delete_volume: bool = True) -> None:
        """Stop the registry and the broker, and delete their data."""
        self._registry_url = None
        try:
            self._registry.close()
        finally:
            super().stop(force, delete_volume)

    def get_schema_registry_address(self) -> str:
        """The registry's URL."""
        if self._registry_url is None:
            port = self.ports.get(str(self.schema_registry_port)) or 0
            self._registry_url = self._registry.enter_context(schema_registry(self.get_bootstrap_server(), port=port))
        return self._registry_url

    def get_exposed_port(self, port: int | str) -> int:
        """The port of the registry, if that is asked for, and otherwise the broker's."""
        if _port_text(port) == str(self.schema_registry_port):
            return int(self.get_schema_registry_address().rpartition(":")[2])
        return super().get_exposed_port(port)


def _port_text(port: int | str) -> str:
    """The number in 9093 or "9093/tcp", as text."""
    return str(port).partition("/")[0]
