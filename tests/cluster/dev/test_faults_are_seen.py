"""Each fault that `barnabas dev` can cause appears in `doctor`, in `top` and in the console's overview."""

from __future__ import annotations

import json
from contextlib import contextmanager

import pytest
import typer.main

from barnabas.cli.dev.command import app
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import Dev
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.waiting import eventually

UNDO = {"stop": "start", "kill": "start", "pause": "resume", "fence": "heal", "fail": "heal"}
HARMLESS = {"status", "move-leader", "move-coordinator"}
NODES = {
    "broker-2": "broker 2",
    "controller-101": "controller 101",
    "registry": "registry at",
    "connect": "connect at",
    "sql": "sql at",
}
FAULTS = {
    **{f"{verb} {node}": sign for verb in ("stop", "kill", "pause") for node, sign in NODES.items()},
    "fence 2": "broker 2",
    "fail Produce --times 0 --error NOT_ENOUGH_REPLICAS": "on purpose: Produce",
    "fail JoinGroup --times 0 --silent": "on purpose: JoinGroup",
    "fail Fetch --times 0 --delay 1": "on purpose: Fetch",
    "fail ListGroups --times 0 --error UNKNOWN_SERVER_ERROR": "groups",
    "fail all --times 0 --close": "the cluster",
}


@contextmanager
def watched(directory, *options, **shape):
    with Dev(directory / ".barnabas", *options, **shape) as dev, pytest.MonkeyPatch.context() as patch:
        ready = dev.wait_ready().cluster
        patch.chdir(directory)  # where the commands find the services
        names = {"registry": "schema.registry.url", "connect": "connect.url", "sql": "sql.url"}
        urls = {role: ready[name] for role, name in names.items() if name in ready}
        patch.setattr("barnabas.console.overview.checkup._INTERVAL", 0.5)
        patch.setattr("barnabas.console.overview.checkup._TIMES_ITS_COST", 1)
        with running_console(dev.bootstrap, timeout=5, **urls) as url, Browser(url) as browser:
            yield dev, browser
        dev.stop()


def problems_in_command(dev, *command):
    done = run_here(*command, "0", "--json", "--timeout", "5", "--bootstrap", dev.bootstrap)
    if not (told := json.loads(done.stdout or "{}")).get("cluster_id"):
        assert done.returncode
        return "the cluster"
    return " ".join(f"{it['entity']}: {it['problem']}" for it in told["findings"] if it["severity"] != "note")


def problems_in_overview(browser):
    card = browser.get("/").html.partition("card health")[2].partition("</section>")[0].partition("<details")[0]
    return " ".join(line for line in card.splitlines() if "<strong>" in line)


def check_fault(dev, browser, fault, sign):
    views = {
        "doctor": lambda: problems_in_command(dev, "doctor", "--between"),
        "top": lambda: problems_in_command(dev, "top", "--interval"),
        "the overview": lambda: problems_in_overview(browser),
    }
    browser.until("/", "Checked at")
    for name, view in views.items():
        eventually(lambda view=view: sign not in view(), f"{name} does not have {sign!r} yet", 0.2)
    verb, *words = fault.split()
    assert dev.act(verb, *words).returncode == 0
    try:
        for name, view in views.items():
            eventually(lambda view=view: sign in view(), f"{name} has {sign!r}", 0.2)
    finally:
        assert dev.act(UNDO[verb], *([] if UNDO[verb] == "heal" else words)).returncode == 0


def test_no_fault_is_forgotten():
    assert set(typer.main.get_command(app).commands) == {*UNDO, *UNDO.values(), *HARMLESS}
    assert {fault.split()[0] for fault in FAULTS} == set(UNDO)


@pytest.mark.costly
def test_a_sample(tmp_path):
    with watched(tmp_path, "--schema-registry") as (dev, browser):
        for fault in ("fail JoinGroup --times 0 --silent", "kill registry"):
            check_fault(dev, browser, fault, FAULTS[fault])


@pytest.fixture(scope="module")
def platform(tmp_path_factory):
    services = ("--schema-registry", "--connect", "--sql")
    with watched(tmp_path_factory.mktemp("dev"), *services, brokers=3, controllers=3) as both:
        yield both


@pytest.mark.proof
@pytest.mark.parametrize("fault", FAULTS)
def test_each(platform, fault):
    dev, browser = platform
    eventually(lambda: run_here("cluster", "elect-leaders", "--bootstrap", dev.bootstrap).returncode == 0)
    check_fault(dev, browser, fault, FAULTS[fault])
