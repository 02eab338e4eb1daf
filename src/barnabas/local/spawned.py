"""A child of the supervisor, where a fork alone is unsafe: `python -m barnabas.local.spawned LAYOUT ID CHANNEL`."""

from __future__ import annotations

import sys

from barnabas.local import early_signals
from barnabas.local.children import exit_after
from barnabas.local.handover import take_overrides
from barnabas.local.layout import Layout
from barnabas.local.run import run_child


def main() -> int:
    early_signals.heed(exit_code=0)
    text, id, channel = sys.argv[1:]
    layout = Layout.from_json(text, take_overrides())
    return run_child(layout, next(node for node in layout.processes if node.id == int(id)), int(channel))


if __name__ == "__main__":
    exit_after(main)
