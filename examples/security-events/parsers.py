"""Turns each source's text into events. A parser raises an exception for text that it does not understand."""

import calendar
import json
import re
from datetime import UTC, datetime, timedelta

from model import Event, Login

SYSLOG = re.compile(
    r"(\w{3} )?(?P<time>\d{4}-\d\d-\d\d[T ]\S+( UTC| [+-]\d+)?|\w{3} +\d\d? [\d:.]{8,})"
    r"( [A-Z]{3,5})?? +(?P<host>\S*[^\s:])"  # `journalctl -o short-full` names this machine's zone
    r"( \w+\.\w+)? +(?P<program>[^\s:]+): ?(?P<message>.*)"  # BusyBox adds a level such as auth.info
)
REPEATED = re.compile(r"message repeated (?P<times>\d{1,3}) times: \[ ?(?P<message>.*)\]")
# The client chooses the account's name, and may put "from ..." into it. So the last address counts.
# More of the client's text may follow a colon. sshd cuts names at a colon, so the account ends before that.
# A client offers its keys one by one, so a refused key is not yet a failed login.
LOGIN = re.compile(
    r"(Accepted|Failed(?! publickey)) \S+ for (invalid user )?"
    r"(?P<account>[^:]*) from (?P<address>\S+) port (?P<port>\d+)"
)
GAVE_UP = re.compile(
    r"((Connection (closed|reset) by|Disconnected from|Disconnecting) (authenticating|invalid) user "
    r"|(?P<limit>error: maximum authentication attempts exceeded) for (invalid user )?)"
    r"(?P<account>[^:]*)(?(limit) from) (?P<address>\S+) port (?P<port>\d+)"
)
PORT_NAMES = {"ssh": 22, "domain": 53, "https": 443}
ZONES_APART = timedelta(hours=26)


def sshd(line: str) -> list[Login]:
    text = line.lstrip("\ufeff").strip()
    if not text or text.startswith("-- "):  # journalctl marks each boot in this way
        return []
    head = SYSLOG.match(text)
    if head is None:
        raise ValueError("this is not a line of syslog")
    time, host, message, times = _time(head["time"]), head["host"], head["message"], 1
    if repeated := REPEATED.match(message):
        message, times = repeated["message"], int(repeated["times"])
    login = (LOGIN.match(message) or GAVE_UP.match(message)) if head["program"].startswith("sshd") else None
    if login is None:
        return [Login(Event(time, "login", "other", host, line))]
    outcome = "success" if message.startswith("Accepted") else "failure"
    event = Event(time, "login", outcome, host, line, login["address"], login["account"])
    return [Login(event, f"{host} {login['address']} {login['port']}", gave_up=login.re is GAVE_UP)] * times


def firewall(line: str, *, port_names: bool) -> Event:
    """One firewall writes `dport=https` for `dport=443`. Its lines fail until `port_names` is on."""
    fields = dict(pair.split("=", 1) for pair in line.split())
    outcome = {"allow": "success", "deny": "failure"}[fields["action"]]
    port = int(PORT_NAMES.get(fields["dport"], fields["dport"]) if port_names else fields["dport"])
    return Event(_time(fields["time"]), "firewall", outcome, fields["dst"], line, fields["src"], fields["user"], port)


def audit(body: str) -> Event:
    call = json.loads(body)
    outcome = "failure" if call.get("error") else "success"
    return Event(_time(call["time"]), "audit", outcome, call["resource"], body, call["caller"], call["principal"])


def _time(text: str) -> datetime:
    """A time without a zone is this machine's. Without a year, it is the latest one that is not in the future."""
    latest = datetime.now(UTC) + ZONES_APART  # the log may come from a zone that is ahead of ours
    if text[:1].isdigit():
        time = datetime.fromisoformat(text.replace(" UTC", "Z")).astimezone(UTC)
    else:
        form = "%Y %b %d %H:%M:%S.%f" if "." in text else "%Y %b %d %H:%M:%S"
        here, then = latest.astimezone(), datetime.strptime(f"2000 {text}", form)  # 2000 is a leap year
        year = here.year - (then > here.replace(year=2000, tzinfo=None))
        while (then.month, then.day) == (2, 29) and not calendar.isleap(year):
            year -= 1
        time = then.replace(year=year).astimezone(UTC)
    if time > latest:  # it would close the rules' windows, and all later events would count as too late
        raise ValueError(f"{text} is in the future")
    return time
