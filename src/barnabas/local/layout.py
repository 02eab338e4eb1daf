"""The files of a development cluster, and the content of `cluster.json`.

Brokers are numbered from 1, and their ports count up from the base port. Controllers are numbered from 101, and their
ports count up from the base port + 100. Services are numbered from 201, and their ports count down from the base
port + 199. Each HTTP port is another 200 higher. With `--host`, brokers also listen on ports from the base port + 50.
The controllers' addresses are part of the metadata log, so a directory keeps the shape and the ports it was created
with.
"""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path

from barnabas.local.errors import LayoutError
from barnabas.local.secure.access import ClientAccess
from barnabas.local.secure.protection import client_listeners, local_protection
from barnabas.local.services import SERVICES
from barnabas.local.services.service import Service, Site
from barnabas.local.services.sql import STATE_FOLDER
from barnabas.protocol.types import parse_uuid, uuid_text

SECURITY_FOLDER = "secure"
BUCKET_FOLDER = "remote-storage"
BUCKET_SETTING = "barnabas.remote.storage.url"
WRITE_CACHING = {"barnabas.log.write.caching": "true"}
"""For a cluster whose data is thrown away."""
DEFAULT_NAME = ".barnabas"
HOST = "127.0.0.1"
CONTROLLER_OFFSET = 100
HTTP_OFFSET = 200
HOST_OFFSET = 50
SERVICE_OFFSET = 200
MAX_NODES = 100
_BUCKETS_MARK = ".barnabas"
"""Every bucket in a folder has this folder, and a folder of the user's with the same name does not."""


@dataclass(frozen=True, slots=True)
class NodeSpec:
    """One node: its identity, its addresses (host:port) and its files."""

    id: int
    role: str
    port: int
    directory: Path
    service: Service | None = None
    """None for a broker or a controller."""

    @property
    def name(self) -> str:
        return f"{self.role}-{self.id}"

    @property
    def listener(self) -> str:
        return f"{HOST}:{self.port}"

    @property
    def http_port(self) -> int:
        return self.port + HTTP_OFFSET

    @property
    def http(self) -> str:
        return f"{HOST}:{self.http_port}"

    @property
    def config_file(self) -> Path:
        return self.directory / f"{self.role}.properties"

    @property
    def data_directory(self) -> Path:
        return self.directory / "data" if self.service is None else self.directory

    @property
    def log_file(self) -> Path:
        return self.directory / f"{self.name}.log"

    @property
    def enrolled_file(self) -> Path:
        """It exists once this run has created the service's user."""
        return self.directory / "enrolled"

    def is_called(self, name: str) -> bool:
        """A service also goes by its name or role alone."""
        return name in (str(self.id), self.name) or (self.service is not None and self.service.is_called(name))


@dataclass(frozen=True, slots=True)
class Identity:
    """The identity of the cluster: its id, the controllers' directory ids, and whether all were formatted once."""

    cluster_id: str
    voters: dict[int, bytes]
    formatted: bool


