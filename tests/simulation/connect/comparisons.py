"""One table's `Standing`, while its copy is harmed, its source fails, and its worker crashes in the middle of a turn.

The copy is only the set of its wrong keys. A step is a second.
"""

from __future__ import annotations

import random
from collections import Counter

import msgspec

from barnabas.connect.api.tables import ALARMS, Doubt, TableState
from barnabas.connect.runtime.verify.standing import Claim, Difference, Repair, Standing

INTERVAL = 200_000
STEPS, CALM_STEPS = 1500, 700
FAILED = TableState("out of sync", "its source has failed")
QUIET = {"": 900, "crash": 20, "fail": 4, "away": 30}
HARMED = QUIET | {"told": 6, "silent": 3, "doubt": 9, "away": 5}
WORLDS = (
    (QUIET, True, False),
    (HARMED, True, False),
    (HARMED | {"stubborn": 3}, True, False),
    (HARMED, False, False),
    (HARMED, True, True),
)
"""The weights of the events, whether repairs are allowed, and whether the table is too large for one."""


class World:
    def __init__(self, rng, weights, is_allowed, is_too_large):
        self.rng, self.weights, self.is_allowed, self.is_too_large = rng, weights, is_allowed, is_too_large
        self.now, self.stored, self.counts = 1_000_000, msgspec.json.encode(Standing()), Counter()
        self.wrong, self.stubborn = set(), set()
        """No repair helps the second."""
        self.announced = set()
        """The wrong keys of which a doubt has told."""
        self.doubt, self.failed_for, self.hidden_for, self.away_for = Doubt("a snapshot", "0"), 0, 0, 0
        self.signals = {}
        """What the source has heard, with the seconds until it has finished."""
        self.repairs_of = Counter()
        self.has_news, self.was_in_sync, self.was_harmed = True, False, False
        self.forget()

    def forget(self):
        """What a worker keeps only in memory."""
        self.turn, self.unsent = None, {}

    @property
    def claim(self):
        return Claim(frozenset(() if self.hidden_for else [self.doubt]), FAILED if self.failed_for else None)

    @property
    def standing(self):
        return msgspec.json.decode(self.stored, type=Standing).hearing(self.claim)

    def store(self, standing):
        self.stored = msgspec.json.encode(standing)

    def raise_doubt(self):
        self.doubt, self.hidden_for, self.has_news = Doubt("a migration", str(self.now)), 0, True

    def disturb(self):
        rng, key = self.rng, self.now
        weights = dict(self.weights)
        if self.turn is not None:  # the worst moment
            weights[""] //= 10
        match rng.choices(list(weights), list(weights.values()))[0]:
            case "told":
                self.wrong.add(key)
                self.announced.add(key)
                self.raise_doubt()
            case "silent":
                self.wrong.add(key)
            case "stubborn":
                self.wrong.add(key)
                self.stubborn.add(key)
            case "doubt":
                self.raise_doubt()
            case "crash":
                self.forget()
                self.hidden_for = rng.randrange(1, 4)
            case "fail":
                self.failed_for = rng.randrange(1, 20)
            case "away":
                self.away_for = rng.randrange(1, 20)
        self.was_harmed |= bool(self.wrong)

    def step(self):
        self.now += 1000
        self.failed_for, self.hidden_for, self.away_for = (
            max(it - 1, 0) for it in (self.failed_for, self.hidden_for, self.away_for)
        )
        self.store(self.standing)
        self.follow_repairs()
        if self.turn is None and not self.hidden_for and self.standing.is_due(self.claim, self.now, INTERVAL):
            standing = self.standing
            is_early = self.now - standing.equal_at < INTERVAL
            assert self.has_news or not is_early, "needless: the table is compared with no doubt"
            self.turn = standing.turn, set(self.wrong), self.now, self.now + self.rng.randrange(1, 8) * 1000
        elif self.turn is not None and self.now >= self.turn[3] and not self.hidden_for:
            (turn, seen, began, _), self.turn = self.turn, None
            if self.standing.accepts(turn, self.claim):
                self.finish(seen, began)

    def finish(self, seen, began):
        if self.away_for:
            self.counts["failed comparisons"] += 1
            self.store(self.standing.not_compared("the database is away", began, self.now, INTERVAL))
        elif not seen:
            self.counts["equal tables"] += 1
            self.has_news, self.was_harmed = False, bool(self.wrong)
            self.store(self.standing.found_equal(self.now))
        else:
            self.counts["differences"] += 1
            difference = Difference("rows differ", tuple(seen), "a command", self.is_allowed, self.is_too_large)
            self.store(self.standing.found_different(difference, (Repair("shop", str(self.now)),), self.now))
            self.unsent, self.has_news = dict.fromkeys(self.standing.repairs, seen), True

    def follow_repairs(self):
        for repair in self.standing.repairs:
            if repair in self.unsent and self.rng.random() < 0.3:
                assert (self.is_allowed, self.is_too_large) == (True, False), "limit: the settings allow no repair"
                self.signals[repair] = self.now + self.rng.randrange(1, 9) * 1000, (keys := self.unsent.pop(repair))
                self.repairs_of.update(keys)
                self.counts["repairs"] += 1
                assert max(self.repairs_of.values()) == 1, "loop: the same difference is repaired again"
            elif repair in self.signals and self.now >= self.signals[repair][0]:
                self.wrong -= self.signals[repair][1] - self.stubborn
                self.store(self.standing.after_repair(repair, is_lost=False))
            elif repair not in self.unsent and repair not in self.signals:
                self.store(self.standing.after_repair(repair, is_lost=True))

    def check(self):
        shown = msgspec.json.decode(self.stored, type=Standing).shown(self.claim)
        if shown.state == "in sync":
            assert self.counts["equal tables"], "untrue: in sync before a comparison"
            assert not self.failed_for, "untrue: in sync while the source has failed"
            assert self.hidden_for or not self.wrong & self.announced, "untrue: in sync after a doubt"
            assert self.has_news or self.now - self.standing.tried_at < 2 * INTERVAL, "stuck: its turn does not come"
        elif not self.failed_for:
            assert shown.state not in ALARMS or self.was_harmed, "false alarm"
            is_fresh = self.now - self.standing.equal_at < 2 * INTERVAL
            assert self.has_news or not is_fresh, "flap: no longer in sync, and nothing has happened"
        if shown.state in ALARMS and not self.failed_for and self.rng.random() < 0.003:
            self.wrong, self.stubborn = set(), set()  # a person mends the cause, and takes a snapshot
            self.raise_doubt()
        return shown


def run_seed(seed):
    """AssertionError where a promise is broken."""
    rng = random.Random(seed)
    return sum((_run(World(rng, *each)) for each in WORLDS), Counter())


def _run(world):
    world.check()
    for step in range(STEPS + CALM_STEPS):
        world.step()
        if step < STEPS:
            world.disturb()
        shown = world.check()
    is_settled = shown.state in ALARMS if world.wrong else shown.state in ("in sync", "comparing")
    assert is_settled, f"stuck: {shown} with {len(world.wrong)} wrong rows"
    return world.counts
