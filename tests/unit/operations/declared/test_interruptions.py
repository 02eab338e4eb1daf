"""From one random file to another, with the caller killed at each write in turn. Deliberate bugs must be found."""

import hashlib
import inspect
import json
import random
import re
import textwrap
from functools import partial

import pytest
import trio

from barnabas.operations.api import execute_apply, export_yaml, plan_apply, read_declaration
from barnabas.operations.declared import connector_plans, planning, scope, subjects
from barnabas.operations.declared.user_plans import MECHANISMS
from tests.unit.operations.declared.model import Killed, Model

SEEDS = (6, 1, 0)


def random_file(rng, generation):
    def some(entries):
        return {key: value for key, value in entries.items() if rng.random() < 0.7}

    def record(name, kind, **more):
        fields = [{"name": "f", "type": kind}]
        return {"type": "avro", "text": json.dumps({"type": "record", "name": name, "fields": fields}), **more}

    def limits():
        return some({"producer_byte_rate": rng.randint(1, 2)})

    def user():
        mechanisms = rng.choice([MECHANISMS, MECHANISMS[1:], MECHANISMS[:1] if generation == 2 else MECHANISMS])
        acls = [
            {rng.choice(["allow", "deny"]): "read", "group": rng.choice(["g", "g*"]), **some({"pattern": "literal"})}
        ]
        return {"password": "${env:SECRET}", "mechanisms": mechanisms, "acls": acls, "quotas": limits()}

    def connector(secret):
        config = {"connector.class": "C", secret: "${env:SECRET}", **some({"a": "b"})}
        return {"state": rng.choice(["running", "paused", "stopped"]), "config": config}

    parts = [record("Part", "int"), record("Part", "string", checked=False)][: rng.randint(1, generation)]
    schemas = {
        "whole": record("Whole", "Part", references=[{"name": "Part", "subject": "part"}], compatibility="NONE"),
        "part": {"versions": parts, "compatibility": rng.choice(["FULL", "DEFAULT"])},
    }
    topic = {"partitions": rng.randint(1, generation), "config": some({"retention.ms": rng.randint(1, 2)})}
    return {
        "scope": "*",
        "ignore": "foreign",
        "topics": some({"a": topic, "b": topic}),
        "users": some({"u": user(), "v": user()}),
        "quotas": [{"client-id": rng.choice(["c", "<default>"]), **limits()}],
        "schemas": schemas if rng.random() < 0.7 else {},
        "connectors": some({"c": connector("password"), "d": connector("pin")}),
    }


async def apply(model, declaration, delete=True):
    """Returns the number of writes."""
    model.writes = 0
    plan = await plan_apply(model.platform, declaration, delete=delete)
    assert model.writes == 0, "planning wrote"
    assert not plan.refusals, str(plan.refusals)
    assert await execute_apply(model.platform, plan) == [], "changes are left"
    return model.writes


async def journey(monkeypatch, file, seed):
    def read(text, secret):
        file.write_text(text)
        return read_declaration(file, dict.fromkeys(re.findall(r"env:(\w+)", text), secret))

    async def started(declaration):
        model = Model(monkeypatch)
        await apply(model, declaration)
        model.partitions |= {"foreign": 1, "_schemas": 1}
        return model

    rng = random.Random(seed)
    old, new = (read(json.dumps(random_file(rng, each)), f"secret-{each}") for each in (1, 2))
    model = await started(old)
    before = await model.contents()
    await apply(model, new, delete=False)
    assert before.keys() <= (await model.contents()).keys(), "deleted without being asked"

    model = await started(old)
    writes, goal = await apply(model, new), await model.contents()
    assert model.partitions.keys() == {*new.topics, "foreign", "_schemas"}, "wrong topics"
    assert model.acls.keys() == {acl for user in new.users.values() for acl in user.acls}
    assert "secret-1" not in str(goal), "an old secret is left"
    assert await apply(model, new) == 0, "changed twice"
    exported = await export_yaml(model.platform)
    assert "secret-" not in exported
    assert await apply(model, read(exported, "")) == 0
    assert await (await started(read(exported, "secret-2"))).contents() == goal, "the export rebuilds something else"

    for limit in range(writes):
        model = await started(old)
        model.limit = limit
        try:
            await apply(model, new)
            pytest.fail("not killed")
        except Killed:
            model.limit = None
        await apply(model, new)
        assert await model.contents() == goal, f"no convergence after {limit} writes"


@pytest.fixture
def run(monkeypatch, tmp_path):
    scrypt = hashlib.scrypt
    monkeypatch.setattr(hashlib, "scrypt", lambda text, **costs: scrypt(text, **costs | {"n": 2}))
    monkeypatch.setattr("barnabas.operations.declared.applying._PAUSES", [0])
    return partial(trio.run, journey, monkeypatch, tmp_path / "f.yaml")


@pytest.mark.long
@pytest.mark.turns("seed")
@pytest.mark.parametrize("seed", SEEDS)
def test_an_interrupted_run_converges(run, seed):
    run(seed)


@pytest.mark.long
@pytest.mark.parametrize(
    ("function", "right", "wrong", "finding"),
    [
        (planning._Planner._with_password, "works[each] is False", "works[each] is None", "no convergence"),
        (planning._Planner._remove, "return plan.delete and", "return", "without being asked"),
        (planning._Planner._remove, " and guard is None", "", "wrong topics"),
        (scope.Scope.__contains__, "self.ignored", "()", "would delete the topic foreign"),
        (connector_plans.with_digest, "config.items()", "config", "an old secret"),
        (subjects.register, "version.subject, level)", "version.subject, 'NONE')", "changes are left"),
    ],
)
@pytest.mark.mutant
def test_a_deliberate_bug_is_found(run, monkeypatch, function, right, wrong, finding):
    source, made = textwrap.dedent(inspect.getsource(function)), {}
    assert right in source
    exec(source.replace(right, wrong), function.__globals__, made)
    monkeypatch.setattr(function, "__code__", made[function.__name__].__code__)
    with pytest.raises(AssertionError, match=finding):
        list(map(run, SEEDS))
