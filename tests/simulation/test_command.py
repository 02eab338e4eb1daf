"""`python -m tests.simulation`."""

import pytest

from tests.simulation.__main__ import main
from tests.simulation.kinds import KINDS, Kind


@pytest.mark.parametrize(
    ("arguments", "seeds"),
    [("restored", [1, 2, 3]), ("--restored --first 2 --seeds 2", [2, 3]), ("restored --seed 2", [2])],
)
def test_a_failing_seed_is_named_and_the_others_still_run(arguments, seeds, monkeypatch, capsys):
    played = []

    def run(seed, trace):
        played.append(seed)
        assert seed != 2, "a record is lost"

    monkeypatch.setitem(KINDS, "restored", Kind(3, run))
    assert main([*arguments.split(), "--jobs", "1"]) == 1
    assert played == seeds
    printed = capsys.readouterr().out
    assert "a record is lost" in printed
    assert printed.endswith(f"tests.simulation restored --seed 2\nrestored: {len(seeds)} seeds, 1 failed\n")


@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        ("clients --seconds 5", "clients takes no --seconds"),
        ("sql --only-tiers", "sql takes no --only-tiers"),
        ("sql --releases", "not allowed with"),
        ("--seeds 0", "at least 1"),
    ],
)
def test_an_option_that_would_do_nothing_is_refused(arguments, complaint, capsys):
    with pytest.raises(SystemExit):
        main(arguments.split())
    assert complaint in capsys.readouterr().err


def test_one_seed_of_a_cluster_ends_with_its_outcome(capsys):
    assert main(["--seed", "1", "--seconds", "0.5"]) == 0
    assert capsys.readouterr().out.splitlines()[-1].startswith("Outcome(seed=1, digest=")
