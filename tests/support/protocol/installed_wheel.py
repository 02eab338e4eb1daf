"""cibuildwheel's test of each wheel: the compiled module is there, and computes the same as its twins in Python."""

import os

from barnabas.compiled import obstacle
from barnabas.protocol import _codec
from barnabas.protocol.records import _compiled, _key_table
from tests.support.protocol import codec_fuzz, key_table_fuzz, record_fuzz

SEEDS = 2000

if __name__ == "__main__":
    assert os.name != "posix" or obstacle() is None, obstacle()
    for fuzzer, module in ((codec_fuzz, _codec), (record_fuzz, _compiled), (key_table_fuzz, _key_table)):
        for seed in range(SEEDS):
            fuzzer.run_seed(module, seed)
        print(f"{module.__file__}: {SEEDS} seeds passed")
