"""The rules for names of topics, and the names of the cluster's own topics."""

from __future__ import annotations

import re

MAX_NAME_LENGTH = 249

CLUSTER_METADATA_TOPIC = "__cluster_metadata"
SHARE_STATE_TOPIC = "__share_group_state"
INTERNAL_TOPICS = frozenset({"__consumer_offsets", "__transaction_state", SHARE_STATE_TOPIC})

_LEGAL = re.compile(r"[a-zA-Z0-9._-]*")


def reason_invalid(name: str) -> str | None:
    """Why a topic cannot have this name, in Kafka's words; None if the name is valid."""
    if not name:
        reason = "the empty string is not allowed"
    elif name in (".", ".."):
        reason = f"'{name}' is not allowed"
    elif len(name) > MAX_NAME_LENGTH:
        reason = f"the length of '{name}' is longer than the max allowed length {MAX_NAME_LENGTH}"
    elif not _LEGAL.fullmatch(name):
        reason = f"'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
    else:
        return None
    return f"Topic name is invalid: {reason}"
