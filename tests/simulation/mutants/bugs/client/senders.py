"""Bugs that lose what a program sends, without telling it."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.client import Producer
from barnabas.client.schemas.typed.avro_values import Checks
from tests.simulation.client import senders as stories
from tests.simulation.client.defaults import run
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped


def _keep_known_keys(original, checks, type):
    check, names = original(checks, type), {each.name for each in type.fields}
    return lambda value: check({name: each for name, each in value.items() if name in names})


def _bug(name, patch, story):
    return Mutant(name, (patch,), seed=1, alone=partial(run, story), promise="the sender was told of", in_ci=True)


MUTANTS: Final = (
    _bug("a flush hides a refused record", Patch(Producer, "flush", Producer._drain), stories.flush_after_a_refusal),
    _bug("Avro drops a key that its schema lacks", wrapped(Checks, "_record", _keep_known_keys), stories.misspelt_key),
)
