"""Pytest fixtures. `barnabas` gives each test a cluster of its own, as far as the test can tell.

    @pytest.mark.barnabas(topics={"orders": 3})
    def test_orders_are_sent(barnabas): ...

These run once a session, and tests see each other's topics: `barnabas_embedded` (bootstrap servers), `barnabas_secure`
(the same with TLS and a password) and `barnabas_cluster` (processes).

This module is a `pytest11` entry point, so pytest imports it wherever Barnabas is installed. It therefore imports
the nodes and the client only when a fixture is used.
"""

from __future__ import annotations

import os
import warnings
from collections.abc import Generator, Iterable, Iterator
from contextlib import ExitStack, nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from barnabas.testing import cluster, embedded

if TYPE_CHECKING:
    from barnabas.local.secure.access import ClientAccess
    from barnabas.testing.processes import Cluster
    from barnabas.testing.running import Kafka
    from barnabas.testing.shared import SharedClusters


_ARGUMENTS = ("topics", "brokers", "secure", "settings", "kafka_version", "tiered", "queues")
_SESSION_FIXTURES = ("barnabas_embedded", "barnabas_secure", "barnabas_cluster")
_RUNNING: pytest.StashKey[Kafka] = pytest.StashKey()
"""A project may have a fixture of its own that is called `barnabas`, so the name does not identify the cluster."""
_EARLY: pytest.StashKey[SharedClusters] = pytest.StashKey()
"""The clusters, if they were needed before the session began."""
_BOOTSTRAP_ENV, _REGISTRY_ENV = "barnabas_bootstrap_env", "barnabas_schema_registry_env"
_MARKER = (
    "barnabas(topics=None, brokers=1, secure=False, settings=None, kafka_version=None, tiered=False, queues=None):"
    " the cluster that the fixture `barnabas` gives to this test"
)


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    """Declare the options.

    Also let a project name this module in `pytest_plugins` or `-p`, although pytest also finds it as `barnabas`.

    pytest refuses to start if it gets one plugin under two names. It calls this hook as soon as it has the first.
    """
    parser.addini(_BOOTSTRAP_ENV, "environment variables that get the address of the fixture's cluster", type="args")
    parser.addini(_REGISTRY_ENV, "environment variables that get the URL of the fixture's schema registry", type="args")
    for name in ("barnabas", __name__):
        if not pluginmanager.has_plugin(name):
            pluginmanager.set_blocked(name)


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Set the addresses before any conftest is imported, and before pytest-django reads the settings in this hook.

    Also take Barnabas off the list of packages whose assertions pytest rewrites.

    pytest lists every package that is installed together with a plugin. Recompiling a broker's modules adds 2 s to each
    run in a fresh environment. pytest has no public way to unlist a package. If this private name changes, runs are
    only slower.
    """
    getattr(early_config.pluginmanager.rewrite_hook, "_must_rewrite", set()).discard("barnabas")
    for_bootstrap, for_registry = early_config.getini(_BOOTSTRAP_ENV), early_config.getini(_REGISTRY_ENV)
    if for_bootstrap or for_registry:
        stack = ExitStack()
        early_config.add_cleanup(stack.close)
        clusters = early_config.stash[_EARLY] = stack.enter_context(_new_clusters(early_config))
        environment = stack.enter_context(pytest.MonkeyPatch.context())
        for name in for_bootstrap:
            environment.setenv(name, clusters.bootstrap)
        for name in for_registry:
            environment.setenv(name, clusters.registry.url)


def _new_clusters(config: pytest.Config) -> SharedClusters:
    from barnabas.testing.shared import SharedClusters  # noqa: PLC0415 - keeps pytest quick

    return SharedClusters(partial(_warn, config))


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line("markers", _MARKER)


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Point out a test whose marker cannot apply to its cluster."""
    used = {name for name in getattr(item, "fixturenames", ()) if name in ("barnabas", *_SESSION_FIXTURES)}
    if used and "barnabas" not in used and any(marker.name == "barnabas" for marker in item.own_markers):
        _warn(item.config, f"the marker applies only to the fixture `barnabas`, not to {min(used)}", item.nodeid)


def _warn(config: pytest.Config, text: str, test: str | None = None) -> None:
    """Add a line to pytest's summary of warnings. Unlike `warnings.warn`, this never fails a test."""
    test = test or os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]
    message = warnings.WarningMessage(pytest.PytestWarning(text), pytest.PytestWarning, "barnabas", 0)
    recorded = {"warning_message": message, "when": "runtest", "nodeid": test, "location": None}
    config.hook.pytest_warning_recorded.call_historic(kwargs=recorded)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Show what the nodes did when a test fails. In-process nodes log to the same place as the test."""
    report = yield
    running = item.stash.get(_RUNNING, None)
    if report.when == "call" and report.failed and running is not None and running.cluster is not None:
        report.sections.append(("barnabas", running.cluster.report()))
    return report


@pytest.fixture(scope="session")
def _barnabas_clusters(pytestconfig: pytest.Config) -> Iterator[SharedClusters]:
    early = pytestconfig.stash.get(_EARLY, None)
    with nullcontext(early) if early else _new_clusters(pytestconfig) as clusters:
        yield clusters


@pytest.fixture
def barnabas(request: pytest.FixtureRequest, _barnabas_clusters: SharedClusters) -> Iterator[Kafka]:
    """A cluster with nothing left over from other tests. The `barnabas` marker supplies its arguments."""
    with _barnabas_clusters.fresh(**_arguments(request.node.iter_markers("barnabas"))) as running:
        request.node.stash[_RUNNING] = running
        yield running


def _arguments(markers: Iterable[pytest.Mark]) -> dict[str, Any]:
    """The arguments of all markers, which come closest first. The closest one wins for each argument."""
    arguments: dict[str, Any] = {}
    for marker in markers:
        if len(marker.args) > len(_ARGUMENTS) or marker.kwargs.keys() - set(_ARGUMENTS[len(marker.args) :]):
            pytest.fail(f"the marker takes {', '.join(_ARGUMENTS)}, not {marker.args or marker.kwargs}", pytrace=False)
        arguments = {**dict(zip(_ARGUMENTS, marker.args, strict=False)), **marker.kwargs, **arguments}
    return arguments


@pytest.fixture(scope="session")
def barnabas_embedded() -> Iterator[str]:
    """The `bootstrap.servers` of one broker in this process."""
    with embedded() as bootstrap:
        yield bootstrap


@pytest.fixture(scope="session")
def barnabas_secure() -> Iterator[ClientAccess]:
    """The client settings for one broker in this process that uses TLS and requires a password."""
    with embedded(secure=True) as access:
        print(*access.lines, sep="\n")
        yield access


@pytest.fixture(scope="session")
def barnabas_cluster() -> Iterator[Cluster]:
    """One controller and one broker, each in its own process. Handles can kill, stop, start and pause them."""
    from barnabas.local.layout import WRITE_CACHING  # noqa: PLC0415 - keeps pytest quick

    with cluster(brokers=1, controllers=1, settings=WRITE_CACHING) as running:
        yield running
