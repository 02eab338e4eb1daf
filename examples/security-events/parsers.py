"""Turns each source's text into events. A parser raises an exception for text that it does not understand."""

import json
import re
from datetime import UTC, datetime, timedelta

from model import Event

SYSLOG = re.compile(r"(?P<time>\d{4}-\S+|\w{3} [ \d]\d [\d:]{8}) (?P<host>\S+) (?P<program>[^\s:]+): ?(?P<message>.*)")
REPEATED = re.compile(r"message repeated (?P<times>\d{1,3}) times: \[ ?(?P<message>.*)\]")
# The client chooses the account's name, and may put "from ..." into it. So the last address counts.
LOGIN = re.compile(r"(?P<verb>Accepted|Failed) \S+ for (invalid user )?(?P<account>.*) from (?P<address>\S+) port \d+")
PORT_NAMES = {"ssh": 22, "domain": 53, "https": 443}


def sshd(line: str) -> list[Event]:
    head = SYSLOG.match(line)
    if head is None:
        raise ValueError("this is not a line of syslog")
    time, message, times = _time(head["time"]), head["message"], 1
    if repeated := REPEATED.match(message):
        message, times = repeated["message"], int(repeated["times"])
    login = LOGIN.match(message) if head["program"].startswith("sshd") else None
    if login is None:
        return [Event(time, "login", "other", head["host"], line)]
    outcome = "success" if login["verb"] == "Accepted" else "failure"
    return [Event(time, "login", outcome, head["host"], line, login["address"], login["account"])] * times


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
    latest = datetime.now(UTC) + timedelta(minutes=5)
    if text[:1].isdigit():
        time = datetime.fromisoformat(text).astimezone(UTC)
    else:
        here, then = latest.astimezone(), datetime.strptime(f"2000 {text}", "%Y %b %d %H:%M:%S")  # 2000 is a leap year
        is_last_year = then > here.replace(year=2000, tzinfo=None)
        time = then.replace(year=here.year - is_last_year).astimezone(UTC)
    if time > latest:  # it would close the rules' windows, and all later events would count as too late
        raise ValueError(f"{text} is in the future")
    return time
