"""The settings with which a worker creates the topics of a source: `topic.creation.*` (KIP-158)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from msgspec import Struct

from barnabas.connect.api import SettingError
from barnabas.connect.api.settings import with_prefix
from barnabas.connect.runtime.common_settings import compiled, matches

PREFIX: Final = "topic.creation."


class TopicGroup(Struct, frozen=True):
    """New topics whose names match get these settings."""

    include: str
    exclude: str
    partitions: int
    replicas: int
    configs: Mapping[str, str]

    def covers(self, topic: str) -> bool:
        """It may take seconds, as `matches` does."""
        name = f"{PREFIX}groups"
        return matches(name, self.include, topic) and not matches(name, self.exclude, topic)


def topic_groups(names: Sequence[str], config: Mapping[str, str]) -> list[TopicGroup]:
    """The groups in the order in which they are tried. `config` has the settings under `PREFIX`."""
    names = [*(name for name in names if name != "default"), "default"]
    for key in config:
        if not any(key.startswith(f"{name}.") for name in names):
            raise SettingError(PREFIX + key, f"its group is not in {PREFIX}groups")
    if not config and len(names) == 1:
        return []
    default = with_prefix(config, "default.") | {"include": ".*", "exclude": ""}
    sizes = {key: default[key] for key in ("partitions", "replication.factor") if key in default}
    own = [_group(name, sizes | with_prefix(config, f"{name}.")) for name in names[:-1]]
    return [*own, _group("default", default)]


def _group(name: str, settings: dict[str, str]) -> TopicGroup:
    def pattern(key: str) -> str:
        either = "|".join(f"(?:{each.strip()})" for each in settings.pop(key, "").split(","))
        return compiled(f"{PREFIX}{name}.{key}", either).pattern

    def count(key: str) -> int:
        text = settings.pop(key, "").strip()
        if text != "-1" and not (text.isdecimal() and 0 < int(text) < 2**15):
            raise SettingError(f"{PREFIX}{name}.{key}", "give a positive number, or -1 for the brokers' default")
        return int(text)

    return TopicGroup(
        pattern("include"), pattern("exclude"), count("partitions"), count("replication.factor"), settings
    )
