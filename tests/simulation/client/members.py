"""Runs seeds of `subscribers` and `workers`, until one fails. Arguments: the first seed, and their number."""

import sys

from tests.simulation.client.subscribers import Subscribers, run_subscribers
from tests.simulation.client.workers import Workers, run_workers

if __name__ == "__main__":
    first, count = map(int, sys.argv[1:])
    for seed in range(first, first + count):
        print(f"seed {seed}: subscribers: {Subscribers(seed)}; workers: {Workers(seed)}", flush=True)
        run_subscribers(seed)
        run_workers(seed)
