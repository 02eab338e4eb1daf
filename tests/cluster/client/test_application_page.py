"""docs/start/application.md: its three programs do what the page says."""

from __future__ import annotations

import re
import signal
import subprocess
import sys

import pytest
from docgen import DOCS

pytestmark = pytest.mark.cluster

PAGE = (DOCS / "start" / "application.md").read_text(encoding="utf-8")
PROGRAMS = dict(re.findall(r"`(\w+)\.py`:\n\n```python\n(.*?)^```$", PAGE, re.DOTALL | re.MULTILINE))


@pytest.mark.barnabas(topics={"orders": 3, "orders.dead": 3})
def test_the_programs_of_the_page(barnabas):
    def command(name):
        return [sys.executable, "-c", PROGRAMS[name].replace("127.0.0.1:9092", barnabas.bootstrap)]

    subprocess.run(command("shop"), check=True)
    with subprocess.Popen(command("billing"), stdout=subprocess.PIPE, text=True) as billing:
        lines = [billing.stdout.readline() for _ in range(2)]
        billing.send_signal(signal.SIGTERM)
    assert (lines, billing.returncode) == (["billed 8 for Emma\n", "billed 5 for Sanditon\n"], 0)
    assert barnabas.lag("billing") == 0
    assert barnabas.values("orders.dead") == [b'{"book": "Persuasion"}']
    assert subprocess.check_output(command("report"), text=True).count("b'anna'") == 3
