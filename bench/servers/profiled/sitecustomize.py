"""Python imports this at its start when the folder is on PYTHONPATH: see `bench.alone --calls`.

SIGUSR1 starts cProfile in the main thread, and SIGUSR2 saves its statistics.
"""

import cProfile
import os
import signal

_profile = cProfile.Profile()
signal.signal(signal.SIGUSR1, lambda *_: _profile.enable())
signal.signal(signal.SIGUSR2, lambda *_: _profile.dump_stats(os.environ["BENCH_PROFILE_FILE"]))
