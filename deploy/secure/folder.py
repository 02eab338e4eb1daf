"""The directory of `barnabas secure init`: the CA, a folder for each host, and the files for clients and Prometheus.

A node is part of the cluster while its folder has `server.properties`, and no file `removed`. `services.json` lists the
services, the timers, their users, and the controllers that have yet to join. All other files follow from these, so a
command that was interrupted can be repeated.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Final

import msgspec

from barnabas.deploy.secure import node_settings
from barnabas.deploy.secure.hosts import Host, parse_hosts
from barnabas.deploy.secure.node_settings import SETTINGS_FILE
from barnabas.deploy.secure.plan import BACKUP, FORWARDER, NOTIFY, REMOVED, ROLES, Growth, Login, Plan, Timers
from barnabas.deploy.secure.revocations import Revocations
from barnabas.deploy.secure.scraping import monitoring_files
from barnabas.deploy.secure.service_settings import of_forwarder, of_service, of_timers
from barnabas.deploy.secure.texts import service_text, settings_in, text_of, with_service_urls
from barnabas.local.secure.access import CLIENT_FILE, ClientAccess
from barnabas.local.secure.certificates import Authority
from barnabas.local.secure.files import new_password
from barnabas.local.secure.protection import AUTHORITY_FILE, NODE_FILE, write_secret
from barnabas.operations.errors import OperationError
from barnabas.protocol.types import random_uuid, uuid_text

SERVICE_FILE: Final = "service.pem"
"""The certificate of a service that is set up by hand."""
_SERVICES: Final = "services.json"


class _Services(msgspec.Struct, omit_defaults=True):
    hosts: dict[str, list[str]] = {}
    logins: dict[str, Login] = {}
    timers: Timers = Timers()
    growth: Growth | None = None
    last_removed_id: int = 0


class Folder:
    """Its methods raise OperationError or CertificateError."""

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._authority: Final = Authority(directory)
        self.client_file: Final = directory / CLIENT_FILE
        self.revocations: Final = Revocations(directory)
        self.changed: Final[dict[str, Path]] = {}
        """The hosts' folders in which this object has written, by name."""
        self.warnings: Final[list[str]] = []

    @classmethod
    def create(cls, directory: Path, plan: Plan, user: str, data_directory: str) -> Folder:
        """With the CA, the first user and all files. The directory must be empty."""
        if directory.exists() and any(directory.iterdir()):
            raise OperationError(f"{directory} is not empty: choose another --dir, or use `barnabas secure add`")
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        Authority.create(directory)
        folder, admin = cls(directory), Login(user, new_password())
        nodes = node_settings.of_first_nodes(
            plan,
            admin,
            cluster_id=_new_cluster_id(),
            data_directory=data_directory,
            metrics_password=new_password(),
        )
        for host, settings in nodes.items():
            folder._write_node(host, settings)
        write_secret(folder.client_file, folder._client_text(plan, admin))
        folder.write(plan)
        return folder

    def plan(self) -> Plan:
        nodes = self.nodes()
        controllers = [host for host, settings in nodes.items() if node_settings.is_controller(settings)]
        if not controllers or "ssl.keystore.location" not in nodes[controllers[0]]:
            raise OperationError(f"{self._directory} has no controller's {SETTINGS_FILE} from `barnabas secure init`")
        config_directory = Path(nodes[controllers[0]]["ssl.keystore.location"]).parent
        file = self._directory / _SERVICES
        try:
            services = msgspec.json.decode(_text(file) or "{}", type=_Services)
        except msgspec.DecodeError as error:
            raise OperationError(f"{file} is corrupt: {error}") from None
        brokers = [host for host in nodes if host not in controllers]
        return Plan(controllers, config_directory, brokers, *msgspec.structs.astuple(services))

    def write(self, plan: Plan) -> None:
        """Write what is missing or out of date. Certificates stay, and nodes' files change only with the quorum."""
        for node in (node for node in self.removed() if node.folder in {each.folder for each in plan.nodes}):
            raise OperationError(f"the removal of {node.name} is not complete: first run `barnabas secure deploy`")
        nodes = self.nodes()
        first, model = next((host, it) for host, it in nodes.items() if node_settings.is_controller(it))
        texts, variables = self._service_files(plan, nodes, model)
        self.save(plan)
        for (host, name), text in variables.items():
            self._put_new(host, name, text)
        for node in (each for each in plan.nodes if each not in nodes):
            self._put_new(node.folder, "server.env", _text(self.path_of(first.folder) / "server.env"))
            self._write_node(node, node_settings.of_later_broker(node, model))
            if names := node_settings.of_one_host(model, plan.config_directory):
                file = self.path_of(node.folder) / SETTINGS_FILE
                self.warnings.append(f"{file} follows that of {first.name}. Check for this host: {', '.join(names)}")
        has_new_quorum = plan.growth is not None or any(self.removed().values())
        for node, settings in self.nodes().items() if has_new_quorum else ():
            text = _text(self._directory / node.folder / SETTINGS_FILE)
            changes = node_settings.for_quorum(plan, node, settings)
            self._put(node.folder, SETTINGS_FILE, node_settings.changed_text(text, changes))
        for (host, role), text in texts.items():
            if role in ROLES and not (self._directory / host / f"{role}.pem").exists():
                self._put(host, f"{role}.pem", self._authority.issue_for_service([host]))
            self._put(host, f"{role}.properties", text)
        for node in plan.nodes:
            self._delete(node.folder, (f"{it}.properties" for it in (NOTIFY, BACKUP) if (node.folder, it) not in texts))
        for node in self.removed():
            parts = (f"{it}.{kind}" for it in ("server", FORWARDER, NOTIFY, BACKUP) for kind in ("properties", "env"))
            self.revocations.note(node.folder)
            self._delete(node.folder, (NODE_FILE, *parts))
        for name, text in monitoring_files(plan, self.nodes()).items():
            write_secret(self._directory / name, text)
        self._update_clients(plan, has_new_quorum=has_new_quorum)

    def begin_anew(self, admin: Login) -> None:
        """Make the nodes' files those of a new cluster, with the present controllers and users.

        It gets another id, so that no old host can join it, and no backup takes it for the old one.
        """
        self.write(self.plan())
        for node in self.removed():
            self.revocations.revoke(node.folder)
            self.forget(node)
        self.save(plan := replace(self.plan(), growth=None))
        changes = node_settings.for_new_cluster(
            plan, self.nodes(), admin, _new_cluster_id(), self.revocations.refused()
        )
        for node, own in changes.items():
            text = _text(self.path_of(node.folder) / SETTINGS_FILE)
            self._put(node.folder, SETTINGS_FILE, node_settings.changed_text(text, own))

    def _service_files(
        self, plan: Plan, nodes: Mapping[Host, Mapping[str, str]], model: Mapping[str, str]
    ) -> tuple[dict[tuple[str, str], str], dict[tuple[str, str], str]]:
        """The texts of the properties files by host and role, and of the new environment files by host and name."""
        texts, variables = dict[tuple[str, str], str](), dict[tuple[str, str], str]()
        for role, hosts in plan.services.items():
            for host in hosts:
                file = self._directory / host / f"{role}.properties"
                texts[host, role] = service_text(of_service(plan, role, host), _text(file), file)
        for node in plan.nodes:
            own = of_timers(plan, node, nodes.get(node, model))
            own |= {FORWARDER: of_forwarder(plan)} if node in plan.forwarders else {}
            for role, settings in own.items():
                file = self._directory / node.folder / f"{role}.properties"
                if not file.exists():  # it takes over the operator's own settings from another host
                    file = min(self._directory.glob(f"*/{file.name}"), default=file)
                    variables[node.folder, f"{role}.env"] = _text(file.with_suffix(".env"))
                texts[node.folder, role] = service_text(settings, _text(file), file)
        return texts, variables

    def _update_clients(self, plan: Plan, *, has_new_quorum: bool) -> None:
        for file in (self.client_file, *self._directory.glob("client-*.properties")):
            if plan.logins and file.exists():
                text = with_service_urls(_text(file), plan)
                servers = {"bootstrap.servers": plan.bootstrap} if has_new_quorum else {}
                write_secret(file, node_settings.changed_text(text, servers))

    def save(self, plan: Plan) -> None:
        """Only `services.json`."""
        hosts = {role: [*on] for role, on in plan.services.items()}
        services = _Services(hosts, {**plan.logins}, plan.timers, plan.growth, plan.last_removed_id)
        if services != _Services() or (self._directory / _SERVICES).exists():
            write_secret(self._directory / _SERVICES, msgspec.json.format(msgspec.json.encode(services)) + b"\n")

    def remove_node(self, node: Host, *, is_controller: bool) -> None:
        """`write` does the rest."""
        self._put(node.folder, REMOVED, f"{node.node_id} {node.address()} {'controller' * is_controller}\n")

    def removed(self) -> dict[Host, bool]:
        """The brokers that have yet to be stopped and unregistered, and whether each was a controller."""
        found = {}
        for file in sorted(self._directory.glob(f"*/{REMOVED}")):
            try:
                number, address, *roles = _text(file).split()
                found[replace(parse_hosts([address])[0], node_id=int(number))] = bool(roles)
            except ValueError:
                raise OperationError(f"{file} is corrupt: it needs the broker's id and address") from None
        return found

    def forget(self, node: Host) -> None:
        """The removed broker is unregistered."""
        folder = self._directory / node.folder
        if any(folder.glob("*.properties")):
            (folder / REMOVED).unlink()
        else:
            shutil.rmtree(folder)

    def path_of(self, name: str) -> Path:
        return self._directory / name

    def remove_service(self, role: str, host: str) -> None:
        folder = self._directory / host
        for name in (f"{role}.properties", f"{role}.pem"):
            (folder / name).unlink(missing_ok=True)
        if folder.is_dir() and {file.name for file in folder.iterdir()} <= {AUTHORITY_FILE}:
            shutil.rmtree(folder)

    def write_client(self, login: Login) -> Path:
        """The first user's file is `client_file`, which the other commands need."""
        file, plan = self._directory / f"client-{login.user}.properties", self.plan()
        if f'username="{login.user}"' in _text(self.client_file):
            file = self.client_file
        write_secret(file, with_service_urls(self._client_text(plan, login), plan))
        return file

    def renew(self, host: Host, *, for_service: bool) -> list[Path]:
        """Renew the host's certificates, each as the kind that it is. A host that has none gets a node's."""
        folder = self._directory / host.folder
        names = [name for name in (SERVICE_FILE, *(f"{role}.pem" for role in ROLES)) if (folder / name).exists()]
        if for_service:
            names = names or [SERVICE_FILE]
        elif not names or (folder / NODE_FILE).exists() or (folder / SETTINGS_FILE).exists():
            names.insert(0, NODE_FILE)
        if NODE_FILE in names:
            self.revocations.note(host.folder)
        for name in names:
            issue = self._authority.issue if name == NODE_FILE else self._authority.issue_for_service
            self._put(host.folder, name, issue([host.name]))
        return [folder / name for name in names]

    def _client_text(self, plan: Plan, login: Login) -> str:
        return ClientAccess(plan.bootstrap, login.user, login.password, self._authority.file).properties

    def nodes(self) -> dict[Host, dict[str, str]]:
        """The settings of each node of the cluster."""
        found = {}
        for file in self._directory.glob(f"*/{SETTINGS_FILE}"):
            if file.with_name(REMOVED).exists():
                continue
            settings = settings_in(_text(file), file)
            try:
                found[node_settings.host_of(settings)] = settings
            except (KeyError, ValueError):
                raise OperationError(
                    f"{file} needs node.id, and SASL_SSL://HOST:PORT in advertised.listeners"
                ) from None
        return dict(sorted(found.items(), key=lambda item: item[0].node_id))

    def _write_node(self, host: Host, settings: Mapping[str, str]) -> None:
        self._put(host.folder, NODE_FILE, self._authority.issue([host.name]))
        self._put(host.folder, SETTINGS_FILE, f"# {host.address()}, written by `barnabas secure`\n{text_of(settings)}")

    def _delete(self, folder_name: str, names: Iterable[str]) -> None:
        for file in filter(Path.exists, map(self.path_of(folder_name).joinpath, names)):
            file.unlink()
            self.changed[folder_name] = file.parent

    def _put_new(self, folder_name: str, name: str, text: str) -> None:
        if text and not (self.path_of(folder_name) / name).exists():
            self._put(folder_name, name, text)

    def _put(self, folder_name: str, name: str, text: str) -> None:
        folder = self._directory / folder_name
        folder.mkdir(mode=0o700, exist_ok=True)
        if not (folder / AUTHORITY_FILE).exists():
            write_secret(folder / AUTHORITY_FILE, self._authority.file.read_bytes())
            (folder / AUTHORITY_FILE).chmod(0o644)
        if _text(folder / name) != text:
            write_secret(folder / name, text)
            self.changed[folder_name] = folder


def _new_cluster_id() -> str:
    return uuid_text(random_uuid(os.urandom))


def _text(file: Path) -> str:
    """Empty if the file is missing."""
    try:
        return file.read_text("utf-8-sig")
    except FileNotFoundError:
        return ""
    except UnicodeDecodeError:
        raise OperationError(f"{file} is not UTF-8 text; save it as UTF-8") from None
