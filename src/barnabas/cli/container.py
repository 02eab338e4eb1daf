"""The program of the container image: `python -m barnabas.cli.container [health | NAME=VALUE...]`."""

from __future__ import annotations

import sys

from barnabas import compiled
from barnabas.local import early_signals

if __name__ == "__main__":
    early_signals.heed(exit_code=None if sys.argv[1:] == ["health"] else 0)
    if sys.argv[1:] != ["health"]:
        compiled.enable()
    from barnabas.local.container.program import main  # after the handlers, because it takes 0.2 s

    sys.exit(main(sys.argv[1:]))
