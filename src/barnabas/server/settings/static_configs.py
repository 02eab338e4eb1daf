"""A node's own properties, which apply to every setting that no request has changed."""

from __future__ import annotations

from typing import Final

from barnabas.metadata.topic_configs import UNCLEAN_LEADER_ELECTION_ENABLE, topic_configs
from barnabas.runtime.settings.settings import Settings
from barnabas.storage.config import LogConfig

_HEEDED: Final = {UNCLEAN_LEADER_ELECTION_ENABLE, *(name.replace("_", ".") for name in LogConfig.__struct_fields__)}
"""The topic settings that have an effect."""


def static_configs(settings: Settings) -> dict[str, str]:
    """The settings in the node's properties file, as text.

    Those that serve as defaults for topics, and have an effect there, count as read.
    """
    for name in _HEEDED:
        for synonym, _ in topic_configs()[name].synonyms:
            settings.value(synonym)
    return {name: given.text for name, given in settings.given.items()}
