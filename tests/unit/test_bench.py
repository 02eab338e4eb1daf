"""The benchmark's logic: when a server counts as warm, whose turn it is, and what the tables say."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import shutil
import socket
import threading
import time
from pathlib import Path

import pytest

from bench import __main__ as command
from bench import turns
from bench.events.catalog import EVENTS
from bench.events.turn_meter import TurnMeter
from bench.report import pages, tables
from bench.report.results import Outcome, Results, note_warm_up
from bench.run import warm_allowance
from bench.scenarios.memory import Sample, growth
from bench.servers.contenders import UNSYNCED_KAFKA, Contender
from bench.servers.processes import cpu_of
from bench.warmup import WarmUp, Window, is_steady, warm_up
from bench.workloads.catalog import LOADS


def window(cost=50, rate=1000, compiling=0.0, latencies=()):
    """One second of load. `cost` is in µs, and `compiling` is a share of the CPU."""
    cpu = cost * rate / 1e6
    return Window(rate, 1.0, cpu, compiling * cpu, list(latencies))


def warmed(windows, **limits):
    windows = iter(windows)
    return warm_up(lambda: next(windows), clock=itertools.count().__next__, **limits)


def outcome(cost, rate=1000, steady=True, **latencies):
    return Outcome([cost / 1e6], [rate], 12.0, steady, [5 * cost / 1e6], **latencies)


@pytest.mark.parametrize(
    ("windows", "steady"),
    [
        pytest.param([window()] * 3, False, id="too few"),
        pytest.param([window()] * 4, True, id="flat"),
        pytest.param([window(cost) for cost in (50, 51, 49, 52)], True, id="noise"),
        pytest.param([window(cost) for cost in (80, 70, 60, 50)], False, id="cpu falls at the same rate"),
        pytest.param([window(cost) for cost in (50, 50, 60, 60)], False, id="cpu rises"),
        pytest.param([window(rate=rate) for rate in (700, 800, 900, 1000)], False, id="rate rises"),
        pytest.param([window(compiling=0.3)] * 30, False, id="flat while it compiles"),
        pytest.param([window(200, compiling=0.5)] * 3 + [window(compiling=0.01)] * 6, True, id="cold at first"),
        pytest.param([window()] * 8 + [window(500)], True, id="one outlier"),
        pytest.param([window(100 * 0.99**n) for n in range(30)], False, id="slow gains add up"),
    ],
)
def test_steadiness(windows, steady):
    assert is_steady(windows) is steady


def test_the_rate_of_a_paced_load_does_not_count():
    assert is_steady([window(rate=rate) for rate in (700, 800, 900, 1000)], paced=True)


def test_a_jvm_is_not_billed_for_its_compilers():
    assert window(100, compiling=0.04).cost == pytest.approx(96e-6)


def test_a_warm_up_goes_on_past_an_early_plateau():
    jvm = [window(200)] * 6 + [window(cost) for cost in (150, 100, 70)] + [window()] * 30
    assert warmed(jvm).windows[-1].cost == pytest.approx(200e-6)
    patient = warmed(jvm, least_seconds=10)
    assert patient.steady
    assert patient.windows[-1].cost == pytest.approx(50e-6)
    assert patient.seconds == len(patient.windows) < len(jvm)


def test_a_warm_up_says_when_its_time_ran_out():
    result = warmed(itertools.repeat(window(compiling=0.5)), most_seconds=20)
    assert (result.steady, result.seconds) == (False, 20)


@pytest.mark.parametrize(("left", "later", "allowed"), [(1000, 100, 180), (500, 400, 75), (-50, 400, 20)])
def test_a_warm_up_gets_the_time_that_later_steps_leave(left, later, allowed):
    assert warm_allowance(left, later) == allowed


def test_each_round_begins_with_another_contender():
    assert "".join(turns.rounds("abcd")) == "abcd" + "bcda" + "cdab"


def test_the_cpu_of_a_process_is_its_own_clock():
    assert time.process_time() <= cpu_of(os.getpid()) <= time.process_time()


def test_figures_leave_out_the_warm_up_and_the_extreme_turns():
    three = [window(40, 900, latencies=range(101)), window(400, 100, latencies=[7, 7]), window(50, latencies=[60, 60])]
    found = Outcome.of(WarmUp(9.0, True, [window(999)]), three)
    assert (found.cost, found.rate, found.p50_ms, found.p99_ms) == pytest.approx((50e-6, 900, 50, 60))


@pytest.mark.parametrize(
    ("value", "text"), [(0, "0"), (0.41234, "0.412"), (9.996, "10.0"), (38.73, "38.7"), (229_400, "229,000")]
)
def test_numbers_have_three_digits(value, text):
    assert tables.number(value) == text


@pytest.fixture
def results():
    pipelined = {
        "Barnabas": outcome(30, 8000, p50_ms=2.0, p99_ms=3.0),
        "without C": outcome(90, 20_000),
        "Kafka": outcome(60, 10_000, p50_ms=1.0, p99_ms=6.0),
        "limit": outcome(5, 50_000),
    }
    compaction = {"Barnabas": outcome(3e6), "Kafka": outcome(2e6, steady=False)}
    ours_and_theirs = {"Barnabas": {tables.START: 0.5}, "Kafka": {tables.START: 5.0}}
    clients = {"barnabas.client": {"produce, records/s": 100.0}, "aiokafka": {"produce, records/s": 200.0}}
    return Results(
        "2 cores",
        {
            "Barnabas": "barnabas 1 (with the compiled module)",
            "without C": "barnabas 1 in Python",
            "Kafka": "Apache Kafka 4",
        },
        {1: {"compaction": compaction, "pipelined": pipelined}, 3: {"pipelined": pipelined}},
        {tables.NODE_TABLE: ours_and_theirs, tables.CLIENT_TABLE: clients},
    )


def test_the_cpu_table_marks_losses_and_unsteady_figures(results):
    assert tables.cpu(results, 1).splitlines() == [
        "| server CPU | Barnabas | without C | Kafka | limit | ours ÷ Kafka | without C ÷ Kafka |",
        "|---|---:|---:|---:|---:|---:|---:|",
        "| one record a request, pipelined, µs a request | 30.0 | 90.0 | 60.0 | 5.00 | 0.50 | **1.50** |",
        "| compaction, records of 200 B, s a GB | 3.00 |  | 2.00† |  | **1.50**† |  |",
        "",
        "† Not yet steady when its time to warm up ran out.",
    ]


def test_a_lower_rate_is_a_loss_and_a_paced_load_has_no_rate(results):
    assert tables.rates(results, 1).splitlines()[2:] == [
        "| one record a request, pipelined | 8,000 | 20,000 | 10,000 | 50,000 | **0.80** | 2.00 |"
    ]
    assert tables.figures(results, tables.CLIENT_TABLE).endswith("| produce, records/s | 100 | 200 | **0.50** |")


def test_a_parts_table_marks_the_rows_whose_peer_was_not_steady():
    theirs = {"files, µs": 2.0, "rows, µs": 4.0}
    note_warm_up(theirs, WarmUp(180.0, False, []), "files")
    note_warm_up(theirs, WarmUp(20.0, True, []), "rows")
    results = Results(figures={"connect": {"Barnabas": {"files, µs": 1.0, "rows, µs": 1.0}, "Kafka": theirs}})
    assert tables.figures(results, "connect").splitlines()[2:5] == [
        "| files, µs | 1.00 | 2.00† | 0.50† |",
        "| rows, µs | 1.00 | 4.00 | 0.25 |",
        "",
    ]


def test_a_higher_latency_is_a_loss(results):
    assert tables.latencies(results, 1).splitlines()[2:] == [
        "| one record a request, pipelined, p50 | 2.00 | 1.00 | **2.00** |",
        "| one record a request, pipelined, p99 | 3.00 | 6.00 | 0.50 |",
    ]


def test_another_commit_gets_a_ratio_of_its_own():
    results = Results(loads={1: {"1kb": {"Barnabas": outcome(1, 1100), "6defb92": outcome(1, 1000)}}})
    head, _, line = tables.rates(results, 1).splitlines()
    assert head.endswith("| Barnabas | 6defb92 | ours ÷ 6defb92 |")
    assert line.endswith("| 1,100 | 1,000 | 1.10 |")


def test_the_warm_up_table_gives_seconds_and_cold_figures(results):
    assert "| one record a request, pipelined, three replicas | 12.0 | 12.0 | 5.0 | 5.0 |" in tables.warm_ups(results)


def test_a_ratio_is_the_median_of_the_runs_and_has_their_range():
    def run(ours, theirs):
        return Results(loads={1: {"consume": {"Barnabas": outcome(ours), "Kafka": outcome(theirs)}}})

    results = run(2, 1)
    results.repeats = [run(3, 2), run(4, 5)]
    assert tables.cpu(results, 1).endswith("| 3.00 | 2.00 | **1.50** (0.80 to 2.00) |")


def test_an_event_compares_its_turn_with_that_of_its_small_size():
    def run(fenced):
        ours, theirs = {}, {}
        for event, turn, count in (("5 logs", 2, 0), ("50 logs", 30, fenced)):
            theirs |= {f"{event}: {tables.FENCED}": 0, f"{event}: {tables.LONGEST_PAUSE}": 80}
            ours |= {f"{event}: {tables.FENCED}": count, f"{event}: {tables.LONGEST_PAUSE}": 40}
            ours[f"{event}: {tables.LONGEST_TURN}"] = turn
        return Results(figures={"events": {"Barnabas": ours, "Kafka": theirs}})

    results = run(0)
    results.repeats = [run(0), run(1)]
    assert tables.figures(results, "events").splitlines()[2:] == [
        "| 5 logs | 0 | 0 | 2.00 |  | 40.0 | 80.0 | 0.50 (0.50 to 0.50) |",
        "| 50 logs | 1 | 0 | 30.0 | **3.0** | 40.0 | 80.0 | 0.50 (0.50 to 0.50) |",
    ]


@pytest.mark.skipif(not Path("/proc/self/schedstat").exists(), reason="needs Linux")
def test_the_meter_sees_a_turn_that_holds_up_a_response():
    with socket.create_server(("127.0.0.1", 0)) as listener, TurnMeter() as meter:
        meter.watch(f"127.0.0.1:{listener.getsockname()[1]}", os.getpid())
        connection, _ = listener.accept()

        def respond(cpu_seconds=0.0):
            request, until = connection.recv(100), time.thread_time() + cpu_seconds
            while time.thread_time() < until:
                pass
            return request and connection.send(b"\0\0\0\1x")

        def serve():
            with connection:
                while respond():
                    pass

        respond()
        respond(0.5)
        rest = threading.Thread(target=serve)
        rest.start()
    rest.join()
    assert meter.longest > 0.1


def test_the_growth_of_memory_is_that_of_the_steepest_node_after_the_warm_up():
    samples = [Sample(minute, [min(90, 50 + 20 * minute), 40 + minute / 10], 100) for minute in range(10)]
    (slope,) = (figure for title, figure in growth(samples).items() if title.endswith("MB a minute"))
    assert slope == pytest.approx(0.1)


def test_results_come_back_from_their_file(results, tmp_path):
    results.repeats = [Results(failures={"kill": "no leader"})]
    results.save(tmp_path / "run.json")
    assert Results.read(tmp_path / "run.json") == results


def test_a_file_of_an_earlier_commit_is_one_table(tmp_path):
    (tmp_path / "old.json").write_text(json.dumps({"Barnabas": {"idle broker, MB": 38.73}}))
    assert "| idle broker, MB | 38.7 |" in tables.document(Results.read(tmp_path / "old.json"))


@pytest.fixture
def copies(tmp_path):
    for page in pages.PAGES:
        (tmp_path / page.name).write_bytes(page.read_bytes())
    return tuple(tmp_path / page.name for page in pages.PAGES)


@pytest.fixture
def parts(tmp_path):
    return shutil.copy(pages.PARTS, tmp_path / "parts.md")


def test_a_run_of_one_part_changes_only_its_own_table(results, copies, parts):
    results.loads.clear()
    results.figures = {"queues": {"Barnabas": {"records/s": 1234.0}}}
    pages.publish(results, copies, parts)
    assert [page.read_bytes() for page in copies] == [page.read_bytes() for page in pages.PAGES]
    before, after = (page.read_text(encoding="utf-8").split("<!-- bench: ") for page in (pages.PARTS, parts))
    (changed,) = (new for old, new in zip(before, after, strict=True) if new != old)
    assert changed.startswith("queues -->")
    assert f"| records/s | 1,230 |\n\n{tables.setting(results)}" in changed


def test_a_secure_run_leaves_the_plain_tables_alone(results, copies, parts):
    results.secure = True
    pages.publish(results, copies, parts)
    assert [page.read_bytes() for page in copies] == [page.read_bytes() for page in pages.PAGES]
    assert f"<!-- bench: secure -->\n\n{tables.cpu(results, 1)}" in parts.read_text(encoding="utf-8")


def test_publishing_fills_the_real_pages_and_changes_nothing_else(results, copies, parts):
    results.loads[1]["one-at-a-time"] = results.loads[1]["pipelined"]
    pages.publish(results, copies, parts)
    readme, manual = (page.read_text(encoding="utf-8") for page in copies)
    assert "| one record at a time, µs a request | 30.0 | 60.0 | 0.50 |" in readme
    assert "pipelined" not in readme
    assert f"| {tables.START} | 0.500 | 5.00 | 0.10 |" in readme
    assert tables.cpu(results, 3) in manual
    blanks = dict.fromkeys(tables.blocks(results), "")
    for page, text in zip(pages.PAGES, (readme, manual), strict=True):
        assert pages.filled(text, blanks) == pages.filled(page.read_text(encoding="utf-8"), blanks)


def test_a_synced_run_changes_only_the_tables_of_durability(results, copies, parts):
    results.synced = True
    with pytest.raises(pages.Incomplete):
        pages.publish(results, copies, parts)
    results.versions[UNSYNCED_KAFKA] = results.versions["Kafka"]
    outcomes = results.loads[1]["one-at-a-time"] = results.loads[1]["pipelined"]
    outcomes[UNSYNCED_KAFKA] = outcomes["Barnabas"]
    pages.publish(results, copies, parts)
    assert "| one broker: one record at a time, µs a request | 30.0 | 0.50 | 1.00 |" in copies[0].read_text("utf-8")
    blanks = dict.fromkeys(pages.SYNCED, "")
    for page, copy in zip(pages.PAGES, copies, strict=True):
        assert pages.filled(copy.read_text("utf-8"), blanks) == pages.filled(page.read_text("utf-8"), blanks)


@pytest.mark.parametrize(
    ("syncs_by_default", "synced", "settings"),
    [
        (True, True, {}),
        (True, False, {"barnabas.log.write.caching": "true"}),
        (False, True, {"log.flush.interval.messages": "1"}),
        (False, False, {}),
    ],
)
def test_all_contenders_make_the_same_promise(syncs_by_default, synced, settings):
    assert Contender("a", "1", (), syncs_by_default=syncs_by_default).promising(synced=synced).settings == settings


@pytest.mark.parametrize("with_loads", [True, False])
def test_the_parts_keep_their_machine_until_one_run_has_measured_them_all(results, copies, parts, with_loads):
    heading = f"<!-- bench: {pages.SETTING_OF_PARTS} -->\n\n{tables.setting(results)}"
    pages.publish(results, copies, parts)
    assert heading not in parts.read_text(encoding="utf-8")
    results.figures |= {name: {"Barnabas": {"records/s": 1.0}} for name in (*command.PARTS, "console", "pipeline")}
    if not with_loads:
        results.loads.clear()
    pages.publish(results, copies, parts)
    assert heading in parts.read_text(encoding="utf-8")
    assert parts.read_text(encoding="utf-8").count(tables.setting(results)) == 1


@pytest.mark.parametrize(
    "spoil",
    [
        pytest.param(lambda results: results.loads.pop(3), id="a table is missing"),
        pytest.param(lambda results: results.versions.pop("Kafka"), id="without Kafka"),
        pytest.param(lambda results: results.versions.update(Barnabas="barnabas 1"), id="without the compiled module"),
        pytest.param(lambda results: results.failures.update(kill="no leader"), id="a step failed"),
        pytest.param(lambda results: results.repeats.append(Results(failures={"kill": ""})), id="in a later run"),
    ],
)
def test_an_incomplete_run_changes_no_page(results, copies, parts, spoil):
    spoil(results)
    with pytest.raises(pages.Incomplete):
        pages.publish(results, copies, parts)
    assert parts.read_bytes() == pages.PARTS.read_bytes()
    assert [page.read_bytes() for page in copies] == [page.read_bytes() for page in pages.PAGES]


@pytest.mark.parametrize(("ended", "failed"), [(1, ["the rest in run 2", "the rest in run 3"]), (3, [])])
def test_runs_that_were_cut_off_count_as_failed(monkeypatch, tmp_path, ended, failed):
    begun = []

    def measure(run, *_):
        begun.append(run)
        run.save()
        if len(begun) > ended:
            raise KeyboardInterrupt

    monkeypatch.setattr(command.Run, "measure", measure)
    monkeypatch.setattr(command, "chosen_contenders", lambda _: [])
    monkeypatch.setattr("sys.argv", ["bench", "--runs", "3", "--json", str(tmp_path / "runs.json")])
    with contextlib.suppress(KeyboardInterrupt):
        command.measure(command.parse())
    assert list(Results.read(tmp_path / "runs.json").all_failures) == failed


def test_the_manual_names_every_load_and_event():
    manual = pages.PAGES[1].read_text(encoding="utf-8")
    assert [name for name in (*LOADS, *EVENTS) if f"`{name}`" not in manual] == []
