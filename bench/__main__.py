"""Compares Barnabas with a warm Apache Kafka, prints the tables, and saves the figures after each step.

python -m bench                          the broker and the Python clients
python -m bench --only NAME ...          some loads or benchmarks
python -m bench --against COMMIT         with another commit of Barnabas as a contender
python -m bench --caching                no server waits for its disk; otherwise all do
python -m bench --runs 3                 three times, so that each ratio has a range
python -m bench --render FILE            measure nothing: print the tables of an earlier run
python -m bench --publish FILE           measure nothing: write them into the README and the manual
"""

from __future__ import annotations

import argparse
import contextlib
import signal
import sys
from collections.abc import Collection
from dataclasses import replace
from functools import partial
from pathlib import Path

import confluent_kafka

from bench.events.catalog import EVENTS, run_events
from bench.report import pages, tables
from bench.report.results import Results, this_machine
from bench.report.tables import BLOCKING_TABLE, CLIENT_TABLE, EVENT_TABLE, MIRROR_TABLE, SQL_TABLE, STREAMS_TABLE
from bench.run import Run, Scenario
from bench.scenarios import coordinators, large_node, lifecycle, memory, scale
from bench.scenarios.connect import CONNECT_TABLE
from bench.scenarios.console import console
from bench.scenarios.cores import cores
from bench.scenarios.handlers import handlers
from bench.scenarios.moves import ReassignRun
from bench.scenarios.permissions import permissions
from bench.scenarios.pipeline import pipeline
from bench.scenarios.platform import PLATFORM_TABLE
from bench.scenarios.queues import QUEUE_TABLE
from bench.scenarios.registry import registry
from bench.scenarios.tiered import TIERED_TABLE, UPLOAD_TABLE
from bench.servers import contenders, security
from bench.servers.contenders import LIMIT, PURE, ROOT, UNSYNCED_KAFKA, Contender
from bench.servers.slow_syncs import with_slow_syncs
from bench.workloads.catalog import JAVA_LOADS, LIBRDKAFKA_LOADS, LOADS, MANY_PARTITIONS, REPLAY_LOADS, Load

MINUTES = 19.0
DEFAULT = ("start", *LIBRDKAFKA_LOADS, *REPLAY_LOADS, "kill", CLIENT_TABLE)
PARTS = (
    BLOCKING_TABLE,
    QUEUE_TABLE,
    TIERED_TABLE,
    UPLOAD_TABLE,
    STREAMS_TABLE,
    SQL_TABLE,
    CONNECT_TABLE,
    MIRROR_TABLE,
    PLATFORM_TABLE,
)
GROUPS = {
    "latency": ("one-at-a-time", "small-fetches"),
    "produce": ("100b", "1kb", "1kb-lz4"),
    "loads": LIBRDKAFKA_LOADS,
    "java": JAVA_LOADS,
    "replay": REPLAY_LOADS,
    "synced": ("one-at-a-time", "many-producers", "100b", "1kb", "commits", "java-small"),
    "parts": (CLIENT_TABLE, *PARTS, "console", "pipeline"),
    "headline": ("start", *LIBRDKAFKA_LOADS, *JAVA_LOADS, *REPLAY_LOADS, "kill"),
}
OVER_TLS = ("start", *LOADS, "kill", "idle", "connections", "partitions", "more-brokers", "memory")
"""Only their clients learn from `--tls` how to connect."""
THE_REST = "the rest"
"""It counts as a failed step until a run has ended, so that nobody publishes half a run as a whole one."""


def scenarios(
    seconds: float = 0.0, gigabytes: float = 0.0, events: Collection[str] = (), *, small: bool = False
) -> dict[str, Scenario]:
    """The benchmarks that run only if they are named."""
    return {
        EVENT_TABLE: partial(run_events, names=events, small=small),
        "large-node": partial(large_node.large_node, gigabytes=gigabytes or large_node.GIGABYTES),
        "embedded": lifecycle.embedded,
        "idle": lifecycle.idle,
        "partitions": scale.partitions,
        "connections": scale.connections,
        "more-brokers": scale.more_brokers,
        "cores": cores,
        "memory": partial(memory.at_full_speed, seconds=seconds or memory.FULL_SPEED_SECONDS),
        "churn": partial(memory.under_churn, seconds=seconds or memory.CHURN_SECONDS),
        "groups": coordinators.groups,
        "handlers": handlers,
        "transactions": coordinators.transactions,
        "reassign": ReassignRun(gigabytes or 1.5),
        "permissions": permissions,
        "registry": registry,
        "console": console,
        "pipeline": pipeline,
    }


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "python -m bench", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    names = (*DEFAULT, *JAVA_LOADS, MANY_PARTITIONS.name, *GROUPS, *PARTS, *scenarios(), *EVENTS)
    add = parser.add_argument
    add("--only", nargs="+", choices=names, default=DEFAULT, metavar="NAME", help=", ".join(names))
    add("--nodes", type=int, choices=(1, 3), help="run all chosen loads on this many nodes, and on no other cluster")
    add("--barnabas", action="store_true", help="without Apache Kafka")
    add("--against", nargs="+", default=[], metavar="COMMIT", help="other commits of Barnabas, as contenders")
    add("--caching", action="store_true", help="Barnabas with write.caching, and Kafka with its defaults")
    add("--defaults", action="store_true", help="also Kafka with its defaults, which do not sync; only for the loads")
    add("--sync-ms", type=float, help="each sync takes this much longer, as on a cloud disk")
    add("--tls", action="store_true", help="encrypt all connections, also those between nodes")
    add("--secure", action="store_true", help="--tls with SCRAM, ACLs and a quota; only for the loads")
    add("--minutes", type=float, help="cut Kafka's warm-ups short, if need be, to end a run in this time")
    add("--runs", type=int, default=1, help="repeat everything with new servers, and give each ratio its range")
    add("--pair", action="store_true", help="without the build without C, and without the limit")
    add("--json", type=Path, default=ROOT / ".barnabas" / "bench.json", metavar="FILE", help="where the figures go")
    add("--add", action="store_true", help="keep the other figures that the file has")
    add("--seconds", type=float, help="how long `memory` and `churn` run; --minutes says the same")
    add("--gigabytes", type=float, help="how much `reassign` moves (1.5), and `large-node` holds (20)")
    add("--small", action="store_true", help="a short run of `events`, `streams`, `sql` or `mirror`")
    add("--render", type=Path, metavar="FILE", help="print this file's tables")
    add("--publish", type=Path, metavar="FILE", help="write this file's tables into the README and the manual")
    options = parser.parse_args()
    options.only = [name for each in options.only for name in GROUPS.get(each, (each,))]
    options.events = list(EVENTS) if EVENT_TABLE in options.only else [name for name in options.only if name in EVENTS]
    options.only += [EVENT_TABLE] * bool(options.events)
    if options.secure and not {*options.only} <= {*LOADS}:
        parser.error("--secure needs --only with loads, such as `--only loads java`")
    if options.defaults and (options.caching or options.barnabas or not {*options.only} <= {*LOADS}):
        parser.error("--defaults needs --only with loads, and neither --caching nor --barnabas")
    options.seconds = options.seconds or 60 * (options.minutes or 0)
    options.minutes = options.minutes or MINUTES
    options.tls |= options.secure
    if options.tls and not {*options.only} <= {*OVER_TLS}:
        parser.error(f"--tls needs --only with some of {', '.join(OVER_TLS)}")
    return options


