"""Makes each sync of a server take longer, as on a cloud disk. Syncs of different threads still run side by side."""

from __future__ import annotations

import subprocess
from dataclasses import replace

from bench.servers.contenders import ROOT, Contender

_SOURCE = """
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <unistd.h>
int fsync(int fd) { usleep(MICROSECONDS); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { usleep(MICROSECONDS); return syscall(SYS_fdatasync, fd); }
"""


def with_slow_syncs(contender: Contender, milliseconds: float) -> Contender:
    """Needs a C compiler. Kafka syncs its indexes with msync, which stays as it is."""
    library = ROOT / ".barnabas" / f"slow-syncs-{milliseconds:g}.so"
    library.parent.mkdir(exist_ok=True)
    command = ["cc", "-shared", "-fPIC", f"-DMICROSECONDS={round(1000 * milliseconds)}", "-xc", "-", "-o", str(library)]
    subprocess.run(command, input=_SOURCE, text=True, check=True)
    return replace(contender, environment={**contender.environment, "LD_PRELOAD": str(library)})