@dataclass(frozen=True, slots=True)
class Layout:
    """A cluster under `directory`: what `barnabas dev` was asked for."""

    directory: Path
    controllers: int = 3
    brokers: int = 3
    base_port: int = 9092
    overrides: tuple[str, ...] = ()
    """`NAME=VALUE` for every node, or `SERVICE:NAME=VALUE` for one service."""
    secure: bool = False
    """Whether all connections are encrypted, and clients log in with a password."""
    host: str | None = None
    """The name by which containers and other machines reach this machine. None if they may not connect."""
    services: tuple[str, ...] = ()
    """The names of the services that run beside the cluster."""
    tiered: bool = False
    """Whether topics can be tiered, to a folder in the directory."""
    least_permissions: bool = False
    """Whether the services' users may use only their own topics and groups."""
    nodes: tuple[NodeSpec, ...] = field(init=False)
    """The controllers, then the brokers."""

    def __post_init__(self) -> None:
        if not 1 <= self.controllers < MAX_NODES or not 1 <= self.brokers < MAX_NODES:
            raise LayoutError(f"a cluster has 1 to {MAX_NODES - 1} controllers and the same number of brokers")
        if unknown := [name for name in self.services if name not in SERVICES]:
            raise LayoutError(f"there is no service {unknown[0]!r}, only {', '.join(SERVICES)}")
        offsets = [spec.port - self.base_port for spec in self.service_nodes]
        if any(offset < CONTROLLER_OFFSET + self.controllers for offset in offsets):
            raise LayoutError(f"these services leave ports for {min(offsets) - CONTROLLER_OFFSET} controllers at most")
        highest = max([CONTROLLER_OFFSET + self.controllers, *offsets]) + HTTP_OFFSET
        if self.base_port < 1 or self.base_port + highest > 65535:
            raise LayoutError(f"base port {self.base_port} does not leave room for ports up to base port + {highest}")
        if self.host is not None and (self.secure or self.brokers > CONTROLLER_OFFSET - HOST_OFFSET):
            raise LayoutError("--host needs a cluster without --secure, and of at most 50 brokers")
        if self.least_permissions and not self.secure:
            raise LayoutError("--least-permissions needs --secure")
        if why := why_unfit(self.directory):
            raise LayoutError(f"{why}: choose another --dir")
        self._check_overrides()
        specs = [self._spec("controller", i) for i in range(self.controllers)]
        specs += [self._spec("broker", i) for i in range(self.brokers)]
        object.__setattr__(self, "nodes", tuple(specs))

    def _check_overrides(self) -> None:
        for override in self.overrides:
            if (target := _target_of(override)) is None:
                continue
            named = override.partition("=")[0]
            service = next((each for each in SERVICES.values() if each.is_called(target)), None)
            if service is None:
                raise LayoutError(f"--override {named}: there is no service {target!r}, only {', '.join(SERVICES)}")
            if service.name not in self.services:
                raise LayoutError(f"--override {named}: it needs --with {service.name}, or --all")
            if named.partition(":")[2].strip() in ("listeners", "http.listener"):
                raise LayoutError(f"--override {named}: --base-port chooses the ports of the services")

    @property
    def node_overrides(self) -> tuple[str, ...]:
        """The overrides for brokers and controllers."""
        return tuple(each for each in self.overrides if _target_of(each) is None)

    def settings_for(self, service: Service) -> dict[str, str]:
        """The overrides for one service, by name."""
        own = (each.partition(":")[2] for each in self.overrides if service.is_called(_target_of(each) or ""))
        return {name.strip(): value.strip() for name, _, value in (each.partition("=") for each in own)}

    def _spec(self, role: str, index: int) -> NodeSpec:
        offset = CONTROLLER_OFFSET if role == "controller" else 0
        node_id = offset + index + 1
        return NodeSpec(node_id, role, self.base_port + offset + index, self.directory / f"{role}-{node_id}")

    def _service_spec(self, service: Service) -> NodeSpec:
        node_id, port = SERVICE_OFFSET + service.number, self.base_port + SERVICE_OFFSET - service.number
        return NodeSpec(node_id, service.role, port, self.directory / f"{service.role}-{node_id}", service)

    @property
    def service_nodes(self) -> tuple[NodeSpec, ...]:
        """The processes of the services."""
        return tuple(self._service_spec(service) for service in self._services)

    @property
    def _services(self) -> list[Service]:
        return [service for name, service in SERVICES.items() if name in self.services]

    @property
    def processes(self) -> tuple[NodeSpec, ...]:
        """Everything that runs."""
        return (*self.nodes, *self.service_nodes)

    def to_json(self) -> str:
        """The layout as an argument for another process. It lacks the overrides, which may be secret."""
        shape = [self.controllers, self.brokers, self.base_port, self.secure, self.host, self.services]
        return json.dumps([str(self.directory), *shape, self.tiered, self.least_permissions])

    @classmethod
    def from_json(cls, text: str, overrides: tuple[str, ...] = ()) -> Layout:
        """The reverse of `to_json`."""
        directory, controllers, brokers, base_port, secure, host, services, *flags = json.loads(text)
        return cls(Path(directory), controllers, brokers, base_port, overrides, secure, host, tuple(services), *flags)

    def of(self, role: str) -> list[NodeSpec]:
        """The nodes of one role, in order of their ids."""
        return [node for node in self.nodes if node.role == role]

    @property
    def bootstrap(self) -> str:
        """Addresses of all brokers, in the format of `bootstrap.servers`."""
        return ",".join(node.listener for node in self.of("broker"))

    @property
    def bootstrap_elsewhere(self) -> str:
        """The same for containers and other machines."""
        return ",".join(f"{self.host}:{node.port + HOST_OFFSET}" for node in self.of("broker"))

    def url(self, service: Service, host: str = HOST) -> str:
        """The service's URL, by default for clients on this machine."""
        return f"{'https' if self.secure else 'http'}://{host}:{self._service_spec(service).port}"

    @property
    def urls(self) -> dict[str, str]:
        """The URLs of the services, by name."""
        return {service.name: self.url(service) for service in self._services}

    @property
    def service_lines(self) -> list[str]:
        """The lines that tell people the URLs of the services."""
        lines = []
        for service in self._services:
            lines.append(f"{service.url_setting}={self.url(service)}")
            if (host := self._host_of(service)) is not None:
                lines.append(f"from elsewhere: {service.url_setting}={self.url(service, host)}")
        if self.bucket_url is not None:
            lines.append(f"{BUCKET_SETTING}={self.bucket_url}")
        return lines

    @property
    def bucket_url(self) -> str | None:
        """Where tiered topics keep their old records, unless an override names another bucket."""
        is_replaced = any(each.startswith(BUCKET_SETTING) for each in self.overrides)
        has_folder = self.tiered or _has_bucket(self.directory)
        return (self.directory.absolute() / BUCKET_FOLDER).as_uri() if has_folder and not is_replaced else None

    def _host_of(self, service: Service) -> str | None:
        return self.host if service.is_for_clients else None

    @property
    def cluster_file(self) -> Path:
        return self.directory / "cluster.json"

    @property
    def identity_file(self) -> Path:
        return self.directory / "dev.json"

    @property
    def security_directory(self) -> Path:
        """Certificates, the first user's password and a file for clients, if the cluster is secure."""
        return self.directory / SECURITY_FOLDER

    def properties(self, node: NodeSpec) -> dict[str, str]:
        """The node's configuration under Kafka's names."""
        replicas = min(3, self.brokers)
        shared = {
            "process.roles": node.role,
            "node.id": str(node.id),
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.bootstrap.servers": ",".join(c.listener for c in self.of("controller")),
            **self._protection(node),
            "http.listener": node.http,
            "log.dirs": str(node.data_directory),
            "default.replication.factor": str(replicas),
        }
        if node.role == "controller":
            return {
                **shared,
                "listeners": f"CONTROLLER://{node.listener}",
                "barnabas.auto.rejoin": "true",
                "min.insync.replicas": str(max(1, replicas - 1)),
            }
        return {
            **shared,
            "listeners": client_listeners(node.listener, secure=self.secure),
            **self._elsewhere(node),
            **self._for_services(),
            **bucket_settings(self.directory, self.tiered),
            "barnabas.test.controls": "true",
            "barnabas.delayed.forwarder.enable": "true",
            "offsets.topic.replication.factor": str(replicas),
            "transaction.state.log.replication.factor": str(replicas),
            "transaction.state.log.min.isr": str(max(1, replicas - 1)),
            "group.initial.rebalance.delay.ms": "0",
        }

    def _elsewhere(self, node: NodeSpec) -> dict[str, str]:
        if self.host is None:
            return {}
        port = node.port + HOST_OFFSET
        return {
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT",
            "listeners": f"PLAINTEXT://{node.listener},HOST://0.0.0.0:{port}",
            "advertised.listeners": f"PLAINTEXT://{node.listener},HOST://{self.host}:{port}",
        }

    def _for_services(self) -> dict[str, str]:
        settings: dict[str, str] = {}
        for service in self._services:
            settings |= service.broker_settings(self.url(service), self.security_directory if self.secure else None)
        return settings

    def _protection(self, node: NodeSpec) -> dict[str, str]:
        if not self.secure:
            return {"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"}
        return local_protection(self.security_directory, node.role)

    def write_properties(self) -> None:
        """Write every node's configuration file. The files are rewritten at each start."""
        for node in self.nodes:
            node.directory.mkdir(parents=True, exist_ok=True)
            _write_settings(node, self.properties(node))

    def write_service_properties(self, access: ClientAccess | None) -> None:
        """The same for the services. `access` has the settings for clients of a secure cluster."""
        for service in self._services:
            node = self._service_spec(service)
            listener = self.url(service, HOST if self._host_of(service) is None else "0.0.0.0")
            given = self.settings_for(service)
            site = Site(listener, self.bootstrap, self.urls, self.directory, self.security_directory, access, given)
            settings = service.settings(site)
            node.directory.mkdir(mode=0o700, exist_ok=True)
            _write_settings(node, {**settings, "http.listener": node.http})
            node.enrolled_file.unlink(missing_ok=True)
            node.config_file.chmod(0o600)  # in a secure cluster, the settings contain a password

    def remember(self, new_uuid: Callable[[], bytes]) -> Identity:
        """The cluster's identity, which is kept in the directory. `new_uuid` generates it for a new directory.

        Raises:
            LayoutError: the directory holds a cluster with a different shape or different ports.
        """
        shape = {"controllers": self.controllers, "brokers": self.brokers, "base_port": self.base_port}
        if self.secure:
            shape["secure"] = True  # the first user is in the metadata from the start
        try:
            kept = json.loads(self.identity_file.read_text(encoding="utf-8"))
        except FileNotFoundError:
            voters = {str(node.id): uuid_text(new_uuid()) for node in self.of("controller")}
            kept = {"shape": shape, "cluster_id": uuid_text(new_uuid()), "voters": voters, "formatted": False}
            self.directory.mkdir(parents=True, exist_ok=True)
            write_whole(self.identity_file, json.dumps(kept) + "\n")
        if kept["shape"] != shape:
            was = kept["shape"]
            secure = " --secure" if "secure" in was else ", without --secure" if self.secure else ""
            raise LayoutError(
                f"{self.directory} holds a cluster made with --controllers {was['controllers']} "
                f"--brokers {was['brokers']} --base-port {was['base_port']}{secure}; "
                "use those options, choose another --dir, or start over with --fresh"
            )
        directories = {int(node): parse_uuid(text) for node, text in kept["voters"].items()}
        return Identity(kept["cluster_id"], directories, kept["formatted"])

    def forget(self) -> None:
        """Delete the cluster in the directory, whatever its shape. Certificates and unrelated files stay."""
        try:
            was = json.loads(self.identity_file.read_text(encoding="utf-8"))["shape"]
        except FileNotFoundError:
            return
        layout = Layout(self.directory, was["controllers"], was["brokers"], was["base_port"])
        for node in (*layout.nodes, *map(layout._service_spec, SERVICES.values())):
            shutil.rmtree(node.directory, ignore_errors=True)
        shutil.rmtree(self.directory / STATE_FOLDER, ignore_errors=True)
        if _has_bucket(self.directory):
            shutil.rmtree(self.directory / BUCKET_FOLDER)
        self.cluster_file.unlink(missing_ok=True)
        self.identity_file.unlink()

    def missing(self) -> list[NodeSpec]:
        """The nodes that have no data yet."""
        return [node for node in self.nodes if not node.data_directory.exists()]

    def take_back(self, made: Iterable[NodeSpec], *, with_bucket: bool = False) -> None:
        """Undo a failed first start. Deletes only the files that it created, and keeps the nodes' logs."""
        for node in made:
            shutil.rmtree(node.data_directory, ignore_errors=True)
        if with_bucket:
            shutil.rmtree(self.directory / BUCKET_FOLDER, ignore_errors=True)
        self.cluster_file.unlink(missing_ok=True)
        self.identity_file.unlink(missing_ok=True)

    def remember_formatted(self) -> None:
        """Never format a controller's directory again, because a voter that lost its data must not vote."""
        kept = json.loads(self.identity_file.read_text(encoding="utf-8"))
        write_whole(self.identity_file, json.dumps({**kept, "formatted": True}) + "\n")

    def write_cluster_file(self, pids: dict[int, int | None]) -> None:
        """Write cluster.json; `pids` maps node ids to process ids (None: not running)."""
        nodes = [
            {
                "id": node.id,
                "role": node.role,
                "pid": pids.get(node.id),
                "listener": node.listener,
                "http": node.http,
                "dir": str(node.data_directory),
                "log": str(node.log_file),
            }
            for node in self.processes
        ]
        cluster: dict[str, object] = {"bootstrap": self.bootstrap, "secure": self.secure, "nodes": nodes}
        cluster |= {service.url_setting: self.url(service) for service in self._services}
        if self.bucket_url is not None:
            cluster[BUCKET_SETTING] = self.bucket_url
        write_whole(self.cluster_file, json.dumps(cluster, indent=1) + "\n")


