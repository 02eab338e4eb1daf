"""The rules for every HTTP request to a service: its Host, its Origin, its route, wrong passwords. No I/O, no clock."""

from __future__ import annotations

import ipaddress
from collections import OrderedDict
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping
from enum import Enum, auto
from typing import Final, TypeAlias
from urllib.parse import urlsplit

from barnabas.service.access.permissions import AccessError, Permission

READING: Final = ("GET", "HEAD")


class Access(Enum):
    PUBLIC = auto()
    LOGIN = auto()
    """The response says nothing that an ACL protects."""
    BY_RESOURCE = auto()
    """The handler learns which resources the request is about, and requires the permissions for them."""


Requirement: TypeAlias = Access | Permission
"""What a route declares."""


class Hosts:
    """Another site can point its own name at our address, and read our pages as its own. It cannot with an IP."""

    def __init__(self, names: Iterable[str | None]) -> None:
        self._names: Final = {"localhost", *(name.lower() for name in names if name)}

    def check(self, header: str) -> None:
        """Raises AccessError."""
        try:
            if "*" not in self._names and (host := urlsplit(f"//{header}").hostname or "") not in self._names:
                ipaddress.ip_address(host)
        except ValueError:
            text = "This server does not know that host name. Add it to barnabas.http.allowed.hosts."
            raise AccessError(421, text) from None


def is_from_browser(header: Callable[[str], str | None]) -> bool:
    """A page can change its User-Agent, but can neither remove Accept-Language nor add a Sec-Fetch header.

    Node's `fetch` sends Accept-Language too. Unlike any browser, it sends Sec-Fetch-Mode without Sec-Fetch-Site.
    """
    if header("origin") or header("sec-fetch-site") or "Gecko" in (header("user-agent") or ""):
        return True
    return header("accept-language") is not None and header("sec-fetch-mode") is None


def check_origin(method: str, origin: str | None, origins: Collection[str] = (), methods: Collection[str] = ()) -> None:
    """Any page may make a browser send a POST to 127.0.0.1. Browsers name the page, and programs do not."""
    if origin is None or method in READING:
        return
    if not ("*" in origins or origin in origins) or method not in methods:
        settings = "access.control.allow.origin and access.control.allow.methods"
        raise AccessError(403, f"A web page may make changes only if {settings} allow it.")


def takes_kafka_users(method: str, protocol: str, *, has_file: bool) -> bool:
    """From `authentication.method` and the service's own `security.protocol`. Raises ValueError."""
    match method.strip().upper():
        case "NONE":
            return False
        case "BASIC":
            return not has_file
        case "AUTO":
            if protocol.strip().upper() == "SSL" and not has_file:
                raise ValueError(
                    "with security.protocol=SSL the brokers check no passwords, so AUTO would leave the service with "
                    "no login: use a listener with SASL_SSL, or set barnabas.http.users.file. To let everybody in, "
                    "remove the setting that says AUTO"
                )
            return protocol.strip().upper().startswith("SASL")
    raise ValueError(f"authentication.method: {method!r} is none of NONE, BASIC and AUTO")


def login_limits(peer: str, name: str, attempts: int) -> dict[Hashable, int]:
    """The limit of a user alone is the highest, so that strangers cannot easily lock a user out."""
    return {("both", peer, hash(name)): attempts, ("peer", peer): 10 * attempts, ("user", hash(name)): 20 * attempts}


class LoginThrottle:
    """Counts attempts to log in, by any keys, within a window of seconds.

    An attempt counts before its password is checked, so that many at once cannot pass the limit.
    """

    def __init__(self, window: float, most_keys: int = 100_000) -> None:
        self._window, self._most_keys = window, most_keys
        self._counts: Final[OrderedDict[Hashable, tuple[float, int]]] = OrderedDict()

    def attempt(self, limits: Mapping[Hashable, int], now: float) -> float:
        """Count an attempt and return 0. If a key is at its limit, count nothing and return the seconds to wait."""
        while self._counts and next(iter(self._counts.values()))[0] <= now:
            self._counts.popitem(last=False)
        if len(self._counts) >= self._most_keys:
            return next(iter(self._counts.values()))[0] - now
        found = {key: self._counts.get(key, (now + self._window, 0)) for key in limits}
        if waits := [end - now for key, (end, count) in found.items() if count >= limits[key]]:
            return max(waits)
        for key, (end, count) in found.items():
            self._counts[key] = (end, count + 1)
        return 0

    def has_counted(self, key: Hashable, now: float) -> bool:
        end, count = self._counts.get(key, (now, 0))
        return count > 0 and end > now

    def take_back(self, limits: Mapping[Hashable, int]) -> None:
        """The attempt was no wrong guess."""
        for key in limits:
            if key in self._counts:
                end, count = self._counts[key]
                self._counts[key] = (end, max(0, count - 1))
