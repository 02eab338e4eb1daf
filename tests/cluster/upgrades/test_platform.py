"""The whole platform goes from the previous release to this one, back, and forward again, as the manual says."""

from __future__ import annotations

from functools import partial

import pytest

from tests.support.releases.platform import of_brokers, of_services
from tests.support.releases.platform.site import running_site, start_together
from tests.support.releases.previous_release import PREVIOUS_COMMIT, NoHistory, previous_sources
from tests.support.waiting import eventually

pytestmark = [pytest.mark.cluster, pytest.mark.proof]

KINDS = (
    of_brokers.Load,
    of_brokers.Transactions,
    of_brokers.Groups,
    of_brokers.Compaction,
    of_brokers.Queue,
    of_brokers.Tiering,
    of_brokers.Mirror,
    of_brokers.Permissions,
    of_services.Registry,
    of_services.Files,
    of_services.Capture,
    of_services.Polling,
    of_services.Streams,
    of_services.Queries,
    of_services.Console,
)


class Users:
    def __init__(self, site):
        self.site = site
        self.numbers = []
        self.works = [kind(site) for kind in KINDS]
        for work in self.works:
            work.create()

    def feed(self):
        numbers = list(range(len(self.numbers), len(self.numbers) + 6))
        self.numbers += numbers
        for work in self.works:
            work.feed(numbers)

    def work(self, phase):
        for work in self.works:
            work.added.append(phase)
            work.add(phase)
        self.feed()
        for work in self.works:
            what = f"{type(work).__name__} in the phase {phase}"
            until_equal(self.site, partial(work.results, self.numbers), what)


def until_equal(site, pairs, what):
    difference = None

    def are_equal():
        nonlocal difference
        for process in site.processes:
            process.check_alive()
        difference = next(((found, wanted) for found, wanted in pairs() if found != wanted), None)
        return difference is None

    try:
        eventually(are_equal, what, pause=1)
    except AssertionError as error:
        error.add_note(f"found and wanted: {difference}")
        raise


def until_succeeds(site, *command):
    def complaint():
        ended = site.attempt(*command)
        yield ended.returncode and ended.stdout + ended.stderr, 0

    until_equal(site, complaint, " ".join(command))


def roll_nodes(site, release, users):
    """The first host has the controller and a broker. Each host stops with fresh records under way."""
    site.release = release
    for host in (site.nodes[:2], site.nodes[2:]):
        users.feed()
        for node in reversed(host):
            node.stop()
        start_together(host, release)
        until_succeeds(site, "cluster", "elect-leaders")
        until_succeeds(site, "doctor", "--between", "0")


def roll_services(site, release, users):
    users.feed()
    for process in (site.application, *reversed(site.services.values())):
        process.stop()
    site.application.start(release, wait=False)
    start_together(site.services.values(), release)


@pytest.fixture
def site(tmp_path, postgres):
    try:
        sources = previous_sources(PREVIOUS_COMMIT, tmp_path / "previous")
    except NoHistory as error:
        pytest.skip(f"the previous release cannot be had from its commit: {error}")
    with running_site(tmp_path, sources, postgres) as running:
        yield running


@pytest.mark.one_in(1)
def test_every_feature_survives_an_upgrade_and_a_rollback(site):
    users = Users(site)
    users.work("before")
    roll_nodes(site, "this", users)
    roll_services(site, "this", users)
    users.work("upgraded")

    roll_services(site, "previous", users)
    roll_nodes(site, "previous", users)
    users.work("returned")

    roll_nodes(site, "this", users)
    roll_services(site, "this", users)
    site.run("features", "upgrade")
    users.work("finalised")
