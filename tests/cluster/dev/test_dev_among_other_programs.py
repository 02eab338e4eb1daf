"""What other shells and other users see of `barnabas dev`."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from barnabas.local import control
from barnabas.testing.ports import claimed
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import COMMAND


def test_overrides_stay_out_of_the_process_list_and_tmpdir_does_not_matter(tmp_path):
    directory, temporary = tmp_path / "c", tmp_path / ("long" * 30)
    temporary.mkdir()
    with claimed(1, 1) as port:
        words = f"dev --detach --brokers 1 --controllers 1 --base-port {port} --override broker.rack=s3cret".split()
        subprocess.run([*COMMAND, *words, "--dir", directory], env=os.environ | {"TMPDIR": str(temporary)}, check=True)
        try:
            for node in control.nodes_of(directory):
                assert "s3cret" not in Path(f"/proc/{node['pid']}/cmdline").read_text()
            assert "s3cret" in run_here("cluster", "describe", "--bootstrap", f"127.0.0.1:{port}").stdout
        finally:
            assert run_here("dev", "stop", "--all", "--dir", str(directory)).returncode == 0
