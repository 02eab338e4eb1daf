"""The advice that several findings share. The doctor cannot see what runs a node, so it names the manual's unit."""

from __future__ import annotations

from collections import Counter
from typing import Final

from barnabas.client.admin_types import BrokerDisks

START: Final = "(under systemd: `systemctl start barnabas@server`)"
RESTART: Final = "restart the node (under systemd: `systemctl restart barnabas@server`)"
READ_LOG: Final = "its log has the details (under systemd: `journalctl -u barnabas@server`)"
SET_CLOCK: Final = "synchronise the clock on the node's host: `timedatectl set-ntp true`"


def make_room(disks: BrokerDisks, directory: str) -> str:
    return f"{free_space(disks, directory)}; producers then resume on their own"


def free_space(disks: BrokerDisks, directory: str) -> str:
    """Leaves the topic to the user, because the command deletes records."""
    sizes: Counter[str] = Counter()
    for each in disks.log_directories:
        for (topic, _), size in each.replicas.items() if each.path == directory else ():
            sizes[topic] += size
    largest = "".join(f" ({topic} is the largest there)" for topic, _ in sizes.most_common(1))
    return (
        f"make room: enlarge the disk, or delete old records with `barnabas topic trim TOPIC --by-duration 1d`{largest}"
    )
