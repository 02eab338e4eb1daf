"""A process's log has one format, also for what libraries say."""

import json
import subprocess
import sys

WORKER = """
import logging
from barnabas.connect.properties import read_settings
from barnabas.runtime.process import run_process

async def main(process):
    logging.getLogger("barnabas.client").warning("group %s is slow", "g")

run_process(main, read_settings({}, standalone=True).process, node="connect")
"""


def test_a_warning_of_the_client_is_an_event_of_the_log():
    done = subprocess.run([sys.executable, "-c", WORKER], capture_output=True, text=True, timeout=120, check=True)
    events = [json.loads(line) for line in done.stderr.splitlines()]
    found = [(each["level"], each["logger"], each["message"]) for each in events if "logger" in each]
    assert found == [("warning", "barnabas.client", "group g is slow")]
