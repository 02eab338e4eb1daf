"""The parts that a host can run, and the text of their systemd units. Pure."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from barnabas.client.authentication.kafka_opts import as_option
from barnabas.client.authentication.token_endpoint import ALLOWED
from barnabas.deploy.secure.plan import FORWARDER, ROLES
from barnabas.deploy.secure.texts import settings_in
from barnabas.local.secure.protection import NODE_FILE
from barnabas.operations.errors import OperationError
from barnabas.runtime.settings.paths import NamedPath, Use, paths_in

NODE: Final = "server"
NOTIFY: Final = "notify"
BACKUP: Final = "backup"
TIMERS: Final = (NOTIFY, BACKUP)
PARTS: Final = (NODE, FORWARDER, *ROLES, *TIMERS)
NODE_USER: Final = "barnabas"
UNITS: Final = Path("/etc/systemd/system")

_HIDDEN: Final = ("/home", "/root", "/run/user", "/tmp", "/var/tmp")
"""ProtectHome and PrivateTmp hide these from the units."""
_PLAIN_PATH: Final = re.compile(r"/[\w./@+-]+")
_OAUTH_URLS: Final = ("sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.token.endpoint.url")


@dataclass(frozen=True, slots=True)
class Wanted:
    """A host's folder, and the installation of Barnabas that will run it."""

    folder: Path
    files: Mapping[str, bytes] = field(repr=False)
    """All files of the folder, by their relative paths."""
    templates: Mapping[str, str] = field(repr=False)
    config_directory: Path
    data_directories: Sequence[Path]
    program: Path
    version: str

    @property
    def parts(self) -> list[str]:
        return [part for part in PARTS if f"{part}.properties" in self.files]

    def settings(self, part: str) -> dict[str, str]:
        name = f"{part}.properties"
        return settings_in(self.files[name].decode(errors="replace"), self.folder / name)

    def paths(self, part: str) -> list[NamedPath]:
        return list(paths_in(self.settings(part)))

    def written_folders(self, part: str) -> list[Path]:
        """Those that the sandbox can open. The start-up checks report any other that the unit cannot write."""
        named = [each.written_folder for each in self.paths(part) if each.use is not Use.LOG_DIRECTORY]
        return _reachable([*(self.data_directories if part == NODE else ()), *filter(None, named)])


def service_of(part: str) -> str:
    return f"barnabas@{NODE}.service" if part == NODE else f"barnabas-{part}.service"


def unit_of(part: str) -> str:
    """The unit that is enabled and started."""
    return f"barnabas-{part}.timer" if part in TIMERS else service_of(part)


def file_of(unit: str) -> Path:
    return UNITS / unit.replace(f"@{NODE}", "@")


def stamp_of(config_directory: Path, part: str) -> Path:
    """The file exists once the part has been started on this host."""
    return config_directory / f".{part}.started"


def user_of(part: str) -> str:
    """A backup reads the node's data."""
    return NODE_USER if part in (NODE, BACKUP) else f"barnabas-{part}"


def certificate_of(part: str) -> str | None:
    """Only a part with a listener for other hosts has one."""
    return NODE_FILE if part == NODE else f"{part}.pem" if part in ROLES else None


def check_path(path: Path, what: str) -> None:
    """OperationError unless a unit can name and reach the path."""
    if not _PLAIN_PATH.fullmatch(str(path)):
        raise OperationError(
            f"{what} is {path}, but systemd's units need an absolute path of letters, digits and ./_@+-"
        )
    for hidden in filter(path.is_relative_to, _HIDDEN):
        raise OperationError(f"{what} is {path}, but the units cannot see {hidden}: use a place such as /opt or /srv")


def service_text(wanted: Wanted, part: str) -> str:
    """The template, with this host's places and with a sandbox that fits the settings."""
    places = {"/opt/barnabas/bin/barnabas": wanted.program, "/etc/barnabas": wanted.config_directory}
    template = wanted.templates[file_of(service_of(part)).name]
    text = re.sub("|".join(places), lambda found: str(places[found[0]]), template)
    state = [Path("/var/lib", name) for name in re.findall(r"^StateDirectory=(.*)", template, re.MULTILINE)]

    def elsewhere(paths: Iterable[Path]) -> list[str]:
        return [str(path) for path in paths if not any(map(path.is_relative_to, state))]

    written = elsewhere(wanted.written_folders(part))
    allowed = elsewhere(_reachable(each.path for each in wanted.paths(part) if each.use is Use.ALLOWED))
    lines = [
        *_line("ReadWritePaths", [*written, *(f"-{path}" for path in allowed)]),
        *_line("Environment", _allowed_urls(wanted.settings(part))),
    ]
    return text.replace("\n[Service]\n", "".join([*_line("RequiresMountsFor", written), "\n[Service]\n", *lines]))


def task_text(service: str, command: Sequence[str], output: Path, config_directory: Path, stage: Path | None) -> str:
    """A unit that runs the command once, with the user, the variables and the sandbox of this service.

    It sees the directory `stage` in place of the config directory.
    """
    text = re.sub(r"^(After|Wants|Exec\w+|Restart\w*|Watchdog\w+)=.*\n", "", service, flags=re.MULTILINE)
    text = text.replace("%i", NODE)
    if stage is not None:
        text = text.replace(f"EnvironmentFile=-{config_directory}/", f"EnvironmentFile=-{stage}/")
    lines = [
        "Type=oneshot",
        "TimeoutStartSec=infinity",
        f"ExecStart={shlex.join(command)}",
        f"StandardOutput=file:{output}",
        "StandardError=inherit",
        *([] if stage is None else [f"BindReadOnlyPaths={stage}:{config_directory}"]),
    ]
    return "\n".join([text, "[Service]", *lines, ""])


def _reachable(paths: Iterable[Path]) -> list[Path]:
    plain = (path for path in dict.fromkeys(paths) if _PLAIN_PATH.fullmatch(str(path)))
    return [path for path in plain if not any(map(path.is_relative_to, (*_HIDDEN, "/dev", "/proc")))]


def _line(name: str, values: Sequence[str]) -> list[str]:
    return [f"{name}={' '.join(values)}\n"] if values else []


def _allowed_urls(settings: Mapping[str, str]) -> list[str]:
    """Kafka's list of allowed URLs guards against settings that come over the network. Root has written these."""
    urls = {
        url for name, url in settings.items() if name.endswith(_OAUTH_URLS) and re.fullmatch(r"""[^\s"'\\$]+""", url)
    }
    option = as_option(ALLOWED, ",".join(sorted(urls))).replace("%", "%%")
    return [option] if urls else []
