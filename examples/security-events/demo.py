"""Runs a pipeline of security events on `barnabas dev --all --secure`, until Ctrl-C."""

import argparse
import os
import queue
import signal
import sys
import threading
import webbrowser
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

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


def steer(pipeline: Pipeline, feeding: Future[None] | None) -> None:
    key, port_names = "account", False
    streams = pipeline.start_streams(key, port_names)
    pipeline.start_workers(2, TICKET_SECONDS)
    typed: queue.Queue[str] = queue.Queue()
    threading.Thread(target=read_words, args=[typed], daemon=True).start()
    while feeding is None or not feeding.done():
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
            print(pipeline.barnabas("dead-letters", "replay", "dlq.events"), end="", flush=True)
        else:
            print(SWITCHES, flush=True)
    feeding.result()


def read_words(typed: queue.Queue[str]) -> None:
    with open(0, "rb", buffering=0, closefd=False) as terminal:  # Python cannot end while a thread reads sys.stdin
        for line in terminal:
            typed.put(line.decode(errors="replace").strip())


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
    if options.sshd_log is not None:
        options.sshd_log.open().close()  # Connect would wait for a missing file
    return options


def main() -> None:
    options, stop = read_options(), threading.Event()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with closing(Pipeline(options.dir, options.base_port, options.sshd_log)) as pipeline, ThreadPoolExecutor() as pool:
        print(f"Starting the platform in {options.dir} ...", flush=True)
        pipeline.start(["--controllers", "1", "--brokers", str(options.brokers)])
        url, password = pipeline.addresses["console.url"], (pipeline.secure / "admin.password").read_text().strip()
        print(f"ready: console.url={url}\nLog in as admin, with the password {password}")
        print("Your browser will warn, because the certificate is the demo's own.", SWITCHES, sep="\n", flush=True)
        has_screen = sys.platform == "darwin" or "DISPLAY" in os.environ or "WAYLAND_DISPLAY" in os.environ
        if has_screen and sys.stdout.isatty() and not options.no_browser:
            threading.Thread(target=webbrowser.open, args=[url], daemon=True).start()
        try:
            feed = (Generator(options.seed), options.rate, ATTACK_EVERY, stop)
            steer(pipeline, None if options.sshd_log else pool.submit(pipeline.feed.run, *feed))
        finally:
            stop.set()


if __name__ == "__main__":
    try:
        with suppress(KeyboardInterrupt):
            main()
    except OSError as error:
        sys.exit(f"error: {error}")
