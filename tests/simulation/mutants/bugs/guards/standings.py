"""Bugs in the rules by which a sink's table is compared and repaired."""

from __future__ import annotations

from msgspec.structs import replace

from barnabas.connect.runtime.verify.standing import Standing
from tests.simulation.connect.comparisons import run_seed
from tests.simulation.mutants.mutant import Mutant, Patch

_hearing, _is_due, _shown = Standing.hearing, Standing.is_due, Standing.shown
_found_different, _not_compared = Standing.found_different, Standing.not_compared


def _bug(name, method, wrong, promise):
    return Mutant(name, (Patch(Standing, method, wrong),), 0, promise=promise, in_ci=True, alone=run_seed)


MUTANTS = (
    _bug("a comparison outlives a doubt", "accepts", lambda self, turn, claim: True, "untrue: in sync after a doubt"),
    _bug(
        "a table shows a doubt only once it is stored",
        "shown",
        lambda self, claim: claim.trouble or self.state,
        "untrue: in sync after a doubt",
    ),
    _bug(
        "a sink's table ignores its source's failure",
        "shown",
        lambda self, claim: _shown(self, replace(claim, trouble=None)),
        "untrue: in sync while the source has failed",
    ),
    _bug(
        "a table forgets the doubts of a task that restarts",
        "hearing",
        lambda self, claim: _hearing(self, claim) if claim.doubts else replace(self, heard=()),
        "needless:|flap:",
    ),
    _bug(
        "a table is compared only after a doubt",
        "is_due",
        lambda self, claim, now, interval: _is_due(self, claim, now, interval * 1000),
        "stuck:",
    ),
    _bug("a difference that returns is repaired again", "_has_returned", lambda self, difference: False, "loop:"),
    _bug(
        "a repair ignores the source's limits",
        "found_different",
        lambda self, it, *rest: _found_different(self, replace(it, is_allowed=True, is_too_large=False), *rest),
        "limit:",
    ),
    _bug(
        "a database that is away takes a table's result back",
        "not_compared",
        lambda self, *rest: replace(_not_compared(replace(self, equal_at=0), *rest), equal_at=self.equal_at),
        "flap:",
    ),
)
