"""Runs classes of tests in several JVMs, which start their nodes through one forker."""

import contextlib
import queue
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from tests.kafka_suite.results import WHOLE_CLASS, Result

JVM = ("-Xmx1500m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.net.preferIPv4Stack=true")
OPENS = ("java.base/java.lang", "java.base/java.util", "java.security.jgss/sun.security.krb5")
CASE_SECONDS = 300


class Selection(NamedTuple):
    test_class: str
    methods: str = ".*"
    """A pattern."""
    left_out: tuple[str, ...] = ()
    """Cases that need not run again."""


@contextlib.contextmanager
def forker(scratch):
    command = [sys.executable, "-P", Path(__file__).with_name("forker.py"), scratch / "forker"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, cwd=scratch) as process:
        try:
            assert process.stdout.readline() == b"listening\n", "the forker has not started"
            yield
        finally:
            process.kill()


def run(selections, table, *, class_path, scratch, logs, jobs):
    """A JVM takes one class after another, because loading Kafka's classes costs more than most tests."""
    waiting = queue.SimpleQueue()
    for selection in selections:
        waiting.put(selection)

    def work(job):
        properties = {
            "java.io.tmpdir": scratch,
            "shim.forker": scratch / "forker",
            "shim.logs": logs / "nodes",
            "shim.ports": 10000 + 1000 * job,
            "shim.seconds": CASE_SECONDS,
        }
        options = [f"-D{name}={value}" for name, value in properties.items()]
        command = ["java", *JVM, *(f"--add-opens={it}=ALL-UNNAMED" for it in OPENS), *options, "-cp", class_path]
        with (logs / f"runner-{job}.log").open("a") as log:
            while not waiting.empty():
                pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
                with (
                    subprocess.Popen([*command, "shim.Run"], **pipes, cwd=scratch, text=True) as jvm,
                    contextlib.suppress(queue.Empty),
                ):
                    while _run_class(jvm, waiting.get_nowait(), table, waiting):
                        pass

    with ThreadPoolExecutor(jobs) as pool:
        list(pool.map(work, range(jobs)))


def _run_class(jvm, selection, table, waiting):
    """Returns whether the JVM can take another class. If it dies, the rest of this class waits for the next."""
    print(selection.test_class, selection.methods, *selection.left_out, sep="\t", file=jvm.stdin, flush=True)
    ended, running = [], None
    for line in jvm.stdout:
        match line.rstrip("\n").split("\t"):
            case ["started", case]:
                running = case
            case ["ended", *words]:
                assert all(it.case != words[0] for it in ended), f"{selection.test_class} has two cases {words[0]}"
                ended.append(Result(selection.test_class, *words))
                table.add(ended[-1])
                running = None
            case ["done", *leaked]:
                if not ended and not selection.left_out:
                    table.add(Result(selection.test_class, WHOLE_CLASS, "failed", "0", "no test has run"))
                failed = sum(it.outcome == "failed" for it in ended)
                print(f"{selection.test_class}: {len(ended)} ran, {failed} failed", flush=True)
                return not leaked
    table.add(Result(selection.test_class, running or WHOLE_CLASS, "failed", "0", f"the JVM ended with {jvm.wait()}"))
    if running:
        waiting.put(selection._replace(left_out=(*selection.left_out, *(it.case for it in ended), running)))
    return False
