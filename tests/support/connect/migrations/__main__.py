"""Migrate drawn tables while the worker is killed, and compare the copies in a database and in Iceberg."""

import argparse
import signal
import sys

from tests.support import waiting
from tests.support.connect.copies.servers import running_servers
from tests.support.connect.migrations.drawn import SOURCES, Life
from tests.support.connect.migrations.run import check


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.support.connect.migrations", description=__doc__)
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", type=int, default=1, help="how many")
    parser.add_argument("--migrations", type=int, default=5, help="for each seed")
    parser.add_argument("--source", choices=SOURCES, help="in place of what the seed draws")
    parser.add_argument(
        "--mishaps", action="store_true", help="also spoil copies and topics, and let the worker compare"
    )
    parser.add_argument("--keep", help="a new folder in which logs and files stay")
    parser.add_argument("--patience", type=float, default=waiting.SECONDS, help="seconds until a copy is stuck")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    sys.stdout.reconfigure(line_buffering=True)
    waiting.SECONDS, failed = options.patience, []
    with running_servers(folder=options.keep, compares=options.mishaps) as servers:
        servers.allow_any_schema()
        for seed in range(options.first, options.first + options.seeds):
            life = Life(seed, options.source)
            try:
                mishaps, alarms = check(servers, life, options.migrations, with_mishaps=options.mishaps)
                print(f"{life}: {'right' if mishaps else 'equal'} after {', '.join(life.migrations + mishaps)}")
                for kind, reason in alarms:
                    print(f"  {kind} has shown: {reason}")
            except AssertionError as error:
                print("WRONG", error)
                failed.append(seed)
    print(f"failed seeds: {failed or 'none'}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
