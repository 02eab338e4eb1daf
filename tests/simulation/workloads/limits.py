"""A client that takes settings to their limits, and beyond, while the cluster runs.

What a limit does to the records is left out: settings of retention, sizes and timestamps have loads of their own. A
request may be refused. No node may end, whatever was accepted: that is looked at everywhere.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Final

from barnabas.client.admin import BROKER, TOPIC, Admin
from barnabas.metadata.topic_configs import topic_configs
from tests.support.nodes.setting_limits import boundary_values

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload

_OF_TOPICS: Final = (
    "compression.zstd.level",
    "file.delete.delay.ms",
    "flush.messages",
    "flush.ms",
    "index.interval.bytes",
    "max.compaction.lag.ms",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
    "segment.index.bytes",
    "segment.jitter.ms",
    "segment.ms",
)
_ONLY_OF_TOPICS: Final = "segment.index.bytes"
"""Its least value gives each batch a segment. If all logs had that, the checks of compaction would take minutes."""
_LONGEST: Final = 100
"""Characters of a value: longer ones take too long where connections are narrow."""


async def change_limits(world: Workload, number: int, name: str, rng: random.Random) -> None:
    """Of a topic that is always there, or as the default of all brokers; now and then a setting goes back."""
    async with world.client(number, name) as client:
        admin = Admin(client)
        while not world.stopping:
            await world.pause(rng, world.load.topic_pause)
            config = topic_configs()[rng.choice(_OF_TOPICS)]
            values = [text for text in boundary_values(config.type, config.valid) if len(text) < _LONGEST]
            value = None if rng.random() < 0.2 else rng.choice(values)
            kind, resource, setting = TOPIC, rng.choice(list(world.load.topics)), config.name
            if config.name != _ONLY_OF_TOPICS and rng.random() < 0.5:
                kind, resource, setting = BROKER, "", config.synonyms[0][0]
            if config.name == "flush.messages" and world.load.topic_configs.get(config.name) == "1":
                continue  # the faults of this run cut the power of all replicas, because they rely on that setting
            outcome = (await admin.alter_configs(kind, {resource: {setting: value}}))[resource]
            world.note(name, f"{setting} of {resource or 'all brokers'} is to be {value!r}: {outcome or 'done'}")
            if outcome is None:
                world.done(name)
