"""Bugs that keep clients waiting, though somebody could serve them."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

import trio

from barnabas.broker.handlers.cluster.create_topics import CreateTopicsHandler
from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.metadata.relay import MetadataRelay
from barnabas.client.network.silence import SilenceWatch
from tests.simulation.client import silent_brokers
from tests.simulation.mutants.mutant import Mutant, Patch, nothing
from tests.simulation.scripted.controllers import early_clients, lost_controllers


async def _ask_nobody(self: MetadataRelay) -> None:
    await trio.sleep_forever()


async def _wait_for_nobody(self: CreateTopicsHandler, *_: Any) -> bool:
    return False


MUTANTS: Final = (
    Mutant(
        "clients wait for a broker that is fenced",
        (Patch(SilenceWatch, "_leave", nothing),),
        promise="still at a silent broker: producer",
        seed=1,
        alone=silent_brokers.leave,
    ),
    Mutant(
        "readers trust the empty fetches of a leader that is cut off",
        (Patch(SilenceWatch, "fetched", nothing),),
        promise="still at a silent broker: .*reader",
        seed=1,
        alone=partial(silent_brokers.leave, fault="cut off"),
    ),
    Mutant(
        "a broker without controllers asks nobody who leads",
        (Patch(MetadataRelay, "run", _ask_nobody),),
        promise="nothing was acknowledged, while .* has lost its controllers",
        seed=1,
        alone=lost_controllers.run_seed,
        circumstances=(Patch(SilenceWatch, "_leave", nothing),),  # like other clients
        in_ci=True,
    ),
    Mutant(
        "early clients are told of a cluster without brokers",
        (Patch(MetadataCache, "begin_catching_up", nothing),),
        promise="tells of brokers",
        seed=1,
        alone=early_clients.run_seed,
    ),
    Mutant(
        "topics do not wait for brokers that are just starting",
        (Patch(CreateTopicsHandler, "_others_than", _wait_for_nobody),),
        promise="cannot be created: .*INVALID_REPLICATION_FACTOR",
        seed=11,
        alone=early_clients.run_seed,
    ),
)