def chosen_loads(names: list[str], nodes: int | None) -> dict[int, list[Load]]:
    """By the number of nodes."""
    loads = [load for name, load in LOADS.items() if name in names]
    return {nodes: loads} if nodes else {1: loads, 3: [load for load in loads if load.replicated]}


def chosen_contenders(options: argparse.Namespace) -> list[Contender]:
    """In the order of the tables' columns. Says which ones this machine cannot run."""
    ours, pure = contenders.this_checkout(), contenders.this_checkout(PURE, pure=True)
    found = [ours]
    if pure.version == ours.version:
        print("Barnabas runs without its compiled module, so it has only one column", file=sys.stderr)
    elif not options.secure:
        found.append(pure)
    found += map(contenders.barnabas_at, options.against)
    if not options.barnabas:
        if (why := contenders.kafka_missing()) is None:
            found.append(contenders.kafka())
        else:
            print(f"without Apache Kafka: {why}", file=sys.stderr)
    unsynced = [replace(each, name=UNSYNCED_KAFKA) for each in found if each.has_jit and options.defaults]
    found = [each.promising(synced=not options.caching) for each in found] + unsynced
    if options.sync_ms:
        found = [with_slow_syncs(each, options.sync_ms) for each in found]
    return [*found, contenders.limit()] if options.caching and not options.tls else found


def measure(options: argparse.Namespace) -> None:
    players = chosen_contenders(options)
    rivals = [each for each in players if each.name not in (PURE, LIMIT)]
    results = Results.read(options.json) if options.add else Results()
    if results.loads and (results.secure, results.synced) != (options.secure, not options.caching):
        sys.exit("--add cannot mix runs with and without --secure, or with and without --caching")
    results.secure, results.synced = options.secure, not options.caching
    guards = ", with TLS, SCRAM, ACLs and a quota" if options.secure else ", with TLS" if options.tls else ""
    guards += f", with {options.sync_ms:g} ms more for each sync" if options.sync_ms else ""
    results.machine = this_machine() + guards + (", in a small run" if options.small else "")
    results.versions |= {each.name: each.version for each in players}
    results.versions["client"] = f"librdkafka {confluent_kafka.libversion()[0]}"
    results.repeats += [Results() for _ in range(options.runs - len(results.runs))]
    save = partial(results.save, options.json)
    for figures in results.runs[: options.runs]:
        figures.failures[THE_REST] = "the run was cut off"
    try:
        with security.encrypted(logins=options.secure) if options.tls else contextlib.nullcontext():
            loads = chosen_loads(options.only, options.nodes)
            more = scenarios(options.seconds, options.gigabytes, options.events, small=options.small)
            for figures in results.runs[: options.runs]:
                chosen = players if figures is results and not options.pair else rivals
                Run(chosen, figures, save, options.minutes * 60, options.small).measure(options.only, loads, more)
                del figures.failures[THE_REST]
                save()
    finally:
        print(tables.document(results))
        print(f"the figures are in {options.json}", file=sys.stderr)
    if results.all_failures:
        sys.exit(1)


def main() -> None:
    options = parse()
    for ending in (signal.SIGTERM, signal.SIGHUP):  # paused nodes would otherwise stay for ever
        signal.signal(ending, signal.default_int_handler)
    if options.render:
        print(tables.document(Results.read(options.render)))
    elif options.publish:
        try:
            pages.publish(Results.read(options.publish))
        except pages.Incomplete as error:
            sys.exit(f"nothing was written: {error}")
    else:
        measure(options)


if __name__ == "__main__":
    main()
