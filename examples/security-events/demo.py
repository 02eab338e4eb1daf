"""Runs a pipeline of security events on `barnabas dev --all --secure`, until Ctrl-C."""

import argparse
import os
import queue
import signal
import sys
import threading
import time
import webbrowser
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import parsers
from generator import Generator
from pipeline import Pipeline

ATTACK_EVERY, TICKET_SECONDS = 4, 20
SWITCHES = """
Three things are wrong on purpose. Find each in the console, then type its word here, and Enter:
  key      `events` has a hot partition: use the address as the key, not the account
  workers  the queue `responders` falls behind: start 20 more workers
  fix      `dlq.events` grows: teach the parser the names of ports
  replay   after the fix, send the dead letters back
Ctrl-C stops everything."""
FOLLOWING = """
Each alert appears here. Lines that the parser does not understand go to the topic `dlq.events`.
Ctrl-C stops everything."""


def show_alerts(pipeline: Pipeline) -> None:
    """With a real log, nothing is wrong on purpose."""
    pipeline.start_streams("address", port_names=True)
    pipeline.start_workers()
    shown: set[Path] = set()
    while True:
        pipeline.check()
        for ticket in sorted(set(pipeline.folder.glob("tickets/*.json")) - shown, key=os.path.getmtime):
            print("alert:", ticket.read_text(), end="", flush=True)
            shown.add(ticket)
        time.sleep(1)


def steer(pipeline: Pipeline, feeding: Future[None]) -> None:
    key, port_names = "account", False
    streams = pipeline.start_streams(key, port_names)
    pipeline.start_workers(2, TICKET_SECONDS)
    typed: queue.Queue[str] = queue.Queue()
    threading.Thread(target=read_words, args=[typed], daemon=True).start()
    while not feeding.done():
        pipeline.check()
        try:
            word = typed.get(timeout=1)
        except queue.Empty:
            continue
        if word in ("key", "fix"):
            key, port_names = "address" if word == "key" else key, port_names or word == "fix"
            pipeline.stop(streams)
            streams = pipeline.start_streams(key, port_names)
            print(f"Restarted stream.py with --key {key}{' --port-names' * port_names}.", flush=True)
        elif word == "workers":
            pipeline.start_workers(20, TICKET_SECONDS)
            print("Started worker.py with --concurrency 20.", flush=True)
        elif word == "replay":
            replayed = pipeline.barnabas("dead-letters", "replay", "dlq.events", "--source", "raw.firewall")
            print(replayed, end="", flush=True)
        else:
            print(SWITCHES, flush=True)
    feeding.result()


def read_words(typed: queue.Queue[str]) -> None:
    with open(0, "rb", buffering=0, closefd=False) as terminal:  # Python cannot end while a thread reads sys.stdin
        for line in terminal:
            typed.put(line.decode(errors="replace").strip().lower())


def why_unusable(log: Path) -> str | None:
    """Connect would wait for a missing file, and a file of another kind would seem to have no attacks."""
    if not log.is_file():
        return "it is not a regular file" if log.exists() else "there is no such file"
    with log.open(encoding="utf-8", errors="replace") as file:
        lines = file.read(65_536).split("\n")
    first_error = None
    for number, line in enumerate(lines, 1):
        try:
            if parsers.sshd(line):
                return None
        except ValueError as error:
            first_error = first_error or f"line {number}: {error}: {line[:60]!r}"
    return first_error and f"{first_error}. Give uncompressed UTF-8 text, as `journalctl -o short-iso` writes it"


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--rate", type=int, default=100, help="harmless events a second")
    parser.add_argument("--seed", type=int, default=1, help="the generator's seed")
    parser.add_argument("--sshd-log", type=Path, help="follow this real log, and generate nothing")
    parser.add_argument("--dir", type=Path, default=Path(".barnabas/demo"), help="each start empties this folder")
    parser.add_argument("--base-port", type=int, default=9092, help="as for barnabas dev")
    parser.add_argument("--brokers", type=int, default=3, help="as for barnabas dev")
    parser.add_argument("--no-browser", action="store_true", help="do not open the console")
    options = parser.parse_args()
    if options.rate < 1:
        parser.error("--rate must be at least 1")
    if options.sshd_log is not None and (why := why_unusable(options.sshd_log)):
        parser.error(f"cannot use {options.sshd_log}: {why}")
    return options


def main() -> None:
    options, stop = read_options(), threading.Event()
    for number in signal.SIGINT, signal.SIGTERM:  # a shell's background job begins with SIGINT ignored
        signal.signal(number, signal.default_int_handler)
    with closing(Pipeline(options.dir, options.base_port, options.sshd_log)) as pipeline, ThreadPoolExecutor() as pool:
        print(f"Starting the platform in {options.dir} ...", flush=True)
        pipeline.start(["--controllers", "1", "--brokers", str(options.brokers)])
        url, password = pipeline.addresses["console.url"], (pipeline.secure / "admin.password").read_text().strip()
        print(f"ready: console.url={url}\nLog in as admin, with the password {password}")
        print("Your browser will warn, because the certificate is the demo's own.")
        print(FOLLOWING if options.sshd_log else SWITCHES, flush=True)
        has_screen = sys.platform == "darwin" or "DISPLAY" in os.environ or "WAYLAND_DISPLAY" in os.environ
        if has_screen and sys.stdout.isatty() and not options.no_browser:
            threading.Thread(target=webbrowser.open, args=[url], daemon=True).start()
        try:
            if options.sshd_log:
                show_alerts(pipeline)
            else:
                feed = (Generator(options.seed), options.rate, ATTACK_EVERY, stop)
                steer(pipeline, pool.submit(pipeline.feed.run, *feed))
        finally:
            stop.set()


if __name__ == "__main__":
    try:
        with suppress(KeyboardInterrupt):
            main()
    except OSError as error:
        sys.exit(f"error: {error}")
