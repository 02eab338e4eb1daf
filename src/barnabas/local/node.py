"""One node as a process of its own: `barnabas server`, `controller` or `broker`, and each child of `barnabas dev`."""

from __future__ import annotations

import gc
import importlib
import os
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import Final, TypeAlias

import trio

from barnabas import compiled
from barnabas.broker.process import BrokerHandle, run_broker
from barnabas.controller.process import ControllerHandle, run_controller
from barnabas.local.both_roles import run_both_roles
from barnabas.local.cores.host import run_host
from barnabas.local.cores.plan import brokers_of, format_new_folders
from barnabas.local.cores.reports import report_exit, report_to_host
from barnabas.net import polling
from barnabas.protocol import codec
from barnabas.protocol.first_messages import FIRST_MESSAGES
from barnabas.runtime import logging
from barnabas.runtime.environment import Environment
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import import_for_node
from barnabas.runtime.monitoring.long_turns import watch_turns
from barnabas.runtime.process import NodeProcess, report, run_process
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.runtime.supervised import tell_supervisor, watch_supervisor
from barnabas.runtime.systemd import keep_systemd_informed
from barnabas.server.settings.roles import Role, parts_of
from barnabas.server.startup.auto_format import format_at_first_start
from barnabas.server.startup.node_checks import check_node, notes, warn_of_exposed_names

log = logging.get_logger(__name__)

Handle: TypeAlias = BrokerHandle | ControllerHandle
_Liaison: TypeAlias = Callable[[NodeProcess, Callable[[], Handle | None]], Awaitable[None]]
"""Keeps in touch with whoever has started the process."""

# The modules that nodes import lazily.
LATE_IMPORTS: Final = ("cramjam", "encodings.idna", "barnabas.runtime.http.node_pages")


def run_node(
    role: Role | None,
    config: Path | None,
    overrides: Sequence[str],
    *,
    channel: int | None = None,
    when_ready: Callable[[], None] | None = None,
) -> int:
    """Run a node until it exits or a signal stops it. Returns the exit code.

    If the settings name both roles, a controller and a broker start. Without `role`, the settings decide, and the
    variables of the Apache Kafka image apply. `channel` is the descriptor of a socket to the node's supervisor. The
    node sends a byte on it when it is ready, and stops at end of file, which means that the supervisor is gone. Without
    a supervisor, the node calls `when_ready` instead of sending the byte.
    """
    try:
        settings = Settings.load(config, overrides=overrides, environment=os.environ, with_kafka_variables=role is None)
        parts = _checked_parts(settings, role)
        brokers = brokers_of(settings, may_be_several="broker" in parts and channel is None)
        for further in brokers[1:]:
            _checked_parts(further, "broker")
    except SettingsError as error:
        return report(error)
    if len(brokers) > 1:
        preload()
        return run_host(settings, [each.int("node.id") for each in brokers], partial(_run_core, brokers), when_ready)
    if channel is None:
        return _run(settings, parts, _inform_systemd, when_ready)
    return _run(settings, parts, lambda it, _: watch_supervisor(channel, it.stop), partial(tell_supervisor, channel))


def _run_core(brokers: Sequence[Settings], number: int, channel: int) -> int:
    settings = brokers[number]
    try:
        if number:
            format_new_folders(settings)
    except NodeFailure as error:
        return report(error)
    code = _run(settings, parts_of(settings) or {"broker": settings}, partial(report_to_host, channel), None)
    return report_exit(channel, code)


def _run(
    settings: Settings, parts: Mapping[Role, Settings], liaison: _Liaison, when_ready: Callable[[], None] | None
) -> int:
    name = "-".join([*parts, str(settings.int("node.id"))])
    return run_process(partial(_main, settings, parts, liaison, when_ready), settings, node=name)


async def _inform_systemd(process: NodeProcess, node: Callable[[], Handle | None]) -> None:
    await keep_systemd_informed(lambda: it.missing() if (it := node()) else ["the log directories"], process.stop)


def preload() -> None:
    """Import everything that a node needs, once before the nodes are forked."""
    import_for_node()
    for name in LATE_IMPORTS:
        importlib.import_module(name)
    for message, version in FIRST_MESSAGES:
        codec.prepare(message, version)
    gc.freeze()  # a collection writes to the objects that it examines, so each node would copy their pages
    gc.enable()


def _only_role(settings: Settings) -> Role:
    roles = settings.list("process.roles")
    if roles not in (["broker"], ["controller"]):
        place, given = settings.place("process.roles"), ",".join(roles) or "nothing"
        raise SettingsError(
            [f"{place}: process.roles must be broker, controller or broker,controller, and not {given}"]
        )
    return "broker" if roles == ["broker"] else "controller"


def _checked_parts(node: Settings, asked: Role | None) -> Mapping[Role, Settings]:
    parts = parts_of(node) or {asked or _only_role(node): node}
    mistakes: list[str] = []
    for role, settings in parts.items():
        try:
            check_node(settings, role)
        except SettingsError as error:
            mistakes += error.mistakes
    if mistakes:
        raise SettingsError(list(dict.fromkeys(mistakes)))
    return parts


def _runner(roles: Collection[Role]) -> Callable[..., Awaitable[None]]:
    if len(roles) > 1:
        return run_both_roles
    return run_broker if "broker" in roles else run_controller


async def _main(
    settings: Settings,
    parts: Mapping[Role, Settings],
    liaison: _Liaison,
    when_ready: Callable[[], None] | None,
    process: NodeProcess,
) -> None:
    log.info("node starting", data_path=compiled.form())
    polling.install()
    process.may_end_at_once = lambda: True
    node: Handle | None = None
    async with AsyncExitStack() as watching, trio.open_nursery() as companions:
        companions.start_soon(liaison, process, lambda: node)
        await format_at_first_start(settings, Environment())
        async with trio.open_nursery() as nursery:
            run = partial(_runner(parts.keys()), settings, stop=process.stop, metrics=process.metrics)
            node = await nursery.start(run)
            assert node is not None
            process.may_end_at_once = lambda: isinstance(node, BrokerHandle) and not node.has_opened_logs()
            process.started()
            watching.enter_context(watch_turns(process.collector))
            for note in dict.fromkeys(note for role, own in parts.items() for note in notes(own, role)):
                log.warning("setting has no such effect", reason=note)
            warn_of_exposed_names(settings)
            if when_ready is not None:
                companions.start_soon(_call_when_ready, when_ready, node.wait_ready)
        companions.cancel_scope.cancel()


async def _call_when_ready(tell: Callable[[], None], wait_ready: Callable[[], Awaitable[None]]) -> None:
    await wait_ready()
    tell()
