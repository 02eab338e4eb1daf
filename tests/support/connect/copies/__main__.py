"""Copy drawn tables through Connect, and compare each copy with its source."""

import argparse
import signal
import sys
import time
from collections import Counter

from tests.support import waiting
from tests.support.cli.dev_harness import COMMAND
from tests.support.connect.copies.cases import CHANCES, CONVERTERS, SINKS, SOURCES, draw
from tests.support.connect.copies.run import check
from tests.support.connect.copies.servers import running_servers


def _options():
    parser = argparse.ArgumentParser(prog="python -m tests.support.connect.copies", description=__doc__)
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", type=int, default=1, help="how many")
    parser.add_argument("--barnabas", help="the whole path of another release's command")
    parser.add_argument("--keep", help="a new folder in which logs and files stay")
    parser.add_argument("--refusals", action="store_true", help="print the refusals too")
    parser.add_argument("--patience", type=float, default=waiting.SECONDS, help="seconds until a connector is stuck")
    fixed = parser.add_argument_group("in place of what the seed draws")
    fixed.add_argument("--source", choices=SOURCES)
    fixed.add_argument("--converter", choices=CONVERTERS)
    fixed.add_argument("--sinks", nargs="+", choices=SINKS)
    fixed.add_argument("--features", nargs="*", choices=CHANCES)
    fixed.add_argument("--types", nargs="+", help="as in SQL, or all")
    fixed.add_argument("--without", nargs="+", default=(), choices=[*CHANCES, *SINKS], metavar="FEATURE_OR_SINK")
    return parser.parse_args()


def _print(word, findings):
    connectors = {}
    for (connector, subject), messages in findings.items():
        examples = " | ".join(list(dict.fromkeys(messages))[:2]).replace("\n", " ")
        connectors.setdefault(f"{subject}: {examples:.500}", []).append(f"{connector} ({len(messages)})")
    for finding, names in sorted(connectors.items()):
        print(f"  {word} {', '.join(names)}: {finding}")


def main():
    options = _options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    sys.stdout.reconfigure(line_buffering=True)
    waiting.SECONDS = options.patience
    fixed = {name: getattr(options, name) for name in ("source", "converter", "sinks", "features", "types", "without")}
    equal, refused, failed = Counter(), Counter(), []
    with running_servers([options.barnabas] if options.barnabas else COMMAND, options.keep) as servers:
        for seed in range(options.first, options.first + options.seeds):
            case, began = draw(seed, **fixed), time.monotonic()
            print(case)
            verdict = check(servers, case)
            _print("WRONG", verdict.faults)
            _print("refused", verdict.refusals if options.refusals else {})
            seconds = time.monotonic() - began
            print(f"  {verdict.equal.total()} equal values, {len(verdict.refusals)} refusals, {seconds:.0f} s")
            equal += verdict.equal
            for (connector, _), messages in verdict.refusals.items():
                refused[connector] += len(messages)
            if verdict.faults:
                failed.append(seed)
    for connector in sorted(equal | refused):
        print(f"{connector:18} {equal[connector]:7} equal values {refused[connector]:6} refused records")
    print(f"failed seeds: {failed or 'none'}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
