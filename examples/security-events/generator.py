"""Makes up a company's events. The same seed and the same times give the same events."""

import itertools
import json
import random
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from ipaddress import IPv4Address

from inventory import ASSETS
from model import Alert

HOSTS = list(ASSETS)
NOISY_ACCOUNT = "svc-backup"
INSIDE, OUTSIDE = IPv4Address("10.0.0.0"), IPv4Address("198.18.0.0")


@dataclass(frozen=True)
class Line:
    source: str
    """sshd, firewall or audit."""
    text: str


class Generator:
    def __init__(self, seed: int) -> None:
        self.planted: list[Alert] = []
        """Each attack so far, with the time of its last event."""
        self._random = random.Random(seed)
        self._numbers = itertools.count(1)
        self._strangers = (str(OUTSIDE + number % 2**17) for number in itertools.count(1))

    def usual(self, now: datetime) -> Line:
        """A harmless event. The noisy account makes 70 % of them, 2 % are late, and about 1 % are broken."""
        chance = self._random.random
        time = now - timedelta(seconds=self._random.uniform(20, 300) if chance() < 0.02 else 0)
        account = NOISY_ACCOUNT if chance() < 0.7 else f"user{self._random.randrange(200)}"
        address, host = str(INSIDE + self._random.randrange(2**24)), self._random.choice(HOSTS)
        source, fails = chance(), chance() < 0.05
        if source < 0.48:
            return self._login(time, address, host, account, fails)
        if source < 0.98:
            port = "https" if chance() < 0.02 else self._random.choice(["22", "53", "443", "5432"])
            return self._packet(time, address, host, account, port, fails)
        call = {"id": next(self._numbers), "time": _text(time), "action": "CreateSnapshot", "resource": host}
        call |= {"principal": account, "caller": address, "error": "AccessDenied" if fails else None}
        return Line("audit", json.dumps(call))

    def attack(self, now: datetime) -> list[Line]:
        """An attack that has taken up to a minute and ends now, and a near miss from another address."""
        address, other, host = next(self._strangers), next(self._strangers), self._random.choice(HOSTS)
        seconds, more = self._random.uniform(30, 59), [now] * self._random.randrange(3)
        if len(self.planted) % 2 == 0:
            rule, lines = "failed-logins", self._guesses(address, host, _spread(now, seconds, 5) + more)
            lines += self._guesses(other, host, self._random.choice([_spread(now, 10, 4), _spread(now, 61, 5)]))
        else:
            rule, lines = "port-scan", self._scan(address, host, _spread(now, seconds, 20) + more, ports=100)
            lines += self._scan(other, host, _spread(now, seconds, 21), ports=19)
        self.planted.append(Alert(rule, address, host, ASSETS[host].team, datetime.fromisoformat(_text(now))))
        self._random.shuffle(lines)
        return lines

    def _guesses(self, address: str, host: str, times: Sequence[datetime]) -> list[Line]:
        accounts = ["root", "invalid user admin", "invalid user oracle", "git"]
        return [self._login(time, address, host, self._random.choice(accounts), True) for time in times]

    def _scan(self, address: str, host: str, times: Sequence[datetime], ports: int) -> list[Line]:
        return [self._packet(time, address, host, "", str(20 + n % ports), True) for n, time in enumerate(times)]

    def _login(self, time: datetime, address: str, host: str, account: str, fails: bool) -> Line:
        verb, port = "Failed" if fails else "Accepted", self._random.randrange(32768, 61000)
        message = f"{verb} password for {account} from {address} port {port} ssh2"
        return Line("sshd", f"{_text(time)} {host} sshd[{next(self._numbers)}]: {message}")

    def _packet(self, time: datetime, address: str, host: str, account: str, port: str, fails: bool) -> Line:
        head = f"time={_text(time)} seq={next(self._numbers)} action={'deny' if fails else 'allow'}"
        return Line("firewall", f"{head} user={account} src={address} dst={host} dport={port}")


def _spread(end: datetime, seconds: float, count: int) -> list[datetime]:
    return [end - timedelta(seconds=seconds * number / (count - 1)) for number in range(count)]


def _text(time: datetime) -> str:
    return time.isoformat(timespec="milliseconds")
