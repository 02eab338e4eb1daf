"""What a trickle costs: the example pipeline with the default commit intervals, and twenty idle queries.

python -m bench.trickle [VENV ...]      this checkout, beside the Barnabas of each virtual environment
"""

from __future__ import annotations

import argparse
from pathlib import Path

from bench.report.results import Figures
from bench.scenarios.pipeline import with_default_intervals
from bench.servers import contenders
from bench.sql.comparison import idle_queries

PARTS = {"pipeline": with_default_intervals, "idle": idle_queries}


def _measure(name: str, contender: contenders.Contender) -> Figures:
    """The start of release 0.3 sometimes fails on a topic that it has just created."""
    try:
        return PARTS[name](contender)
    except ChildProcessError as error:
        print(f"once more, because {contender.name} has failed: {error}")
        return PARTS[name](contender)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("others", nargs="*", type=Path, metavar="VENV")
    parser.add_argument("--only", choices=PARTS)
    options = parser.parse_args()
    players = [
        contenders.this_checkout(),
        *(contenders.barnabas(str(it), it.absolute() / "bin") for it in options.others),
    ]
    print(", then ".join(each.version for each in players))
    for name in [options.only] if options.only else PARTS:
        ours, *others = (_measure(name, each) for each in players)
        for title, figure in ours.items():
            beside = "".join(f"{other[title]:9.1f} ({figure / other[title]:.2f})" for other in others)
            print(f"{title:50}{figure:9.1f}{beside}", flush=True)


if __name__ == "__main__":
    main()
