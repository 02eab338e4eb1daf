"""Real backup runs and restores, between two simulated clusters and a simulated bucket."""
