"""Three hosts run their real rounds, with a topic, a webhook and clocks in memory. One mishap happens at a time."""

from __future__ import annotations

import errno
import json
import random
from contextlib import suppress
from types import SimpleNamespace

import pytest

from barnabas.client.errors import TimedOut
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.doctor.metric_readings import Reading
from barnabas.operations.notify import round as rounds
from barnabas.operations.notify import rules, state_file, topic, webhook
from barnabas.operations.notify.settings import NotifySettings

HOSTS = ("a", "b", "c")
SEEDS = range(4)
DISK, FENCED, DOWN = "disk-fills-up:broker 1", "fenced-broker:broker 1", "cluster-unreachable:the cluster"


class World:
    """`counts` has the counters of each host's own process, by check."""

    def __init__(self, seed, folder, patch, delay=300.0):
        self.chance, self.folder, self.delay = random.Random(seed), folder / str(seed), delay
        self.dead, self.without_webhook, self.full, self.topic_works = set(), set(), set(), True
        self.topic, self.posts, self.beats, self.now, self.host = [], [], set(), 0, ""
        self.clocks = {host: 1.8e9 + self.chance.uniform(0, 5) for host in HOSTS}
        self.counts = {host: {} for host in HOSTS}
        for host in HOSTS:
            (self.folder / host).mkdir(parents=True)
        patch.setattr(rounds, "time", SimpleNamespace(time=self._time))
        patch.setattr(topic, "read_reports", self._read)
        patch.setattr(topic, "write_report", self._write)
        patch.setattr(webhook, "call", self._call)
        patch.setattr(state_file, "save", self._save)

    async def run(self, minutes, *codes):
        """Returns the posts of that time, each as the sender, + or -, and the code."""
        self.posts, self.beats = [], set()
        findings = [Finding(Severity.ERROR, *code.split(":"), "", "", "") for code in codes]
        for _ in range(minutes):
            self.now += 60
            for host in self.chance.sample(HOSTS, len(HOSTS)):
                if host not in self.dead:
                    await self._round(host, findings, None if DOWN in codes else object())
        return sorted(self.posts)

    async def _round(self, host, findings, admin):
        self.host, own = host, f"process {host}"
        settings = NotifySettings("http://hook", "http://beat", "json", host, HOSTS, self.delay)
        reading = Reading(self._time(), {own: {check: {own: (it, 0)} for check, it in self.counts[host].items()}})
        notifier = rounds.Notifier(settings, "cluster", host, 600, str, str, [own])
        with suppress(webhook.WebhookFailed, OSError):  # the timer starts the next round anyway
            await notifier.run(admin, findings, reading, self.folder / host)

    def _time(self):
        return self.now + self.clocks[self.host]

    async def _read(self, admin, count):
        if not self.topic_works:
            raise TimedOut("no leader")
        return self.topic[-count:]

    async def _write(self, admin, report):
        self.topic.append(report)

    async def _call(self, setting, url, seconds, headers=(), body=b""):
        if not body:
            self.beats.add(self.host)
        elif self.host in self.without_webhook:
            raise webhook.WebhookFailed("no response")
        else:
            signs = {"firing": "+", "resolved": "-"}
            self.posts += [f"{self.host}{signs[it['status']]}{it['code']}" for it in json.loads(body)["findings"]]

    def _save(self, file, state, save=state_file.save):
        if self.host in self.full:
            raise OSError(errno.ENOSPC, "No space left on device")
        save(file, state)


async def a_lasting_problem(world):
    assert await world.run(5, DISK) == []
    assert await world.run(1, DISK) == [f"a+{DISK}"]
    assert await world.run(world.chance.randint(1, 20), DISK) == []
    assert await world.run(6) == [f"a-{DISK}"]


async def a_planned_reboot(world):
    assert await world.run(8, DISK) == [f"a+{DISK}"]
    world.dead = {world.chance.choice(HOSTS)}
    assert await world.run(world.chance.randint(1, 4), DISK, FENCED) == []
    world.dead = set()
    assert await world.run(3, DISK) == []
    assert await world.run(6) == [f"a-{DISK}"]


async def a_host_dies(world):
    world.dead = {world.chance.choice(HOSTS)}
    sender = min(set(HOSTS) - world.dead)
    assert await world.run(6, FENCED) == [f"{sender}+{FENCED}"]
    world.dead = set()
    assert await world.run(10, FENCED) == []
    assert await world.run(6) == [f"{sender}-{FENCED}"]


async def the_sender_dies(world):
    assert await world.run(7, DISK) == [f"a+{DISK}"]
    world.dead = {"a"}
    assert await world.run(15, DISK) == [f"b+{DISK}"]
    world.dead = set()
    assert await world.run(6) == [f"a-{DISK}", f"b-{DISK}"]