def why_unfit(path: Path) -> str | None:
    """Settings such as `log.dirs` are lists in a properties file. A node would read this path as other ones."""
    sign = next((sign for sign in ",\\\n\r" if sign in str(path)), None)
    return sign and f"the path {path} has a {sign!r}, which a node's list of folders cannot hold"


def _target_of(override: str) -> str | None:
    name, equals, _ = override.partition("=")
    return name.partition(":")[0] if equals and ":" in name else None


def bucket_settings(directory: Path, tiered: bool) -> dict[str, str]:
    """The brokers' settings for a bucket in the cluster's directory. A cluster that has had one keeps it, because its
    brokers could not start without it.
    """
    if not tiered and not _has_bucket(directory):
        return {}
    (directory / BUCKET_FOLDER / _BUCKETS_MARK).mkdir(parents=True, exist_ok=True)
    return {
        BUCKET_SETTING: (directory.absolute() / BUCKET_FOLDER).as_uri(),
        "remote.log.manager.task.interval.ms": "1000",
    }


def _has_bucket(directory: Path) -> bool:
    return (directory / BUCKET_FOLDER / _BUCKETS_MARK).is_dir()


def make_directory(directory: Path) -> None:
    """Create the cluster's directory if it is missing, and make git ignore it.

    An existing directory may be part of a project, so its git settings are left alone.
    """
    try:
        directory.mkdir(parents=True)
    except FileExistsError:
        if directory.name != DEFAULT_NAME or (directory / ".gitignore").exists():
            return
    write_whole(directory / ".gitignore", "# Made by barnabas dev.\n*\n")


def _write_settings(node: NodeSpec, settings: dict[str, str]) -> None:
    lines = [f"# {node.name} of the development cluster; written at each start of `barnabas dev`"]
    lines += [f"{name}={value}" for name, value in settings.items()]
    write_whole(node.config_file, "\n".join(lines) + "\n")


def write_whole(path: Path, text: str) -> None:
    """Replace a file atomically. Any OSError names the path, even for a full disk."""
    scratch = path.with_name(path.name + ".tmp")
    try:
        scratch.write_text(text, encoding="utf-8")
        os.replace(scratch, path)
    except OSError as error:
        scratch.unlink(missing_ok=True)
        raise OSError(error.errno, error.strerror, str(path)) from None
