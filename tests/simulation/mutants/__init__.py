"""Deliberate bugs, which show that the simulations' checks can fail. `tests/simulation/README.md` has the rules."""