async def the_cluster_is_down(world):
    assert await world.run(7, DISK) == [f"a+{DISK}"]
    world.dead = set(world.chance.sample(HOSTS, world.chance.randint(0, 2)))
    up = sorted(set(HOSTS) - world.dead)
    assert await world.run(20, DOWN) == [f"{host}+{DOWN}" for host in up]
    world.dead = set()
    assert await world.run(6) == sorted([f"a-{DISK}", *(f"{host}-{DOWN}" for host in up)])


async def the_topic_fails(world):
    world.topic_works = False
    assert await world.run(12, DISK) == [f"{host}+{DISK}" for host in HOSTS]
    world.topic_works = True
    assert await world.run(6) == [f"{host}-{DISK}" for host in HOSTS]


async def the_first_host_cannot_post(world):
    world.without_webhook = {"a"}
    assert await world.run(9, DISK) == [f"b+{DISK}"]
    world.without_webhook = set()
    assert await world.run(6, DISK) == []
    assert await world.run(6) == [f"b-{DISK}"]


async def a_host_cannot_save(world):
    world.full = {"a"}
    assert await world.run(5, DOWN) == [f"a+{DOWN}", "a+notifier-cannot-save:the notifier"]
    assert world.beats == {"b", "c"}
    world.full = set()


async def one_request_fails_on_one_host(world):
    host = world.chance.choice(HOSTS)
    world.counts[host]["handler-fails"] = 1
    assert await world.run(6) == [f"{host}+handler-fails:process {host}"]
    assert await world.run(12) == [f"{host}-handler-fails:process {host}"]


async def a_restart_shrinks_many_isrs(world):
    world.counts["b"]["isr-shrinks"] = 60
    assert await world.run(15) == []


async def a_clock_jumps(world):
    assert await world.run(1, DISK) == []
    world.clocks[host := world.chance.choice(HOSTS)] += 86400
    assert await world.run(2, DISK) == []
    world.clocks[host] -= 86400


MISHAPS = (
    *(a_lasting_problem, a_planned_reboot, a_host_dies, the_sender_dies, the_cluster_is_down, the_topic_fails),
    *(the_first_host_cannot_post, a_host_cannot_save, one_request_fails_on_one_host, a_restart_shrinks_many_isrs),
    a_clock_jumps,
)


async def live(world):
    for mishap in world.chance.sample(MISHAPS, len(MISHAPS)):
        assert await world.run(world.chance.randint(2, 8)) == [], mishap.__name__
        await mishap(world)


@pytest.mark.parametrize("seed", SEEDS)
async def test_each_mishap_is_posted_and_ended(seed, tmp_path, monkeypatch):
    await live(World(seed, tmp_path, monkeypatch))


BUGS = {
    "each host is the first": ("is_first", lambda *_: True),
    "an old report counts": ("working", lambda reports, *_, **__: [*{it.host: it for it in reports}.values()]),
    "an unseen finding has ended": ("_HIDING", {}),
    "a jump of the clock counts": ("_MAX_STEP_SECONDS", 1e9),
    "a post is forgotten": ("posted", lambda state, *_: state),
    "others' posts do not count": ("observe", lambda s, p, _, now, observe=rules.observe: observe(s, p, (), now)),
    "a host that cannot save posts in each round": ("is_reminder_due", lambda *_: True),
    "no reading is kept": ("with_reading", lambda state, reading, _: rules.replace(state, readings=[reading])),
}


@pytest.mark.parametrize("bug", BUGS)
async def test_the_model_finds_a_deliberate_bug(bug, tmp_path, monkeypatch):
    monkeypatch.setattr(rules, *BUGS[bug])
    with pytest.raises(AssertionError):
        [await live(World(seed, tmp_path, monkeypatch)) for seed in SEEDS]


async def test_an_event_outlasts_a_long_delay(tmp_path, monkeypatch):
    world = World(0, tmp_path, monkeypatch, delay=1200.0)
    await world.run(1)
    world.counts["a"]["handler-fails"] = 1
    assert await world.run(21) == ["a+handler-fails:process a"]


@pytest.mark.parametrize(
    "stored",
    [
        b'{"ledger":{"one-replica:topics":[1,9.5]},"waits":{"mirror-lag:link a":[0,60.0]},"turn":0.0,"last_round":9.5}',
        b'{"posted":{"a',
        b"\xff",
        b"",
    ],
)
async def test_the_file_of_the_previous_release_or_a_corrupt_one_stops_nothing(stored, tmp_path, monkeypatch):
    world = World(0, tmp_path, monkeypatch)
    (world.folder / "a" / state_file.NAME).write_bytes(stored)
    await a_lasting_problem(world)


def test_the_file_needs_no_new_block_for_a_new_state(tmp_path):
    state_file.save(file := tmp_path / "state", rules.State())
    before = file.stat()
    for state in (rules.State(pending={f"check:topic {number}": 0.0 for number in range(1000)}), rules.State()):
        state_file.save(file, state)
        assert (state_file.load(file), file.stat().st_ino, file.stat().st_size) == (
            state,
            before.st_ino,
            before.st_size,
        )
    assert before.st_blocks > 0
