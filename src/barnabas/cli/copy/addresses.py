"""Reads the URLs of a copy's two sides. Pure. No error quotes a URL, because that may have a password."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final, Literal
from urllib.parse import parse_qsl, unquote, urlsplit

from barnabas.cli.failures import UsageError

Side = Literal["source", "target"]

_KINDS: Final[Mapping[Side, tuple[str, ...]]] = {
    "source": ("postgresql", "mysql", "mariadb"),
    "target": ("postgresql", "mysql", "mariadb", "sqlite", "clickhouse", "iceberg", "iceberg+https", "iceberg+http"),
}
_ON_DISK: Final = ("sqlite", "iceberg")
_SECRET: Final = re.compile(r"password|secret|token|credential|salt|jaas|[.-]key$|\.header\.", re.IGNORECASE)
_PASSWORD: Final = re.compile(r"://[^:/]*:.+@|(password|pwd|secret|token)=[^&;]", re.IGNORECASE | re.DOTALL)
_PLACEHOLDER: Final = re.compile(r"\$\{[^}]*\}")


def is_secret(setting: str) -> bool:
    return _SECRET.search(setting) is not None


def has_password(value: str) -> bool:
    """As the URL of a catalog's database may. A placeholder only says where the worker finds one."""
    return _PASSWORD.search(_PLACEHOLDER.sub("", value)) is not None


def password_variable(side: Side) -> str:
    return f"BARNABAS_{side.upper()}_PASSWORD"


@dataclass(frozen=True)
class Address:
    side: Side
    kind: str
    host: str
    port: int | None
    user: str
    path: str
    """A database, a catalog's path, or a file or folder of the worker's."""
    options: Mapping[str, str]

    @property
    def authority(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{host}:{self.port}" if self.port else host

    @property
    def needs_password(self) -> bool:
        return bool(self.user) if self.kind.startswith("iceberg+") else self.kind not in _ON_DISK

    def settings(self, names: Mapping[str, str]) -> dict[str, str]:
        """The options under the names that a connector has for them."""
        self.allow(names)
        return {names[option]: value for option, value in self.options.items()}

    def allow(self, options: Collection[str]) -> None:
        if others := self.options.keys() - set(options):
            known = f"only {', '.join(options)}" if options else "no options"
            raise UsageError(f"the {self.side}'s URL takes {known}, not {min(others)}; --{self.side}-set sets the rest")


def parse(side: Side, url: str) -> Address:
    expected = f"the {side} is a URL such as postgresql://user@host/database, of {', '.join(_KINDS[side])}"
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        raise UsageError(expected) from None
    kind = "postgresql" if parts.scheme == "postgres" else parts.scheme
    options = dict(parse_qsl(parts.query, keep_blank_values=True))
    if kind not in _KINDS[side] or parts.fragment or (parts.netloc and "@" in parts.path + "".join(options)):
        raise UsageError(expected)
    if parts.password is not None or any(map(is_secret, options)):
        raise UsageError(f"other users can see a command's arguments: put the password in {password_variable(side)}")
    if any(map(has_password, options.values())):
        raise UsageError(
            "other users can see a command's arguments: in an option, write a placeholder for the password "
            "that the worker can fill, such as ${env:DB_PASSWORD}"
        )
    path = unquote(parts.path)
    if kind in _ON_DISK:
        if parts.netloc or not path.startswith("/"):
            raise UsageError(f"give the whole path on the worker's machine, as in {kind}:///data/shop")
    elif not parts.hostname or not ((path := path.removeprefix("/")) or kind.startswith("iceberg+")):
        raise UsageError(f"the {side} needs a host and a database, as in {kind}://user@host/shop")
    return Address(side, kind, parts.hostname or "", port, unquote(parts.username or ""), path, options)
